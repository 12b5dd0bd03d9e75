/**
 * Log groups with their streams and events, as CloudWatch Logs has them. They are in a database of their own, which is created at
 * the first use: many regions export no logs, and a log must not delay the control plane's transactions.
 */

import { chmodSync, existsSync, rmSync, writeFileSync } from 'node:fs'
import { DatabaseSync } from 'node:sqlite'
import { inTransaction, statement } from '../../system/files/sqlite-statements.ts'

export interface LogGroupRecord {
  readonly id: number
  readonly name: string
  readonly createdMs: number
  /** null: until the space is needed. */
  readonly retentionDays: number | null
  readonly storedBytes: number
}

export interface LogStreamRecord {
  readonly id: number
  readonly name: string
  readonly createdMs: number
  /** The last time at which events were added. */
  readonly ingestedMs: number | null
}

export interface NewLogEvent {
  readonly timeMs: number
  readonly message: string
}

/** A group or stream without a name was deleted, and its events are being removed. */
const SCHEMA = `
  CREATE TABLE IF NOT EXISTS log_group (
    id INTEGER PRIMARY KEY, name TEXT UNIQUE, created_ms INTEGER NOT NULL, retention_days INTEGER,
    stored_bytes INTEGER NOT NULL DEFAULT 0
  ) STRICT;
  CREATE TABLE IF NOT EXISTS log_stream (
    id INTEGER PRIMARY KEY, log_group INTEGER NOT NULL, name TEXT, created_ms INTEGER NOT NULL, ingested_ms INTEGER,
    UNIQUE (log_group, name)
  ) STRICT;
  CREATE TABLE IF NOT EXISTS log_event (
    id INTEGER PRIMARY KEY AUTOINCREMENT, log_group INTEGER NOT NULL, log_stream INTEGER NOT NULL,
    time_ms INTEGER NOT NULL, ingested_ms INTEGER NOT NULL, message TEXT NOT NULL
  ) STRICT;
  CREATE INDEX IF NOT EXISTS event_of_group ON log_event (log_group, time_ms, id);
  CREATE INDEX IF NOT EXISTS event_of_stream ON log_event (log_stream, time_ms, id);
  CREATE TABLE IF NOT EXISTS exported_file (
    file TEXT PRIMARY KEY, instance TEXT NOT NULL, position INTEGER NOT NULL, time_ms INTEGER NOT NULL
  ) STRICT, WITHOUT ROWID;
`

/** The bytes that CloudWatch Logs adds to the length of each message. */
const EVENT_BYTES = 26

const GROUP = 'SELECT id, name, created_ms, retention_days, stored_bytes FROM log_group WHERE name IS NOT NULL'

type Row = Readonly<Record<string, unknown>>

const toGroup = ({ id, name, created_ms, retention_days, stored_bytes }: Row): LogGroupRecord => ({
  id: Number(id),
  name: String(name),
  createdMs: Number(created_ms),
  retentionDays: retention_days === null ? null : Number(retention_days),
  storedBytes: Number(stored_bytes),
})

export class LogStore {
  readonly #path: string
  #database: DatabaseSync | undefined

  /** @param path `:memory:` in tests */
  constructor(path: string) {
    this.#path = path
  }

  /** Whether there can be any logs. */
  get exists(): boolean {
    return this.#database !== undefined || existsSync(this.#path)
  }

  get database(): DatabaseSync {
    this.#database ??= this.#open()
    return this.#database
  }

