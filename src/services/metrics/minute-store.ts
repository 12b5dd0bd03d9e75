/**
 * The database with the statistics of metrics. A row has all metrics of one source in one minute, as one manager has measured them.
 * Managers copy each other's rows, so the rows of a minute are added up when they are read. Minutes are counted from the Unix epoch.
 */
import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { DatabaseSync } from 'node:sqlite'
import type { StandardUnit } from '@aws-sdk/client-cloudwatch'
import {
  addPage,
  createFeed,
  FEED_BUSY_MS,
  type FeedPage,
  type FeedProgress,
  feedProgress,
  hasFeed,
  reserveIds,
} from '../../system/files/change-feed.ts'
import { inTransaction, statement } from '../../system/files/sqlite-statements.ts'

export interface Totals {
  readonly count: number
  readonly sum: number
  readonly least: number
  readonly most: number
}

/** The count of a minute stops here. */
export const COUNT_MAX = 2 ** 32 - 1

export const addTotals = (a: Totals | undefined, b: Totals): Totals => ({
  count: Math.min((a?.count ?? 0) + b.count, COUNT_MAX),
  sum: (a?.sum ?? 0) + b.sum,
  least: Math.min(a?.least ?? b.least, b.least),
  most: Math.max(a?.most ?? b.most, b.most),
})

export type StoredMetric = readonly [name: string, unit: StandardUnit, lastMinute: number]

/** The values of a source in one minute. */
export interface MinuteRow {
  /** Identifies the source. */
  readonly key: string
  readonly minute: number
  readonly values: readonly (readonly [name: string, unit: StandardUnit, totals: Totals])[]
}

/** `metrics` is a list of `StoredMetric`, which only grows. `totals` has an entry for each, in the same order. */
const SCHEMA = `
  CREATE TABLE metric_source (id INTEGER PRIMARY KEY, key TEXT NOT NULL UNIQUE, metrics TEXT NOT NULL) STRICT;
  CREATE TABLE metric_minute (
    id INTEGER PRIMARY KEY, source INTEGER NOT NULL, minute INTEGER NOT NULL, origin INTEGER NOT NULL, number INTEGER,
    totals BLOB NOT NULL, UNIQUE (source, minute, origin)
  ) STRICT;
  CREATE VIEW change AS
    SELECT m.id, origin, number, json_array(key, minute, json(metrics)) AS body, totals AS data
    FROM metric_minute m CROSS JOIN metric_source s ON s.id = source;
`

/** An entry has four doubles. One with the count 0 is empty. */
const ENTRY_BYTES = 32

const viewOf = (bytes: Uint8Array): DataView => new DataView(bytes.buffer, bytes.byteOffset, bytes.length)

function entryAt(view: DataView, at: number): Totals | undefined {
  const count = at < view.byteLength ? view.getFloat64(at) : 0
  if (count === 0) return undefined
  return { count, sum: view.getFloat64(at + 8), least: view.getFloat64(at + 16), most: view.getFloat64(at + 24) }
}

function addToEntry(view: DataView, at: number, added: Totals): void {
  const { count, sum, least, most } = addTotals(entryAt(view, at), added)
  view.setFloat64(at, count)
  view.setFloat64(at + 8, sum)
  view.setFloat64(at + 16, least)
  view.setFloat64(at + 24, most)
}

/** The file is created at the first write. */
export class MinuteStore {
  readonly #path: string
  #opened: DatabaseSync | undefined

  /** @param path `:memory:` in tests */
  constructor(path: string) {
    this.#path = path
  }

