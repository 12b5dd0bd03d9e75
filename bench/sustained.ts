/** The cost of minutes of sysbench's writes, in throughput, CPU time, bytes and recovery time, beside ext4 and standbys */
import { whyNoMount } from '../test/support/filesystem/fuse-mounts.ts'
import { measureLoad, prepare } from './sustained/load.ts'
import { measureRecoveries } from './sustained/recoveries.ts'
import { type Setup, type SustainedSettings, settingsOf } from './sustained/settings.ts'
import { startSide } from './sustained/sides.ts'
import { type Run, tablesOf } from './sustained/tables.ts'
import { findSysbench } from './sysbench/program.ts'
import type { Bench, BenchTable } from './table.ts'

/** One side runs at a time, so that the machine's CPU time and disk writes are that side's. */
async function compareSides(setup: Setup, { sides, rounds, measuresRecovery }: SustainedSettings): Promise<Run[]> {
  const runs: Run[] = []
  for (let round = 1; round <= rounds; round++) {
    for (const name of sides) {
      setup.log(`${setup.engine}, ${setup.memoryMib} MiB, round ${round}: ${name}`)
      await using side = await startSide(name, setup)
      await prepare(side, setup)
      const load = await measureLoad(side, setup)
      setup.log(`  ${Math.round(load.transactions / load.seconds)} transactions a second`)
      runs.push({ name, load, recoveries: measuresRecovery ? await measureRecoveries(side, setup, load.peak) : [] })
    }
  }
  return runs
}

export const run: Bench = async ({ args, log }) => {
  const why = whyNoMount()
  if (why !== undefined) throw new Error(why)
  const settings = settingsOf(args, log)
  const sysbench = await findSysbench(log)
  const tables: BenchTable[] = []
  for (const engine of settings.engines)
    for (const memoryMib of settings.memoriesMib) {
      const setup = { ...settings, sysbench, engine, memoryMib }
      tables.push(...tablesOf(await compareSides(setup, settings), setup))
    }
  return tables
}
