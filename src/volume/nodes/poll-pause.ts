/** Backs off when polling nodes for the end of a transfer: the requests use the same link. */

/** The end is noticed at most this share of the waiting time late. */
const SHARE = 0.2
const PAUSE_MS_MAX = 2000

export const pollPauseMs = (msMin: number, waitedMs: number): number =>
  Math.max(msMin, Math.min(waitedMs * SHARE, PAUSE_MS_MAX))
