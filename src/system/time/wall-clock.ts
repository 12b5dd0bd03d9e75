/** Intervals on the wall clock, which can be set back. */

/**
 * The distance between two readings of the wall clock, to decide whether recurring work is due. A step back counts like a step
 * forwards: otherwise the work would stop until the clock has reached the earlier reading again.
 */
export const clockDistanceMs = (sinceMs: number, nowMs: number): number => Math.abs(nowMs - sinceMs)
