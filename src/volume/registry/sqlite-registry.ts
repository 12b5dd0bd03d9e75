/**
 * The registry of one machine: a SQLite file that any number of processes can open. Every change is on disk when its
 * promise resolves (WAL with `synchronous=FULL`).
 *
 * Calls block their thread: reads for microseconds, changes for one flush of the disk.
 */

import { existsSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { DatabaseSync, type StatementSync } from 'node:sqlite'
import { type ErrorCode, VolumeError } from '../../protocol/errors.ts'
import { inTransaction } from '../../system/files/sqlite-statements.ts'
import { type Cell, type CellChanges, type KeyedCell, pageOfChanges, type Registry, RegistryMoved } from './registry.ts'

const SCHEMA_VERSION = 1
/** The schema version of a file that points to etcd (`sqlite-pointer.ts`). */
export const POINTER_VERSION = 1000
/** Changes are short, so a process that blocks others for longer than this hangs. */
const BUSY_TIMEOUT_MS = 5000

export const SCHEMA = `
  CREATE TABLE cell (key TEXT PRIMARY KEY, value TEXT NOT NULL, version INTEGER NOT NULL) STRICT, WITHOUT ROWID;
  CREATE TABLE counter (only INTEGER PRIMARY KEY CHECK (only = 1), version INTEGER NOT NULL) STRICT;
  INSERT INTO counter VALUES (1, 0);
  PRAGMA user_version = ${SCHEMA_VERSION};
`

/** Needs no new schema version: SQLite also maintains it for earlier versions of this program. */
const VERSION_INDEX = 'CREATE INDEX IF NOT EXISTS cell_by_version ON cell (version)'

/** Error codes by SQLite's primary result code (sqlite.org/rescode.html). */
const CODES: Readonly<Record<number, ErrorCode>> = {
  5: 'TimedOut',
  6: 'TimedOut',
  11: 'Corrupt',
  13: 'DiskFull',
  26: 'Corrupt',
}

/** The folder of the nodes' sockets, next to the registry file of a region. */
export function socketsBeside(path: string): string | undefined {
  const folder = join(dirname(path), 'sockets')
  return existsSync(folder) ? folder : undefined
}

export class SqliteRegistry implements Registry {
  readonly #path: string
  readonly #database: DatabaseSync
  readonly #get: StatementSync
  readonly #list: StatementSync
  readonly #changed: StatementSync
  readonly #count: StatementSync
  readonly #nextVersion: StatementSync
  readonly #put: StatementSync
  readonly #remove: StatementSync

  private constructor(database: DatabaseSync, path: string) {
    this.#path = path
    this.#database = database
    this.#get = database.prepare('SELECT value, version FROM cell WHERE key = ?')
    this.#list = database.prepare(
      'SELECT key FROM cell WHERE key >= ?1 AND substr(key, 1, length(?1)) = ?1 ORDER BY key',
    )
    // The index has versions and keys, so these read no values of unchanged cells.
    const withPrefix = 'FROM cell INDEXED BY cell_by_version WHERE substr(key, 1, length(?1)) = ?1'
    this.#changed = database.prepare(`SELECT key, value, version ${withPrefix} AND version > ?2 ORDER BY version`)
    this.#count = database.prepare(`SELECT count(*) AS count ${withPrefix}`)
    this.#nextVersion = database.prepare('UPDATE counter SET version = version + 1 RETURNING version')
    this.#put = database.prepare('INSERT OR REPLACE INTO cell (key, value, version) VALUES (?, ?, ?)')
    this.#remove = database.prepare('DELETE FROM cell WHERE key = ?')
  }

  /**
   * Opens the file, or creates it.
   * @throws VolumeError `UnsupportedFormat` for a file of a newer version, `Corrupt`, `TimedOut`, `DiskFull`;
   *   RegistryMoved, as all methods do, if the file points to etcd
   */
  static open(path: string): SqliteRegistry {
    return translated(path, () => {
      const database = openDatabase(path)
      try {
        inTransaction(database, () => checkSchema(database, path))
        return new SqliteRegistry(database, resolve(path))
      } catch (error) {
        database.close()
        throw error
      }
    })
  }

  get sockets(): string | undefined {
    return socketsBeside(this.#path)
  }

  async get(key: string): Promise<Cell | undefined> {
    return this.#call(() => this.#cell(key))
  }

  async cas(key: string, expected: number, value: string | null): Promise<boolean> {
    return this.#call(() =>
      inTransaction(this.#database, () => {
        if ((this.#cell(key)?.version ?? 0) !== expected) return false
        if (value === null) this.#remove.run(key)
        else this.#put.run(key, value, Number(this.#nextVersion.get()?.version))
        return true
      }),
    )
  }

  async list(prefix: string): Promise<string[]> {
    return this.#call(() => this.#list.all(prefix).map(({ key }) => String(key)))
  }

  async changes(prefix: string, after: number): Promise<CellChanges> {
    const read = () => pageOfChanges(this.#changedCells(prefix, after), Number(this.#count.get(prefix)?.count))
    return this.#call(() => inTransaction(this.#database, read, 'DEFERRED'))
  }

  *#changedCells(prefix: string, after: number): Generator<KeyedCell> {
    for (const { key, value, version } of this.#changed.iterate(prefix, after))
      yield { key: String(key), value: String(value), version: Number(version) }
  }

  close(): void {
    if (this.#database.isOpen) this.#database.close()
  }

  #cell(key: string): Cell | undefined {
    const row = this.#get.get(key)
    return row === undefined ? undefined : { value: String(row.value), version: Number(row.version) }
  }

  #call<T>(body: () => T): T {
    if (!this.#database.isOpen) throw new VolumeError('Closed', 'the registry is closed')
    return translated('registry', body)
  }
}

export function openDatabase(path: string): DatabaseSync {
  const database = new DatabaseSync(path, { timeout: BUSY_TIMEOUT_MS })
  try {
    database.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL')
    return database
  } catch (error) {
    database.close()
    throw error
  }
}

export const schemaVersionOf = (database: DatabaseSync): number =>
  Number(database.prepare('PRAGMA user_version').get()?.user_version)

export function checkSchema(database: DatabaseSync, path: string): void {
  const version = schemaVersionOf(database)
  if (version === POINTER_VERSION) throw new RegistryMoved(`${path}: the registry has moved to etcd`)
  if (version === 0) database.exec(SCHEMA)
  else if (version !== SCHEMA_VERSION) {
    throw new VolumeError('UnsupportedFormat', `${path} has schema ${version}; this version reads ${SCHEMA_VERSION}`)
  }
  database.exec(VERSION_INDEX)
}

/** Translates errors of SQLite. */
export function translated<T>(what: string, body: () => T): T {
  try {
    return body()
  } catch (error) {
    if (error instanceof Error && error.message === 'no such table: cell')
      throw new RegistryMoved('the registry has moved to etcd')
    const number = error instanceof Error && 'errcode' in error ? Number(error.errcode) & 0xff : 0
    const code = CODES[number]
    throw code === undefined ? error : new VolumeError(code, `${what}: ${(error as Error).message}`, { cause: error })
  }
}
