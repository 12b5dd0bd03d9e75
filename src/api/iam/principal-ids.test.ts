/** Policies of resources and grants belong to the users and roles that existed when they were written. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { after, before, describe, it } from 'node:test'
import type { AccessKey } from '@aws-sdk/client-iam'
import type { GrantListEntry, KeyMetadata } from '@aws-sdk/client-kms'
import type { Event } from '@aws-sdk/client-rds'
import type { Credentials } from '@aws-sdk/client-sts'
import { AccountClients, signingOf } from '../../../test/support/api/account-fixture.ts'
import { suiteApi } from '../../../test/support/api/api-server.ts'
import { RegionAccounts, type RegionAccountsOptions } from '../../control/accounts/region-accounts.ts'

const DENIED = /is not authorized/

const documentOf = (...Statement: readonly object[]): string =>
  JSON.stringify({ Version: '2012-10-17', Statement }, null, 1)
const allowing = (AWS: string, Action: string) => ({ Effect: 'Allow', Principal: { AWS }, Action, Resource: '*' })
const firstPrincipal = (document: unknown): unknown => JSON.parse(`${document}`).Statement[0].Principal.AWS

/** A policy or a grant that names one principal. */
interface Permission {
  use(caller: AccountClients): Promise<unknown>
  shown(): Promise<unknown>
}

