/** The daily check of a continuous backup against its volume. */
import { checkArchive } from '../../backup/archive/archive-check.ts'
import type { VolumeArchive } from '../../backup/archive/volume-archive.ts'
import { StoreError } from '../../backup/stores/store-error.ts'
import { VolumeError } from '../../protocol/errors.ts'
import { clockDistanceMs } from '../../system/time/wall-clock.ts'
import type { ArchiveRecord, ArchiveSummary } from '../snapshots/archive-records.ts'
import type { ArchiveState } from './wanted-base.ts'

const DAY_MS = 86_400_000

/** Whether a check is due: once a day, as soon as there is something to restore. */
export const isCheckDue = ({ is, baseId, checkedMs }: ArchiveSummary, nowMs: number): boolean =>
  is === 'active' && baseId !== null && clockDistanceMs(checkedMs ?? 0, nowMs) > DAY_MS

/** Lets the archive begin again. Its next base backup repairs what cannot be restored. */
export const markDamaged = (state: ArchiveState, damage: Error): void =>
  state.change({ checkedMs: Date.now(), damagedMs: Date.now(), problem: damage.message, point: null, base: null })

/** Records the result, and lets a damaged archive begin again. @returns the damage, if any @throws StoreError, VolumeError */
export async function verifyArchive(
  state: ArchiveState,
  record: ArchiveRecord,
  archive: VolumeArchive,
): Promise<StoreError | undefined> {
  try {
    // While a chain begins, its log may be stored before its complete copy.
    const storedUntilMs = record.point === null || record.wantedBase !== null ? 0 : (record.latestMs ?? 0)
    const point = await checkArchive(state.volumes, record.volume, archive, Math.random, storedUntilMs)
    state.change({ checkedMs: Date.now(), problem: null, ...(point && { verifiedMs: point.timeMs }) })
    return undefined
  } catch (error) {
    // The cluster was deleted during the check, and its volume with it.
    if (error instanceof VolumeError && state.record()?.state.is !== 'active') return undefined
    if (!(error instanceof StoreError) || error.retryable) throw error
    markDamaged(state, error)
    return error
  }
}
