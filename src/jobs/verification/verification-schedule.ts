/** Decides when the backup of a cluster is verified. Pure. */
import { lastWindowMs } from '../snapshots/snapshot-schedule.ts'
import type { VerificationRecord } from './verification-records.ts'

const DAY_MS = 86_400_000
/** A verification that has waited for others does not move the next one to a later day. */
const SLACK_MS = DAY_MS / 2

/**
 * A verification is due from the start of a backup window on. The first one, and that after a failure, waits a day instead of the
 * interval.
 * @param intervalDays 0: never @param window `hh:mm-hh:mm`, UTC
 */
export function isVerificationDue(
  { sinceMs, passed, problem }: VerificationRecord,
  intervalDays: number,
  window: string,
  nowMs: number,
): boolean {
  if (intervalDays === 0) return false
  const wasClockSetBack = sinceMs > nowMs + DAY_MS
  const days = passed === null || problem !== null ? 1 : intervalDays
  return wasClockSetBack || lastWindowMs(window, nowMs) >= sinceMs + days * DAY_MS - SLACK_MS
}
