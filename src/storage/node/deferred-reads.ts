/**
 * Reads whose bytes the disk is still loading. The node commits and answers other reads meanwhile, so the disk works on many at
 * once. The kernel does not report when a page has arrived, so a read is retried after the disk's usual latency.
 */
import type { ReadRequest } from '../../protocol/message.ts'

export interface DeferredRead {
  readonly connection: number
  readonly read: ReadRequest
  readonly receivedAtMs: number
  /** The offset in a file that it waits for. A read may need several: pieces of an index, and several layers. */
  readonly offset: number
  readonly retryAtMs: number
}

/** The limit of waiting reads. Further ones wait for the disk, which slows their senders down. */
const READS_MAX = 1024
/** Then a read waits for the disk, and gets its error if there is one. A driver gives up an overtaken request after a second. */
const DEFERRED_MS_MAX = 500
const DELAY_MS_MIN = 0.05
const DELAY_MS_MAX = 20
/** The delay settles where one retry in five is too early. */
const SHORTER = 0.975
const LONGER = 1.1

export class DeferredReads {
  #reads: DeferredRead[] = []
  #delayMs = 4 * DELAY_MS_MIN

  /** When the next retry is due. */
  get retryAtMs(): number {
    return this.#reads[0]?.retryAtMs ?? Number.POSITIVE_INFINITY
  }

  mayDefer(receivedAtMs: number, nowMs: number): boolean {
    return this.#reads.length < READS_MAX && nowMs - receivedAtMs < DEFERRED_MS_MAX
  }

  add(read: Omit<DeferredRead, 'retryAtMs'>, nowMs: number): void {
    const { connection, receivedAtMs, offset } = read
    this.#reads.push({ connection, read: read.read, receivedAtMs, offset, retryAtMs: nowMs + this.#delayMs })
  }

  /** Removes the reads whose retry is due. */
  takeDue(nowMs: number): DeferredRead[] {
    const later = this.#reads.findIndex(({ retryAtMs }) => retryAtMs > nowMs)
    return this.#reads.splice(0, later < 0 ? this.#reads.length : later)
  }

  /** @param hasArrived whether the bytes that a retried read waited for were there */
  noteRetry(hasArrived: boolean): void {
    this.#delayMs = Math.min(Math.max(this.#delayMs * (hasArrived ? SHORTER : LONGER), DELAY_MS_MIN), DELAY_MS_MAX)
  }
}
