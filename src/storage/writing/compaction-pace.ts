/**
 * Limits the time that compaction takes from writers. At full speed it fills the disk's cache, and each commit waits for a flush
 * of all that. So it starts with a small share of the time, which doubles with each step that it falls behind.
 */

const SHARE_MIN = 0.1
/** Unused time is kept for this long, as a paused job is not resumed before the next tick. */
const CREDIT_MS_MAX = 20

export class CompactionPace {
  #resumeAtMs = 0

  /** @param lag see `Compaction.lag` */
  allows(nowMs: number, lag: number): boolean {
    return nowMs >= this.#resumeAtMs || shareAt(lag) === 1
  }

  /** Accounts for a slice, whether or not it had to wait. */
  noteSlice(startMs: number, endMs: number, lag: number): void {
    const fromMs = Math.min(startMs, Math.max(this.#resumeAtMs, startMs - CREDIT_MS_MAX))
    this.#resumeAtMs = fromMs + (endMs - startMs) / shareAt(lag)
  }
}

const shareAt = (lag: number): number => Math.min(1, SHARE_MIN * 2 ** lag)
