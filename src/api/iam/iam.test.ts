import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import * as iam from '@aws-sdk/client-iam'
import * as kms from '@aws-sdk/client-kms'
import * as rds from '@aws-sdk/client-rds'
import * as sm from '@aws-sdk/client-secrets-manager'
import * as sts from '@aws-sdk/client-sts'
import { suiteApi } from '../../../test/support/api/api-server.ts'
import { signer } from '../../../test/support/api/signed-request.ts'

interface Keys {
  readonly accessKeyId: string
  readonly secretAccessKey: string
  readonly sessionToken?: string
}

const document = (...Statement: object[]): string => JSON.stringify({ Version: '2012-10-17', Statement })
const allow = (Action: string | string[], more = {}) => ({ Effect: 'Allow', Action, Resource: '*', ...more })
const deny = (Action: string, more = {}) => ({ ...allow(Action, more), Effect: 'Deny' })

interface AwsKeys {
  readonly AccessKeyId?: string | undefined
  readonly SecretAccessKey?: string | undefined
  readonly SessionToken?: string | undefined
}

const keysOf = ({ AccessKeyId = '', SecretAccessKey = '', SessionToken }: AwsKeys): Keys => ({
  accessKeyId: AccessKeyId,
  secretAccessKey: SecretAccessKey,
  ...(SessionToken === undefined ? {} : { sessionToken: SessionToken }),
})

