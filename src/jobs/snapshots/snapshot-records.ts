/** The records of snapshots. They have a table in the control plane's database. */
import type { DatabaseSync } from 'node:sqlite'
import type { VolumeId } from '../../protocol/lsn.ts'
import type { Owned } from '../../records/accounts/owner.ts'
import { readBackup, sealBackup, secretsKeyOf } from '../../records/sealing/secret-texts.ts'
import { parseJson } from '../../system/json-fields.ts'
import { statement } from '../../system/sqlite-statements.ts'
import type { SnapshotDetails } from './snapshot.ts'

/**
 *     requested -> uploading -> available -> deleting -> removed
 *                  copying   -> available
 *
 * Each state may also become `failed` or `deleting`.
 */
export type SnapshotState =
  /** The LSN is not chosen yet. For a final snapshot, that happens when all instances of the cluster have ended. */
  | { readonly is: 'requested'; readonly isFinal: boolean }
  /** The LSN is pinned until the data is in the backup store. */
  | { readonly is: 'uploading'; readonly lsn: number }
  | { readonly is: 'copying' }
  | { readonly is: 'available' }
  | { readonly is: 'failed'; readonly reason: string }
  /** The manifest may still be in the backup store. */
  | { readonly is: 'deleting'; readonly hasFailed?: true }
  /** The snapshot does not exist any more, but objects that only it used do. */
  | { readonly is: 'removed' }

/** Where another region has its snapshots. */
export interface ForeignPlace {
  /** The location of the backup store. */
  readonly store: string
  readonly region: string
  /** The recovery key of that region. */
  readonly key: string
}

export interface SnapshotRecord extends SnapshotDetails, Owned {
  /** Lower-case letters and digits, never used again. */
  readonly id: string
  /** Where its backup store is (`BackupStores`). */
  readonly store: string
  /** The volume that it is a snapshot of; null for a copy. */
  readonly volume: VolumeId | null
  /** The snapshot that it is copied from; null for others. */
  readonly copyOf: {
    readonly id: string
    /** An ARN for a snapshot of another account or region. */
    readonly name: string
    /** The place of a snapshot of another region, until it was copied. */
    readonly foreign?: ForeignPlace
  } | null
  /** Accounts, or `all`; undefined: none. */
  readonly sharedWith?: readonly string[]
  /** A check, or the search for unused data, has found damage. The next snapshot of the same volume repairs what both contain. */
  readonly isDamaged?: boolean
  readonly state: SnapshotState
}

export function createSnapshotTable(database: DatabaseSync): void {
  database.exec('CREATE TABLE IF NOT EXISTS snapshot (id TEXT PRIMARY KEY, record TEXT NOT NULL) STRICT, WITHOUT ROWID')
}

/** The records that a connection has read: 1,000 clusters have thousands, and most operations look at all of them. */
interface ReadRecords {
  /** Changes when another connection writes; undefined: nothing was read yet. */
  readonly dataVersion?: unknown
  readonly secretsKey?: Uint8Array | undefined
  readonly byId: Map<string, SnapshotRecord>
  /** Ids that were written since. Within a transaction they stay, as it may fail. */
  readonly changed: Set<string>
  sorted: readonly SnapshotRecord[]
}

const readRecords = new WeakMap<DatabaseSync, ReadRecords>()

function noteChange(database: DatabaseSync, id: string): void {
  const read = readRecords.get(database) ?? { byId: new Map(), changed: new Set(), sorted: [] }
  read.changed.add(id)
  readRecords.set(database, read)
}

function currentRecords(database: DatabaseSync): readonly SnapshotRecord[] {
  const dataVersion = statement(database, 'PRAGMA data_version').get()?.data_version
  const secretsKey = secretsKeyOf(database)
  let read = readRecords.get(database)
  if (read === undefined || read.dataVersion !== dataVersion || read.secretsKey !== secretsKey) {
    const ids = statement(database, 'SELECT id FROM snapshot')
      .all()
      .map(({ id }) => String(id))
    read = {
      dataVersion,
      secretsKey,
      byId: new Map(),
      changed: new Set([...ids, ...(read?.changed ?? [])]),
      sorted: [],
    }
    readRecords.set(database, read)
  }
  if (read.changed.size === 0) return read.sorted
  for (const id of read.changed) {
    const record = snapshotRecord(database, id)
    if (record === undefined) read.byId.delete(id)
    else read.byId.set(id, record)
  }
  if (!database.isTransaction) read.changed.clear()
  read.sorted = [...read.byId.values()].sort((a, b) => a.createdMs - b.createdMs || (a.id < b.id ? -1 : 1))
  return read.sorted
}

/** Oldest first. @param is selects one state */
export const snapshotRecords = (database: DatabaseSync, is?: SnapshotState['is']): SnapshotRecord[] =>
  currentRecords(database).filter(({ state }) => is === undefined || state.is === is)

export function snapshotRecord(database: DatabaseSync, id: string): SnapshotRecord | undefined {
  const row = statement(database, 'SELECT record FROM snapshot WHERE id = ?').get(id)
  return row && readBackup(database, parseJson(String(row.record), `snapshot ${id}`) as SnapshotRecord)
}

/** Creates or replaces it. */
export function putSnapshotRecord(database: DatabaseSync, record: SnapshotRecord): SnapshotRecord {
  const sealed = JSON.stringify(sealBackup(database, record))
  statement(database, 'INSERT OR REPLACE INTO snapshot VALUES (?, ?)').run(record.id, sealed)
  noteChange(database, record.id)
  return record
}

export function deleteSnapshotRecord(database: DatabaseSync, id: string): void {
  statement(database, 'DELETE FROM snapshot WHERE id = ?').run(id)
  noteChange(database, id)
}

/** Whether the volume is needed to complete a snapshot. */
export const needsVolume = ({ state }: SnapshotRecord): boolean => state.is === 'requested' || state.is === 'uploading'

/** The name of the pin that keeps a snapshot's data in its volume. */
export const snapshotPin = ({ id }: SnapshotRecord): string => `snapshot-${id}`
