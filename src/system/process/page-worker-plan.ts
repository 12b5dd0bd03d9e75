/** Decides how many threads check and compress written-back pages, and when they start. */
import { availableParallelism } from 'node:os'
import { UserError } from '../user-error.ts'

/** A worker needs about as long for a whole page as the main thread needs to store it, so more would mostly sleep. */
const DEFAULT_COUNT_MAX = 2
const COUNT_MAX = 8
/** The engine, the storage nodes and the file server's main thread need the others. */
const CPUS_PER_WORKER = 4
/** Fewer pages in a second take a few percent of the main thread, which is not worth the memory of a thread. */
const START_PAGES = 1000

export interface WorkerPlan {
  readonly count: number
  /** The threads start when this many pages have arrived within a second. */
  readonly startPages: number
}

/** Reads `BOREALIS_PAGE_WORKERS`. @throws UserError */
export function planPageWorkers(text = process.env.BOREALIS_PAGE_WORKERS, cpus = availableParallelism()): WorkerPlan {
  if (!text) return { count: Math.min(Math.floor(cpus / CPUS_PER_WORKER), DEFAULT_COUNT_MAX), startPages: START_PAGES }
  if (/^\d+$/.test(text) && Number(text) <= COUNT_MAX) return { count: Number(text), startPages: 0 }
  throw new UserError(`BOREALIS_PAGE_WORKERS must be a whole number from 0 to ${COUNT_MAX}, not ${text}`)
}
