/** Runs an operation on one side after the other, and measures its time and the processor time of each process. */
import { join } from 'node:path'
import { dropFromPageCache } from '../../test/support/filesystem/page-cache.ts'
import { waitForBackgroundWork } from '../background-work.ts'
import { account, type Counters, difference, type Side } from '../pgbench/side.ts'
import { ask } from '../pgbench/sides.ts'
import { median } from '../volume/samples.ts'
import type { Operation } from './operations.ts'
import type { Settings } from './settings.ts'

export interface SideMeasurement {
  readonly side: string
  /** The median of the rounds. */
  readonly seconds: number
  /** The duration of each round. */
  readonly all: readonly number[]
  /** Average of a round. */
  readonly counters: Counters
}

export interface Measurement {
  readonly operation: Operation
  readonly sides: readonly SideMeasurement[]
}

interface Round {
  readonly seconds: number
  readonly counters: Counters
}

async function runOnce(side: Side, { preparation, statement, cleanup, isRepeatable }: Operation): Promise<Round> {
  if (preparation !== undefined) await ask(side.reach, preparation)
  const before = await account(side)
  const startedMs = performance.now()
  await ask(side.reach, statement)
  const seconds = (performance.now() - startedMs) / 1000
  const counters = difference(before, await account(side))
  if (cleanup !== undefined) await ask(side.reach, cleanup)
  // Pages that are still to be written are not part of the next operation.
  await ask(side.reach, 'CHECKPOINT')
  if (isRepeatable !== true) await waitForBackgroundWork()
  return { seconds, counters }
}

const averageOf = (rounds: readonly Round[]): Counters => {
  const names = Object.keys(rounds[0]?.counters ?? {})
  return Object.fromEntries(
    names.map((name) => [name, rounds.reduce((sum, { counters }) => sum + (counters[name] ?? 0), 0) / rounds.length]),
  )
}

export async function measure(sides: readonly Side[], settings: Settings, operation: Operation): Promise<Measurement> {
  const rounds = operation.isRepeatable === true ? settings.rounds : 1
  const measured = new Map<Side, Round[]>(sides.map((side) => [side, []]))
  for (let round = 0; round < rounds; round++) {
    for (const [side, results] of measured) {
      if (operation.isCold === true) await side.restart(() => dropFromPageCache(join(settings.folder, side.name)))
      const result = await runOnce(side, operation)
      settings.log(`${operation.name}, ${side.name}: ${result.seconds.toFixed(2)} s`)
      results.push(result)
    }
  }
  return {
    operation,
    sides: [...measured].map(([side, results]) => {
      const all = results.map(({ seconds }) => seconds)
      return { side: side.name, seconds: median(all), all, counters: averageOf(results) }
    }),
  }
}
