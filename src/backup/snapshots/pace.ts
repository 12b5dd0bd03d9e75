/** Limits the speed of background work, so that databases keep most of the disk and the processors. */
import { setTimeout as pause } from 'node:timers/promises'

export class Pace {
  readonly #bytesPerMs: number
  readonly #now: () => number
  #nextMs = 0

  constructor(bytesPerSecond: number, now: () => number = () => performance.now()) {
    this.#bytesPerMs = bytesPerSecond / 1000
    this.#now = now
  }

  /** Waits as long as this many bytes may take, minus the time since the last call. */
  async spend(bytes: number): Promise<void> {
    const nowMs = this.#now()
    this.#nextMs = Math.max(this.#nextMs, nowMs) + bytes / this.#bytesPerMs
    if (this.#nextMs > nowMs) await pause(this.#nextMs - nowMs)
  }
}