  #open(): DatabaseSync {
    if (this.#path !== ':memory:' && !existsSync(this.#path)) writeFileSync(this.#path, '', { mode: 0o600 })
    const database = new DatabaseSync(this.#path)
    // A power cut may undo the last transactions, but each has events together with their positions in the log files.
    database.exec('PRAGMA auto_vacuum = INCREMENTAL; PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL')
    database.exec(SCHEMA)
    if (this.#path !== ':memory:') chmodSync(this.#path, 0o600)
    return database
  }

  close(): void {
    this.#database?.close()
    this.#database = undefined
  }

  /** Deletes the database. */
  remove(): void {
    this.close()
    if (this.#path !== ':memory:') rmSync(this.#path, { force: true })
  }

  transaction<T>(body: () => T): T {
    return inTransaction(this.database, body)
  }

  // -------------------------------------------------------------- groups and streams

  /** Sorted by name. */
  groups(): readonly LogGroupRecord[] {
    return this.exists ? statement(this.database, `${GROUP} ORDER BY name`).all().map(toGroup) : []
  }

  group(name: string): LogGroupRecord | undefined {
    const row = this.exists ? statement(this.database, `${GROUP} AND name = ?`).get(name) : undefined
    return row && toGroup(row)
  }

  /** The caller has checked that there is no group of this name. */
  createGroup(name: string, nowMs: number): LogGroupRecord {
    statement(this.database, 'INSERT INTO log_group (name, created_ms) VALUES (?, ?)').run(name, nowMs)
    return this.group(name) as LogGroupRecord
  }

  /** Deletes a group. Its events are removed later (`log-expiry.ts`). */
  deleteGroup({ id }: LogGroupRecord): void {
    this.transaction(() => {
      statement(this.database, 'UPDATE log_group SET name = NULL WHERE id = ?').run(id)
      statement(this.database, 'DELETE FROM log_stream WHERE log_group = ?').run(id)
    })
  }

  setRetention({ id }: LogGroupRecord, days: number | null): void {
    statement(this.database, 'UPDATE log_group SET retention_days = ? WHERE id = ?').run(days, id)
  }

  /** Sorted by name. */
  streams({ id }: LogGroupRecord): readonly LogStreamRecord[] {
    return statement(this.database, 'SELECT * FROM log_stream WHERE log_group = ? AND name IS NOT NULL ORDER BY name')
      .all(id)
      .map((row) => ({
        id: Number(row.id),
        name: String(row.name),
        createdMs: Number(row.created_ms),
        ingestedMs: row.ingested_ms === null ? null : Number(row.ingested_ms),
      }))
  }

  /** Deletes a stream. Its events are removed later. */
  deleteStream({ id }: LogStreamRecord): void {
    statement(this.database, 'UPDATE log_stream SET name = NULL WHERE id = ?').run(id)
  }

  // -------------------------------------------------------------- events

  /** Adds events in a transaction of the caller. Creates the group and the stream if necessary. */
  addEvents(group: string, stream: string, events: readonly NewLogEvent[], nowMs: number): void {
    if (events.length === 0) return
    const { database } = this
    const { id } = this.group(group) ?? this.createGroup(group, nowMs)
    const { stream: streamId } = statement(
      database,
      `INSERT INTO log_stream (log_group, name, created_ms, ingested_ms) VALUES (?1, ?2, ?3, ?3)
        ON CONFLICT (log_group, name) DO UPDATE SET ingested_ms = ?3 RETURNING id AS stream`,
    ).get(id, stream, nowMs) as { stream: number }
    const insert = statement(
      database,
      'INSERT INTO log_event (log_group, log_stream, time_ms, ingested_ms, message) VALUES (?, ?, ?, ?, ?)',
    )
    let bytes = 0
    for (const { timeMs, message } of events) {
      insert.run(id, streamId, timeMs, nowMs, message)
      bytes += Buffer.byteLength(message) + EVENT_BYTES
    }
    statement(database, 'UPDATE log_group SET stored_bytes = stored_bytes + ? WHERE id = ?').run(bytes, id)
  }

  /**
   * Deletes some of the oldest events that a condition selects.
   * @param where a constant @returns how many were deleted
   */
  deleteEvents(where: string, values: readonly number[], countMax: number): number {
    return this.transaction(() => {
      const deleted = statement(
        this.database,
        `DELETE FROM log_event WHERE id IN (SELECT id FROM log_event WHERE ${where} LIMIT ?)
          RETURNING log_group AS id, octet_length(message) AS bytes`,
      ).all(...values, countMax)
      const bytes = new Map<number, number>()
      for (const row of deleted)
        bytes.set(Number(row.id), (bytes.get(Number(row.id)) ?? 0) + Number(row.bytes) + EVENT_BYTES)
      const shrink = statement(this.database, 'UPDATE log_group SET stored_bytes = stored_bytes - ? WHERE id = ?')
      for (const [id, freed] of bytes) shrink.run(freed, id)
      return deleted.length
    })
  }

  // -------------------------------------------------------------- exported files

  /** How far a log file of an instance has been read. @param file identifies it, whatever its name is */
  position(file: string): { readonly position: number; readonly timeMs: number } | undefined {
    const row = statement(this.database, 'SELECT position, time_ms FROM exported_file WHERE file = ?').get(file)
    return row && { position: Number(row.position), timeMs: Number(row.time_ms) }
  }

  /** @param timeMs the time of the last event, for the rest of its text */
  setPosition(file: string, instance: string, position: number, timeMs: number): void {
    statement(this.database, 'INSERT OR REPLACE INTO exported_file VALUES (?, ?, ?, ?)').run(
      file,
      instance,
      position,
      timeMs,
    )
  }

  /** @param files those that the instance still has */
  forgetFiles(instance: string, files: ReadonlySet<string>): void {
    const known = statement(this.database, 'SELECT file FROM exported_file WHERE instance = ?').all(instance)
    for (const { file } of known)
      if (!files.has(String(file)))
        statement(this.database, 'DELETE FROM exported_file WHERE file = ?').run(file as string)
  }
}
