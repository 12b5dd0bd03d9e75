/** In policies, the id that an account has in a paired region counts as its own. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { IAM } from '@aws-sdk/client-iam'
import { KMS } from '@aws-sdk/client-kms'
import { SecretsManager } from '@aws-sdk/client-secrets-manager'
import { STS } from '@aws-sdk/client-sts'
import { signingOf, userWithPolicy } from '../../../test/support/api/account-fixture.ts'
import { suiteApi } from '../../../test/support/api/api-server.ts'
import type { PairingRole, RegionAccount } from '../../link/interface/paired-region.ts'
import { accountAliases, putPairedRegion, removePairedRegion } from '../../records/regions/paired-regions.ts'

const ALIAS = '111122223333'
const ALL = { Effect: 'Allow', Action: '*', Resource: '*' }
const Plaintext = Buffer.from('text')
const policyOf = (...Statement: readonly object[]): string => JSON.stringify({ Version: '2012-10-17', Statement })

describe("an account's id in a paired region", () => {
  const api = suiteApi({ writesData: false, hasBackupStore: false })
  function pair(name: string, accounts: readonly RegionAccount[], role: PairingRole = 'full'): void {
    const unused = { hash: 'a', domain: 'b', addresses: [], linkAuthority: '', serverAuthorities: '' }
    putPairedRegion(api.plane.database, { ...unused, name, accounts, role })
  }
  const createKey = async (...statements: readonly object[]) => ({
    KeyId: (await new KMS(signingOf(api)).createKey({ Policy: policyOf(...statements) })).KeyMetadata?.Arn,
  })
  const forRoot = (id: string) => ({ ...ALL, Principal: { AWS: `arn:aws:iam::${id}:root` } })

  it('counts only for full pairs', async () => {
    pair('local-2', [{ id: ALIAS, name: null }], 'witness')
    await assert.rejects(createKey(forRoot(ALIAS)), /invalid principals/)
    pair('local-2', [{ id: ALIAS, name: null }])
    await createKey(forRoot(ALIAS))
  })

  it('names principals in key policies and grants, which are shown as they were written', async () => {
    const kms = new KMS(signingOf(api))
    const user = new KMS(await userWithPolicy(api, 'app', [{ ...ALL, Action: 'rds:*' }]))
    const arn = `arn:aws:iam::${ALIAS}:user/app`
    const Condition = { StringEquals: { 'kms:CallerAccount': ALIAS } }
    const statements = [forRoot(ALIAS), { ...ALL, Action: 'kms:Encrypt', Principal: { AWS: arn }, Condition }]
    const key = await createKey(...statements)
    assert.equal((await kms.getKeyPolicy(key)).Policy, policyOf(...statements))
    await user.encrypt({ ...key, Plaintext })
    await assert.rejects(user.describeKey(key), /not authorized/)
    await kms.createGrant({ ...key, GranteePrincipal: arn, Operations: ['DescribeKey'] })
    await user.describeKey(key)
    await assert.rejects(createKey(forRoot(ALIAS), { ...ALL, Principal: { AWS: `${arn}2` } }), /invalid principals/)
  })

  it('is looked up once for all grants of a key', async (test) => {
    const kms = new KMS(signingOf(api))
    const user = new KMS(await userWithPolicy(api, 'stranger', [{ ...ALL, Action: 'rds:*' }]))
    const key = await createKey(forRoot(api.plane.account))
    const lookupsAfterGrant = async (): Promise<number> => {
      await kms.createGrant({ ...key, GranteePrincipal: `arn:aws:iam::${ALIAS}:root`, Operations: ['Encrypt'] })
      const parse = test.mock.method(JSON, 'parse')
      await assert.rejects(user.encrypt({ ...key, Plaintext }), /not authorized/)
      const pairings = parse.mock.calls.filter((call) => String(call.arguments[0]).includes('linkAuthority'))
      parse.mock.restore()
      return pairings.length
    }
    assert.deepEqual([await lookupsAfterGrant(), await lookupsAfterGrant()], [1, 1])
  })

  it('names principals in trust policies and in denials of resource policies', async () => {
    const user = await userWithPolicy(api, 'admin', [ALL])
    const trust = policyOf({ Effect: 'Allow', Action: 'sts:AssumeRole', Principal: { AWS: ALIAS } })
    const { Role } = await new IAM(user).createRole({ RoleName: 'deploy', AssumeRolePolicyDocument: trust })
    await new STS(user).assumeRole({ RoleArn: Role?.Arn, RoleSessionName: 'session' })
    const secrets = new SecretsManager(user)
    const { ARN: SecretId } = await secrets.createSecret({ Name: 'closed', SecretString: 'x' })
    const ResourcePolicy = policyOf({ ...forRoot(ALIAS), Effect: 'Deny', Action: 'secretsmanager:GetSecretValue' })
    await secrets.putResourcePolicy({ SecretId, ResourcePolicy })
    await assert.rejects(secrets.getSecretValue({ SecretId }), /explicit deny/)
  })

  it('matches in resources and conditions of IAM policies, but not in other texts', async () => {
    const { account } = api.plane
    const cluster = (id: string) => `arn:aws:rds:local-2:${id}:cluster:shop`
    let users = 0
    const allows = async (statement: object, resource = cluster(account)): Promise<boolean> => {
      const name = `simulated-${users++}`
      await userWithPolicy(api, name, [{ ...ALL, ...statement }])
      const { EvaluationResults } = await new IAM(signingOf(api)).simulatePrincipalPolicy({
        ...{ PolicySourceArn: `arn:aws:iam::${account}:user/${name}`, ActionNames: ['rds:DeleteDBCluster'] },
        ResourceArns: [resource],
        ContextEntries: [{ ContextKeyName: 'aws:ResourceTag/account', ContextKeyValues: [account] }],
      })
      return EvaluationResults?.[0]?.EvalDecision === 'allowed'
    }
    for (const written of [ALIAS, account])
      for (const requested of [ALIAS, account])
        assert.ok(await allows({ Resource: cluster(written) }, cluster(requested)))
    assert.ok(!(await allows({ Resource: cluster('999988887777') })))
    assert.ok(await allows({ Condition: { ArnLike: { 'aws:PrincipalArn': `arn:aws:iam::${ALIAS}:user/*` } } }))
    assert.ok(!(await allows({ Condition: { StringNotEquals: { 'aws:PrincipalAccount': ALIAS } } })))
    assert.ok(!(await allows({ Condition: { StringEquals: { 'aws:ResourceTag/account': ALIAS } } })))
  })

  it('restricts access also where a wildcard or a variable matches it', async () => {
    const cluster = (id: string) => `arn:aws:rds:local-2:${id}:cluster:shop`
    let users = 0
    async function allows(id: string, ...statements: readonly object[]): Promise<boolean> {
      const name = `restricted-${users++}`
      await userWithPolicy(api, name, [...statements])
      const context = { 'aws:RequestTag/id': ALIAS, 'aws:SourceAccount': id, 'aws:SourceArn': cluster(id) }
      const { EvaluationResults } = await new IAM(signingOf(api)).simulatePrincipalPolicy({
        PolicySourceArn: `arn:aws:iam::${api.plane.account}:user/${name}`,
        ActionNames: ['rds:DeleteDBCluster'],
        ResourceArns: [cluster(id)],
        ContextEntries: Object.entries(context).map(([key, value]) => ({
          ContextKeyName: key,
          ContextKeyValues: [value],
        })),
      })
      return EvaluationResults?.[0]?.EvalDecision === 'allowed'
    }
    const denial = { ...ALL, Effect: 'Deny' }
    for (const pattern of ['11112222*', '11112222333?', `*${ALIAS}*`, `\${aws:RequestTag/id}`]) {
      for (const statements of [
        [ALL, { ...denial, Resource: cluster(pattern) }],
        [ALL, { ...denial, Condition: { ArnLike: { 'aws:SourceArn': cluster(pattern) } } }],
        [ALL, { ...denial, Condition: { StringLike: { 'aws:SourceAccount': pattern } } }],
        [{ Effect: 'Allow', Action: '*', NotResource: cluster(pattern) }],
        [{ ...ALL, Condition: { StringNotLike: { 'aws:SourceAccount': pattern } } }],
      ]) {
        const results = [await allows(ALIAS, ...statements), await allows('999988887777', ...statements)]
        assert.deepEqual(results, [false, true], JSON.stringify(statements))
      }
      assert.ok(!(await allows(api.plane.account, { ...ALL, Resource: cluster(pattern) })), 'it adds no rights')
    }
  })

  it('stands for one account, and never replaces an id of this region', async () => {
    const { id: team } = api.plane.accounts.create('team', Date.now())
    const teamAlias = '444455556666'
    pair('local-2', [
      { id: ALIAS, name: null },
      { id: teamAlias, name: 'Team' },
      { id: '777788889999', name: 'other' },
    ])
    pair('local-3', [
      { id: team, name: null },
      { id: ALIAS, name: 'team' },
    ])
    assert.deepEqual(Object.fromEntries(accountAliases(api.plane.database)), {
      [ALIAS]: api.plane.account,
      [teamAlias]: team,
    })
    const member = new KMS(signingOf(api, team))
    await assert.rejects(member.encrypt({ ...(await createKey(forRoot(ALIAS))), Plaintext }), /not authorized/)
    await member.encrypt({ ...(await createKey(forRoot(ALIAS), forRoot(teamAlias))), Plaintext })
  })

  it('still counts after the pairing has ended, but not for a later account of the same name', async () => {
    const key = await createKey(forRoot(ALIAS))
    for (const name of ['local-2', 'local-3']) removePairedRegion(api.plane.database, name)
    await new KMS(signingOf(api)).encrypt({ ...key, Plaintext })
    await api.plane.accounts.delete('team')
    api.plane.accounts.create('team', Date.now())
    assert.deepEqual([...accountAliases(api.plane.database).keys()], [ALIAS])
  })
})
