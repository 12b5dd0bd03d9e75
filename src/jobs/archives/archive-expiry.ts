/** Deletes the parts of continuous backups that are older than their retention period. */
import { findExpired } from '../../backup/archive/archive-objects.ts'
import { VolumeArchive } from '../../backup/archive/volume-archive.ts'
import { volumeName } from '../../protocol/lsn.ts'
import { isRestoredFrom } from '../../records/clusters/cluster-records.ts'
import type { ControlStore } from '../../records/clusters/control-store.ts'
import { forEachInSlices } from '../../system/time/time-slices.ts'
import {
  type ArchiveRecord,
  type ArchiveSummary,
  archiveRecord,
  archiveSummaries,
} from '../snapshots/archive-records.ts'
import type { BackupStores } from '../snapshots/backup-stores.ts'

const DAY_MS = 86_400_000

export interface ArchiveExpiryDependencies {
  readonly store: ControlStore
  readonly stores: BackupStores
  readonly signal: AbortSignal
  change(record: ArchiveRecord, change: Partial<ArchiveRecord>): void
  /** Called when content of a store may have become unused. */
  onBaseDeleted(location: string): void
}

/** @throws StoreError */
export async function expireArchives(dependencies: ArchiveExpiryDependencies, nowMs: number): Promise<void> {
  const { database } = dependencies.store
  const recordOf = ({ volume, store }: ArchiveSummary) => archiveRecord(database, volume, store)
  const summaries = archiveSummaries(database).toSorted((a, b) => (a.latestMs ?? 0) - (b.latestMs ?? 0))
  const newest = new Map(summaries.map((each) => [each.resourceId, each]))
  await forEachInSlices(summaries, async (summary) => {
    const record = dependencies.signal.aborted ? undefined : recordOf(summary)
    if (record === undefined) return
    // The period may have been changed since an earlier archive of the cluster ended.
    const { cluster } = recordOf(newest.get(summary.resourceId) ?? summary) ?? record
    const sinceMs = nowMs - cluster.settings.backupRetentionDays * DAY_MS
    await dependencies.stores.failures.counting(cluster, 'expiry', deleteBefore(dependencies, record, sinceMs))
  })
}

async function deleteBefore(
  { store, stores, change, onBaseDeleted }: ArchiveExpiryDependencies,
  record: ArchiveRecord,
  sinceMs: number,
): Promise<void> {
  const name = volumeName(record.volume)
  const hasExpired = record.state.is === 'ended' && record.state.atMs < sinceMs
  if (record.state.is === 'deleting' || (!hasExpired && (record.earliestMs ?? sinceMs) >= sinceMs)) return
  // A restore may need what is about to expire.
  if (store.clusters().some((each) => isRestoredFrom(each, name))) return
  if (hasExpired) return change(record, { state: { is: 'deleting' } })
  const { repository, owner } = await stores.writable(record.store)
  const archive = new VolumeArchive(repository, name)
  const expired = findExpired(await archive.list(), sinceMs)
  if (expired.length === 0) return
  await owner.check()
  // First, so that checks do not take the deleted objects for damage.
  change(record, { earliestMs: sinceMs })
  await archive.delete(expired)
  if (expired.some(({ kind }) => kind === 'base')) onBaseDeleted(record.store)
}
