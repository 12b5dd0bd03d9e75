/** The end of a lease, in memory that the threads of a process share. Times are those of `bootTimeMs`. */
import { isMainThread } from 'node:worker_threads'
import { bootTimeMs, KillTimer } from './boot-clock.ts'

/** Indexes of the shared values. */
const [LOCK, UNTIL_MS, RENEWED_AT_MS, RENEWED_FOR_MS, IS_ENDED, TIMER, KILL_AFTER_MS] = [0, 1, 2, 3, 4, 5, 6]
const VALUES = 7
const NO_TIMER = -1n

export class SharedLease {
  /** Gives another thread the same lease. */
  readonly buffer: SharedArrayBuffer
  readonly #values: BigInt64Array<SharedArrayBuffer>
  readonly #killTimer: KillTimer | undefined

  constructor(buffer: SharedArrayBuffer) {
    this.buffer = buffer
    this.#values = new BigInt64Array(buffer)
    const timer = Atomics.load(this.#values, TIMER)
    this.#killTimer = timer === NO_TIMER ? undefined : new KillTimer(timer)
  }

  /** @param killAfterMs the kernel kills the process this long after the end of the lease. Default: it does not */
  static create(killAfterMs?: number): SharedLease {
    const values = new BigInt64Array(new SharedArrayBuffer(VALUES * BigInt64Array.BYTES_PER_ELEMENT))
    values[TIMER] = killAfterMs === undefined ? NO_TIMER : new KillTimer().id
    values[KILL_AFTER_MS] = BigInt(killAfterMs ?? 0)
    return new SharedLease(values.buffer)
  }

  #get(index: number): number {
    return Number(Atomics.load(this.#values, index))
  }

  #set(index: number, value: number): void {
    Atomics.store(this.#values, index, BigInt(Math.floor(value)))
  }

  /** The end of the lease; 0 before the first renewal. */
  get untilMs(): number {
    return this.#get(UNTIL_MS)
  }

  /** The time of the last renewal by the main thread, and how much of the lease was left then. */
  get lastRenewal(): { readonly atMs: number; readonly forMs: number } {
    return { atMs: this.#get(RENEWED_AT_MS), forMs: this.#get(RENEWED_FOR_MS) }
  }

  get isEnded(): boolean {
    return this.#get(IS_ENDED) === 1
  }

  /** Never shortens the lease. */
  extend(untilMs: number): void {
    if (isMainThread) {
      const nowMs = bootTimeMs()
      this.#set(RENEWED_AT_MS, nowMs)
      this.#set(RENEWED_FOR_MS, untilMs - nowMs)
    }
    this.#locked(() => {
      if (this.isEnded || untilMs <= this.untilMs) return
      this.#set(UNTIL_MS, untilMs)
      this.#killTimer?.set(untilMs + this.#get(KILL_AFTER_MS))
    })
  }

  /** Gives the lease up: it is not renewed any more, and the process is not killed. */
  end(): void {
    this.#locked(() => {
      this.#set(IS_ENDED, 1)
      this.#killTimer?.cancel()
    })
  }

  /** Keeps one thread from setting the timer to a time that the other has just replaced. */
  #locked(work: () => void): void {
    while (Atomics.compareExchange(this.#values, LOCK, 0n, 1n) !== 0n) Atomics.wait(this.#values, LOCK, 1n)
    try {
      work()
    } finally {
      Atomics.store(this.#values, LOCK, 0n)
      Atomics.notify(this.#values, LOCK)
    }
  }
}
