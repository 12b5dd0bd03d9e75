/** Events of the last 14 days. They have a table in the control plane's database. */

import type { DatabaseSync } from 'node:sqlite'
import type { AccountDatabase } from '../database/account-database.ts'
import { EVENTS, type EventKind, type EventSource, eventText } from './event-catalog.ts'

/** RDS's retention of events. */
const KEEP_MS = 14 * 86_400_000

export interface EventRecord {
  /** Increases with each event of the account. */
  readonly number: number
  readonly atMs: number
  /** `RDS-EVENT-0071` */
  readonly id: string
  readonly sourceType: EventSource
  readonly source: string
  readonly arn: string
  readonly categories: readonly string[]
  readonly message: string
}

export function createEventTable(database: DatabaseSync): void {
  database.exec(`
    CREATE TABLE IF NOT EXISTS event (
      account TEXT NOT NULL, number INTEGER NOT NULL, at_ms INTEGER NOT NULL, kind TEXT NOT NULL,
      source TEXT NOT NULL, arn TEXT NOT NULL, message TEXT NOT NULL, PRIMARY KEY (account, number)
    ) STRICT, WITHOUT ROWID;
    CREATE INDEX IF NOT EXISTS event_by_account_and_time ON event (account, at_ms);
  `)
}

/** @param details values for the placeholders in the text, such as `{ instance: 'demo-2' }` */
export function recordEvent(
  database: AccountDatabase,
  nowMs: number,
  kind: EventKind,
  { name, arn }: { readonly name: string; readonly arn: string },
  details: Readonly<Record<string, string>> = {},
): void {
  const last = database.get('SELECT max(number) AS number FROM event WHERE account = :account')?.number ?? 0
  const values = [Number(last) + 1, nowMs, kind, name, arn, eventText(kind, details)]
  database.run('INSERT INTO event VALUES (:account, ?, ?, ?, ?, ?, ?)', ...values)
  // The newest event always remains, so no number is used twice.
  database.run('DELETE FROM event WHERE account = :account AND at_ms < ?', nowMs - KEEP_MS)
}

/** Whether an event with exactly these values exists. */
export const hasEvent = (database: AccountDatabase, atMs: number, kind: EventKind, source: string): boolean =>
  database.get(
    'SELECT 1 FROM event WHERE account = :account AND at_ms = ? AND kind = ? AND source = ?',
    atMs,
    kind,
    source,
  ) !== undefined

const COLUMNS = 'number, at_ms, kind, source, arn, message'

/** Both times are included. Oldest first. */
export const eventsBetween = (database: AccountDatabase, fromMs: number, toMs: number): EventRecord[] =>
  toEvents(
    database.all(
      `SELECT ${COLUMNS} FROM event WHERE account = :account AND at_ms BETWEEN ? AND ? ORDER BY number`,
      fromMs,
      toMs,
    ),
  )

/** The events of an instance after the one with a number. Oldest first. @param sinceMs when the instance was created */
export const eventsOfInstance = (
  database: AccountDatabase,
  name: string,
  after: number,
  sinceMs: number,
): readonly EventRecord[] =>
  toEvents(
    database.all(
      `SELECT ${COLUMNS} FROM event WHERE account = :account AND number > ? AND source = ? AND at_ms >= ? ORDER BY number`,
      after,
      name,
      sinceMs,
    ),
  ).filter(({ sourceType }) => sourceType === 'db-instance')

function toEvents(rows: readonly Readonly<Record<string, unknown>>[]): EventRecord[] {
  return rows.flatMap(({ number, at_ms, kind, source, arn, message }) => {
    // A newer version has recorded a kind that this one does not have.
    if (!Object.hasOwn(EVENTS, String(kind))) return []
    const { id, source: sourceType, categories } = EVENTS[kind as EventKind]
    const text = { source: String(source), arn: String(arn), message: String(message) }
    return [{ number: Number(number), atMs: Number(at_ms), id, sourceType, categories, ...text }]
  })
}
