/** Point selects on data twice the engine's memory, and random reads in batches. */
import { closeSync, fstatSync, openSync } from 'node:fs'
import { join } from 'node:path'
import { libc } from '../../src/system/libc.ts'
import { dropCleanPages, dropFromPageCache } from '../../test/support/filesystem/page-cache.ts'
import { waitForBackgroundWork } from '../background-work.ts'
import type { BenchTable } from '../table.ts'
import { processorTime } from '../volume/processor-time.ts'
import { median } from '../volume/samples.ts'
import { type ColdEngine, mean, type Side } from './engine.ts'
import { type ColdSettings, SCALE_MIB } from './settings.ts'

const SELECT_SECONDS = 4
const BATCH_MS = 3000
const DROP_EVERY_MS = 1000
const POSIX_FADV_WILLNEED = 3
/** A prime, so that each page is read once. */
const STRIDE = 40_499
const SLOW_DISK_MS = 1

const ourUs = ({ volume }: Side): number =>
  volume === undefined ? Number.NaN : processorTime([volume.serverPid, ...volume.zonePids]).runUs

/** @returns selects a second, and our CPU time for a miss */
async function select(engine: ColdEngine, side: Side, clients: number): Promise<number[]> {
  // Stands for a memory limit, which needs a cgroup.
  const dropping = setInterval(() => dropCleanPages(side.folder), DROP_EVERY_MS)
  const [misses, us] = [await engine.misses(side), ourUs(side)]
  const rates = await engine.load(side, 'select', clients, SELECT_SECONDS).finally(() => clearInterval(dropping))
  return [mean(rates), (ourUs(side) - us) / ((await engine.misses(side)) - misses)]
}

/** Lets the kernel read scattered pages ahead, as many at once as it allows. @returns pages a second, and our CPU time for each */
async function readInBatches(engine: ColdEngine, side: Side): Promise<number[]> {
  const fd = openSync(await engine.tableFile(side), 'r')
  dropCleanPages(side.folder)
  const pages = Math.floor(fstatSync(fd).size / engine.pageBytes)
  const [startMs, us] = [performance.now(), ourUs(side)]
  let count = 0
  for (let page = Math.floor(Math.random() * pages); count < pages && performance.now() < startMs + BATCH_MS; count++) {
    page = (page + STRIDE) % pages
    libc.posix_fadvise(fd, BigInt(page * engine.pageBytes), BigInt(engine.pageBytes), POSIX_FADV_WILLNEED)
  }
  const result = [(1000 * count) / (performance.now() - startMs), (ourUs(side) - us) / count]
  closeSync(fd)
  return result
}

export async function missTable(engine: ColdEngine, settings: ColdSettings): Promise<BenchTable> {
  const { scale, clients, rounds, log } = settings
  const memoryMib = Math.ceil((SCALE_MIB * scale) / 2)
  const samples = new Map<string, number[][]>()
  const measure = async (name: string, side: Side): Promise<void> => {
    const values = [...(await select(engine, side, clients)), ...(await readInBatches(engine, side))]
    log(`${name}: ${values.map(Math.round).join(' ')}`)
    samples.getOrInsert(name, []).push(values)
  }
  await engine.withSides(join(settings.folder, 'misses'), ['ext4', 'volume'], memoryMib, async (sides) => {
    for (const side of sides) await engine.fill(side)
    await waitForBackgroundWork()
    for (const side of sides) {
      await dropFromPageCache(side.folder)
      await select(engine, side, clients)
    }
    for (let round = 0; round < rounds; round++) for (const side of sides) await measure(side.name, side)
    const slow = sides.at(-1)!
    await slow.volume?.slowDisksDown(SLOW_DISK_MS, 2 * (1000 * SELECT_SECONDS + BATCH_MS))
    await measure(`volume, disks of ${SLOW_DISK_MS} ms`, slow)
  })
  const columns = [
    { name: 'selects', unit: '1/s' },
    { name: 'CPU for a miss', unit: 'us' },
    { name: 'pages in batches', unit: '1/s' },
    { name: 'CPU for each', unit: 'us' },
  ]
  return {
    title: 'data twice the memory',
    compared: 'the same engine on ext4 and on six copies',
    settings: { engine: settings.engine, scale, clients, rounds, 'memory of each engine': `${memoryMib} MiB` },
    columns,
    ratio: { column: 'selects', baseline: 'ext4', better: 'higher' },
    rows: Array.from(samples, ([name, all]) => ({
      name,
      values: columns.map((_, i) => median(all.map((each) => each[i]!))),
    })),
    notes: [
      'data files and layers are dropped from the page cache every second; a miss is a read of the engine',
      'CPU time is that of the file server and the storage nodes; the slow disks are an injected fault',
    ],
  }
}
