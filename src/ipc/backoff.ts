/** Pauses between retries and restarts. Pure. */

/** Returns the pause after so many failures in a row: `minMs` after the first, and twice as long after each further one. */
export const backoffMs = (failures: number, minMs: number, maxMs = Number.POSITIVE_INFINITY): number =>
  Math.min(minMs * 2 ** (failures - 1), maxMs)

const CRASHES_MAX = 5
const WITHIN_MS = 60_000
const PAUSE_MS_MIN = 50
const PAUSE_MS_MAX = 5000

/** Limits how often a process that keeps crashing is restarted, and determines the pause before each restart. */
export class CrashBudget {
  readonly #crashesMax: number
  #atMs: number[] = []

  /** @param crashesMax within a minute; Infinity: no limit */
  constructor(crashesMax = CRASHES_MAX) {
    this.#crashesMax = crashesMax
  }

  /** @returns the pause before the restart; undefined if the limit is exceeded */
  recordCrash(nowMs: number): number | undefined {
    this.#atMs = [...this.#atMs.filter((at) => nowMs - at < WITHIN_MS), nowMs]
    const count = this.#atMs.length
    return count > this.#crashesMax ? undefined : backoffMs(count, PAUSE_MS_MIN, PAUSE_MS_MAX)
  }
}
