/** The API on fake hosts, which have the real service for Performance Insights. The samples are written by the test. */
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { KMS } from '@aws-sdk/client-kms'
import { PI } from '@aws-sdk/client-pi'
import { type ModifyDBInstanceMessage, RDS } from '@aws-sdk/client-rds'
import { signingOf, userWithPolicy } from '../../../test/support/api/account-fixture.ts'
import { suiteApi } from '../../../test/support/api/api-server.ts'
import { activity, writeSeconds } from '../../../test/support/fakes/sampled-load.ts'
import { until } from '../../../test/support/harness/waiting.ts'
import { homeAt, insightsFolder } from '../../host/home/home.ts'
import { InsightsService } from '../../host/insights/insights-service.ts'
import type { HostAgent } from '../../host/interface/host-agent.ts'
import { historyFile } from '../../insights/assignment.ts'
import { BlockStore } from '../../insights/history/block-store.ts'
import { floorTo, STATISTICS_SECONDS, summaryOf } from '../../insights/history/load-block.ts'
import { LoadHistory } from '../../insights/history/load-history.ts'
import { InsightsDelivery } from '../../services/insights/insights-delivery.ts'
import { deleteKey } from '../../services/keys/key-records.ts'

const Engine = 'aurora-postgresql'
const MonitoringRoleArn = 'arn:aws:iam::123456789012:role/monitoring'
const START = floorTo(Date.now() / 1000 - 3600, 300)
const at = (seconds: number): Date => new Date((START + seconds) * 1000)
const LOCKED = activity('update', { wait: 'Lock:tuple', waitType: 'Lock', user: 'bob' })

