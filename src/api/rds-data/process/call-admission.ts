/** Limits the calls in progress, and the memory that their requests take in the region and in the process of the Data API. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import {
  ACCOUNT_REQUEST_MEMORY_BYTES,
  CALLS_MAX,
  REQUEST_BYTES_HELD_MAX,
  REQUEST_MEMORY_BYTES,
  requestMemoryBytes,
  SMALL_REQUEST_MEMORY_BYTES,
  TIME_LIMITS,
} from './limits.ts'
import { serviceUnavailable } from './messages.ts'
import { Semaphore } from './semaphore.ts'

const TOO_BUSY = 'The Data API has too many requests in progress. Try again.'

/** Scanning this much takes a millisecond. */
const QUICK_SCAN_BYTES = 64 << 10

/**
 * Scans one large request in each turn of the region's event loop, so that a burst of them delays no failover. Their callers are not
 * authorized yet, so they take nothing from the limits of `CallAdmission`.
 */
export class ScanQueue {
  #last: Promise<unknown> = Promise.resolve()
  #bytes = 0

  /** @throws ApiError */
  async run<T>(bytes: number, scan: () => T): Promise<T> {
    if (bytes <= QUICK_SCAN_BYTES) return scan()
    if (this.#bytes + bytes > REQUEST_BYTES_HELD_MAX) throw serviceUnavailable(TOO_BUSY)
    this.#bytes += bytes
    const turn = this.#last.then(() => nextTurn())
    this.#last = turn
    await turn
    this.#bytes -= bytes
    return scan()
  }
}

export class CallAdmission {
  readonly #memory = new Semaphore(REQUEST_MEMORY_BYTES)
  readonly #memoryByAccount = new Map<string, Semaphore>()
  #calls = 0
  #bytes = 0

  /** Waits for memory. @returns the function that ends the call, to be called once @throws ApiError */
  async admit(account: string, bytes: number, values: number, waitMs = TIME_LIMITS.callMs): Promise<() => void> {
    if (this.#calls >= CALLS_MAX || this.#bytes + bytes > REQUEST_BYTES_HELD_MAX) throw serviceUnavailable(TOO_BUSY)
    const held = new DisposableStack()
    this.#count(1, bytes)
    held.defer(() => this.#count(-1, -bytes))
    const memoryBytes = requestMemoryBytes(bytes, values)
    if (memoryBytes > SMALL_REQUEST_MEMORY_BYTES) {
      const own = this.#memoryByAccount.getOrInsertComputed(account, () => new Semaphore(ACCOUNT_REQUEST_MEMORY_BYTES))
      held.defer(() => own.isUnused && this.#memoryByAccount.delete(account))
      const late = AbortSignal.timeout(waitMs)
      try {
        for (const memory of [own, this.#memory]) held.defer(await memory.acquire(memoryBytes, late))
      } catch {
        held.dispose()
        throw serviceUnavailable(TOO_BUSY)
      }
    }
    return () => held.dispose()
  }

  #count(calls: number, bytes: number): void {
    this.#calls += calls
    this.#bytes += bytes
  }
}
