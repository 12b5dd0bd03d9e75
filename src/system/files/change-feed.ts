/**
 * Asynchronous replication between SQLite databases, each of which may be written (docs/spec/managers.md#logs-and-metrics).
 *
 * A database is an *origin*, and numbers its own changes in ascending order. Its view `change (id, origin, number, body, data)` has
 * these and the changes that it has copied, in the order of `id`. `body` is JSON, or NULL for a change that no longer matters.
 * Numbers and ids follow the clock, so that those which a power cut has rolled back are not used again.
 */
import { randomInt } from 'node:crypto'
import type { DatabaseSync } from 'node:sqlite'
import { hasTable, inTransaction, statement } from './sqlite-statements.ts'

/** `seen`: the highest number of that origin that has arrived. `position`: the id up to which its feed has been read. */
const SCHEMA = `
  CREATE TABLE feed (origin INTEGER NOT NULL, last_id INTEGER NOT NULL) STRICT;
  CREATE TABLE feed_origin (
    origin INTEGER PRIMARY KEY, seen INTEGER NOT NULL DEFAULT 0, position INTEGER NOT NULL DEFAULT 0
  ) STRICT;
`

const IDS_PER_MS = 1000
/** Reading or storing a page takes some milliseconds, in which the process does nothing else. */
const PAGE_BYTES = 1 << 17
const PAGE_ROWS = 1000

export interface FeedHead {
  readonly origin: number
  readonly lastId: number
}

/** The changes that the reader of a feed has already. */
export interface FeedProgress {
  /** An id of that feed. */
  readonly after: number
  /** The highest number, by origin. */
  readonly seen: Readonly<Record<number, number>>
}

export interface Change {
  readonly origin: number
  readonly number: number
  readonly body: unknown
  /** Binary data, in base64. */
  readonly data: string | null
}

export interface FeedPage {
  /** The database that was read. */
  readonly origin: number
  readonly changes: readonly Change[]
  /** `FeedProgress.after` of the next page. */
  readonly position: number
}

/** A database that stores the changes of others. */
export interface FeedReplica {
  progress(origin: number): FeedProgress
  addCopies(page: FeedPage): void
}

export const hasFeed = (database: DatabaseSync): boolean => hasTable(database, 'feed')

function markSeen(database: DatabaseSync, origin: number, number: number): void {
  const sql = 'INSERT INTO feed_origin (origin, seen) VALUES (?1, ?2) ON CONFLICT DO UPDATE SET seen = max(seen, ?2)'
  statement(database, sql).run(origin, number)
}

/** Call it in a transaction. @param lastId the highest id of the changes that exist already */
export function createFeed(database: DatabaseSync, lastId = 0): void {
  const origin = randomInt(1, 2 ** 47)
  database.exec(SCHEMA)
  statement(database, 'INSERT INTO feed VALUES (?, ?)').run(origin, lastId)
  markSeen(database, origin, lastId)
}

export function feedHead(database: DatabaseSync): FeedHead {
  const { origin, last_id } = statement(database, 'SELECT * FROM feed').get() ?? {}
  return { origin: Number(origin), lastId: Number(last_id) }
}

/** Reserves ids for own changes, which are also their numbers. Call it in their transaction. */
export function reserveIds(database: DatabaseSync, count: number): { readonly origin: number; readonly first: number } {
  const { origin, lastId } = feedHead(database)
  const first = Math.max(lastId + 1, Date.now() * IDS_PER_MS)
  statement(database, 'UPDATE feed SET last_id = ?').run(first + count - 1)
  markSeen(database, origin, first + count - 1)
  return { origin, first }
}

export function feedProgress(database: DatabaseSync, of: number): FeedProgress {
  const rows = statement(database, 'SELECT * FROM feed_origin').all()
  return {
    after: Number(rows.find(({ origin }) => origin === of)?.position ?? 0),
    seen: Object.fromEntries(rows.map(({ origin, seen }) => [Number(origin), Number(seen)])),
  }
}

/** Returns the next changes that the reader lacks. A page may be empty although more follow. */
export function readFeed(database: DatabaseSync, { after, seen }: FeedProgress): FeedPage {
  const read = (): FeedPage => {
    const { origin, lastId } = feedHead(database)
    const changes: Change[] = []
    let [rows, bytes] = [0, 0]
    for (const row of statement(database, 'SELECT * FROM change WHERE id > ? ORDER BY id').iterate(after)) {
      const [from, number] = [Number(row.origin ?? origin), Number(row.number ?? row.id)]
      const [body, data] = [row.body as string | null, row.data as Uint8Array | null]
      if (body !== null && number > (seen[from] ?? 0))
        changes.push({
          origin: from,
          number,
          body: JSON.parse(body),
          data: data && Buffer.from(data).toString('base64'),
        })
      bytes += (body?.length ?? 0) + (data?.length ?? 0)
      if (++rows === PAGE_ROWS || bytes >= PAGE_BYTES) return { origin, changes, position: Number(row.id) }
    }
    return { origin, changes, position: Math.max(after, lastId) }
  }
  return inTransaction(database, read, 'DEFERRED')
}

/**
 * Stores a page in one transaction, without the changes that have arrived by another way meanwhile.
 * @param store gets each change with its id: its number if that keeps the order, so that most ids are the same in all databases
 */
export function addPage(
  database: DatabaseSync,
  page: FeedPage,
  store: (changes: readonly (Change & { readonly id: number })[]) => void,
): void {
  inTransaction(database, () => {
    const { seen } = feedProgress(database, page.origin)
    let { lastId } = feedHead(database)
    const changes = page.changes
      .filter(({ origin, number }) => number > (seen[origin] ?? 0))
      .map((change) => {
        lastId = Math.max(lastId + 1, change.number)
        return { ...change, id: lastId }
      })
    store(changes)
    const highest = new Map(changes.map(({ origin, number }) => [origin, number]))
    for (const [origin, number] of highest) markSeen(database, origin, number)
    statement(database, 'UPDATE feed SET last_id = ?').run(lastId)
    const sql = 'INSERT INTO feed_origin (origin, position) VALUES (?1, ?2) ON CONFLICT DO UPDATE SET position = ?2'
    statement(database, sql).run(page.origin, page.position)
  })
}

/** Another process reads the database. It locks it only while it recovers the WAL. */
export const FEED_BUSY_MS = 1000
