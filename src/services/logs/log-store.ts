/**
 * Log groups with their streams and events, as CloudWatch Logs has them. They are in a database of their own, which is created at
 * the first use: many regions export no logs, and a log must not delay the control plane's transactions.
 */

import { chmodSync, existsSync, rmSync, writeFileSync } from 'node:fs'
import { DatabaseSync } from 'node:sqlite'
import { seal, unseal } from '../../system/crypto/sealing.ts'
import { FEED_BUSY_MS, reserveIds } from '../../system/files/change-feed.ts'
import { inTransaction, statement } from '../../system/files/sqlite-statements.ts'
import { forEachInSlices } from '../../system/time/time-slices.ts'
import { RECHECK_MS } from '../keys/data-key-cache.ts'
import { DuplicateEvents, type EventSource } from './duplicate-events.ts'
import { keyOfGroup, type LogKey, type LogKeys, logKeyContext } from './log-group-keys.ts'
import { createLogTables } from './log-schema.ts'
import { deletedAt, findSetting, type LogSetting, storeSetting } from './log-settings.ts'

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
  readonly source?: EventSource | undefined
}

/** The message of an event in a group with a KMS key. */
export interface SealedMessage {
  /** The id in `log_key`. */
  readonly key: number
  readonly bytes: Uint8Array
}

export interface StoredLogEvent extends NewLogEvent {
  /** Replaces the message, which is empty. */
  readonly sealed?: SealedMessage | undefined
  /** Set if another manager has collected it. */
  readonly copy?: { readonly id: number; readonly number: number; readonly ingestedMs: number }
}

