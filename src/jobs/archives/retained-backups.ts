/** The continuous backups of deleted clusters, which are kept for the retention period if the user has asked for it. */
import type { DatabaseSync } from 'node:sqlite'
import { type Owned, ownedBy } from '../../records/accounts/owner.ts'
import { type ArchiveRecord, archiveRecords } from '../snapshots/archive-records.ts'
import type { SnapshotCluster } from '../snapshots/snapshot.ts'

/** One archive. A cluster begins another one with each major upgrade, backtrack and change of the backup store. */
export interface RetainedPart {
  /** The cluster as it was at the end, with the engine version of this data. */
  readonly cluster: SnapshotCluster
  readonly earliestMs: number
  readonly latestMs: number
  readonly archive: Pick<ArchiveRecord, 'volume' | 'store'>
}

/** The last part, with the earliest time of all parts. */
export interface RetainedBackup extends RetainedPart, Owned {
  /** Oldest first. */
  readonly parts: readonly RetainedPart[]
}

export function retainedBackups(database: DatabaseSync): RetainedBackup[] {
  const ended = archiveRecords(database).filter(({ state }) => state.is === 'ended')
  return [...Map.groupBy(ended, ({ cluster }) => cluster.resourceId).values()].flatMap((records) => {
    const deleted = records.find(({ state }) => state.is === 'ended' && state.isDeleted)
    const parts = records
      .flatMap(({ cluster, earliestMs, latestMs, volume, store }) =>
        earliestMs === null || latestMs === null ? [] : [{ cluster, earliestMs, latestMs, archive: { volume, store } }],
      )
      .sort((a, b) => a.latestMs - b.latestMs)
    const last = parts.at(-1)
    if (deleted === undefined || last === undefined) return []
    const earliestMs = Math.min(...parts.map((part) => part.earliestMs))
    return [{ ...ownedBy(deleted.account), ...last, earliestMs, parts }]
  })
}
