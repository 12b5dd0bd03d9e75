/** Changes the records of a backup store that is found at another location. */

import type { DatabaseSync } from 'node:sqlite'
import { inTransaction } from '../../system/files/sqlite-statements.ts'
import { archiveRecord, archiveRecords, deleteArchiveRecord, putArchiveRecord } from './archive-records.ts'
import { putSnapshotRecord, snapshotRecords } from './snapshot-records.ts'

export interface StoreMove {
  readonly from: string
  readonly to: string
  /** The token of the last claim in the store, by which it was recognised. */
  readonly token: string
  /** The ids of the snapshots that are at the new location. */
  readonly manifests: ReadonlySet<string>
}

/** One transaction. The store may be a copy that lacks the newest snapshots: those stay at the old location. */
export function recordStoreMove(database: DatabaseSync, move: StoreMove): void {
  inTransaction(database, () => {
    const { from, to, token } = move
    database.prepare('INSERT OR IGNORE INTO backup_claim VALUES (?, ?)').run(to, token)
    database.prepare('DELETE FROM backup_moved WHERE store = ?').run(to)
    moveArchives(database, move)
    if (moveSnapshots(database, move)) {
      database.prepare('UPDATE backup_moved SET moved_to = ? WHERE moved_to = ?').run(to, from)
      database.prepare('INSERT OR REPLACE INTO backup_moved VALUES (?, ?)').run(from, to)
      // The old location can become a new, empty store.
      database.prepare('DELETE FROM backup_claimed WHERE store = ?').run(from)
    }
  })
}

/** @returns whether all of them are at the new location */
function moveSnapshots(database: DatabaseSync, { from, to, manifests }: StoreMove): boolean {
  const records = snapshotRecords(database).filter(({ store }) => store === from)
  const moved = records.filter(({ id, state }) => state.is !== 'available' || manifests.has(id))
  for (const record of moved) putSnapshotRecord(database, { ...record, store: to })
  return moved.length === records.length
}

function moveArchives(database: DatabaseSync, { from, to }: StoreMove): void {
  for (const record of archiveRecords(database).filter(({ store }) => store === from)) {
    // The region has run with the new location before it recognised the store, and has begun another chain of the archive.
    const newer = archiveRecord(database, record.volume, to)
    const times = {
      earliestMs: record.earliestMs ?? newer?.earliestMs ?? null,
      latestMs: newer?.latestMs ?? record.latestMs,
    }
    deleteArchiveRecord(database, record)
    // A check is due at once, because objects may have been lost on the way.
    putArchiveRecord(database, { ...(newer ?? record), ...times, store: to, checkedMs: 0 })
  }
}