/** The data key belongs to one group, so only the time remains to be bound to a message. */
const contextOf = ({ timeMs }: NewLogEvent): Buffer => Buffer.from(`log event ${timeMs}`)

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
  readonly #duplicates = new DuplicateEvents()
  #database: DatabaseSync | undefined
  #keys: LogKeys | undefined

  /** @param path `:memory:` in tests */
  constructor(path: string) {
    this.#path = path
  }

  /** Connects the store to its account, which is created after it. */
  useKeys(keys: LogKeys): void {
    this.#keys = keys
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
    const database = new DatabaseSync(this.#path, { timeout: FEED_BUSY_MS })
    try {
      // A power cut may undo the last transactions, but each has events together with their positions in the log files.
      database.exec('PRAGMA auto_vacuum = INCREMENTAL; PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL')
      createLogTables(database)
    } catch (error) {
      database.close()
      throw error
    }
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

  /** Joins the caller's transaction, if there is one. */
  transaction<T>(body: () => T): T {
    return this.database.isTransaction ? body() : inTransaction(this.database, body)
  }

  /** Makes a change, and records it for the other managers. */
  #change<T>(setting: Omit<LogSetting, 'version'>, change: () => T): T {
    return this.transaction(() => {
      storeSetting(this.database, setting)
      return change()
    })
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
    return this.#change({ group: name, stream: '', kind: 'created', value: nowMs }, () => this.insertGroup(name, nowMs))
  }

  /** Creates a group in this database only. Its retention may have been copied before. */
  insertGroup(name: string, createdMs: number): LogGroupRecord {
    const retention = findSetting(this.database, { group: name, stream: '', kind: 'retention' })
    const days = retention !== undefined && retention.version > deletedAt(this.database, name) ? retention.value : null
    const insert = 'INSERT INTO log_group (name, created_ms, retention_days) VALUES (?, ?, ?)'
    statement(this.database, insert).run(name, createdMs, days)
    return this.group(name) as LogGroupRecord
  }

  /** Deletes a group. Its events are removed later (`log-expiry.ts`). */
  deleteGroup(group: LogGroupRecord): void {
    this.#change({ group: group.name, stream: '', kind: 'deleted', value: null }, () => this.dropGroup(group))
  }

  /** Deletes a group in this database only, in a transaction of the caller. */
  dropGroup({ id }: LogGroupRecord): void {
    statement(this.database, 'UPDATE log_group SET name = NULL WHERE id = ?').run(id)
    // The rows stay, so that no new stream gets an id that events still have.
    statement(this.database, 'UPDATE log_stream SET name = NULL WHERE log_group = ?').run(id)
    statement(this.database, 'DELETE FROM log_key WHERE log_group = ?').run(id)
  }

  setRetention({ id, name }: LogGroupRecord, days: number | null): void {
    this.#change({ group: name, stream: '', kind: 'retention', value: days }, () =>
      statement(this.database, 'UPDATE log_group SET retention_days = ? WHERE id = ?').run(days, id),
    )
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
  deleteStream(group: LogGroupRecord, { id, name }: LogStreamRecord): void {
    this.#change({ group: group.name, stream: name, kind: 'deleted', value: null }, () =>
      statement(this.database, 'UPDATE log_stream SET name = NULL WHERE id = ?').run(id),
    )
  }

  // -------------------------------------------------------------- events

  /**
   * Adds events, encrypted if their group has a key. Creates the group and the stream if necessary.
   * @param alsoDo runs in the same transaction
   * @throws KeyError, and adds nothing
   */
  async append(
    group: string,
    stream: string,
    events: readonly NewLogEvent[],
    nowMs: number,
    alsoDo?: () => void,
  ): Promise<void> {
    const key = this.#keys && keyOfGroup(this.#keys.database, group)
    const { database } = this
    const messages: Buffer[] = []
    if (key !== undefined) {
      const plaintext = await this.#plaintextOf(key, RECHECK_MS)
      await forEachInSlices(events, (event) => {
        messages.push(seal(plaintext, Buffer.from(event.message), contextOf(event)))
      })
      if (database !== this.#database) throw new Error('the log groups were closed')
    }
    this.transaction(() => {
      if (key === undefined) this.addEvents(group, stream, events, nowMs)
      else {
        const id = this.idOfKey(this.group(group) ?? this.createGroup(group, nowMs), JSON.stringify(key))
        const sealed = events.map(({ timeMs, source }, i) => ({
          timeMs,
          source,
          message: '',
          sealed: { key: id, bytes: messages[i] as Buffer },
        }))
        this.addEvents(group, stream, sealed, nowMs)
      }
      alsoDo?.()
    })
  }

  /** Returns `SealedMessage.key`. @param record a `LogKey` as JSON */
  idOfKey({ id }: LogGroupRecord, record: string): number {
    const known = statement(this.database, 'SELECT id FROM log_key WHERE log_group = ? AND record = ?').get(id, record)
    const insert = 'INSERT INTO log_key (log_group, record) VALUES (?, ?) RETURNING id'
    return Number((known ?? statement(this.database, insert).get(id, record))?.id)
  }

  #plaintextOf(key: LogKey, ageMsMax: number): Promise<Buffer> {
    if (this.#keys === undefined) throw new TypeError('the log groups belong to no account')
    return this.#keys.cache.get(key, logKeyContext(key.arn), ageMsMax)
  }

  /** Decrypts events that were just read. @throws KeyError */
  async decrypt<E extends StoredLogEvent>(
    events: readonly E[],
    authorize?: (key: LogKey) => Promise<void>,
  ): Promise<readonly E[]> {
    const ids = new Set(events.flatMap(({ sealed }) => sealed?.key ?? []))
    if (ids.size === 0) return events
    const select = statement(this.database, 'SELECT record FROM log_key WHERE id = ?')
    const keys = [...ids].map((id) => [id, JSON.parse(String(select.get(id)?.record)) as LogKey] as const)
    for (const [, key] of keys) await authorize?.(key)
    const plaintexts = new Map<number, Buffer>()
    for (const [id, key] of keys) plaintexts.set(id, await this.#plaintextOf(key, 0))
    const decrypted: E[] = []
    await forEachInSlices(events, (event) => {
      const { sealed } = event
      if (sealed === undefined) return void decrypted.push(event)
      const message = unseal(plaintexts.get(sealed.key) as Buffer, sealed.bytes, contextOf(event))
      if (message === undefined) throw new Error(`the log event at ${event.timeMs} is damaged`)
      decrypted.push({ ...event, message: message.toString(), sealed: undefined })
    })
    return decrypted
  }

  /**
   * Stores events as they are, in a transaction of the caller. Use `append` for a group that may have a key.
   * @param origin of copies
   * @returns the events that were not there yet
   */
  addEvents(
    group: string,
    stream: string,
    events: readonly StoredLogEvent[],
    nowMs: number,
    origin: number | null = null,
  ): readonly StoredLogEvent[] {
    if (events.length === 0) return events
    const { database } = this
    const { id } =
      this.group(group) ?? (origin === null ? this.createGroup(group, nowMs) : this.insertGroup(group, nowMs))
    const { stream: streamId } = statement(
      database,
      `INSERT INTO log_stream (log_group, name, created_ms, ingested_ms) VALUES (?1, ?2, ?3, ?4)
        ON CONFLICT (log_group, name) DO UPDATE SET ingested_ms = max(ingested_ms, ?4) RETURNING id AS stream`,
    ).get(id, stream, nowMs, events.at(-1)?.copy?.ingestedMs ?? nowMs) as { stream: number }
    const isDuplicate = this.#duplicates.finder(database, streamId, origin)
    const added = events.filter((event) => !isDuplicate(event))
    const first = origin === null ? reserveIds(database, added.length).first : 0
    const insert = statement(
      database,
      `INSERT INTO log_event (id, log_group, log_stream, time_ms, ingested_ms, message, log_key, sealed, origin, number, file, file_end)
        VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`,
    )
    let bytes = 0
    for (const [i, { timeMs, message, sealed, source, copy }] of added.entries()) {
      insert.run(
        ...[copy?.id ?? first + i, id, streamId, timeMs, copy?.ingestedMs ?? nowMs, message],
        ...[sealed?.key ?? null, sealed?.bytes ?? null, origin, copy?.number ?? null],
        ...[source?.file ?? null, source?.end ?? null],
      )
      bytes += (sealed?.bytes.length ?? Buffer.byteLength(message)) + EVENT_BYTES
    }
    statement(database, 'UPDATE log_group SET stored_bytes = stored_bytes + ? WHERE id = ?').run(bytes, id)
    return added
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
          RETURNING log_group AS id, octet_length(coalesce(sealed, message)) AS bytes`,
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
