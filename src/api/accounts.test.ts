import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import type * as kms from '@aws-sdk/client-kms'
import type * as rds from '@aws-sdk/client-rds'
import { AccountClients, type ServiceName, signingOf } from '../../test/support/api/account-fixture.ts'
import { suiteApi } from '../../test/support/api/api-server.ts'
import { accountTables } from '../records/database/account-database.ts'

const ENGINE = 'aurora-postgresql'

const policyFor = (principal: string, action: string, more: object = {}): string =>
  JSON.stringify({
    Version: '2012-10-17',
    Statement: [{ Effect: 'Allow', Principal: { AWS: principal }, Action: action, ...more }],
  })

const identityPolicy = (action: string): string =>
  JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect: 'Allow', Action: action, Resource: '*' }] })

describe('several accounts', () => {
  const api = suiteApi()
  let member = ''
  let first: AccountClients
  let other: AccountClients
  /** The user `dev` of the member account, without rights. */
  let dev: AccountClients

  before(async () => {
    member = api.plane.accounts.create('Test team', Date.now()).id
    first = new AccountClients(signingOf(api))
    other = new AccountClients(signingOf(api, member))
    await other.call('iam', 'CreateUser', { UserName: 'dev' })
    const { AccessKey } = await other.call('iam', 'CreateAccessKey', { UserName: 'dev' })
    const { AccessKeyId = '', SecretAccessKey = '' } = AccessKey as { AccessKeyId?: string; SecretAccessKey?: string }
    const credentials = { accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey }
    dev = new AccountClients({ ...signingOf(api), credentials })
    for (const [name, isEncrypted] of [
      ['open', false],
      ['sealed', true],
    ] as const) {
      const cluster = { DBClusterIdentifier: name }
      const user = { MasterUsername: 'boss', MasterUserPassword: 'correct-horse' }
      await first.call('rds', 'CreateDBCluster', { ...cluster, Engine: ENGINE, ...user, StorageEncrypted: isEncrypted })
      await api.fake.settled()
      await first.call('rds', 'CreateDBClusterSnapshot', { ...cluster, DBClusterSnapshotIdentifier: `${name}-noon` })
    }
    await api.fake.settled()
  })
  after(() => {
    for (const each of [first, other, dev]) each[Symbol.dispose]()
  })

  const arnOf = (name: string): string => `arn:aws:rds:${api.region}:${api.plane.account}:cluster-snapshot:${name}`
  const share = (name: string, change: object) =>
    first.call('rds', 'ModifyDBClusterSnapshotAttribute', {
      ...{ DBClusterSnapshotIdentifier: name, AttributeName: 'restore', ...change },
    })
  const listed = async (input: object): Promise<(string | undefined)[]> => {
    const { DBClusterSnapshots } = await other.call('rds', 'DescribeDBClusterSnapshots', { ...input })
    return (DBClusterSnapshots as rds.DBClusterSnapshot[]).map((each) => each.DBClusterSnapshotArn)
  }
  const restore = (SnapshotIdentifier: string, DBClusterIdentifier: string) =>
    other.call('rds', 'RestoreDBClusterFromSnapshot', { SnapshotIdentifier, DBClusterIdentifier, Engine: ENGINE })
  const copy = (name: string, target: string, more: object = {}, by = other) =>
    by.call('rds', 'CopyDBClusterSnapshot', {
      ...{ SourceDBClusterSnapshotIdentifier: arnOf(name), TargetDBClusterSnapshotIdentifier: target, ...more },
    })

  it('have root users, each with the id of its own account', async () => {
    const { Account, Arn } = await other.call('sts', 'GetCallerIdentity')
    assert.deepEqual([Account, Arn], [member, `arn:aws:iam::${member}:root`])
    assert.notEqual(member, api.plane.account)
  })

  it('can use the same names for their own resources, except for identifiers that are parts of host names', async () => {
    const group = { DBParameterGroupName: 'tuned', DBParameterGroupFamily: 'aurora-postgresql17', Description: 'x' }
    for (const each of [first, other]) {
      await each.call('rds', 'CreateDBParameterGroup', group)
      await each.call('secrets', 'CreateSecret', { Name: 'app', SecretString: each === first ? 'one' : 'two' })
    }
    assert.equal((await first.call('secrets', 'GetSecretValue', { SecretId: 'app' })).SecretString, 'one')
    const taken = {
      DBClusterIdentifier: 'open',
      Engine: ENGINE,
      MasterUsername: 'boss',
      MasterUserPassword: 'x'.repeat(9),
    }
    await assert.rejects(other.call('rds', 'CreateDBCluster', taken), {
      name: 'DBClusterAlreadyExistsFault',
      message: /used by another account of this region/,
    })
  })

  it('share snapshots, which others can list, copy and restore until that is withdrawn', async () => {
    assert.deepEqual(await listed({ IncludeShared: true }), [])
    await assert.rejects(restore(arnOf('open-noon'), 'early'), { name: 'DBClusterSnapshotNotFoundFault' })
    await assert.rejects(copy('open-noon', 'early'), { name: 'DBClusterSnapshotNotFoundFault' })
    await share('open-noon', { ValuesToAdd: [member] })
    const shared = [arnOf('open-noon')]
    assert.deepEqual(await listed({}), [])
    assert.deepEqual(await listed({ IncludeShared: true }), shared)
    assert.deepEqual(await listed({ SnapshotType: 'shared' }), shared)
    assert.deepEqual(await listed({ SnapshotType: 'public' }), [])
    assert.deepEqual(await listed({ DBClusterSnapshotIdentifier: shared[0] }), shared)
    await restore(arnOf('open-noon'), 'restored')
    await copy('open-noon', 'kept')
    const foreign = { name: 'DBClusterSnapshotNotFoundFault' }
    const named = { DBClusterSnapshotIdentifier: arnOf('open-noon') }
    await assert.rejects(other.call('rds', 'DeleteDBClusterSnapshot', named), foreign)
    await share('open-noon', { ValuesToRemove: [member], ValuesToAdd: ['all'] })
    assert.deepEqual(await listed({ IncludePublic: true }), [
      `arn:aws:rds:${api.region}:${member}:cluster-snapshot:kept`,
      ...shared,
    ])
    await share('open-noon', { ValuesToRemove: ['all'] })
    assert.deepEqual(await listed({ IncludeShared: true, IncludePublic: true }), [
      `arn:aws:rds:${api.region}:${member}:cluster-snapshot:kept`,
    ])
    await assert.rejects(restore(arnOf('open-noon'), 'late'), foreign)
    const { DBClusters } = await first.call('rds', 'DescribeDBClusters')
    assert.ok(!(DBClusters as rds.DBCluster[]).some((each) => each.DBClusterIdentifier === 'restored'))
  })

  it('share encrypted snapshots only with a key that both can use', async () => {
    await assert.rejects(share('sealed-noon', { ValuesToAdd: [member] }), {
      name: 'InvalidDBClusterSnapshotStateFault',
    })
    const { KeyMetadata } = await first.call('kms', 'CreateKey')
    const { Arn: key = '' } = KeyMetadata as kms.KeyMetadata
    const own = { SourceDBClusterSnapshotIdentifier: 'sealed-noon', TargetDBClusterSnapshotIdentifier: 'sealed-copy' }
    await first.call('rds', 'CopyDBClusterSnapshot', { ...own, KmsKeyId: key })
    await api.fake.settled()
    await assert.rejects(share('sealed-copy', { ValuesToAdd: ['all'] }), { name: 'InvalidParameterCombination' })
    await share('sealed-copy', { ValuesToAdd: [member] })
    await assert.rejects(restore(arnOf('sealed-copy'), 'direct'), { name: 'InvalidDBClusterSnapshotStateFault' })
    const { KeyMetadata: target } = await other.call('kms', 'CreateKey')
    const { Arn: KmsKeyId = '' } = target as kms.KeyMetadata
    await assert.rejects(copy('sealed-copy', 'ours', { KmsKeyId }), { name: 'AccessDenied' })
    const both = JSON.parse(policyFor(`arn:aws:iam::${api.plane.account}:root`, 'kms:*', { Resource: '*' }))
    both.Statement.push(JSON.parse(policyFor(member, 'kms:*', { Resource: '*' })).Statement[0])
    await first.call('kms', 'PutKeyPolicy', { KeyId: key, Policy: JSON.stringify(both) })
    await assert.rejects(copy('sealed-copy', 'ours'), { name: 'InvalidParameterCombination' })
    const { DBClusterSnapshot } = await copy('sealed-copy', 'ours', { KmsKeyId })
    const made = DBClusterSnapshot as rds.DBClusterSnapshot
    assert.deepEqual([made.KmsKeyId, made.SourceDBClusterSnapshotArn], [KmsKeyId, arnOf('sealed-copy')])
    await api.fake.settled()
    const { DBCluster } = await restore('ours', 'unsealed')
    assert.equal((DBCluster as rds.DBCluster).KmsKeyId, KmsKeyId)
  })

  it('use keys and secrets of each other if both sides allow it', async () => {
    const { KeyMetadata } = await first.call('kms', 'CreateKey')
    const { Arn: KeyId = '' } = KeyMetadata as kms.KeyMetadata
    const { ARN: SecretId } = await first.call('secrets', 'CreateSecret', {
      Name: 'shared',
      SecretString: 'x',
      KmsKeyId: KeyId,
    })
    const requests: [ServiceName, string, object][] = [
      ['kms', 'Encrypt', { KeyId, Plaintext: Buffer.from('x') }],
      ['secrets', 'GetSecretValue', { SecretId }],
    ]
    const areRefused = async (by: AccountClients): Promise<void> => {
      for (const [service, operation, input] of requests)
        await assert.rejects(by.call(service, operation, { ...input }), /AccessDenied/)
    }
    await areRefused(other)
    const own = JSON.parse(policyFor(`arn:aws:iam::${api.plane.account}:root`, 'kms:*', { Resource: '*' }))
    const user = `arn:aws:iam::${member}:user/dev`
    own.Statement.push(JSON.parse(policyFor(user, 'kms:*', { Resource: '*' })).Statement[0])
    await first.call('kms', 'PutKeyPolicy', { KeyId, Policy: JSON.stringify(own) })
    const ResourcePolicy = policyFor(user, 'secretsmanager:GetSecretValue', { Resource: '*' })
    await first.call('secrets', 'PutResourcePolicy', { SecretId, ResourcePolicy })
    // Neither the policies of the resources nor those of the user are enough.
    await areRefused(dev)
    await areRefused(other)
    for (const action of ['kms:*', 'secretsmanager:*']) {
      const PolicyName = action.slice(0, 3)
      await other.call('iam', 'PutUserPolicy', { UserName: 'dev', PolicyName, PolicyDocument: identityPolicy(action) })
    }
    for (const [service, operation, input] of requests) await dev.call(service, operation, { ...input })
    await assert.rejects(dev.call('secrets', 'DeleteSecret', { SecretId }), /AccessDenied/)
  })

  it('let users assume a role of another account if both sides allow it', async () => {
    const RoleArn = `arn:aws:iam::${api.plane.account}:role/visitor`
    const assume = () => dev.call('sts', 'AssumeRole', { RoleArn, RoleSessionName: 'visit' })
    await assert.rejects(assume(), { name: 'AccessDenied' })
    const AssumeRolePolicyDocument = policyFor(member, 'sts:AssumeRole')
    await first.call('iam', 'CreateRole', { RoleName: 'visitor', AssumeRolePolicyDocument })
    const PolicyDocument = identityPolicy('rds:DescribeDBClusters')
    await first.call('iam', 'PutRolePolicy', { RoleName: 'visitor', PolicyName: 'read', PolicyDocument })
    await assert.rejects(assume(), { name: 'AccessDenied' })
    const assumes = { UserName: 'dev', PolicyName: 'sts', PolicyDocument: identityPolicy('sts:AssumeRole') }
    await other.call('iam', 'PutUserPolicy', assumes)
    const { Credentials, AssumedRoleUser } = await assume()
    const { AccessKeyId, SecretAccessKey, SessionToken } = Credentials as Record<string, string>
    assert.match(`${(AssumedRoleUser as { Arn: string }).Arn}`, new RegExp(`^arn:aws:sts::${api.plane.account}:`))
    const credentials = { accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey, sessionToken: SessionToken }
    using session = new AccountClients({ ...signingOf(api), credentials } as ReturnType<typeof signingOf>)
    const { DBClusters } = await session.call('rds', 'DescribeDBClusters')
    assert.ok((DBClusters as rds.DBCluster[]).some((each) => each.DBClusterIdentifier === 'open'))
    await assert.rejects(session.call('rds', 'StopDBCluster', { DBClusterIdentifier: 'open' }), {
      name: 'AccessDenied',
    })
  })

  it('cannot read the metrics of all accounts, except for the first one', async () => {
    const read = async (of?: string): Promise<number> => {
      const { accessKeyId, secretAccessKey } = signingOf(api, of).credentials
      const authorization = `Basic ${Buffer.from(`${accessKeyId}:${secretAccessKey}`).toString('base64')}`
      return (await fetch(`${api.endpoint}/metrics`, { headers: { authorization } })).status
    }
    assert.deepEqual(
      [(await fetch(`${api.endpoint}/metrics`)).status, await read(member), await read()],
      [401, 401, 200],
    )
  })

  it('can be deleted when they own nothing, and lose their access at once', async () => {
    const { accounts } = api.plane
    const { id } = accounts.create('short', Date.now())
    using client = new AccountClients(signingOf(api, id))
    await client.call('iam', 'CreateGroup', { GroupName: 'all' })
    await client.call('kms', 'DescribeKey', { KeyId: 'alias/aws/rds' })
    await assert.rejects(accounts.delete('short'), /account short still has 1 user group: delete them first/)
    await client.call('iam', 'DeleteGroup', { GroupName: 'all' })
    await accounts.delete('SHORT')
    await assert.rejects(client.call('sts', 'GetCallerIdentity'), { name: 'InvalidClientTokenId' })
    await assert.rejects(accounts.delete(id), /there is no account/)
    await assert.rejects(accounts.delete(api.plane.account), /cannot be deleted/)
    for (const table of accountTables(api.plane.database))
      assert.deepEqual(api.plane.database.prepare(`SELECT * FROM ${table} WHERE account = ?`).all(id), [], table)
  })

  for (const name of ['', ' x', 'x'.repeat(51), 'ä', '123456789012', 'test TEAM'])
    it(`refuses the account name ${JSON.stringify(name)}`, () =>
      assert.throws(() => api.plane.accounts.create(name, 0), /account/))
})
