/** The latest time that an archive can restore. `latestMs` alone also counts log that has no base backup before it. Pure. */
import type { ArchiveRecord } from '../snapshots/archive-records.ts'

/** Whether the log that is collected now continues a base backup in the store. */
export const isChainRestorable = ({ point, base, wantedBase, brokenAtMs }: ArchiveRecord): boolean =>
  point !== null && base !== null && (brokenAtMs === undefined || wantedBase === null)

/** @returns null if nothing can be restored */
export function restorableUntilMs(record: ArchiveRecord): number | null {
  if (record.earliestMs === null) return null
  return isChainRestorable(record) ? record.latestMs : (record.brokenAtMs ?? record.latestMs)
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
