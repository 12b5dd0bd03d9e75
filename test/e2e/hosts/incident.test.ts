// e2e: release, alone
/** The minutes before the active manager's host lost power can be reconstructed from the other hosts. */
import assert from 'node:assert/strict'
import { appendFileSync, existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { CloudWatch } from '@aws-sdk/client-cloudwatch'
import { CloudWatchLogs } from '@aws-sdk/client-cloudwatch-logs'
import { KMS } from '@aws-sdk/client-kms'
import { RDS, type SourceType } from '@aws-sdk/client-rds'
import { pause, until } from '../../support/harness/waiting.ts'
import type { RegionHost } from '../../support/hosts/hosts-region.ts'
import { hostsProblem, LoadedHosts, writerOf } from '../../support/hosts/loaded-hosts.ts'
import { apiOf, eventually } from '../../support/hosts/outside-machine.ts'

const logGroupName = '/aws/rds/cluster/demo/postgresql'
const HOUR_MS = 3_600_000
/** The manual promises about two seconds. The rest is for a busy machine. */
const COPY_MS = 6000

describe('the history of an incident', { skip: await hostsProblem() }, () => {
  const hosts = new LoadedHosts(3)
  const clients: { destroy(): void }[] = []
  after(() => {
    for (const client of clients) client.destroy()
  })

  async function clientsOf(host: RegionHost) {
    const api = await apiOf(host)
    const all = { rds: new RDS(api), kms: new KMS(api), logs: new CloudWatchLogs(api), metrics: new CloudWatch(api) }
    clients.push(...Object.values(all))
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
  async function mark(host: RegionHost, name: string, Value: number): Promise<void> {
    await host.borealis('psql', 'demo', '-XAtqc', `DO $$ BEGIN RAISE WARNING 'private mark %', '${name}'; END $$`)
    await aws.metrics.putMetricData({ Namespace: 'Shop', MetricData: [{ MetricName: 'Orders', Value }] })
    await until(`the mark ${name} is exported`, async () => (await marks()).includes(name), 60_000)
  }

  let lost: RegionHost

  it('begins on a single host, and stays when that becomes a manager', async () => {
    const first = hosts.region.host(1)
    aws = await clientsOf(first)
    await aws.logs.createLogGroup({ logGroupName, kmsKeyId: (await aws.kms.createKey({})).KeyMetadata?.Arn })
    await aws.logs.putRetentionPolicy({ logGroupName, retentionInDays: 7 })
    await aws.logs.createLogGroup({ logGroupName: 'deleted' })
    const CloudwatchLogsExportConfiguration = { EnableLogTypes: ['postgresql'] }
    await aws.rds.modifyDBCluster({ DBClusterIdentifier: 'demo', CloudwatchLogsExportConfiguration })
    await mark(first, 'single', 1)
    await hosts.grow(3)
    assert.deepEqual([await marks(), await orders()], [['single'], 1])
    assert.match(await first.borealis('status'), /^demo-1 +\w+ +\d+ +a +host-1 .*\ndemo-2 +\w+ +\d+ +b +host-2 /m)
  })

  it('has the last seconds before the active manager loses power, and the election', async () => {
    const status = await hosts.complete()
    lost = hosts.region.host(status.machines.find(({ manager }) => manager === 'active')?.name)
    const survivor = hosts.othersThan(lost)[0]!
    aws = await clientsOf(survivor)
    await aws.logs.deleteLogGroup({ logGroupName: 'deleted' })
    await mark(survivor, 'last', 2)
    const writer = writerOf(status).name
    const sampled = await samples(writer)
    assert(sampled > 0)
    await pause(COPY_MS)
    await lost.machine.powerOff()
    await hosts.survives(lost)

    assert.deepEqual([await marks(), await orders()], [['single', 'last'], 3])
    assert((await samples(writer)) >= sampled)
    const { logGroups = [] } = await aws.logs.describeLogGroups({})
    assert.deepEqual(
      logGroups.map((group) => [group.logGroupName, group.retentionInDays]),
      [[logGroupName, 7]],
    )
    const { Events = [] } = await aws.rds.describeEvents({ SourceType: 'host' as SourceType })
    const messages = Events.map(({ Message }) => Message).join('\n')
    assert.match(messages, /^host-1 was elected as the active manager for term \d+: etcd has no record/)
    assert.match(messages, new RegExp(`: ${lost.machine.name} has not renewed its lease\\.$`, 'm'))
    await mark(survivor, 'after', 4)
  })

  it('reaches the host that returns, which has it all as the active manager', async () => {
    await lost.machine.powerOn()
    await lost.up()
    await hosts.recovers()
    await pause(COPY_MS)
    const activeOf = async () => (await hosts.complete()).machines.find(({ manager }) => manager === 'active')?.name
    const active = hosts.region.host(await activeOf())
    // The third manager cannot be elected while it is suspended.
    const managerOf = ({ home }: RegionHost): number => home.processes('manager-main.')[0] ?? assert.fail('no manager')
    const [third] = hosts.othersThan(lost, active).map(managerOf) as [number]
    process.kill(third, 'SIGSTOP')
    try {
      for (let now = active; now !== lost; now = hosts.region.host(await activeOf())) {
        process.kill(managerOf(now), 'SIGTERM')
        await pause(2000)
      }
    } finally {
      process.kill(third, 'SIGCONT')
    }
    assert.deepEqual([await marks(), await orders()], [['single', 'last', 'after'], 7])
    const { Events = [] } = await aws.rds.describeEvents({ SourceType: 'host' as SourceType })
    assert.match(Events.map(({ Message }) => Message).join('\n'), /: host-\d has resigned\.$/m)
    await hosts.recovers()
  })

  it('is encrypted on all hosts, whose own logs have times', () => {
    for (const { home } of hosts.members) {
      const files = readdirSync(join(home.root, 'region')).filter((name) => name.startsWith('log-groups.sqlite'))
      assert(files.length > 0)
      for (const name of files) assert(!readFileSync(join(home.root, 'region', name)).includes('private mark'), name)
      const untimed = ['region', 'agent', 'relay', 'manager']
        .flatMap((name) => readFileSync(join(home.root, 'logs', `${name}.log`), 'utf8').split('\n'))
        .filter((line) => line !== '' && !/^\d{4}-\d\d-\d\dT[\d:.]{12}Z /.test(line))
      assert.deepEqual(untimed, [])
    }
  })

  it('continues in a new region.log when that is large', async () => {
    const host = hosts.region.host(2)
    const log = join(host.home.root, 'logs/region.log')
    appendFileSync(log, `${'x'.repeat(16 << 20)}\n`)
    await until('the log is rotated', () => existsSync(`${log}.1`), 60_000)
    await hosts.ledger.stop()
    await host.borealis('down')
    assert.match(readFileSync(`${log}.1`, 'utf8').slice(0, 1 << 16), /Z host-2 is up$/m)
    assert.match(readFileSync(log, 'utf8'), /^\S+Z stopping host-2; the data is kept$/m)
  })
})