describe('principals of policies and grants', () => {
  const api = suiteApi()
  const clients: AccountClients[] = []
  let root: AccountClients
  const arn = (resource: string, account = api.plane.account): string => `arn:aws:iam::${account}:${resource}`
  function clientOf({ AccessKeyId = '', SecretAccessKey = '', SessionToken }: Partial<Credentials>): AccountClients {
    const credentials = { accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey, sessionToken: SessionToken }
    clients.push(new AccountClients({ ...signingOf(api), credentials }))
    return clients.at(-1) as AccountClients
  }
  before(() => {
    root = new AccountClients(signingOf(api))
    clients.push(root)
  })
  after(() => {
    for (const each of clients) each[Symbol.dispose]()
  })

  async function createUser(UserName: string = randomUUID(), owner = root) {
    const { User } = (await owner.call('iam', 'CreateUser', { UserName })) as { User: { UserId: string; Arn: string } }
    const key = (await owner.call('iam', 'CreateAccessKey', { UserName })).AccessKey as AccessKey
    const remove = async (name = UserName): Promise<void> => {
      await owner.call('iam', 'DeleteAccessKey', { UserName: name, AccessKeyId: key.AccessKeyId })
      await owner.call('iam', 'DeleteUser', { UserName: name })
    }
    return { ...User, UserName, client: clientOf(key), remove }
  }

  const createKey = async (input: object = {}) =>
    ((await root.call('kms', 'CreateKey', { ...input })).KeyMetadata as KeyMetadata).Arn
  const encryptWith = (KeyId: unknown) => (caller: AccountClients) =>
    caller.call('kms', 'Encrypt', { KeyId, Plaintext: Buffer.from('text') })

  async function createRole(principal: string, RoleName: string = randomUUID()) {
    const { Resource: _, ...trust } = allowing(principal, 'sts:AssumeRole')
    await root.call('iam', 'CreateRole', { RoleName, AssumeRolePolicyDocument: documentOf(trust) })
    return {
      use: (caller: AccountClients, RoleSessionName = 'first') =>
        caller.call('sts', 'AssumeRole', { RoleArn: arn(`role/${RoleName}`), RoleSessionName }),
      shown: async () => {
        const { Role } = (await root.call('iam', 'GetRole', { RoleName })) as { Role: Record<string, string> }
        return firstPrincipal(decodeURIComponent(Role.AssumeRolePolicyDocument ?? ''))
      },
    }
  }

  const KINDS = {
    'key policy': async (principal) => {
      const KeyId = await createKey({
        Policy: documentOf(allowing(principal, 'kms:Encrypt'), allowing(arn('root'), 'kms:*')),
      })
      const shown = async () => firstPrincipal((await root.call('kms', 'GetKeyPolicy', { KeyId })).Policy)
      return { use: encryptWith(KeyId), shown }
    },
    grant: async (GranteePrincipal) => {
      const KeyId = await createKey()
      await root.call('kms', 'CreateGrant', { KeyId, GranteePrincipal, Operations: ['Encrypt'] })
      const list = async () => (await root.call('kms', 'ListGrants', { KeyId })).Grants as GrantListEntry[]
      return { use: encryptWith(KeyId), shown: async () => (await list())[0]?.GranteePrincipal }
    },
    'secret policy': async (principal) => {
      const { ARN: SecretId } = await root.call('secrets', 'CreateSecret', { Name: randomUUID(), SecretString: 'text' })
      const ResourcePolicy = documentOf(allowing(principal, 'secretsmanager:DescribeSecret'))
      await root.call('secrets', 'PutResourcePolicy', { SecretId, ResourcePolicy })
      const read = async () => (await root.call('secrets', 'GetResourcePolicy', { SecretId })).ResourcePolicy
      assert.equal(await read(), ResourcePolicy)
      const use = (caller: AccountClients) => caller.call('secrets', 'DescribeSecret', { SecretId })
      return { use, shown: async () => firstPrincipal(await read()) }
    },
    'trust policy': (principal) => createRole(principal),
  } satisfies Record<string, (principal: string) => Promise<Permission>>

  /** Leaves the records as versions without ids wrote them. */
  function removeIds(): void {
    for (const table of ['kms_key', 'kms_grant', 'secret', 'iam_identity'])
      api.plane.database.exec(
        `UPDATE ${table} SET record = json_remove(record, '$.principalIds', '$.role.principalIds')`,
      )
  }
  const startRegion = () => new RegionAccounts({ region: api.plane } as unknown as RegionAccountsOptions)

  for (const [kind, permit] of Object.entries(KINDS)) {
    it(`follow a renamed user, and allow a new user of the same name nothing: ${kind}`, async () => {
      const user = await createUser()
      const { use, shown } = await permit(user.Arn)
      await use(user.client)
      assert.equal(await shown(), user.Arn)
      const NewUserName = randomUUID()
      await root.call('iam', 'UpdateUser', { UserName: user.UserName, NewUserName, NewPath: '/moved/' })
      await assert.rejects(use((await createUser(user.UserName)).client), DENIED)
      await use(user.client)
      assert.equal(await shown(), arn(`user/moved/${NewUserName}`))
      await user.remove(NewUserName)
      await assert.rejects(use((await createUser(NewUserName)).client), DENIED)
      assert.equal(await shown(), user.UserId)
    })

    it(`must exist: ${kind}`, async () => {
      const { UserName } = await createUser()
      const resources = ['user/nobody', `role/${UserName}`, `user/other/${UserName}`, 'user/*', 'group/all']
      const ofOthers = [arn('root', '000000000001'), arn(`user/${UserName}`, '000000000001')]
      for (const principal of [
        ...resources.map((each) => arn(each)),
        ...ofOthers,
        'AIDAXXXXXXXXXXXXXXXXX',
        '__proto__',
      ])
        await assert.rejects(permit(principal), {
          name: /MalformedPolicyDocument|InvalidArn/,
          message: /Invalid principal/,
        })
    })

    it(`get ids at the first start, and an event lists those that are missing: ${kind}`, async () => {
      const [kept, deleted] = [await createUser(), await createUser()]
      const [ofKept, ofDeleted] = [await permit(kept.Arn), await permit(deleted.Arn)]
      await deleted.remove()
      removeIds()
      startRegion()
      await ofKept.use(kept.client)
      await kept.remove()
      const [first, second] = [await createUser(kept.UserName), await createUser(deleted.UserName)]
      startRegion()
      await assert.rejects(ofKept.use(first.client), DENIED)
      await assert.rejects(ofDeleted.use(second.client), DENIED)
      assert.deepEqual([await ofKept.shown(), await ofDeleted.shown()], [kept.UserId, deleted.Arn])
      const events = (await root.call('rds', 'DescribeEvents', { SourceType: 'iam-policy' })).Events as Event[]
      const about = (user: string) => events.filter(({ Message }) => Message?.includes(user)).length
      assert.deepEqual([about(kept.Arn), about(deleted.Arn)], [0, 1])
    })
  }

  it('still deny a user who was missing at the first start', async () => {
    const user = await createUser()
    const denial = { ...allowing(user.Arn, 'kms:Encrypt'), Effect: 'Deny' }
    const use = encryptWith(await createKey({ Policy: documentOf(allowing('*', 'kms:*'), denial) }))
    await user.remove()
    removeIds()
    startRegion()
    await use((await createUser()).client)
    await assert.rejects(use((await createUser(user.UserName)).client), /explicit deny/)
  })

  it('can be roles and sessions, whose successors are allowed nothing', async () => {
    const user = await createUser()
    const role = await createRole(user.Arn, 'worker')
    const session = async (name: string) => clientOf((await role.use(user.client, name)).Credentials as Credentials)
    const ofRole = await KINDS.grant(arn('role/worker'))
    const ofSession = await KINDS['key policy'](`arn:aws:sts::${api.plane.account}:assumed-role/worker/first`)
    for (const { use } of [ofRole, ofSession]) await use(await session('first'))
    await assert.rejects(ofSession.use(await session('second')), DENIED)
    await root.call('iam', 'DeleteRole', { RoleName: 'worker' })
    await createRole(user.UserId, 'worker')
    for (const { use } of [ofRole, ofSession]) await assert.rejects(use(await session('first')), DENIED)
  })

  it('can be users of another account', async () => {
    using member = new AccountClients(signingOf(api, api.plane.accounts.create('other', Date.now()).id))
    const PolicyDocument = documentOf({ Effect: 'Allow', Action: 'kms:*', Resource: '*' })
    const policy = { UserName: 'guest', PolicyName: 'keys' }
    const user = await createUser('guest', member)
    await member.call('iam', 'PutUserPolicy', { ...policy, PolicyDocument })
    const { use, shown } = await KINDS['key policy'](user.Arn)
    await use(user.client)
    await member.call('iam', 'DeleteUserPolicy', policy)
    await user.remove()
    const successor = await createUser('guest', member)
    await member.call('iam', 'PutUserPolicy', { ...policy, PolicyDocument })
    await assert.rejects(use(successor.client), DENIED)
    assert.equal(await shown(), user.UserId)
  })
})
