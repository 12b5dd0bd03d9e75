// e2e: if-time
/** A serverless instance whose Performance Insights history and exported log have a KMS key of their own. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CloudWatchLogs } from '@aws-sdk/client-cloudwatch-logs'
import { KMS } from '@aws-sdk/client-kms'
import { until } from '../../support/harness/waiting.ts'
import { InsightsCluster } from '../../support/region/insights-cluster.ts'
import { withSharedRegion } from '../../support/region/shared-region.ts'

const COUNTERS = ['serverlessDatabaseCapacity', 'minConfiguredAcu', 'maxConfiguredAcu', 'acuUtilization']
const logGroupName = '/aws/rds/cluster/keyed/postgresql'
/** Counters are read every 15 s. */
const WAIT_MS = 60_000

describe('monitoring with a separate KMS key', () => {
  let cluster: InsightsCluster
  let logs: CloudWatchLogs
  let KeyId = ''
  withSharedRegion(async (home) => {
    cluster = await InsightsCluster.create(home, 'keyed', 'postgres', '--min-capacity', '0.5', '--max-capacity', '1')
    logs = new CloudWatchLogs(cluster.client)
    KeyId = (await new KMS(cluster.client).createKey({})).KeyMetadata?.Arn ?? ''
    await logs.createLogGroup({ logGroupName, kmsKeyId: KeyId })
    await home.api(async (rds) => {
      await rds.modifyDBCluster({ DBClusterIdentifier: 'keyed', EnablePerformanceInsights: false })
      await rds.modifyDBCluster({
        DBClusterIdentifier: 'keyed',
        EnablePerformanceInsights: true,
        PerformanceInsightsKMSKeyId: KeyId,
        MonitoringInterval: 1,
        MonitoringRoleArn: 'arn:aws:iam::123456789012:role/monitoring',
        CloudwatchLogsExportConfiguration: { EnableLogTypes: ['postgresql'] },
      })
    })
  })

  /** @returns the latest value of each counter since then */
  async function countersSince(sinceMs: number): Promise<number[]> {
    const { MetricList = [] } = await cluster.pi.getResourceMetrics({
      ...cluster.resource,
      StartTime: new Date(sinceMs),
      EndTime: new Date(Date.now() + 1000),
      PeriodInSeconds: 1,
      MetricQueries: COUNTERS.map((name) => ({ Metric: `os.general.${name}.avg` })),
    })
    return MetricList.flatMap(({ DataPoints }) => DataPoints?.findLast(({ Value }) => Value !== undefined)?.Value ?? [])
  }
  const untilCounters = (sinceMs: number) =>
    until('the counters are recorded', () => countersSince(sinceMs).then((found) => found.length > 0 && found), WAIT_MS)

  it('records the capacity of a serverless instance', async () => {
    const [acu = 0, ...others] = await untilCounters(Date.now() - WAIT_MS)
    assert.ok(acu === 0.5 || acu === 1, `${acu} ACUs`)
    assert.deepEqual(others, [0.5, 1, 100 * acu])
  })

  it('pauses while the key is disabled, except for Enhanced Monitoring, and then continues', async () => {
    const kms = new KMS(cluster.client)
    const search = (filterPattern: string) => logs.filterLogEvents({ logGroupName, filterPattern })
    await until('the log is exported', async () => (await search('')).events?.[0], WAIT_MS)
    await kms.disableKey({ KeyId })
    await assert.rejects(countersSince(Date.now() - WAIT_MS), /key of keyed-1 cannot be used/)
    await assert.rejects(search(''), { name: 'AccessDeniedException' })
    const session = await cluster.connect()
    await assert.rejects(session.query('SELECT FROM missing_table'), /does not exist/)
    session.close()
    const later = {
      logGroupName: 'RDSOSMetrics',
      logStreamNamePrefix: cluster.resource.Identifier,
      startTime: Date.now() + 3000,
    }
    const hasDocuments = () =>
      logs.filterLogEvents(later).then(
        ({ events }) => events?.[0],
        () => undefined,
      )
    await until('Enhanced Monitoring continues', hasDocuments, WAIT_MS)
    await kms.enableKey({ KeyId })
    await untilCounters(Date.now())
    await until('the export has caught up', async () => (await search('missing_table')).events?.[0], WAIT_MS)
  })
})