  get #exists(): boolean {
    return this.#opened !== undefined || existsSync(this.#path)
  }

  get #database(): DatabaseSync {
    this.#opened ??= this.#open()
    return this.#opened
  }

  #open(): DatabaseSync {
    if (this.#path !== ':memory:' && !this.#exists) writeFileSync(this.#path, '', { mode: 0o600 })
    const database = new DatabaseSync(this.#path, { timeout: FEED_BUSY_MS })
    try {
      // A power cut may undo the last transactions. Waiting for the disk would delay the control plane.
      database.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL')
      if (!hasFeed(database))
        inTransaction(database, () => {
          database.exec(SCHEMA)
          createFeed(database)
        })
      return database
    } catch (error) {
      database.close()
      throw error
    }
  }

  /** Returns the metrics of all sources, by key. */
  sources(): ReadonlyMap<string, readonly StoredMetric[]> {
    const rows = this.#exists ? statement(this.#database, 'SELECT * FROM metric_source ORDER BY id').all() : []
    return new Map(rows.map(({ key, metrics }) => [String(key), JSON.parse(String(metrics))]))
  }

  #source(key: string): { readonly id: number; readonly metrics: StoredMetric[] } | undefined {
    const row = statement(this.#database, 'SELECT id, metrics FROM metric_source WHERE key = ?').get(key)
    return row && { id: Number(row.id), metrics: JSON.parse(String(row.metrics)) }
  }

  /** @param number of a copy, which replaces the row of its origin. Own values are added to the row */
  #write({ key, minute, values }: MinuteRow, id: number, origin: number, number: number | null): void {
    const database = this.#database
    const known = this.#source(key)
    const metrics = known?.metrics ?? []
    let isChanged = known === undefined
    const indexes = new Map(metrics.map((metric, index) => [metric[0], index]))
    const entries = values.map(([name, unit, totals]) => {
      const index = indexes.get(name) ?? metrics.length
      if (minute > (metrics[index]?.[2] ?? -1)) {
        metrics[index] = [name, unit, minute]
        isChanged = true
      }
      return { index, totals }
    })
    const upsert =
      'INSERT INTO metric_source (key, metrics) VALUES (?1, ?2) ON CONFLICT DO UPDATE SET metrics = ?2 RETURNING id'
    const source = Number((isChanged ? statement(database, upsert).get(key, JSON.stringify(metrics)) : known)?.id)
    const bytes = Buffer.alloc(metrics.length * ENTRY_BYTES)
    const select = 'SELECT totals FROM metric_minute WHERE source = ? AND minute = ? AND origin = ?'
    const earlier = number === null ? statement(database, select).get(source, minute, origin) : undefined
    if (earlier !== undefined) bytes.set(earlier.totals as Uint8Array)
    const view = viewOf(bytes)
    for (const { index, totals } of entries) addToEntry(view, index * ENTRY_BYTES, totals)
    const insert = statement(database, 'INSERT OR REPLACE INTO metric_minute VALUES (?, ?, ?, ?, ?, ?)')
    insert.run(id, source, minute, origin, number, bytes)
  }

  /** Adds values that this manager has measured, all or none. */
  add(rows: readonly MinuteRow[]): void {
    inTransaction(this.#database, () => {
      const { origin, first } = reserveIds(this.#database, rows.length)
      for (const [i, row] of rows.entries()) this.#write(row, first + i, origin, null)
    })
  }

  progress(origin: number): FeedProgress {
    return feedProgress(this.#database, origin)
  }

  /** @returns the rows that were new */
  addCopies(page: FeedPage): readonly MinuteRow[] {
    const rows: MinuteRow[] = []
    addPage(this.#database, page, (changes) => {
      for (const { id, origin, number, body, data } of changes) {
        const [key, minute, metrics] = body as [string, number, readonly StoredMetric[]]
        const view = viewOf(Buffer.from(data ?? '', 'base64'))
        const values = metrics.flatMap(([name, unit], index): MinuteRow['values'] => {
          const totals = entryAt(view, index * ENTRY_BYTES)
          return totals === undefined ? [] : [[name, unit, totals]]
        })
        rows.push({ key, minute, values })
        this.#write({ key, minute, values }, id, origin, number)
      }
    })
    return rows
  }

  /** Visits the values of a metric, perhaps several in a minute. @param end the first minute that is left out */
  forEach(key: string, name: string, from: number, end: number, visit: (minute: number, totals: Totals) => void): void {
    const source = this.#exists ? this.#source(key) : undefined
    const index = source?.metrics.findIndex(([each]) => each === name) ?? -1
    if (source === undefined || index < 0) return
    // One value with all minutes, each before its entry: an object for each row would take several times as long.
    const sql = `SELECT unhex(group_concat(format('%08x', minute) || hex(substr(totals, ?1 + 1, ${ENTRY_BYTES})), '')) AS packed
      FROM metric_minute WHERE source = ?2 AND minute >= ?3 AND minute < ?4 AND length(totals) > ?1`
    const { packed } = statement(this.#database, sql).get(index * ENTRY_BYTES, source.id, from, end) ?? {}
    if (!(packed instanceof Uint8Array)) return
    const view = viewOf(packed)
    for (let at = 0; at < packed.length; at += 4 + ENTRY_BYTES) {
      const totals = entryAt(view, at + 4)
      if (totals !== undefined) visit(view.getUint32(at), totals)
    }
  }

  /** Deletes the minutes outside of a range, and the sources that have no others. SQLite reuses their space. */
  deleteOutside(first: number, last: number): void {
    if (!this.#exists) return
    const database = this.#database
    const deleteWhere = (condition: string) =>
      statement(database, `DELETE FROM metric_minute WHERE source IN (SELECT id FROM metric_source) AND ${condition}`)
    inTransaction(database, () => {
      deleteWhere('minute < ?').run(first)
      deleteWhere('minute > ?').run(last)
      const sql = 'DELETE FROM metric_source AS s WHERE NOT EXISTS (SELECT 1 FROM metric_minute WHERE source = s.id)'
      statement(database, sql).run()
    })
  }

  close(): void {
    this.#opened?.close()
    this.#opened = undefined
  }

  /** Deletes the database. */
  remove(): void {
    this.close()
    if (this.#path !== ':memory:') rmSync(this.#path, { force: true })
  }
}
