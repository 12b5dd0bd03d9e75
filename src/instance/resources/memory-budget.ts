/**
 * Keeps a file server within its memory by resizing its block cache: the cache shrinks while other data grows, such as the
 * metadata of many files, log for slow nodes, or garbage that has not been collected, and grows again later. Pure.
 */

const MIB = 1 << 20

/** Freed memory only shows after a garbage collection. Until then, the cache would be reduced again for the same reason. */
const STEP_MS = 5000
/** The cache grows by this in each step. */
const GROWTH_BYTES = 8 * MIB
/** The cache grows only while this much is free, so that its size does not oscillate. */
const MARGIN_BYTES = 32 * MIB
/** A smaller cache would make nearly every write store a whole block instead of a delta. */
export const CACHE_BYTES_MIN = 16 * MIB

export class MemoryBudget {
  readonly #budgetBytes: number
  readonly #cacheBytesMax: number
  #cacheBytes: number
  #stepAtMs = Number.NEGATIVE_INFINITY

  /** @param cacheBytes the maximum size of the cache, which is also its first one */
  constructor(budgetBytes: number, cacheBytes: number) {
    this.#budgetBytes = budgetBytes
    this.#cacheBytesMax = cacheBytes
    this.#cacheBytes = cacheBytes
  }

  /** @returns the new size limit of the cache; undefined if it is unchanged */
  update(residentBytes: number, nowMs: number): number | undefined {
    if (nowMs - this.#stepAtMs < STEP_MS) return undefined
    const over = residentBytes - this.#budgetBytes
    const wanted =
      over > 0
        ? Math.max(this.#cacheBytes - over, Math.min(CACHE_BYTES_MIN, this.#cacheBytesMax))
        : over < -MARGIN_BYTES
          ? Math.min(this.#cacheBytes + GROWTH_BYTES, this.#cacheBytesMax)
          : this.#cacheBytes
    if (wanted === this.#cacheBytes) return undefined
    this.#stepAtMs = nowMs
    this.#cacheBytes = wanted
    return wanted
  }
}
