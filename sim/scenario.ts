/**
 * The interface between scenarios and the command that runs seeds. `simulation.ts` is the real scenario; tests use
 * others. A scenario module exports `runSeed`.
 */
import type { CopyCount } from '../src/protocol/group.ts'
import { SimFailure } from './checks.ts'
import { forbidNondeterminism } from './determinism.ts'
import { EventQueue } from './events.ts'
import { Random } from './random.ts'
import { Trace } from './trace.ts'

export interface RunOptions {
  /** Gets every line of the trace immediately. */
  readonly print?: (line: string) => void
  /** The number of copies of each protection group; undefined: each seed chooses it. */
  readonly copies?: CopyCount | undefined
  /** False saves the time for the hash of the trace. */
  readonly isHashed?: boolean
}

export interface RunResult {
  readonly seed: number
  /** A hash of the trace, which is equal for equal runs. */
  readonly hash: string
  readonly virtualMs: number
  /** How often faults, recoveries and other events happened. They show whether rare paths are tested at all. */
  readonly counts: Readonly<Record<string, number>>
}

export type RunSeed = (seed: number, options: RunOptions) => Promise<RunResult>

/** Virtual time, randomness and output for the run of one seed. */
export interface ScenarioDependencies {
  readonly seed: number
  readonly events: EventQueue
  readonly random: Random
  readonly trace: Trace
  /** Counts an event for `RunResult.counts`. */
  count(what: string): void
}

/** Creates `runSeed` from a scenario: makes it deterministic, and adds the trace to errors. */
export function createRunSeed(
  scenario: (dependencies: ScenarioDependencies, options: RunOptions) => Promise<void>,
): RunSeed {
  return async (seed, options) => {
    const events = new EventQueue()
    const trace = new Trace(events, options.print, options.isHashed)
    const counts: Record<string, number> = {}
    const count = (what: string): void => {
      counts[what] = (counts[what] ?? 0) + 1
    }
    const reopen = forbidNondeterminism()
    try {
      await scenario({ seed, events, random: new Random(seed), trace, count }, options)
    } catch (error) {
      throw new SimFailure(seed, events.nowUs / 1_000, trace.tail(), error)
    } finally {
      reopen()
    }
    return { seed, hash: trace.hash, virtualMs: events.nowUs / 1_000, counts }
  }
}
