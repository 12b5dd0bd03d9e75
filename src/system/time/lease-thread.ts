/**
 * A thread that renews a lease whenever the main thread is late. Loading code or collecting garbage blocks the main thread for
 * seconds on a busy machine, which is no reason to give up a lease. A main thread that hangs is one.
 */

import { availableParallelism, loadavg } from 'node:os'
import { parentPort, Worker, workerData } from 'node:worker_threads'
import { saveCompiledCode } from '../process/compile-cache.ts'
import { bootTimeMs } from './boot-clock.ts'
import { SharedLease } from './shared-lease.ts'

/** The main thread hangs if its event loop has not turned for this long. */
const STALL_MS_MAX = 30_000
const PROGRESS_MS = 1000
/** The main thread is late when this part of the lease has passed without a renewal. */
const LATE_SHARE = 1 / 4
/** The pause between attempts is this part of the lease, within limits that also suit a lease that has just become short. */
const ROUND = { share: 1 / 12, msMin: 250, msMax: 1000 }
/** The thread also renews this often while it is not needed, so that its connections are open when it is. */
const WARM_MS = 5000
/** Starting a thread takes 0.1 s of CPU time, which a failover should not wait for. */
const DEFERRED_MS = 2000
/** The load average for each CPU above which the thread may be needed at once. */
const BUSY_LOAD = 2
/** A small young generation keeps the thread small. */
const LIMITS = { maxYoungGenerationSizeMb: 1 }

interface Start {
  /** Has the time at which the main thread last ran. */
  readonly progress: BigInt64Array
  readonly stallMsMax: number
}

interface Assignment<Details> {
  readonly lease: SharedArrayBuffer
  readonly details: Details
}

export interface LeaseThreadOptions {
  /** The program, which calls `renewWhenLate`. */
  readonly program: URL
  /** Called if the thread fails. The main thread then renews alone. */
  readonly onError: (error: unknown) => void
  /** Whether clients are waiting for this process. The thread then starts after `DEFERRED_MS`, unless the machine is busy. */
  readonly isDeferred?: boolean
  readonly stallMsMax?: number | undefined
}

const isMachineBusy = (): boolean => (loadavg()[0] ?? 0) > BUSY_LOAD * availableParallelism()

/** The main thread's end. It does not keep the process alive. */
export class LeaseThread<Details> {
  #worker: Worker | undefined
  #assignment: Assignment<Details> | undefined

  constructor(options: LeaseThreadOptions) {
    if (options.isDeferred && !isMachineBusy()) setTimeout(() => this.#start(options), DEFERRED_MS).unref()
    else this.#start(options)
  }

  #start({ program, onError, stallMsMax = STALL_MS_MAX }: LeaseThreadOptions): void {
    const progress = new BigInt64Array(new SharedArrayBuffer(BigInt64Array.BYTES_PER_ELEMENT))
    const noteProgress = (): void => void Atomics.store(progress, 0, BigInt(Math.floor(bootTimeMs())))
    noteProgress()
    setInterval(noteProgress, PROGRESS_MS).unref()
    try {
      const start: Start = { progress, stallMsMax }
      this.#worker = new Worker(program, { name: 'lease', workerData: start, resourceLimits: LIMITS })
    } catch (error) {
      onError(error)
    }
    this.#worker?.on('error', onError).unref()
    if (this.#assignment !== undefined) this.#worker?.postMessage(this.#assignment)
  }

  /** Replaces the earlier lease and details. */
  assign({ buffer }: SharedLease, details: Details): void {
    this.#assignment = { lease: buffer, details }
    this.#worker?.postMessage(this.#assignment)
  }
}

/** Runs in the thread. @param renew begins one attempt, and extends the lease if that succeeds */
export function renewWhenLate<Details>(renew: (lease: SharedLease, details: Details) => void): void {
  const { progress, stallMsMax } = workerData as Start
  // Each thread saves its own code. Without it, the next one needs 20 MB more to compile it.
  saveCompiledCode()
  let timer: NodeJS.Timeout | undefined
  parentPort?.on('message', ({ lease: buffer, details }: Assignment<Details>) => {
    const lease = new SharedLease(buffer)
    let attemptedAtMs = Number.NEGATIVE_INFINITY
    const check = (): void => {
      if (lease.isEnded) return
      const nowMs = bootTimeMs()
      const { atMs, forMs } = lease.lastRenewal
      const dueMs = Math.min(atMs + LATE_SHARE * forMs, attemptedAtMs + WARM_MS)
      timer = setTimeout(check, Math.min(Math.max(dueMs - nowMs, ROUND.share * forMs, ROUND.msMin), ROUND.msMax))
      if (nowMs < dueMs || nowMs - Number(Atomics.load(progress, 0)) > stallMsMax) return
      attemptedAtMs = nowMs
      renew(lease, details)
    }
    clearTimeout(timer)
    check()
  })
}
