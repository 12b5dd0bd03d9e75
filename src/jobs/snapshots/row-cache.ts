/** Keeps the rows of a table in memory: 1,000 clusters have thousands of backups, and periodic work looks at all of them. */
import type { DatabaseSync } from 'node:sqlite'
import { secretsKeyOf } from '../../records/sealing/secret-texts.ts'
import { statement } from '../../system/files/sqlite-statements.ts'

export interface CachedTable<Row> {
  keys(database: DatabaseSync): readonly string[]
  /** @returns undefined if the row does not exist */
  read(database: DatabaseSync, key: string): Row | undefined
  compare(a: Row, b: Row): number
}

/** The rows that a connection has read. */
interface ReadRows<Row> {
  /** Changes when another connection writes; undefined: nothing was read yet. */
  readonly dataVersion?: unknown
  readonly secretsKey?: Uint8Array | undefined
  readonly byKey: Map<string, Row>
  /** Keys that were written since. Within a transaction they stay, as it may fail. */
  readonly changed: Set<string>
  sorted: readonly Row[]
}

export class RowCache<Row> {
  readonly #table: CachedTable<Row>
  readonly #read = new WeakMap<DatabaseSync, ReadRows<Row>>()

  constructor(table: CachedTable<Row>) {
    this.#table = table
  }

  /** Call it after each write of a row. */
  noteChange(database: DatabaseSync, key: string): void {
    const read = this.#read.get(database) ?? { byKey: new Map(), changed: new Set(), sorted: [] }
    read.changed.add(key)
    this.#read.set(database, read)
  }

  rows(database: DatabaseSync): readonly Row[] {
    const dataVersion = statement(database, 'PRAGMA data_version').get()?.data_version
    const secretsKey = secretsKeyOf(database)
    let read = this.#read.get(database)
    if (read === undefined || read.dataVersion !== dataVersion || read.secretsKey !== secretsKey) {
      const changed = new Set([...this.#table.keys(database), ...(read?.changed ?? [])])
      read = { dataVersion, secretsKey, byKey: new Map(), changed, sorted: [] }
      this.#read.set(database, read)
    }
    if (read.changed.size === 0) return read.sorted
    for (const key of read.changed) {
      const row = this.#table.read(database, key)
      if (row === undefined) read.byKey.delete(key)
      else read.byKey.set(key, row)
    }
    if (!database.isTransaction) read.changed.clear()
    read.sorted = [...read.byKey.values()].sort(this.#table.compare)
    return read.sorted
  }
}
