/** IAM for the clusters of paired regions, on fake hosts. */
import assert from 'node:assert/strict'
import { after, afterEach, before, describe, it } from 'node:test'
import { RDS } from '@aws-sdk/client-rds'
import { signingOf, userWithPolicy } from '../../../test/support/api/account-fixture.ts'
import { startApi, type TestApi } from '../../../test/support/api/api-server.ts'
import type { Signing } from '../../../test/support/api/signed-request.ts'
import { NAMES } from '../../../test/support/fakes/cluster-records.ts'
import { MemoryLinks } from '../../../test/support/fakes/memory-links.ts'
import { until } from '../../../test/support/harness/waiting.ts'
import {
  COMMAND,
  DESCRIBE_PRIMARY,
  DESCRIBE_TAGS,
  EXCHANGE,
  OFFER_SOURCE,
} from '../../control/global/global-requests.ts'

const Engine = 'aurora-postgresql'
const PROD = [{ Key: 'env', Value: 'prod' }]
const ALL = { Effect: 'Allow', Action: '*', Resource: '*' }

const isDenied = (request: Promise<unknown>, message: RegExp): Promise<void> =>
  assert.rejects(request, { name: 'AccessDenied', message })

describe('a cluster of a paired region', () => {
  const links = new MemoryLinks()
  const cleanUp = new AsyncDisposableStack()
  let [eastApi, westApi] = [] as unknown as [TestApi, TestApi]
  let [east, west, witness] = [] as unknown as [RDS, RDS, RDS]
  /** Users of the western region who may do everything except with `env=prod`, and one who may do everything. */
  const limited: RDS[] = []
  let unlimited: RDS
  const clientOf = (signing: Signing): RDS =>
    cleanUp.adopt(new RDS({ ...signing, maxAttempts: 1 }), (rds) => rds.destroy())

  before(async () => {
    const start = async (region: string): Promise<TestApi> => {
      const control = { names: { ...NAMES, region }, links: links.linksOf(region) }
      const api = cleanUp.use(await startApi({ writesData: false, hasBackupStore: false, control }))
      links.add(api.plane)
      return api
    }
    links.witnesses.add('local-3')
    ;[eastApi, westApi] = [await start('local-1'), await start('local-2')]
    ;[east, west] = [clientOf(signingOf(eastApi)), clientOf(signingOf(westApi))]
    witness = clientOf(signingOf(await start('local-3')))
    const policies = [
      [ALL, { ...ALL, Effect: 'Deny', Condition: { StringEquals: { 'aws:ResourceTag/env': 'prod' } } }],
      [{ ...ALL, Condition: { StringNotEquals: { 'rds:cluster-tag/env': 'prod' } } }],
    ]
    for (const [i, policy] of policies.entries())
      limited.push(clientOf(await userWithPolicy(westApi, `limited-${i}`, policy)))
    unlimited = clientOf(await userWithPolicy(westApi, 'unlimited', [ALL]))
  })
  afterEach(() => {
    links.isCut = false
    links.outdated.clear()
  })
  after(() => cleanUp.disposeAsync())

  async function createSource(DBClusterIdentifier: string, Tags: typeof PROD, EngineVersion = '17'): Promise<string> {
    const login = { MasterUsername: 'boss', MasterUserPassword: 'correct-horse' }
    const { DBCluster } = await east.createDBCluster({ DBClusterIdentifier, Engine, EngineVersion, Tags, ...login })
    await until('it is available', () => eastApi.fake.store.cluster(DBClusterIdentifier)?.stage === 'live')
    return DBCluster?.DBClusterArn ?? ''
  }

  async function createGlobal(name: string, tags: typeof PROD) {
    const global = { GlobalClusterIdentifier: name }
    const primary = await createSource(`${name}-east`, tags, '16')
    await east.createGlobalCluster({ ...global, SourceDBClusterIdentifier: primary })
    return { global, primary, secondary: { ...global, DBClusterIdentifier: `${name}-west`, Engine } }
  }

  const replicaOf = (source: string, name: string) => ({
    DBClusterIdentifier: name,
    Engine,
    ReplicationSourceIdentifier: source,
  })
  const callsIn = (region: string, name: string) =>
    links.calls.filter((each) => each.awsRegion === region && each.eventName === name)

  it('is replicated only for users whose policies allow its tags, and its region logs that', async () => {
    const [prod, test] = [await createSource('prod', PROD), await createSource('test', [])]
    for (const user of limited)
      await isDenied(user.createDBCluster(replicaOf(prod.replace(':prod', ':PROD'), 'theft')), /cluster:prod/)
    assert.deepEqual(callsIn('local-1', 'global.source'), [])
    await limited[0]?.createDBCluster(replicaOf(test, 'copy'))
    const [{ userIdentity, requestParameters } = assert.fail()] = callsIn('local-1', 'global.source')
    assert.deepEqual([userIdentity.invokedBy, requestParameters], ['local-2', { cluster: 'test' }])
    assert.match(userIdentity.arn ?? '', /user\/limited-0$/)
  })

  it('needs rights as the primary of a global cluster that is joined, upgraded, switched or failed over', async () => {
    const { global, secondary } = await createGlobal('world', PROD)
    for (const user of limited) await isDenied(user.createDBCluster(secondary), /cluster:world-east/)
    await unlimited.createDBCluster(secondary)
    const target = { ...global, TargetDbClusterIdentifier: 'world-west' }
    for (const user of limited) {
      await isDenied(user.switchoverGlobalCluster(target), /cluster:world-east/)
      await isDenied(user.failoverGlobalCluster({ ...target, AllowDataLoss: true }), /cluster:world-east/)
      const upgrade = { ...global, EngineVersion: '17', AllowMajorVersionUpgrade: true }
      await isDenied(user.modifyGlobalCluster(upgrade), /cluster:world-east/)
      await user.modifyGlobalCluster({ ...global, DeletionProtection: true })
    }
  })

  it('keeps its latest tags in the shared record, for outages', async () => {
    const { global, primary } = await createGlobal('alone', [])
    await east.addTagsToResource({ ResourceName: primary, Tags: PROD })
    links.isCut = true
    for (const user of limited)
      for (const DbClusterIdentifier of [primary, 'Alone-East'])
        await isDenied(
          user.removeFromGlobalCluster({ ...global, DbClusterIdentifier }),
          /cluster:alone-east(?!.*not known)/,
        )
    links.isCut = false
    await east.removeTagsFromResource({ ResourceName: primary, TagKeys: ['env'] })
    links.isCut = true
    await limited[0]?.removeFromGlobalCluster({ ...global, DbClusterIdentifier: primary })
    links.isCut = false
    const isLogged = () =>
      callsIn('local-1', 'global.exchange').some(
        (each) => `${each.requestParameters.changes}` === 'removed alone-east in local-1',
      )
    await until('its region has logged the removal', isLogged)
  })

  it('has unknown tags in a region of an earlier version, until that is upgraded', async () => {
    links.outdated.add('local-1')
    const { global, primary, secondary } = await createGlobal('old', [])
    const source = await createSource('old-source', [])
    for (const user of limited)
      for (const input of [secondary, replicaOf(source, 'old-copy')])
        await isDenied(user.createDBCluster(input), /tags of that resource are not known/)
    await unlimited.createDBCluster(replicaOf(source, 'old-copy'))
    links.outdated.clear()
    // The exchange brings the member with the same revision as before.
    await west.modifyGlobalCluster({ ...global, DeletionProtection: true })
    links.isCut = true
    await limited[0]?.removeFromGlobalCluster({ ...global, DbClusterIdentifier: primary })
  })

  it('is out of the reach of a witness, whose attempts are logged once', async () => {
    const { primary } = await createGlobal('hidden', [])
    assert.deepEqual((await witness.describeGlobalClusters({})).GlobalClusters, [])
    await assert.rejects(witness.createDBCluster(replicaOf(primary, 'theft')), /only as a witness/)
    for (const { name } of [EXCHANGE, COMMAND, DESCRIBE_PRIMARY, OFFER_SOURCE, DESCRIBE_TAGS, { name: 'log.read' }]) {
      const send = () => links.serverOf('local-1').answer(links.describe('local-3'), name, {})
      for (const attempt of [send, send]) await assert.rejects(attempt, { code: 'Forbidden' })
      assert.equal(callsIn('local-1', name).filter(({ errorCode }) => errorCode === 'Forbidden').length, 1)
    }
  })
})