describe('IAM, with AWS’s clients', () => {
  const api = suiteApi()
  const open: { destroy(): void }[] = []
  after(() => {
    for (const each of open) each.destroy()
  })

  const clients = (credentials: Keys) => {
    const { endpoint, region } = api
    const config = { endpoint, region, credentials, maxAttempts: 1 }
    const all = {
      iam: new iam.IAMClient(config),
      kms: new kms.KMSClient(config),
      rds: new rds.RDSClient(config),
      secrets: new sm.SecretsManagerClient(config),
      sts: new sts.STSClient(config),
    }
    open.push(...Object.values(all))
    return all
  }
  let root: ReturnType<typeof clients>
  const cluster = (name: string): string => `arn:aws:rds:local-1:${api.plane.account}:cluster:${name}`

  /** @returns clients of a new user with an inline policy */
  async function user(UserName: string, ...statements: object[]) {
    await root.iam.send(new iam.CreateUserCommand({ UserName, Tags: [{ Key: 'team', Value: UserName }] }))
    const PolicyDocument = document(...statements)
    await root.iam.send(new iam.PutUserPolicyCommand({ UserName, PolicyName: 'own', PolicyDocument }))
    const { AccessKey } = await root.iam.send(new iam.CreateAccessKeyCommand({ UserName }))
    assert.ok(AccessKey)
    return clients(keysOf(AccessKey))
  }

  before(async () => {
    root = clients(api.credentials)
    for (const [name, stage] of [
      ['dev', 'test'],
      ['prod', 'live'],
    ] as const)
      await root.rds.send(
        new rds.CreateDBClusterCommand({
          DBClusterIdentifier: name,
          Engine: 'aurora-postgresql',
          MasterUsername: 'app',
          MasterUserPassword: 'correct-horse',
          Tags: [{ Key: 'stage', Value: stage }],
        }),
      )
    await api.fake.settled()
  })

  it('refuses users what no policy allows, with AWS’s error', async () => {
    const reader = await user(
      'reader',
      allow('rds:Describe*'),
      deny('rds:DescribeDBClusters', { Resource: cluster('prod') }),
    )
    const { DBClusters } = await reader.rds.send(new rds.DescribeDBClustersCommand({}))
    assert.equal(DBClusters?.length, 2)
    const remove = new rds.DeleteDBClusterCommand({ DBClusterIdentifier: 'DEV', SkipFinalSnapshot: true })
    await assert.rejects(reader.rds.send(remove), (error: Error & { $metadata: { httpStatusCode: number } }) => {
      assert.deepEqual([error.name, error.$metadata.httpStatusCode], ['AccessDenied', 403])
      const who = `arn:aws:iam::${api.plane.account}:user/reader`
      assert.equal(
        error.message,
        `User: ${who} is not authorized to perform: rds:DeleteDBCluster on resource: ${cluster('dev')} because no identity-based policy allows the rds:DeleteDBCluster action`,
      )
      return true
    })
    await assert.rejects(reader.rds.send(new rds.DescribeDBClustersCommand({ DBClusterIdentifier: 'prod' })), {
      name: 'AccessDenied',
      message: /with an explicit deny in an identity-based policy$/,
    })
    await assert.rejects(reader.kms.send(new kms.CreateKeyCommand({})), { name: 'AccessDeniedException' })
    await assert.rejects(reader.secrets.send(new sm.ListSecretsCommand({})), { name: 'AccessDeniedException' })
    await assert.rejects(reader.iam.send(new iam.ListUsersCommand({})), { name: 'AccessDenied' })
  })

  it('recognises clusters by all their names', async () => {
    const { DBClusters } = await root.rds.send(new rds.DescribeDBClustersCommand({ DBClusterIdentifier: 'prod' }))
    const copier = await user('copier', allow('rds:*'), deny('rds:*', { Resource: cluster('prod') }))
    const copy = { DBClusterIdentifier: 'copy', UseLatestRestorableTime: true }
    for (const source of [
      { SourceDBClusterIdentifier: 'Prod' },
      { SourceDBClusterIdentifier: cluster('prod') },
      { SourceDbClusterResourceId: DBClusters?.[0]?.DbClusterResourceId },
    ])
      await assert.rejects(copier.rds.send(new rds.RestoreDBClusterToPointInTimeCommand({ ...copy, ...source })), {
        message: /cluster:prod with an explicit deny/,
      })
  })

  it('lets users give a cluster only roles that they may pass', async () => {
    const RoleArn = `arn:aws:iam::${api.plane.account}:role/import`
    const add = new rds.AddRoleToDBClusterCommand({ DBClusterIdentifier: 'dev', FeatureName: 's3Import', RoleArn })
    const adder = await user('adder', allow('rds:*'))
    await assert.rejects(adder.rds.send(add), {
      name: 'AccessDenied',
      message: /iam:PassRole on resource: .*role\/import/,
    })
    const passer = await user('passer', allow('rds:*'), allow('iam:PassRole', { Resource: RoleArn }))
    // It is allowed, but there is no such role.
    await assert.rejects(passer.rds.send(add), { name: 'InvalidParameterValue' })
  })

  it('compares conditions with the values that are used, whatever case they are written in', async () => {
    const large = { Condition: { StringEquals: { 'rds:DatabaseClass': 'db.r6g.16xlarge' } } }
    const saver = await user('saver', allow('rds:*'), deny('rds:CreateDBInstance', large))
    const instance = { DBClusterIdentifier: 'dev', DBInstanceIdentifier: 'dev-9', Engine: 'aurora-postgresql' }
    const create = new rds.CreateDBInstanceCommand({ ...instance, DBInstanceClass: ' DB.R6G.16xlarge' })
    await assert.rejects(saver.rds.send(create), { name: 'AccessDenied' })
  })

  it('distinguishes clusters by their tags, and requests by theirs', async () => {
    const tester = await user(
      'tester',
      allow('rds:ModifyDBCluster', { Condition: { StringEquals: { 'rds:cluster-tag/stage': 'test' } } }),
      allow('rds:AddTagsToResource', { Condition: { 'ForAllValues:StringEquals': { 'aws:TagKeys': ['owner'] } } }),
    )
    const modify = (DBClusterIdentifier: string) =>
      tester.rds.send(new rds.ModifyDBClusterCommand({ DBClusterIdentifier, BackupRetentionPeriod: 3 }))
    await modify('dev')
    await assert.rejects(modify('prod'), { name: 'AccessDenied' })
    const tag = (Key: string) =>
      tester.rds.send(new rds.AddTagsToResourceCommand({ ResourceName: cluster('dev'), Tags: [{ Key, Value: 'x' }] }))
    await tag('owner')
    await assert.rejects(tag('x'.repeat(10_000)), { message: /a value in the request is too long$/ })
    await assert.rejects(tag('stage'), { name: 'AccessDenied' })
  })

  it('uses managed policies, groups and boundaries', async () => {
    const member = await user('member', allow('sts:GetCallerIdentity'))
    const list = () => member.rds.send(new rds.DescribeDBClustersCommand({}))
    await assert.rejects(list(), { name: 'AccessDenied' })
    const { Policy } = await root.iam.send(
      new iam.CreatePolicyCommand({ PolicyName: 'databases', PolicyDocument: document(allow('rds:*')) }),
    )
    const { Arn: PolicyArn } = Policy ?? {}
    await root.iam.send(new iam.CreateGroupCommand({ GroupName: 'admins' }))
    await root.iam.send(new iam.AttachGroupPolicyCommand({ GroupName: 'admins', PolicyArn }))
    await root.iam.send(new iam.AddUserToGroupCommand({ GroupName: 'admins', UserName: 'member' }))
    await list()
    const PermissionsBoundary = 'arn:aws:iam::aws:policy/IAMFullAccess'
    await root.iam.send(new iam.PutUserPermissionsBoundaryCommand({ UserName: 'member', PermissionsBoundary }))
    await assert.rejects(list(), { message: /because no permissions boundary allows/ })
    await root.iam.send(new iam.DeleteUserPermissionsBoundaryCommand({ UserName: 'member' }))
    const PolicyDocument = document(allow('rds:*'), deny('rds:Describe*'))
    await root.iam.send(new iam.CreatePolicyVersionCommand({ PolicyArn, PolicyDocument, SetAsDefault: true }))
    await assert.rejects(list(), { message: /explicit deny/ })
    await assert.rejects(root.iam.send(new iam.DeletePolicyCommand({ PolicyArn })), iam.DeleteConflictException)
    const { PolicyVersion } = await root.iam.send(new iam.GetPolicyVersionCommand({ PolicyArn, VersionId: 'v2' }))
    assert.equal(decodeURIComponent(PolicyVersion?.Document ?? ''), PolicyDocument)
  })

  it('lets users assume roles, as their trust policies say', async () => {
    const one = await user('one', allow('sts:AssumeRole'))
    const two = await user('two', allow('rds:*'))
    const AWS = `arn:aws:iam::${api.plane.account}:root`
    const AssumeRolePolicyDocument = document({
      ...{ Effect: 'Allow', Action: 'sts:AssumeRole', Principal: { AWS } },
      Condition: { StringEquals: { 'sts:ExternalId': 'secret' } },
    })
    const { Role } = await root.iam.send(new iam.CreateRoleCommand({ RoleName: 'operator', AssumeRolePolicyDocument }))
    const PolicyArn = 'arn:aws:iam::aws:policy/AmazonRDSFullAccess'
    await root.iam.send(new iam.AttachRolePolicyCommand({ RoleName: 'operator', PolicyArn }))
    const request = { RoleArn: Role?.Arn, RoleSessionName: 'night', ExternalId: 'secret' }
    const assume = (by: typeof one, more = {}) => by.sts.send(new sts.AssumeRoleCommand({ ...request, ...more }))
    await assert.rejects(assume(two), {
      name: 'AccessDenied',
      message: /no identity-based policy allows the sts:AssumeRole/,
    })
    await assert.rejects(assume(one, { ExternalId: 'x' }), { message: /no resource-based policy allows/ })
    await assert.rejects(assume(root), { message: /may not be assumed by root/ })
    const { Credentials, AssumedRoleUser } = await assume(one)
    const session = clients(keysOf(Credentials ?? {}))
    const { Arn } = await session.sts.send(new sts.GetCallerIdentityCommand({}))
    assert.equal(Arn, `arn:aws:sts::${api.plane.account}:assumed-role/operator/night`)
    assert.equal(Arn, AssumedRoleUser?.Arn)
    const list = new rds.DescribeDBClustersCommand({})
    await session.rds.send(list)
    const limited = await assume(one, { Policy: document(allow('rds:DescribeDBInstances')) })
    await assert.rejects(clients(keysOf(limited.Credentials ?? {})).rds.send(list), {
      message: /no session policy allows/,
    })
    // A deleted role has no sessions.
    await root.iam.send(new iam.DetachRolePolicyCommand({ RoleName: 'operator', PolicyArn }))
    await root.iam.send(new iam.DeleteRoleCommand({ RoleName: 'operator' }))
    await assert.rejects(session.rds.send(list), { name: 'InvalidClientTokenId' })
  })

  it('creates temporary credentials for users, which expire', async () => {
    const worker = await user('worker', allow('*'))
    const { Credentials } = await worker.sts.send(new sts.GetSessionTokenCommand({ DurationSeconds: 900 }))
    const keys = keysOf(Credentials ?? {})
    const session = clients(keys)
    await session.rds.send(new rds.DescribeDBClustersCommand({}))
    await assert.rejects(session.iam.send(new iam.ListUsersCommand({})), { message: /with session credentials/ })
    // In a URL, the token is one of the signed parameters.
    const { hostname, host } = new URL(api.endpoint)
    const query = { Action: 'GetCallerIdentity', Version: '2011-06-15' }
    const request = { method: 'GET', protocol: 'http:', hostname, path: '/', headers: { host }, query }
    const { query: signed = {} } = await signer({ ...api, credentials: keys }, { service: 'sts' }).presign(request)
    const url = `${api.endpoint}/?${new URLSearchParams(signed as Record<string, string>)}`
    assert.match(await (await fetch(url)).text(), /user\/worker/)
    assert.match(await (await fetch(url.replace(/&X-Amz-Security-Token=[^&]*/, ''))).text(), /InvalidClientTokenId/)
    const forged = clients({ ...keys, sessionToken: `${keys.sessionToken?.slice(0, -8)}AAAAAAA=` })
    await assert.rejects(forged.rds.send(new rds.DescribeDBClustersCommand({})), { name: 'InvalidClientTokenId' })
    const { identities } = api.plane.security
    const at = (ms: number) => identities.credential(keys.accessKeyId, keys.sessionToken, Date.now() + ms)
    assert.equal(typeof at(890_000), 'object')
    assert.equal(at(901_000), 'expired')
    assert.equal(identities.credential(keys.accessKeyId, undefined, Date.now()), 'unknown')
  })

  it('refuses inactive and deleted access keys', async () => {
    const leaver = await user('leaver', allow('*'))
    const { AccessKeyMetadata } = await root.iam.send(new iam.ListAccessKeysCommand({ UserName: 'leaver' }))
    const key = { UserName: 'leaver', AccessKeyId: AccessKeyMetadata?.[0]?.AccessKeyId }
    const who = () => leaver.sts.send(new sts.GetCallerIdentityCommand({}))
    await root.iam.send(new iam.UpdateAccessKeyCommand({ ...key, Status: 'Inactive' }))
    await assert.rejects(who(), { name: 'InvalidClientTokenId' })
    await root.iam.send(new iam.UpdateAccessKeyCommand({ ...key, Status: 'Active' }))
    await who()
    await assert.rejects(root.iam.send(new iam.DeleteUserCommand({ UserName: 'leaver' })), iam.DeleteConflictException)
    await root.iam.send(new iam.DeleteAccessKeyCommand(key))
    await assert.rejects(who(), { name: 'InvalidClientTokenId' })
  })

  it('lets keys be used by those whom their policies and grants name', async () => {
    const app = await user('app', allow('kms:DescribeKey'))
    const { KeyMetadata } = await root.kms.send(new kms.CreateKeyCommand({}))
    const KeyId = KeyMetadata?.KeyId
    const EncryptionContext = { cluster: 'dev' }
    const encrypt = new kms.EncryptCommand({ KeyId, Plaintext: Buffer.from('x'), EncryptionContext })
    await assert.rejects(app.kms.send(encrypt), { name: 'AccessDeniedException', message: /kms:Encrypt/ })
    const GranteePrincipal = `arn:aws:iam::${api.plane.account}:user/app`
    const { GrantId } = await root.kms.send(
      new kms.CreateGrantCommand({
        ...{ KeyId, GranteePrincipal, Operations: ['Encrypt'] },
        Constraints: { EncryptionContextSubset: EncryptionContext },
      }),
    )
    await app.kms.send(encrypt)
    const other = new kms.EncryptCommand({ KeyId, Plaintext: Buffer.from('x') })
    await assert.rejects(app.kms.send(other), { name: 'AccessDeniedException' })
    await root.kms.send(new kms.RevokeGrantCommand({ KeyId, GrantId }))
    await assert.rejects(app.kms.send(encrypt), { name: 'AccessDeniedException' })
    const lockOut = document(allow('kms:*', { Principal: { AWS: GranteePrincipal } }))
    const put = { KeyId, Policy: lockOut }
    await assert.rejects(root.kms.send(new kms.PutKeyPolicyCommand(put)), kms.MalformedPolicyDocumentException)
    await root.kms.send(new kms.PutKeyPolicyCommand({ ...put, BypassPolicyLockoutSafetyCheck: true }))
    await app.kms.send(encrypt)
    await assert.rejects(root.kms.send(encrypt), { name: 'AccessDeniedException', message: /no resource-based policy/ })
  })

  it('lets secrets be read by those who may use the secret and its key', async () => {
    const { KeyMetadata } = await root.kms.send(new kms.CreateKeyCommand({}))
    const secret = { Name: 'shared', SecretString: 'x', KmsKeyId: KeyMetadata?.KeyId }
    await root.secrets.send(new sm.CreateSecretCommand(secret))
    const service = await user('service', allow('secretsmanager:GetSecretValue'))
    const read = new sm.GetSecretValueCommand({ SecretId: 'shared' })
    await assert.rejects(service.secrets.send(read), { name: 'AccessDeniedException', message: /kms:Decrypt/ })
    const PolicyDocument = document(
      allow('secretsmanager:GetSecretValue'),
      allow('kms:Decrypt', { Condition: { StringLike: { 'kms:ViaService': 'secretsmanager.*' } } }),
    )
    await root.iam.send(new iam.PutUserPolicyCommand({ UserName: 'service', PolicyName: 'own', PolicyDocument }))
    assert.equal((await service.secrets.send(read)).SecretString, 'x')
  })

  it('lets clusters be encrypted with a key only by those who may create grants for it', async () => {
    const { KeyMetadata } = await root.kms.send(new kms.CreateKeyCommand({}))
    const owner = await user('owner', allow('rds:*'))
    const spec = { Engine: 'aurora-postgresql', MasterUsername: 'app', MasterUserPassword: 'correct-horse' }
    const create = (DBClusterIdentifier: string, KmsKeyId?: string) =>
      owner.rds.send(new rds.CreateDBClusterCommand({ ...spec, DBClusterIdentifier, KmsKeyId }))
    await create('default-key')
    await assert.rejects(create('own-key', KeyMetadata?.KeyId), { name: 'AccessDenied', message: /kms:CreateGrant/ })
    const forRds = { StringLike: { 'kms:ViaService': 'rds.*' }, Bool: { 'kms:GrantIsForAWSResource': 'true' } }
    const PolicyDocument = document(allow('rds:*'), allow('kms:CreateGrant', { Condition: forRds }))
    await root.iam.send(new iam.PutUserPolicyCommand({ UserName: 'owner', PolicyName: 'own', PolicyDocument }))
    const { DBCluster } = await create('own-key', KeyMetadata?.KeyId)
    assert.equal(DBCluster?.KmsKeyId, KeyMetadata?.Arn)
  })

  it('tells who can connect to a database', async () => {
    const user = `arn:aws:rds-db:local-1:${api.plane.account}:dbuser:cluster-ABC`
    await root.iam.send(new iam.CreateUserCommand({ UserName: 'jane' }))
    const PolicyDocument = document(allow('rds-db:connect', { Resource: `${user}/$\{aws:username}` }))
    await root.iam.send(new iam.PutUserPolicyCommand({ UserName: 'jane', PolicyName: 'connect', PolicyDocument }))
    const { EvaluationResults } = await root.iam.send(
      new iam.SimulatePrincipalPolicyCommand({
        PolicySourceArn: `arn:aws:iam::${api.plane.account}:user/jane`,
        ActionNames: ['rds-db:connect'],
        ResourceArns: [`${user}/jane`, `${user}/admin`],
      }),
    )
    assert.deepEqual(
      EvaluationResults?.map(({ EvalDecision }) => EvalDecision),
      ['allowed', 'implicitDeny'],
    )
  })

  it('refuses wrong input with AWS’s errors', async () => {
    const policy = new iam.CreatePolicyCommand({ PolicyName: 'wrong', PolicyDocument: '{}' })
    await assert.rejects(root.iam.send(policy), iam.MalformedPolicyDocumentException)
    await assert.rejects(root.iam.send(new iam.GetUserCommand({ UserName: 'nobody' })), iam.NoSuchEntityException)
    await assert.rejects(
      root.iam.send(new iam.CreateUserCommand({ UserName: 'JANE' })),
      iam.EntityAlreadyExistsException,
    )
    await assert.rejects(root.iam.send(new iam.CreateUserCommand({ UserName: 'a b' })), { name: 'ValidationError' })
  })
})
