/** The latest time that an archive can restore. `latestMs` alone also counts log that has no base backup before it. Pure. */
import type { UploadedTimes } from '../../backup/archive/archive-check.ts'
import type { ArchiveRecord } from '../snapshots/archive-records.ts'

const DAY_MS = 86_400_000

/** Whether the log that is collected now continues a base backup in the store. */
export const isChainRestorable = ({ point, base, wantedBase, brokenAtMs }: ArchiveRecord): boolean =>
  point !== null && base !== null && (brokenAtMs === undefined || wantedBase === null)

/** @returns null if nothing can be restored */
export function restorableUntilMs(record: ArchiveRecord): number | null {
  if (record.earliestMs === null) return null
  return isChainRestorable(record) ? record.latestMs : (record.brokenAtMs ?? record.latestMs)
}

/**
 * Returns the start of what the archives of a cluster's volumes can be relied on for.
 * @returns `damagedMs` if corruption has cost times that would not have expired yet
 */
export function reliableSince(
  records: readonly ArchiveRecord[],
  nowMs: number,
): { readonly sinceMs: number; readonly damagedMs?: number } {
  const earliestMs = Math.min(...records.flatMap((each) => each.earliestMs ?? []))
  const losses = records.flatMap(({ damagedMs, state, cluster }) => {
    if (damagedMs === undefined) return []
    // An archive that has ended costs only its own times.
    const untilMs = state.is === 'ended' ? Math.min(damagedMs, state.atMs) : damagedMs
    return untilMs > nowMs - cluster.settings.backupRetentionDays * DAY_MS ? { untilMs, damagedMs } : []
  })
  const sinceMs = Math.max(earliestMs, ...losses.map(({ untilMs }) => untilMs))
  return losses.length === 0 ? { sinceMs } : { sinceMs, damagedMs: Math.max(...losses.map((each) => each.damagedMs)) }
}

/**
 * Returns the times that the store must have without a gap. They begin after all gaps and damage that were reported, and after what
 * may have expired.
 * @returns undefined while there is no chain, or its base is not stored yet
 */
export function uploadedTimes(record: ArchiveRecord, nowMs: number): UploadedTimes | undefined {
  const { state, point, base, chainSinceMs, earliestMs, latestMs, cluster } = record
  if (state.is !== 'active' || point === null || base === null || !isChainRestorable(record)) return undefined
  // A base may be stored before the log that leads to it. A time after `point` is of an earlier chain, whose clock was ahead.
  const hasLogAfterBase = latestMs !== null && base.timeMs < latestMs && latestMs <= point.timeMs
  if (!hasLogAfterBase) return { fromMs: base.timeMs, untilMs: base.timeMs }
  const expiredMs = Math.max(earliestMs ?? 0, nowMs - cluster.settings.backupRetentionDays * DAY_MS)
  return { fromMs: Math.max(chainSinceMs ?? base.timeMs, expiredMs), untilMs: latestMs }
}

/** Sets `brokenAtMs` when a chain ends, and removes it when the next one has its base backup. */
export function withChainState(before: ArchiveRecord | undefined, record: ArchiveRecord): ArchiveRecord {
  if (before === undefined) return record
  const untilMs = restorableUntilMs(before)
  if (record.point === null) return untilMs === null ? record : { ...record, brokenAtMs: untilMs }
  if (record.wantedBase !== null) return record
  const { brokenAtMs: _, ...whole } = record
  return whole
}
