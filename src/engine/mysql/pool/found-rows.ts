/** Follows `FOUND_ROWS()`, which no response reports. Pure. */

/**
 * The effect of a statement on the count.
 * - `rows`: sets it to the number of rows that it returns or skips.
 * - `sets`: sets it to a number that the pool reads back.
 * - `may-set`: sets or keeps it, depending on its plan. Reading that back would cost each `UPDATE` a query.
 * - `stages`: keeps it, but leaves the count of its subquery to the next statement that `publishes`.
 */
export type FoundRowsEffect = 'rows' | 'sets' | 'may-set' | 'stages' | 'publishes'

const HAS_QUERY = /\b(?:select|table)\b/i
const SIMPLE_CHANGE = /^(?:insert|replace|load|delete\s+from(?!.*\busing\b))\b/is
/** The server runs these as queries of its catalog. */
const CATALOG_QUERY =
  /^(?:SHOW (?:(?:EXTENDED|FULL|GLOBAL|SESSION|LOCAL|TABLE|FUNCTION|PROCEDURE) )*(?:TABLES|DATABASES|SCHEMAS|COLUMNS|FIELDS|INDEX|INDEXES|KEYS|TRIGGERS|EVENTS|VARIABLES|STATUS|COLLATION|CHAR\w*)\b|(?:DESC|DESCRIBE|EXPLAIN) \S+(?: \. \S+)?$)/
const OFFSET = /\blimit\s+(?:(\d+|\?)\s*,\s*[\d?]+|[\d?]+\s+offset\s+(\d+|\?))/i
/** A locking clause, and the comment of a tracing library. */
const QUERY_END = /^[\w\s;]*(?:\/\*[^!*][^*]*\*\/[\s;]*)?$/

/** @param sql begins with its first keyword */
export const effectOfChange = (sql: string): FoundRowsEffect =>
  SIMPLE_CHANGE.test(sql) && !HAS_QUERY.test(sql) ? 'publishes' : 'may-set'

/** Returns the effect of a statement that is neither a query nor DML. @param code its tokens, separated by spaces */
export function effectOfOther(code: string): FoundRowsEffect | undefined {
  if (CATALOG_QUERY.test(code)) return 'rows'
  if (/^(?:DESC|EXPLAIN|SHOW (?:FULL )?PROCESSLIST)/.test(code)) return 'may-set'
  if (/^SHOW /.test(code)) return 'publishes'
  return /\bSELECT\b/.test(code) ? 'stages' : undefined
}

/** Returns the count after a query: NaN if it is unknown, and undefined if its offset may belong to a subquery. */
export function countAfter(sql: string, rows: number): number | undefined {
  const clause = OFFSET.exec(sql)
  if (clause === null) return rows
  if (!QUERY_END.test(sql.slice(clause.index + clause[0].length))) return undefined
  const offset = Number(clause[1] ?? clause[2])
  return offset !== 0 && rows === 0 ? Number.NaN : offset + rows
}

export class FoundRows {
  /** NaN if the pool does not know it. */
  count = 0
  /** Whether the connection had the session's count after the session's latest command. */
  isOnServer = false
  #isStaged = false

  /** Notes that a statement has replaced the count. */
  set(count: number): void {
    this.count = count
    this.isOnServer = true
    this.#isStaged = false
  }

  apply(effect: Exclude<FoundRowsEffect, 'rows' | 'sets'>): void {
    if (effect === 'stages') this.#isStaged = true
    else if (effect === 'may-set' || this.#isStaged) this.count = Number.NaN
  }
}
