/**
 * The size of the data in a volume. Adding up 100,000 files takes 25 ms, in which the file server would answer nothing. So only the
 * first calculation, before it serves files, is done at once, and later ones in steps.
 */

/** Files per step: about 1 ms. */
const STEP_FILES = 4000
/** Time between the start of two calculations. */
const INTERVAL_MS = 5000

export class UsedBytes {
  readonly #sizes: () => Iterable<number>
  #bytes: number
  #running: { readonly sizes: Iterator<number>; sum: number } | undefined
  #startedAtMs = Number.NEGATIVE_INFINITY

  /** @param sizes `FileSystem.usedBytes` */
  constructor(sizes: () => Iterable<number>) {
    this.#sizes = sizes
    this.#bytes = 0
    for (const bytes of sizes()) this.#bytes += bytes
  }

  /** Takes a step, and returns the last complete result. */
  update(nowMs: number): number {
    if (this.#running === undefined) {
      if (nowMs - this.#startedAtMs < INTERVAL_MS) return this.#bytes
      this.#startedAtMs = nowMs
      this.#running = { sizes: this.#sizes()[Symbol.iterator](), sum: 0 }
    }
    for (let count = 0; count < STEP_FILES; count++) {
      const { done, value } = this.#running.sizes.next()
      if (done === true) {
        this.#bytes = this.#running.sum
        this.#running = undefined
        break
      }
      this.#running.sum += value
    }
    return this.#bytes
  }
}