describe('Performance Insights', () => {
  const api = suiteApi({ writesData: false })
  const services = new Map<string, InsightsService>()
  const lost = new Set<string>()
  let delivery: InsightsDelivery
  let rds: RDS
  let pi: PI
  let KmsKeyId = ''
  let resource: { readonly ServiceType: 'RDS'; readonly Identifier: string }

  const folderOf = (machine: string): string => insightsFolder(homeAt(join(api.fake.home.root, machine)))
  const holders = (): string[] =>
    [...services.keys()].filter((machine) => existsSync(join(folderOf(machine), historyFile(resource.Identifier))))
  const keys = (Group: string, client = pi, more = {}) =>
    client.describeDimensionKeys({
      ...{ ...resource, StartTime: at(0), EndTime: at(600), Metric: 'db.load.avg', GroupBy: { Group } },
      ...more,
    })
  const modify = async (change: Partial<ModifyDBInstanceMessage>) =>
    (await rds.modifyDBInstance({ DBInstanceIdentifier: 'shop-1', ...change })).DBInstance ?? {}

  /** A host has no folder while it keeps no history. */
  function openStore(machine: string, id: string): BlockStore {
    mkdirSync(folderOf(machine), { recursive: true })
    return new BlockStore(join(folderOf(machine), historyFile(id)))
  }

  function addService(machine: string): void {
    const home = homeAt(join(api.fake.home.root, machine))
    mkdirSync(home.root, { recursive: true })
    const agent = api.fake.machines.agent(machine)
    const connect = (peer: string) => ({ request: api.fake.machines.agent(peer).request, close: () => {} })
    const service = new InsightsService({ home, say: (line) => api.fake.errors.push(line), connect, copyEveryMs: 50 })
    const request = agent.request.bind(agent)
    const operations: Readonly<Record<string, ((argument: never) => Promise<unknown>) | undefined>> = service.operations
    agent.request = (async (operation, argument) => {
      const own = operations[operation]
      if (own !== undefined && lost.has(machine)) throw new Error('the host does not answer')
      return own === undefined ? request(operation, argument) : own(argument as never)
    }) as HostAgent['request']
    services.set(machine, service)
  }

  before(async () => {
    const { plane, fake } = api
    rds = new RDS(signingOf(api))
    pi = new PI({ ...signingOf(api), maxAttempts: 1 })
    for (const { name } of fake.machines.list()) addService(name)
    delivery = new InsightsDelivery({ region: plane.regionInsights, accounts: plane.accounts, logError: () => {} })
    KmsKeyId = (await new KMS(signingOf(api)).createKey({})).KeyMetadata?.KeyId ?? ''
    await rds.createDBCluster({
      ...{ DBClusterIdentifier: 'shop', Engine, MasterUsername: 'boss', MasterUserPassword: 'correct-horse' },
      ...{ KmsKeyId, PerformanceInsightsKMSKeyId: KmsKeyId, EnablePerformanceInsights: true },
    })
    const { DBInstance } = await rds.createDBInstance({
      ...{ DBInstanceIdentifier: 'shop-1', DBClusterIdentifier: 'shop', Engine, DBInstanceClass: 'db.t4g.medium' },
      EnablePerformanceInsights: false,
    })
    resource = { ServiceType: 'RDS', Identifier: DBInstance?.DbiResourceId ?? '' }
    await fake.settled()
    const key = await plane.regionInsights.keys.keyOf(fake.store.cluster('shop')!, fake.store.instance('shop-1')!)
    const store = openStore(fake.hosts.machineOf('shop-1'), resource.Identifier)
    const history = new LoadHistory(store, Buffer.from(key ?? '', 'base64'))
    writeSeconds(history, START, START + 300, () => [activity('select')])
    writeSeconds(history, START + 300, START + 600, () => [
      activity('select'),
      LOCKED,
      LOCKED,
      LOCKED,
      activity('update'),
    ])
    const block = history.read(0, START + 300)!
    block.addValue(START + 315, STATISTICS_SECONDS, summaryOf(15))
    block.addStatistics(START + 315, 'update', { calls: 30, time: 600 })
    history.write(block)
    store.close()
  })
  after(() => Promise.all(services.values().map((each) => each.stop())))

  it('is inherited from the cluster, and has a retention and an interval of monitoring', async () => {
    const shown = await modify({ PerformanceInsightsRetentionPeriod: 93, MonitoringInterval: 5, MonitoringRoleArn })
    assert.partialDeepStrictEqual(shown, {
      ...{ PerformanceInsightsEnabled: true, PerformanceInsightsRetentionPeriod: 93 },
      ...{ PerformanceInsightsKMSKeyId: shown.KmsKeyId, MonitoringInterval: 5, MonitoringRoleArn },
    })
    await rds.modifyDBCluster({ DBClusterIdentifier: 'shop', MonitoringInterval: 0 })
    const { MonitoringInterval, MonitoringRoleArn: role, PerformanceInsightsRetentionPeriod } = await modify({})
    assert.deepEqual([MonitoringInterval, role, PerformanceInsightsRetentionPeriod], [0, undefined, 93])
  })

  it('refuses wrong settings', async () => {
    for (const [change, message] of [
      [{ PerformanceInsightsRetentionPeriod: 30 }, /retention period: 30/],
      [{ PerformanceInsightsKMSKeyId: 'alias/aws/rds' }, /cannot be changed while Performance Insights is on/],
      [{ MonitoringInterval: 2, MonitoringRoleArn }, /interval: 2/],
      [{ MonitoringInterval: 5 }, /MonitoringRoleArn is required/],
      [{ MonitoringRoleArn }, /other than 0/],
      [{ MonitoringInterval: 5, MonitoringRoleArn: 'monitoring' }, /ARN of an IAM role/],
    ] as const)
      await assert.rejects(modify(change), { message })
  })

  it('returns the total and the top groups of each period, and no value where nothing was sampled', async () => {
    const { MetricList = [], AlignedStartTime } = await pi.getResourceMetrics({
      ...{ ...resource, StartTime: at(10), EndTime: at(890), PeriodInSeconds: 300 },
      MetricQueries: [
        { Metric: 'db.load.avg', GroupBy: { Group: 'db.wait_event', Dimensions: ['type'], Limit: 1 } },
        { Metric: 'db.load.sum', Filter: { 'db.user.name': 'bob' } },
        { Metric: 'db.load.max' },
      ],
    })
    assert.deepEqual([AlignedStartTime, MetricList[0]?.DataPoints?.[0]?.Timestamp], [at(0), at(300)])
    assert.deepEqual(
      MetricList.map(({ Key, DataPoints = [] }) => [Key?.Dimensions, ...DataPoints.map(({ Value }) => Value)]),
      [
        [undefined, 1, 5, undefined],
        [{ 'db.wait_event.type': 'CPU' }, 1, 2, undefined],
        [undefined, 0, 900, undefined],
        [undefined, 1, 5, undefined],
      ],
    )
  })

  it('partitions the top keys', async () => {
    const { Keys = [], PartitionKeys = [] } = await keys('db.sql_tokenized', pi, { PartitionBy: { Group: 'db.user' } })
    const users = PartitionKeys.map(({ Dimensions }) => Dimensions?.['db.user.name'])
    const shown = Keys.map(({ Dimensions, Total, Partitions = [] }) => [
      ...[Dimensions?.['db.sql_tokenized.statement'], Total],
      ...['ann', 'bob'].map((user) => Partitions[users.indexOf(user)]),
    ])
    assert.deepEqual(shown, [
      ['update', 2, 0.5, 1.5],
      ['select', 1, 1, 0],
    ])
  })

  it('adds the statistics of statements that have some', async () => {
    const names = ['calls_per_sec.avg', 'avg_latency_per_call', 'rows_per_call.avg']
    const AdditionalMetrics = names.map((name) => `db.sql_tokenized.stats.${name}`)
    const { Keys = [] } = await keys('db.sql_tokenized', pi, { AdditionalMetrics })
    assert.deepEqual(
      Keys.map((key) => key.AdditionalMetrics && AdditionalMetrics.map((name) => key.AdditionalMetrics?.[name])),
      [[2, 20, 0], undefined],
    )
    await assert.rejects(keys('db.user', pi, { AdditionalMetrics }), /need the group/)
    await assert.rejects(keys('db.sql', pi, { AdditionalMetrics: ['calls'] }), /not a statistic/)
    const { Metrics } = await pi.listAvailableResourceMetrics({ ...resource, MetricTypes: ['db.sql_tokenized.stats'] })
    assert.equal(Metrics?.[0]?.Metric, 'db.sql_tokenized.stats.calls_per_sec')
    assert.equal((await pi.getResourceMetadata(resource)).Features?.SQL_DIGEST_STATISTICS?.Status, 'DISABLED')
  })

  it('follows policies for the tags of the instance', async () => {
    const Condition = { StringEquals: { 'aws:ResourceTag/stage': 'live' } }
    const user = new PI(
      await userWithPolicy(api, 'tester', [
        { Effect: 'Allow', Action: 'pi:*', Resource: '*' },
        { Effect: 'Deny', Action: '*', Resource: '*', Condition },
      ]),
    )
    await keys('db.sql', user)
    const { DBInstanceArn: ResourceName } = await modify({})
    await rds.addTagsToResource({ ResourceName, Tags: [{ Key: 'stage', Value: 'live' }] })
    await assert.rejects(keys('db.sql', user), { name: 'AccessDeniedException' })
  })

  it('refuses wrong requests', async () => {
    const valid = { ...resource, StartTime: at(0), EndTime: at(600), MetricQueries: [{ Metric: 'db.load.avg' }] }
    for (const [change, message] of [
      [{ PeriodInSeconds: 10 }, /PeriodInSeconds must be one of/],
      [{ EndTime: at(0) }, /earlier than EndTime/],
      [{ EndTime: at(86_400), PeriodInSeconds: 1 }, /at most 5000 points/],
      [{ MetricQueries: [{ Metric: 'db.load' }] }, /must end with/],
      [{ MetricQueries: [{ Metric: 'db.nothing.avg' }] }, /not a metric/],
      [{ MetricQueries: [{ Metric: 'os.memory.free.avg', GroupBy: { Group: 'db' } }] }, /has no dimensions/],
      [{ MetricQueries: [{ Metric: 'db.load.avg', GroupBy: { Group: 'constructor' } }] }, /not a dimension group/],
      [{ MetricQueries: [{ Metric: 'db.load.avg', Filter: { user: 'ann' } }] }, /not a dimension/],
    ] as const)
      await assert.rejects(pi.getResourceMetrics({ ...valid, ...(change as object) }), {
        name: 'InvalidArgumentException',
        message,
      })
  })

  it('follows policies for dimensions, and shows nothing to another account', async () => {
    const hidden = { 'ForAnyValue:StringLike': { 'pi:Dimensions': 'db.sql*.statement' } }
    const user = new PI(
      await userWithPolicy(api, 'analyst', [
        { Effect: 'Allow', Action: 'pi:*', Resource: `arn:aws:pi:*:*:metrics/rds/${resource.Identifier}` },
        { Effect: 'Deny', Action: 'pi:*', Resource: '*', Condition: hidden },
      ]),
    )
    assert.equal((await keys('db.user', user)).Keys?.length, 2)
    const denied = { name: 'AccessDeniedException' }
    await assert.rejects(keys('db.sql', user), denied)
    await assert.rejects(keys('db.user', user, { Filter: { 'db.sql.statement': 'select' } }), denied)
    await assert.rejects(
      user.getDimensionKeyDetails({ ...resource, Group: 'db.sql', GroupIdentifier: 'select' }),
      denied,
    )
    const request = { ...resource, Metrics: ['db.load'], AuthorizedActions: ['DescribeDimensionKeys' as const] }
    assert.doesNotMatch(JSON.stringify(await user.listAvailableResourceDimensions(request)), /statement/)
    const member = new PI(signingOf(api, api.plane.accounts.create('other', Date.now()).id))
    await assert.rejects(keys('db.user', member), { name: 'NotAuthorizedException', message: /^No DB instance/ })
  })

  it('reports what made the load unusual', async () => {
    const Tags = [{ Key: 'team', Value: 'shop' }]
    const { AnalysisReportId } = await pi.createPerformanceAnalysisReport({
      ...resource,
      StartTime: at(300),
      EndTime: at(600),
      Tags,
    })
    const report = { ...resource, AnalysisReportId }
    const [insight] = (await pi.getPerformanceAnalysisReport(report)).AnalysisReport?.Insights ?? []
    assert.equal(insight?.Description, 'The load was 5.00 active sessions, and 1.00 in the day before.')
    assert.match(
      `${insight?.SupportingInsights?.map(({ Description }) => Description)}`,
      /^60% .* Lock:tuple.*80% .* update/,
    )
    assert.equal((await pi.listPerformanceAnalysisReportRecommendations(report)).Recommendations?.length, 2)
    const list = async () => (await pi.listPerformanceAnalysisReports({ ...resource, ListTags: true })).AnalysisReports
    assert.deepEqual((await list())?.[0]?.Tags, Tags)
    await pi.deletePerformanceAnalysisReport(report)
    assert.deepEqual(await list(), [])
  })

  it('answers from a copy when the host of the instance is lost', async () => {
    await delivery.run()
    lost.add(api.fake.hosts.machineOf('shop-1'))
    const isComplete = async (): Promise<boolean> => (await keys('db')).Keys?.[0]?.Total === 3
    await until('a copy answers', async () => {
      if (await isComplete()) return true
      // The copy was not complete yet.
      lost.clear()
      await new Promise((resolve) => setTimeout(resolve, 200))
      lost.add(api.fake.hosts.machineOf('shop-1'))
      return false
    })
    lost.clear()
    assert.ok(holders().length >= 2)
  })

  it('cannot be read while the KMS key of the cluster is disabled', async () => {
    const kms = new KMS(signingOf(api))
    await kms.disableKey({ KeyId: KmsKeyId })
    await api.plane.checkKeys()
    await assert.rejects(keys('db'), { name: 'InternalServiceError', message: /KMS key of shop cannot be used/ })
    await delivery.run()
    await kms.enableKey({ KeyId: KmsKeyId })
    await api.plane.checkKeys()
    assert.equal((await keys('db')).Keys?.[0]?.Total, 3)
    await api.fake.settled()
  })

  it('is encrypted with a key of its own, without which only Enhanced Monitoring continues', async (context) => {
    const { plane, fake } = api
    const kms = new KMS(signingOf(api))
    const newKey = async (): Promise<string> => (await kms.createKey({})).KeyMetadata?.Arn ?? ''
    const [KeyId, other] = [await newKey(), await newKey()]
    const cluster = { DBClusterIdentifier: 'own', Engine }
    const wanted = { EnablePerformanceInsights: true, PerformanceInsightsKMSKeyId: KeyId }
    const create = {
      ...cluster,
      ...wanted,
      MasterUsername: 'boss',
      MasterUserPassword: 'correct-horse',
      StorageEncrypted: false,
    }
    const user = new RDS(await userWithPolicy(api, 'dba', [{ Effect: 'Allow', Action: 'rds:*', Resource: '*' }]))
    await assert.rejects(user.createDBCluster(create), /kms:CreateGrant/)
    await rds.createDBCluster({ ...create, MonitoringInterval: 60, MonitoringRoleArn })
    const instance = { DBInstanceIdentifier: 'own-1' }
    const { DBInstance } = await user.createDBInstance({ ...cluster, ...instance, DBInstanceClass: 'db.t4g.medium' })
    assert.equal(DBInstance?.PerformanceInsightsKMSKeyId, KeyId)
    await fake.settled()
    const Identifier = DBInstance?.DbiResourceId ?? ''
    const machine = fake.hosts.machineOf('own-1')
    const key = await plane.regionInsights.keys.keyOf(fake.store.cluster('own')!, fake.store.instance('own-1')!)
    const store = openStore(machine, Identifier)
    writeSeconds(
      new LoadHistory(store, Buffer.from(key ?? assert.fail('no key'), 'base64')),
      START,
      START + 600,
      () => [LOCKED],
    )
    store.close()
    await delivery.run()
    const load = async () => (await keys('db', pi, { Identifier })).Keys?.[0]?.Total
    assert.equal(await load(), 1)
    const readAs = async (name: string, ...Action: string[]) =>
      keys('db', new PI(await userWithPolicy(api, name, [{ Effect: 'Allow', Action, Resource: '*' }])), { Identifier })
    await assert.rejects(readAs('without-key', 'pi:*'), /kms:Decrypt/)
    await readAs('with-key', 'pi:*', 'kms:Decrypt')
    await rds.modifyDBInstance({ ...instance, ...wanted, PerformanceInsightsKMSKeyId: KeyId.split('/')[1] })
    await assert.rejects(rds.modifyDBCluster({ ...cluster, PerformanceInsightsKMSKeyId: other }), /cannot be changed/)

    await kms.disableKey({ KeyId })
    await assert.rejects(load(), /Performance Insights key of own-1 cannot be used: .* is disabled/)
    const assign = context.mock.method(services.get(machine)!.operations, 'assignInsights')
    await delivery.run()
    const assigned = assign.mock.calls.at(-1)?.arguments[0]?.assignments.find(({ id }) => id === Identifier)
    assert.deepEqual([assigned?.local, assigned?.retentionDays, assigned?.unsampled?.monitoringSeconds], [null, 7, 60])
    await kms.enableKey({ KeyId })
    assert.equal(await load(), 1)

    deleteKey(plane.security.keys.database, KeyId.split('/')[1] ?? '')
    await assert.rejects(load(), /does not exist/)
    await rds.modifyDBCluster({ ...cluster, ...wanted, EnablePerformanceInsights: false })
    await rds.modifyDBCluster({ ...cluster, ...wanted, PerformanceInsightsKMSKeyId: other })
    assert.equal((await rds.deleteDBInstance(instance)).DBInstance?.PerformanceInsightsKMSKeyId, other)
    await fake.settled()
  })

  it('is deleted on all hosts with its instance', async () => {
    await rds.deleteDBInstance({ DBInstanceIdentifier: 'shop-1' })
    await api.fake.settled()
    await delivery.run()
    const left = [...services.keys()].map(folderOf).filter(existsSync)
    assert.deepEqual(
      left.flatMap((folder) => readdirSync(folder)),
      [],
    )
  })
})
