/** Runs seeds in several threads, and stops those that hang. */
import { setFlagsFromString } from 'node:v8'
import { Worker } from 'node:worker_threads'
import type { CopyCount } from '../src/protocol/group.ts'
import { SimFailure } from './checks.ts'
import type { RunResult } from './scenario.ts'

/**
 * For endless loops within one event. A seed takes about 0.2 s, the longest ones a minute. The process must have used this much
 * processor time as well, so that seeds can run at a low priority.
 */
const SEED_MS_MAX = 300_000
/** Most objects of a run are short-lived, so a larger young generation saves collections. */
const RESOURCE_LIMITS = { maxYoungGenerationSizeMb: 192 }
/**
 * With V8's defaults, the buffers of each seed cause a full collection of the heap. Helper threads only add work while
 * seeds use all cores.
 */
const V8_FLAGS = [
  '--external-memory-accounted-in-global-limit',
  '--initial-old-space-size=256',
  '--no-parallel-scavenge',
]

export interface SeedFailure {
  readonly seed: number
  readonly virtualMs: number
  readonly message: string
  readonly stack: string
  readonly trace: readonly string[]
}

export interface WorkerTask {
  /** URL of a module that exports `runSeed`. */
  readonly scenario: string
  readonly from: number
  readonly seeds: number
  readonly copies?: CopyCount | undefined
  /** Index of the next seed, shared by all threads. */
  readonly counter: SharedArrayBuffer
}

export type SeedMessage =
  | { readonly kind: 'began'; readonly seed: number }
  | { readonly kind: 'passed'; readonly result: RunResult }
  | { readonly kind: 'failed'; readonly failure: SeedFailure }

export function failureOf(seed: number, error: unknown): SeedFailure {
  const cause = error instanceof SimFailure ? error.cause : error
  return {
    seed,
    virtualMs: error instanceof SimFailure ? error.virtualMs : 0,
    message: error instanceof Error ? error.message : String(error),
    stack: cause instanceof Error ? (cause.stack ?? '') : '',
    trace: error instanceof SimFailure ? error.trace : [],
  }
}

export interface SeedsOptions {
  readonly scenario: string
  readonly from: number
  readonly seeds: number
  /** @see RunOptions */
  readonly copies?: CopyCount | undefined
  readonly workers: number
  readonly passed: (result: RunResult) => void
  readonly failed: (failure: SeedFailure) => void
  readonly seedMsMax?: number
  /** Start no more seeds after a failure. */
  readonly stopAtFailure?: boolean
}

/** Resolves when every seed has passed or failed. */
export async function runSeeds(options: SeedsOptions): Promise<void> {
  for (const flag of V8_FLAGS) setFlagsFromString(flag)
  const counter = new SharedArrayBuffer(4)
  const { scenario, from, seeds, copies, workers } = options
  const task: WorkerTask = { scenario, from, seeds, copies, counter }
  const failed = (failure: SeedFailure): void => {
    if (options.stopAtFailure === true) Atomics.store(new Int32Array(counter), 0, seeds)
    options.failed(failure)
  }
  await Promise.all(Array.from({ length: Math.min(workers, seeds) }, () => runWorker(task, { ...options, failed })))
}

/** Runs a thread, and replaces it when it was killed. */
async function runWorker(task: WorkerTask, options: SeedsOptions): Promise<void> {
  while (Atomics.load(new Int32Array(task.counter), 0) < task.seeds) await runUntilEnd(task, options)
}

function runUntilEnd(task: WorkerTask, { passed, failed, seedMsMax = SEED_MS_MAX }: SeedsOptions): Promise<void> {
  return new Promise((resolve, reject) => {
    const worker = new Worker(new URL('./seed-worker.ts', import.meta.url), {
      workerData: task,
      resourceLimits: RESOURCE_LIMITS,
    })
    let current: number | undefined
    let limit: NodeJS.Timeout | undefined
    const lose = (message: string): void => {
      if (current !== undefined) failed({ seed: current, virtualMs: 0, message, stack: '', trace: [] })
      current = undefined
    }
    worker.on('message', (message: SeedMessage) => {
      clearTimeout(limit)
      if (message.kind === 'began') {
        current = message.seed
        const before = process.cpuUsage()
        limit = setTimeout(() => {
          if (process.cpuUsage(before).user / 1_000 < seedMsMax) return void limit?.refresh()
          lose(`still running after ${seedMsMax / 1_000} s`)
          void worker.terminate()
        }, seedMsMax)
        return
      }
      current = undefined
      if (message.kind === 'passed') passed(message.result)
      else failed(message.failure)
    })
    // An error outside of a seed, such as a module that cannot be loaded, would occur in every new thread.
    worker.on('error', (error: unknown) => {
      if (current === undefined) reject(error)
      else lose(`the thread failed: ${error instanceof Error ? error.message : String(error)}`)
    })
    worker.on('exit', () => {
      clearTimeout(limit)
      lose('the thread ended')
      resolve()
    })
  })
}
