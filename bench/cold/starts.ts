/** Starts a server in each way, after its cluster was warm. */
import { join } from 'node:path'
import { dataDirectoryOf, runFolder } from '../../src/instance/resources/instance-folder.ts'
import type { InstanceStatus } from '../../src/region/status/region-status.ts'
import { until } from '../../test/support/harness/waiting.ts'
import { RegionHome } from '../../test/support/region/region-home.ts'
import { waitForBackgroundWork } from '../background-work.ts'
import type { BenchTable } from '../table.ts'
import { type ColdEngine, mean, type Server, type Start, type StartMeter } from './engine.ts'
import { type ColdSettings, SCALE_MIB } from './settings.ts'

const WARM_SECONDS = 5
const START_MS_MAX = 240_000
const SHOWN_SECONDS = [1, 3, 10, 20, 30, 60]
const WARM_SHARE = 0.9

function meterOf(engine: ColdEngine, { clients, seconds }: ColdSettings): StartMeter {
  return {
    warmRate: async (server) => mean((await engine.load(server, 'select', clients, WARM_SECONDS + 1)).slice(1)),
    async ratesFromStart(find) {
      const accepting = async () => {
        const server = await find()
        return server !== undefined && (await engine.accepts(server)) ? server : undefined
      }
      return engine.load(
        await until('the server accepts connections', accepting, START_MS_MAX),
        'select',
        clients,
        seconds,
      )
    },
  }
}

async function borealisStarts(engine: ColdEngine, settings: ColdSettings, memoryMib: number): Promise<Start[]> {
  const meter = meterOf(engine, settings)
  await using home = await RegionHome.make(['--engine', settings.engine, '--memory-mib', `${memoryMib}`])
  await home.up()
  const folderOf = ({ name }: InstanceStatus) => join(home.root, 'instances', name)
  const serverOf = (instance: InstanceStatus): Server => ({ run: runFolder(folderOf(instance)), port: instance.port })
  const first = await home.writer()
  await engine.fill(serverOf(first))
  await engine.prewarm(serverOf(first))
  await engine.saveHotPages(serverOf(first), dataDirectoryOf(folderOf(first)))
  await waitForBackgroundWork()
  const warm = await meter.warmRate(serverOf(first))
  settings.log(`borealis: ${Math.round(warm)} selects a second`)

  const starts: Start[] = []
  /** Measures the first engine that matches and that `args` starts or promotes. */
  const measure = async (name: string, args: readonly string[], matches: (instance: InstanceStatus) => boolean) => {
    const identity = ({ enginePid, role }: InstanceStatus) => `${enginePid} ${role}`
    const before = new Set((await home.status()).instances.map(identity))
    const isNew = (each: InstanceStatus) => each.state === 'available' && !before.has(identity(each)) && matches(each)
    const find = async () => (await home.status()).instances.filter(isNew).map(serverOf)[0]
    const [rates, { status, output }] = await Promise.all([meter.ratesFromStart(find), home.borealis(...args)])
    if (status !== 0) throw new Error(output)
    settings.log(`borealis, ${name}: ${rates.map(Math.round).join(' ')}`)
    starts.push({ name: `borealis, ${name}`, warm, rates })
  }
  await measure('restart', ['instance', 'reboot', first.name], () => true)
  await measure('clone', ['cluster', 'branch', 'demo', 'copy'], ({ cluster }) => cluster === 'copy')
  await home.deleteCluster('copy')
  await measure('new reader', ['instance', 'create', 'demo', 'added'], ({ name }) => name === 'added')
  // The reader is warmed like the standby on ext4.
  for (const each of (await home.status()).instances) if (each.name === 'added') await engine.prewarm(serverOf(each))
  await measure('failover', ['failover', 'demo'], ({ name, role }) => name === 'added' && role === 'writer')
  return starts
}

export async function startTable(engine: ColdEngine, settings: ColdSettings): Promise<BenchTable> {
  const { scale, clients, seconds } = settings
  // The buffers hold all data.
  const memoryMib = 256 + 2 * SCALE_MIB * scale
  const starts = [
    ...(await borealisStarts(engine, settings, memoryMib)),
    ...(await engine.plainStarts(memoryMib, meterOf(engine, settings))),
  ]
  const shown = SHOWN_SECONDS.filter((second) => second <= seconds)
  const secondsUntilWarm = ({ warm, rates }: Start) => rates.findIndex((rate) => rate >= WARM_SHARE * warm) + 1 || null
  return {
    title: 'point selects after a start',
    compared: 'the throughput from the first connection on, with that of the same cluster when it was warm',
    settings: { engine: settings.engine, scale, clients, 'memory of each engine': `${memoryMib} MiB` },
    columns: [
      ...['warm', ...shown.map((second) => `second ${second}`)].map((name) => ({ name, unit: '1/s' })),
      { name: `${WARM_SHARE} of warm after`, unit: 's' },
    ],
    ratio: { column: `second ${shown.findLast((second) => second <= 10)}`, divisor: 'warm', better: 'higher' },
    rows: starts.map((start) => ({
      name: start.name,
      values: [start.warm, ...shown.map((second) => start.rates[second - 1] ?? null), secondsUntilWarm(start)],
    })),
    notes: ["the kernel's page cache survives: it has PostgreSQL's files on ext4, and the layers of Borealis"],
  }
}
