/** The same operations on a small cluster, and after its volume has grown by empty protection groups. */
import { mkdtemp } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { homeAt } from '../../src/host/home/home.ts'
import { runFolder } from '../../src/instance/resources/instance-folder.ts'
import { parseVolumeName } from '../../src/protocol/lsn.ts'
import { openRegistry } from '../../src/volume/registry/real-registry.ts'
import { openFleet } from '../../src/volume/tcp-fleet.ts'
import { RegionHome } from '../../test/support/region/region-home.ts'
import type { BenchTable } from '../table.ts'
import { processorTime, residentBytes } from '../volume/processor-time.ts'
import { addEmptyGroups } from './empty-groups.ts'
import { type ColdEngine, mean } from './engine.ts'
import type { ColdSettings } from './settings.ts'

/** The checkpoint and the backup of the updates are not idle work. */
const SETTLE_MS = 15_000
/** Covers the longest period, that of the nodes' surveys at 128 TiB. */
const IDLE_MS = 70_000
const UPDATE_SECONDS = 4

export async function commandSeconds(
  home: RegionHome,
  args: readonly string[],
  log: ColdSettings['log'],
): Promise<number> {
  const startMs = performance.now()
  const { status, output } = await home.borealis(...args)
  if (status !== 0) throw new Error(output)
  const took = (performance.now() - startMs) / 1000
  log(`${args.join(' ')}: ${took.toFixed(1)} s`)
  return took
}

async function measure(
  home: RegionHome,
  engine: ColdEngine,
  name: string,
  log: ColdSettings['log'],
): Promise<Record<string, number>> {
  const seconds = (...args: readonly string[]) => commandSeconds(home, args, log)
  const start = await seconds('cluster', 'start', 'demo')
  const snapshot = await seconds('snapshot', 'create', 'demo', name)
  const writer = await home.writer()
  const server = { run: runFolder(join(home.root, 'instances', writer.name)), port: writer.port }
  const updates = mean(await engine.load(server, 'update', 8, UPDATE_SECONDS))
  const zones = await Promise.all(['a', 'b', 'c'].map((zone) => home.zonePid(zone)))
  const pids = [...zones, writer.serverPid!, (await home.status()).pid]
  await pause(SETTLE_MS)
  const { runUs } = processorTime(pids)
  await pause(IDLE_MS)
  return {
    'start of the cluster (s)': start,
    'snapshot (s)': snapshot,
    'updates (1/s)': updates,
    'idle CPU (% of a core)': (processorTime(pids).runUs - runUs) / IDLE_MS / 10,
    'memory of a zone (MB)': residentBytes(zones) / zones.length / 1e6,
    'memory of the file server (MB)': residentBytes([writer.serverPid!]) / 1e6,
    'status (s)': await seconds('status'),
    'clone (s)': await seconds('cluster', 'branch', 'demo', 'copy'),
    'deleting the clone (s)': await seconds('cluster', 'delete', 'copy'),
  }
}

export async function sizeTable(
  engine: ColdEngine,
  { folder, groups, log, ...settings }: ColdSettings,
): Promise<BenchTable> {
  await using home = await RegionHome.make(['--engine', settings.engine], folder)
  home.environment.BOREALIS_BACKUP_STORE = await mkdtemp(join(folder, 'store-'))
  await home.up()
  const writer = await home.writer()
  await engine.fill({ run: runFolder(join(home.root, 'instances', writer.name)), port: writer.port })
  await home.borealis('cluster', 'stop', 'demo')
  const small = await measure(home, engine, 'small', log)
  await home.borealis('cluster', 'stop', 'demo')
  const fleet = openFleet(await openRegistry(homeAt(home.root).registry))
  const volume = parseVolumeName((await home.status()).clusters[0]!.volume.id!)!
  log(`adding ${groups} groups`)
  await addEmptyGroups(fleet.dependencies, volume, groups).finally(() => fleet.close())
  const large = await measure(home, engine, 'large', log)
  return {
    title: 'a sparse volume',
    compared: `one protection group with ${groups}`,
    settings: { engine: settings.engine, scale: settings.scale, groups },
    columns: ['small', 'large'].map((name) => ({ name, unit: 'see the row' })),
    ratio: { column: 'large', divisor: 'small', better: 'lower' },
    rows: Object.entries(small).map(([name, value]) => ({ name, values: [value, large[name] ?? null] })),
    notes: ['continuous backup is on; for updates, a higher ratio is better'],
  }
}
