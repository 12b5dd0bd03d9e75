/** The same operations on a PostgreSQL cluster of 1 GiB, and after it has grown. Each page has one row, which loads fastest. */
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { PAGE_BYTES } from '../../src/engine/postgres/files/file-rules.ts'
import { SUPERUSER } from '../../src/engine/postgres/sql/role-names.ts'
import { runFolder } from '../../src/instance/resources/instance-folder.ts'
import { dropCleanPages } from '../../test/support/filesystem/page-cache.ts'
import { until } from '../../test/support/harness/waiting.ts'
import { RegionHome } from '../../test/support/region/region-home.ts'
import { type Reach, runPgbench } from '../pgbench/load.ts'
import { ask } from '../pgbench/sides.ts'
import type { BenchTable } from '../table.ts'
import { processorTime, residentBytes } from '../volume/processor-time.ts'
import type { ColdEngine } from './engine.ts'
import type { ColdSettings } from './settings.ts'
import { commandSeconds } from './size.ts'

const PAGES_PER_GIB = 2 ** 30 / PAGE_BYTES
/** Short enough for most selects to miss in 1 GiB. */
const SELECT_SECONDS = 4
const SELECT_RUNS = 4
/** The layers of 1 GiB would soon be in the page cache. */
const DROP_EVERY_MS = 250
const IDLE_CHECK_MS = 3000
const IDLE_SHARE_MAX = 0.1
const MERGES_MS_MAX = 900_000

const zonesOf = (home: RegionHome) => Promise.all(['a', 'b', 'c'].map((zone) => home.zonePid(zone)))

/** Merges after a large load take minutes. */
async function waitForMerges(home: RegionHome): Promise<void> {
  const zones = await zonesOf(home)
  const isIdle = async (): Promise<boolean> => {
    const { runUs } = processorTime(zones)
    await pause(IDLE_CHECK_MS)
    return processorTime(zones).runUs - runUs < 1000 * IDLE_CHECK_MS * IDLE_SHARE_MAX
  }
  await until('the zones are idle', isIdle, MERGES_MS_MAX)
}

async function reachOf(home: RegionHome): Promise<Reach> {
  const { name, port } = await home.writer()
  return { socketFolder: runFolder(join(home.root, 'instances', name)), port, user: SUPERUSER }
}

async function grow(home: RegionHome, fromGib: number, toGib: number, log: ColdSettings['log']): Promise<void> {
  const reach = await reachOf(home)
  await ask(
    reach,
    'CREATE TABLE IF NOT EXISTS pages (n int, filler text) WITH (fillfactor = 10, autovacuum_enabled = off)',
  )
  for (let gib = fromGib; gib < toGib; gib++) {
    await ask(reach, `INSERT INTO pages SELECT n, repeat(md5(n::text), 14) FROM generate_series(1, ${PAGES_PER_GIB}) n`)
    log(`${gib + 1} GiB`)
  }
  await ask(reach, 'CHECKPOINT')
  await waitForMerges(home)
  log('the zones are idle')
}

/** @returns our CPU time for a miss */
async function missUs(home: RegionHome, pids: readonly number[], gib: number, clients: number): Promise<number> {
  const reach = await reachOf(home)
  const misses = async () => Number((await ask(reach, 'SELECT sum(blks_read) FROM pg_stat_database'))[0]?.sum)
  dropCleanPages(home.root)
  const dropping = setInterval(() => dropCleanPages(join(home.root, 'zones')), DROP_EVERY_MS)
  const [missesBefore, { runUs }] = [await misses(), processorTime(pids)]
  const script = ['-f', join(import.meta.dirname, 'page.sql'), '-s', `${gib * PAGES_PER_GIB}`]
  await runPgbench(reach, [...script, '-n', '-c', `${clients}`, '-T', `${SELECT_SECONDS}`]).finally(() =>
    clearInterval(dropping),
  )
  return (processorTime(pids).runUs - runUs) / ((await misses()) - missesBefore)
}

async function measure(home: RegionHome, gib: number, { clients, log }: ColdSettings): Promise<Record<string, number>> {
  const seconds = (...args: readonly string[]) => commandSeconds(home, args, log)
  const reader = await seconds('instance', 'create', 'demo', `reader-${gib}`)
  const old = await home.writer()
  const failover = await seconds('failover', 'demo')
  await seconds('instance', 'delete', old.name)
  const clone = await seconds('cluster', 'branch', 'demo', 'copy')
  await seconds('cluster', 'delete', 'copy')
  const reboot = await seconds('instance', 'reboot', `reader-${gib}`)
  await waitForMerges(home)
  const { serverPid } = await home.writer()
  const zones = await zonesOf(home)
  const costs: number[] = []
  // The first runs compile the code, and compute the roots of the layers' indexes.
  for (let run = 0; run < SELECT_RUNS; run++) costs.push(await missUs(home, [...zones, serverPid!], gib, clients))
  log(`a miss: ${costs.map(Math.round).join(', ')} us`)
  return {
    'CPU for a miss (us)': costs.at(-1)!,
    'new reader (s)': reader,
    'failover (s)': failover,
    'clone (s)': clone,
    'reboot (s)': reboot,
    'memory of a zone (MB)': residentBytes(zones) / zones.length / 1e6,
    'memory of the file server (MB)': residentBytes([serverPid!]) / 1e6,
    'memory of the region (MB)': residentBytes([(await home.status()).pid]) / 1e6,
  }
}

export async function growthTable(_: ColdEngine, settings: ColdSettings): Promise<BenchTable> {
  const { folder, gib, log } = settings
  await using home = await RegionHome.make(['--memory-mib', '256'], folder)
  await home.up()
  await grow(home, 0, 1, log)
  const small = await measure(home, 1, settings)
  await grow(home, 1, gib, log)
  const large = await measure(home, gib, settings)
  return {
    title: 'a growing database',
    compared: `1 GiB with ${gib}`,
    settings: { gib, clients: settings.clients },
    columns: ['small', 'large'].map((name) => ({ name, unit: 'see the row' })),
    ratio: { column: 'large', divisor: 'small', better: 'lower' },
    rows: Object.entries(small).map(([name, value]) => ({ name, values: [value, large[name] ?? null] })),
    notes: ['pages compress to a fiftieth, but need as many index entries as full ones'],
  }
}
