/** Runs slices of load on one side after another, and sums up their cost. */
import { waitForBackgroundWork } from '../background-work.ts'
import { median } from '../volume/samples.ts'
import { bulkLoad, runLoad, type Script } from './load.ts'
import type { Settings } from './settings.ts'
import { account, type Counters, difference, type MeasuredSide } from './side.ts'
import { ask } from './sides.ts'

export interface SliceSums {
  readonly side: MeasuredSide
  readonly rates: number[]
  readonly latenciesMs: number[]
  operations: number
  /** The sums of all slices. */
  counters: Counters
}

const added = (a: Counters, b: Counters): Counters =>
  Object.fromEntries(Object.keys({ ...a, ...b }).map((name) => [name, (a[name] ?? 0) + (b[name] ?? 0)]))

const sumsOf = (sides: readonly MeasuredSide[]): SliceSums[] =>
  sides.map((side) => ({ side, rates: [], latenciesMs: [], operations: 0, counters: {} }))

export const medianRate = ({ rates }: SliceSums): number => median(rates)

/** The value of a counter per operation. */
export const perOperation = ({ counters, operations }: SliceSums, name: string): number =>
  (counters[name] ?? Number.NaN) / operations

export const processorNames = ({ counters }: SliceSums): string[] =>
  Object.keys(counters).filter((name) => name.endsWith(' us'))

/** Each round measures all sides, so that other load on the machine affects all of them. */
export async function runSlices(
  sides: readonly MeasuredSide[],
  settings: Settings,
  script: Script,
  clients: number,
): Promise<SliceSums[]> {
  const sums = sumsOf(sides)
  for (let round = 1; round <= settings.rounds; round++) {
    for (const sum of sums) {
      const before = await account(sum.side)
      const { tps, latencyMs, transactions, runUs } = await runLoad(sum.side.reach, script, clients, settings.seconds)
      const cost = { ...difference(before, await account(sum.side)), 'pgbench us': runUs }
      settings.log(`${script} ${clients} clients, round ${round}, ${sum.side.name}: ${Math.round(tps)} tps`)
      sum.rates.push(tps)
      sum.latenciesMs.push(latencyMs)
      sum.operations += transactions
      sum.counters = added(sum.counters, cost)
    }
  }
  return sums
}

/** Measures rows of `pgbench_accounts` per second, from the first statement to the last primary key. */
export async function runBulkLoads(sides: readonly MeasuredSide[], settings: Settings): Promise<SliceSums[]> {
  const sums = sumsOf(sides)
  const rows = settings.bulkScale * 100_000
  for (let round = 1; round <= settings.rounds; round++) {
    for (const sum of sums) {
      const before = await account(sum.side)
      const { seconds, runUs } = await bulkLoad(sum.side.reach, settings.bulkScale)
      await waitForBackgroundWork()
      const cost = { ...difference(before, await account(sum.side)), 'pgbench us': runUs }
      settings.log(`bulk load, round ${round}, ${sum.side.name}: ${seconds.toFixed(1)} s`)
      sum.rates.push(rows / seconds)
      sum.operations += rows
      sum.counters = added(sum.counters, cost)
    }
  }
  return sums
}

/** Loads all data into the buffers with an index scan, because sequential scans of large tables only use few buffers. */
const FILL_BUFFERS = `SET enable_seqscan = off; SET enable_bitmapscan = off; SET max_parallel_workers_per_gather = 0;
  SELECT sum(abalance) FROM pgbench_accounts WHERE aid > 0`

/** Creates the tables, loads them into the buffers, and flushes all changes. */
export async function prepare(sides: readonly MeasuredSide[], settings: Settings): Promise<void> {
  for (const { name, reach } of sides) {
    const { seconds } = await bulkLoad(reach, settings.scale)
    await ask(reach, 'CHECKPOINT')
    await ask(reach, FILL_BUFFERS)
    settings.log(`scale ${settings.scale} on ${name}: ${seconds.toFixed(1)} s`)
  }
  await waitForBackgroundWork()
}
