/** Runs sysbench on one side after another, so that other load on the machine affects all of them. */
import { waitForBackgroundWork } from '../background-work.ts'
import { processTimeUs } from '../pgbench/side.ts'
import { median } from '../volume/samples.ts'
import { DATABASE, numberIn, runSysbench, type Sysbench } from './program.ts'
import type { SysbenchSettings } from './settings.ts'
import type { MeasuredMysql } from './sides.ts'

export interface SideResults {
  readonly side: MeasuredMysql
  /** Transactions or rows a second, one for each slice. */
  readonly rates: readonly number[]
  readonly latencyMs: number | null
  /** Processor time for each transaction or row, by purpose of the process. */
  readonly costsUs: Readonly<Record<string, number>>
}

interface Slice {
  readonly operations: number
  readonly seconds: number
  readonly latencyMs: number | null
}

const SCRIPT_OF_TABLES = 'oltp_write_only'

const usedBy = (side: MeasuredMysql): ReadonlyMap<string, number> =>
  new Map(
    Object.entries(side.processes).map(([name, pids]) => [
      name,
      pids.reduce((sum, pid) => sum + processTimeUs(pid), 0),
    ]),
  )

async function measure(
  sides: readonly MeasuredMysql[],
  { rounds, log }: SysbenchSettings,
  title: string,
  run: (side: MeasuredMysql) => Promise<Slice>,
): Promise<readonly SideResults[]> {
  const results = sides.map((side) => ({ side, rates: [] as number[], latencies: [] as number[], operations: 0 }))
  const used = sides.map(() => new Map<string, number>())
  for (let round = 1; round <= rounds; round++) {
    for (const [i, result] of results.entries()) {
      const before = usedBy(result.side)
      const { operations, seconds, latencyMs } = await run(result.side)
      for (const [name, us] of usedBy(result.side))
        used[i]!.set(name, (used[i]!.get(name) ?? 0) + us - (before.get(name) ?? 0))
      result.rates.push(operations / seconds)
      result.operations += operations
      if (latencyMs !== null) result.latencies.push(latencyMs)
      log(`${title}, round ${round}, ${result.side.name}: ${Math.round(operations / seconds)} a second`)
    }
  }
  return results.map(({ side, rates, latencies, operations }, i) => ({
    side,
    rates,
    latencyMs: latencies.length === 0 ? null : median(latencies),
    costsUs: Object.fromEntries([...used[i]!].map(([name, us]) => [name, us / operations])),
  }))
}

const recreateDatabase = async (side: MeasuredMysql): Promise<void> => {
  await side.query(`DROP DATABASE IF EXISTS ${DATABASE}`)
  await side.query(`CREATE DATABASE ${DATABASE}`)
}

/** Creates the tables. @returns rows a second */
export function runBulkLoads(
  sides: readonly MeasuredMysql[],
  settings: SysbenchSettings,
  sysbench: Sysbench,
): Promise<readonly SideResults[]> {
  const { tables, rows } = settings
  return measure(sides, settings, 'bulk load', async (side) => {
    await recreateDatabase(side)
    const startedMs = performance.now()
    await runSysbench(sysbench, side.target, 'prepare', { script: SCRIPT_OF_TABLES, clients: tables, tables, rows })
    const seconds = (performance.now() - startedMs) / 1000
    await waitForBackgroundWork()
    return { operations: tables * rows, seconds, latencyMs: null }
  })
}

/** @returns transactions a second */
export function runSlices(
  sides: readonly MeasuredMysql[],
  settings: SysbenchSettings,
  sysbench: Sysbench,
  { script, clients }: { readonly script: string; readonly clients: number },
): Promise<readonly SideResults[]> {
  const { tables, rows, seconds } = settings
  return measure(sides, settings, `${script}, ${clients} clients`, async (side) => {
    const output = await runSysbench(sysbench, side.target, 'run', { script, clients, tables, rows, seconds })
    return {
      operations: numberIn(output, /transactions:\s+(\d+)/),
      seconds: numberIn(output, /total time:\s+([\d.]+)s/),
      latencyMs: numberIn(output, /avg:\s+([\d.]+)/),
    }
  })
}
