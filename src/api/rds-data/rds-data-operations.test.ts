/** What the Data API decides before it connects. Its clusters have no instances, so a call that is allowed finds no database. */
import assert from 'node:assert/strict'
import { before, describe, it } from 'node:test'
import { AccountClients, signingOf, userWithPolicy } from '../../../test/support/api/account-fixture.ts'
import { startApi, suiteApi } from '../../../test/support/api/api-server.ts'
import { postJson } from '../../../test/support/api/data-api.ts'
import type { Signing } from '../../../test/support/api/signed-request.ts'

const ALLOWED = 'DatabaseNotFoundException'
const DENIED = 'AccessDeniedException'

describe('the Data API', () => {
  const api = suiteApi()
  let target: { resourceArn: string; secretArn: string }

  async function call(
    service: 'rds' | 'secrets' | 'kms',
    operation: string,
    input: Record<string, unknown>,
    signing: Signing = api,
  ) {
    using clients = new AccountClients(signing)
    return await clients.call(service, operation, input)
  }

  async function createCluster(name: string, more: object, signing?: Signing) {
    const cluster = { DBClusterIdentifier: name, Engine: 'aurora-postgresql', MasterUsername: 'chief' }
    const { DBCluster } = await call(
      'rds',
      'CreateDBCluster',
      { ...cluster, MasterUserPassword: 'chief-password', ...more },
      signing,
    )
    await api.fake.settled()
    return DBCluster as { DBClusterArn: string; HttpEndpointEnabled: boolean }
  }

  const createSecret = async (Name: string, more: object = {}, signing?: Signing) =>
    `${(await call('secrets', 'CreateSecret', { Name, SecretString: '{"username":"u","password":"p"}', ...more }, signing)).ARN}`

  const execute = (more: object = {}, signing: Signing = api) =>
    postJson(signing, '/Execute', { ...target, sql: 'SELECT 1', ...more })
  const errorOf = async (more?: object, signing?: Signing) => (await execute(more, signing)).error

  before(async () => {
    const { DBClusterArn } = await createCluster('shop', { EnableHttpEndpoint: true })
    target = { resourceArn: DBClusterArn, secretArn: await createSecret('login') }
  })

  it('is turned on and off by its operations and by ModifyDBCluster', async () => {
    const { DBClusterArn: ResourceArn, HttpEndpointEnabled } = await createCluster('switch', {})
    const off = {
      status: 400,
      error: 'HttpEndpointNotEnabledException',
      text: `{"message":"HttpEndpoint is not enabled for resource ${ResourceArn}."}`,
    }
    assert.deepEqual([HttpEndpointEnabled, await execute({ resourceArn: ResourceArn })], [false, off])
    assert.deepEqual(await call('rds', 'EnableHttpEndpoint', { ResourceArn }), {
      ResourceArn,
      HttpEndpointEnabled: true,
    })
    assert.equal(await errorOf({ resourceArn: ResourceArn }), ALLOWED)
    assert.deepEqual(await call('rds', 'DisableHttpEndpoint', { ResourceArn }), {
      ResourceArn,
      HttpEndpointEnabled: false,
    })
    assert.deepEqual(await execute({ resourceArn: ResourceArn }), off)
    const { DBCluster } = await call('rds', 'ModifyDBCluster', {
      DBClusterIdentifier: 'switch',
      EnableHttpEndpoint: true,
    })
    assert.equal((DBCluster as { HttpEndpointEnabled: boolean }).HttpEndpointEnabled, true)
    await assert.rejects(call('rds', 'EnableHttpEndpoint', { ResourceArn: `${ResourceArn}x` }), {
      name: 'ResourceNotFoundFault',
    })
  })

  it('must be turned on in a restored cluster, and does not work in a stopped one', async () => {
    const cluster = { DBClusterIdentifier: 'source', Engine: 'aurora-postgresql' }
    const { DBClusterArn: resourceArn } = await createCluster('source', { EnableHttpEndpoint: true })
    await call('rds', 'CreateDBInstance', {
      ...cluster,
      DBInstanceIdentifier: 'source-1',
      DBInstanceClass: 'db.t4g.micro',
    })
    await api.fake.settled()
    const source = { SourceDBClusterIdentifier: 'source', UseLatestRestorableTime: true }
    await call('rds', 'RestoreDBClusterToPointInTime', { ...source, DBClusterIdentifier: 'restored' })
    await api.fake.settled()
    const restored = resourceArn.replace(/source$/, 'restored')
    assert.equal(await errorOf({ resourceArn: restored }), 'HttpEndpointNotEnabledException')
    await call('rds', 'EnableHttpEndpoint', { ResourceArn: restored })
    assert.equal(await errorOf({ resourceArn: restored }), ALLOWED)
    await call('rds', 'StopDBCluster', { DBClusterIdentifier: 'source' })
    assert.equal(await errorOf({ resourceArn }), 'InvalidResourceStateException')
  })

  it('needs the rights for the operation on the cluster, for the secret and for its key', async () => {
    const allow = (Action: string, Resource = '*') => ({ Effect: 'Allow', Action, Resource })
    const [run, read] = [allow('rds-data:ExecuteStatement', target.resourceArn), allow('secretsmanager:GetSecretValue')]
    const user = await userWithPolicy(api, 'both', [run, read])
    assert.equal(await errorOf({}, user), ALLOWED)
    assert.equal((await postJson(user, '/BeginTransaction', target)).error, DENIED)
    assert.equal(await errorOf({ borealis: { asOf: 1 } }, user), DENIED)
    const restore = allow('rds:RestoreDBClusterToPointInTime')
    const ifTagged = { ...restore, Effect: 'Deny', Condition: { StringEquals: { 'rds:cluster-tag/stage': 'live' } } }
    const restorer = await userWithPolicy(api, 'restorer', [run, read, restore, ifTagged])
    assert.match((await execute({ borealis: { asOf: 1 } }, restorer)).text, /fake hosts keep no data/)
    await call('rds', 'AddTagsToResource', {
      ResourceName: target.resourceArn,
      Tags: [{ Key: 'stage', Value: 'live' }],
    })
    assert.equal(await errorOf({ borealis: { asOf: 1 } }, restorer), DENIED)
    const { KeyMetadata } = await call('kms', 'CreateKey', {})
    const secretArn = await createSecret('own-key', { KmsKeyId: (KeyMetadata as { Arn: string }).Arn })
    assert.deepEqual([await errorOf({ secretArn }, user), await errorOf({ secretArn })], [DENIED, ALLOWED])
    assert.equal(await errorOf({}, await userWithPolicy(api, 'no-secret', [run])), DENIED)
    const barred = await userWithPolicy(api, 'barred', [allow('*'), { ...run, Effect: 'Deny' }])
    assert.equal(await errorOf({ resourceArn: target.resourceArn.replace('shop', 'SHOP') }, barred), DENIED)
    const logged = api.calls.filter(({ eventSource }) => eventSource === 'rds-data.amazonaws.com')
    assert.deepEqual(
      logged.map(({ errorCode }) => errorCode),
      Array(6).fill('AccessDenied'),
    )
    assert.doesNotMatch(JSON.stringify(logged), /SELECT/)
  })

  it('keeps the clusters and secrets of accounts apart', async () => {
    const member = signingOf(api, api.plane.accounts.create('team', Date.now()).id)
    const own = {
      resourceArn: (await createCluster('theirs', { EnableHttpEndpoint: true }, member)).DBClusterArn,
      secretArn: await createSecret('login', {}, member),
    }
    assert.equal(await errorOf(own, member), ALLOWED)
    assert.equal(await errorOf({ ...own, secretArn: target.secretArn }, member), DENIED)
    assert.equal(await errorOf({ ...own, resourceArn: target.resourceArn }, member), 'ValidationException')
    assert.equal(
      await errorOf({ ...own, resourceArn: own.resourceArn.replace('theirs', 'shop') }, member),
      'HttpEndpointNotEnabledException',
    )
  })

  it('names what is wrong with a secret', async () => {
    assert.equal(await errorOf({ secretArn: 'login' }), ALLOWED)
    assert.equal(await errorOf({ secretArn: 'missing' }), 'SecretsErrorException')
    for (const [at, SecretString] of [
      'text',
      'null',
      '{"username":"u"}',
      '{"username":"u\\u0000x","password":"p"}',
    ].entries())
      assert.equal(
        await errorOf({ secretArn: await createSecret(`bad-${at}`, { SecretString }) }),
        'InvalidSecretException',
      )
  })

  it('refuses requests that AWS refuses', async () => {
    const parameter = (value: object, typeHint?: string) => ({ parameters: [{ name: 'a', value, typeHint }] })
    for (const [more, message] of [
      [{ schema: 'public' }, /The schema parameter isn't supported/],
      [{ sql: undefined }, /must contain the parameter sql/],
      [{ sql: 'x'.repeat(65_537) }, /length less than or equal to 65536/],
      [{ database: 'a\0options' }, /NUL/],
      [{ formatRecordsAs: 'XML' }, /enum value set/],
      [{ borealis: { maxRows: 0 } }, /from 1 to 100000/],
      [parameter({ arrayValue: { longValues: [1] } }), /Array parameters are not supported/],
      [parameter({ longValue: 1.5 }), /integer of 64 bits/],
      [parameter({ longValue: 2 ** 63 }), /integer of 64 bits/],
      [parameter({ longValue: 1, stringValue: '1' }), /exactly one member/],
      [parameter({ stringValue: '2024-01-01 10:00:00+02' }, 'TIMESTAMP'), /accepted format is YYYY-MM-DD HH:MM:SS/],
      [parameter({ stringValue: '1' }, 'MONEY'), /enum value set/],
    ] as const) {
      const { error, text } = await execute(more)
      assert.deepEqual([error, message.test(text)], ['ValidationException', true], text)
    }
    assert.equal((await postJson(api, '/ExecuteSql', {})).error, 'BadRequestException')
  })

  it('does not let SDKs repeat a call during which the manager has changed', async () => {
    await using deposed = await startApi({}, undefined, () => Promise.reject(new Error('no longer active')))
    const { status, text } = await postJson(deposed, '/ExecuteSql', {})
    assert.deepEqual([status, /08007/.test(text)], [400, true])
  })

  describe('with batches of empty parameter sets', () => {
    /** Sends four at once. @returns their errors with the messages */
    async function sendBatches(sets: number, signing: Signing): Promise<string[]> {
      const members = JSON.stringify({ ...target, sql: 'SELECT 1' }).slice(1)
      const body = `{"parameterSets":[${'[],'.repeat(sets - 1)}[]],${members}`
      const responses = await Promise.all([1, 2, 3, 4].map(() => postJson(signing, '/BatchExecute', body)))
      return responses.map(({ error, text }) => `${error} ${text}`)
    }
    const SETS_IN_4_MIB = Math.floor(((4 << 20) - 1000) / 3)

    it('refuses a user without permissions before it counts or converts them', async () => {
      const nobody = await userWithPolicy(api, 'nobody', [{ Effect: 'Deny', Action: '*', Resource: '*' }])
      for (const each of await sendBatches(SETS_IN_4_MIB, nobody)) assert.match(each, /^AccessDeniedException/)
      const invalid = { parameters: [{ name: 'a', value: { longValue: 1.5 } }] }
      assert.equal(await errorOf(invalid, nobody), DENIED)
    })

    it('refuses too many values from a user with permissions, and survives as many as it accepts', async () => {
      for (const each of await sendBatches(SETS_IN_4_MIB, api))
        assert.match(each, /^ValidationException .*at most 550000 values/)
      for (const each of await sendBatches(549_990, api)) assert.match(each, new RegExp(`^${ALLOWED}`))
    })
  })

  it('accepts 4 MiB of the smallest parameter sets', async () => {
    const set = [{ name: 'a', value: { isNull: true } }]
    const parameterSets = Array(Math.floor(((4 << 20) - 1000) / (JSON.stringify(set).length + 1))).fill(set)
    assert.equal((await postJson(api, '/BatchExecute', { ...target, sql: 'SELECT :a', parameterSets })).error, ALLOWED)
  })

  it('accepts requests of up to 4 MiB', async () => {
    const withBytes = (bytes: number) =>
      execute({ parameters: [{ name: 'a', value: { stringValue: 'x'.repeat(bytes) } }] })
    assert.equal((await withBytes((4 << 20) - 1000)).error, ALLOWED)
    assert.equal((await withBytes(4 << 20)).status, 413)
  })
})
