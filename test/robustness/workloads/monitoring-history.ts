/** The minutes before the active manager was lost can be reconstructed from the other hosts. */

import assert from 'node:assert/strict'
import { appendFileSync, existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { CloudWatch } from '@aws-sdk/client-cloudwatch'
import { CloudWatchLogs } from '@aws-sdk/client-cloudwatch-logs'
import { KMS } from '@aws-sdk/client-kms'
import { RDS, type SourceType } from '@aws-sdk/client-rds'
import { pause, until } from '../../support/harness/waiting.ts'
import type { RegionHost } from '../../support/hosts/hosts-region.ts'
import { writerOf } from '../../support/hosts/loaded-hosts.ts'
import { apiOf, eventually } from '../../support/hosts/outside-machine.ts'
import type { HostsWorkload } from '../topologies/three-hosts.ts'

const logGroupName = '/aws/rds/cluster/demo/postgresql'
const HOUR_MS = 3_600_000
/** The manual promises about two seconds. The rest is for a busy machine. */
const COPY_MS = 6000

export const monitoringHistory: HostsWorkload = (topology, resources) => {
  const { hosts } = topology
  const marked: string[] = []

  async function clientsOf(host: RegionHost) {
    const api = await apiOf(host)
    const all = { rds: new RDS(api), kms: new KMS(api), logs: new CloudWatchLogs(api), metrics: new CloudWatch(api) }
    for (const client of Object.values(all)) resources.defer(() => client.destroy())
    return all
  }
  let aws: Awaited<ReturnType<typeof clientsOf>>

  const marks = async (): Promise<string[]> => {
    const filterPattern = '"WARNING" "private mark"'
    const { events = [] } = await eventually('the log', () => aws.logs.filterLogEvents({ logGroupName, filterPattern }))
    return events.map(({ message }) => /private mark (\w+)/.exec(message ?? '')?.[1] ?? '')
  }
  async function statistic(Namespace: string, MetricName: string, name: 'Sum' | 'SampleCount', instance?: string) {
    const { Datapoints = [] } = await eventually(MetricName, () =>
      aws.metrics.getMetricStatistics({
        ...{ Namespace, MetricName, Period: 60, Statistics: [name] },
        ...{ StartTime: new Date(Date.now() - HOUR_MS), EndTime: new Date(Date.now() + HOUR_MS) },
        Dimensions: instance === undefined ? [] : [{ Name: 'DBInstanceIdentifier', Value: instance }],
      }),
    )
    return Datapoints.reduce((sum, point) => sum + (point[name] ?? 0), 0)
  }
  const orders = () => statistic('Shop', 'Orders', 'Sum')
  const samples = (instance: string) => statistic('AWS/RDS', 'DatabaseConnections', 'SampleCount', instance)

  /** Leaves an entry in the writer's log, and a value in a custom metric. */
  async function mark(host: RegionHost): Promise<void> {
    const [name, Value] = [`m${marked.length}`, 2 ** marked.length]
    marked.push(name)
    await host.borealis('psql', 'demo', '-XAtqc', `DO $$ BEGIN RAISE WARNING 'private mark %', '${name}'; END $$`)
    await aws.metrics.putMetricData({ Namespace: 'Shop', MetricData: [{ MetricName: 'Orders', Value }] })
    await until(`the mark ${name} is exported`, async () => (await marks()).includes(name), 60_000)
  }

  const checkMarks = async () => assert.deepEqual([await marks(), await orders()], [marked, 2 ** marked.length - 1])

  return {
    async start() {
      aws = await clientsOf(hosts[0])
      await aws.logs.createLogGroup({ logGroupName, kmsKeyId: (await aws.kms.createKey({})).KeyMetadata?.Arn })
      await aws.logs.putRetentionPolicy({ logGroupName, retentionInDays: 7 })
      await aws.logs.createLogGroup({ logGroupName: 'deleted' })
      const CloudwatchLogsExportConfiguration = { EnableLogTypes: ['postgresql'] }
      await aws.rds.modifyDBCluster({ DBClusterIdentifier: 'demo', CloudwatchLogsExportConfiguration })
      await mark(hosts[0])
    },
    async grown() {
      await checkMarks()
      assert.match(await hosts[0].borealis('status'), /^demo-1 +\w+ +\d+ +a +host-1 .*\ndemo-2 +\w+ +\d+ +b +host-2 /m)
    },
    async across(inject) {
      const active = await topology.hostOf('active manager')
      const survivor = topology.othersThan(active)[1]!
      aws = await clientsOf(survivor)
      await aws.logs.deleteLogGroup({ logGroupName: 'deleted' })
      await mark(survivor)
      const writer = writerOf(await topology.recovered()).name
      const sampled = await samples(writer)
      assert(sampled > 0)
      await pause(COPY_MS)

      const { lost } = await inject()
      await checkMarks()
      assert((await samples(writer)) >= sampled)
      const { logGroups = [] } = await aws.logs.describeLogGroups({})
      const retentions = new Map(logGroups.map((group) => [group.logGroupName, group.retentionInDays]))
      assert.deepEqual([retentions.get(logGroupName), retentions.has('deleted')], [7, false])
      const { Events = [] } = await aws.rds.describeEvents({ SourceType: 'host' as SourceType })
      const messages = Events.map(({ Message }) => Message).join('\n')
      assert.match(messages, /^host-1 was elected as the active manager for term \d+: etcd has no record/)
      assert.match(messages, new RegExp(`: ${active} has ${lost ? 'not renewed its lease' : 'resigned'}\\.$`, 'm'))
      await aws.logs.createLogGroup({ logGroupName: 'deleted' })
      await eventually('the writer', () => survivor.borealis('psql', 'demo', '-c', 'SELECT'))
      await mark(survivor)
    },
    async finish() {
      checkFiles(hosts)
      await checkRotation(hosts[1])
    },
  }
}

/** Checks that the history is encrypted on all hosts, and that their own logs have times. */
function checkFiles(hosts: readonly RegionHost[]): void {
  for (const { home } of hosts) {
    const files = readdirSync(join(home.root, 'region')).filter((name) => name.startsWith('log-groups.sqlite'))
    assert(files.length > 0)
    for (const name of files) assert(!readFileSync(join(home.root, 'region', name)).includes('private mark'), name)
    const untimed = ['region', 'agent', 'relay', 'manager']
      .flatMap((name) => readFileSync(join(home.root, 'logs', `${name}.log`), 'utf8').split('\n'))
      .filter((line) => line !== '' && !/^\d{4}-\d\d-\d\dT[\d:.]{12}Z /.test(line))
    assert.deepEqual(untimed, [])
  }
}

/** Checks that a large `region.log` continues in a new file. This stops the host. */
async function checkRotation(host: RegionHost): Promise<void> {
  const log = join(host.home.root, 'logs/region.log')
  appendFileSync(log, `${'x'.repeat(16 << 20)}\n`)
  await until('the log is rotated', () => existsSync(`${log}.1`), 60_000)
  await host.borealis('down')
  assert.match(readFileSync(`${log}.1`, 'utf8').slice(0, 1 << 16), /Z host-2 is up$/m)
  assert.match(readFileSync(log, 'utf8'), /^\S+Z stopping host-2; the data is kept$/m)
}
