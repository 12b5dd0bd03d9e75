/** Helpers for SQLite. Prepared statements are cached, because preparing one takes longer than running it. */
import type { DatabaseSync, StatementSync } from 'node:sqlite'

const cache = new WeakMap<DatabaseSync, Map<string, StatementSync>>()

/** @param sql a constant, because statements are never removed from the cache */
export function statement(database: DatabaseSync, sql: string): StatementSync {
  const statements = cache.get(database) ?? new Map<string, StatementSync>()
  cache.set(database, statements)
  const found = statements.get(sql) ?? database.prepare(sql)
  statements.set(sql, found)
  return found
}

/**
 * Commits all changes of `body`, or none.
 * @param lock `DEFERRED` only for reading: a transaction that starts with a read cannot wait for the write lock later
 */
export function inTransaction<T>(
  database: DatabaseSync,
  body: () => T,
  lock: 'IMMEDIATE' | 'DEFERRED' = 'IMMEDIATE',
): T {
  database.exec(`BEGIN ${lock}`)
  try {
    const result = body()
    database.exec('COMMIT')
    return result
  } catch (error) {
    // SQLite itself ends the transaction after some errors, such as a full disk.
    if (database.isTransaction) database.exec('ROLLBACK')
    throw error
  }
}

/**
 * Empties the database's log, which has earlier versions of changed pages.
 * @returns false while another process reads the database: try again later
 */
export function emptyLog(database: DatabaseSync): boolean {
  const { timeout } = database.prepare('PRAGMA busy_timeout').get() ?? {}
  // Otherwise it waits for the other process, and this one does nothing else meanwhile.
  database.exec('PRAGMA busy_timeout = 0')
  try {
    return database.prepare('PRAGMA wal_checkpoint(TRUNCATE)').get()?.busy === 0
  } finally {
    database.exec(`PRAGMA busy_timeout = ${timeout}`)
  }
}

export const hasTable = (database: DatabaseSync, name: string): boolean =>
  statement(database, 'SELECT 1 FROM sqlite_schema WHERE name = ?').get(name) !== undefined
