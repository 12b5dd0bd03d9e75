/** Events of the last 14 days. They have a table in the control plane's database. */
import type { DatabaseSync } from 'node:sqlite'
import { statement } from '../../system/sqlite-statements.ts'
import { EVENTS, type EventKind, type EventSource, eventText } from './event-catalog.ts'

/** RDS's retention of events. */
const KEEP_MS = 14 * 86_400_000

export interface EventRecord {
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
      number INTEGER PRIMARY KEY AUTOINCREMENT, at_ms INTEGER NOT NULL, kind TEXT NOT NULL,
      source TEXT NOT NULL, arn TEXT NOT NULL, message TEXT NOT NULL
    ) STRICT;
    CREATE INDEX IF NOT EXISTS event_by_time ON event (at_ms);
  `)
}

/** @param details values for the placeholders in the text, such as `{ instance: 'demo-2' }` */
export function recordEvent(
  database: DatabaseSync,
  nowMs: number,
  kind: EventKind,
  { name, arn }: { readonly name: string; readonly arn: string },
  details: Readonly<Record<string, string>> = {},
): void {
  database.prepare('DELETE FROM event WHERE at_ms < ?').run(nowMs - KEEP_MS)
  database
    .prepare('INSERT INTO event (at_ms, kind, source, arn, message) VALUES (?, ?, ?, ?, ?)')
    .run(nowMs, kind, name, arn, eventText(kind, details))
}

/** Whether an event with exactly these values exists. */
export const hasEvent = (database: DatabaseSync, atMs: number, kind: EventKind, source: string): boolean =>
  statement(database, 'SELECT 1 FROM event WHERE at_ms = ? AND kind = ? AND source = ?').get(atMs, kind, source) !==
  undefined

const COLUMNS = 'number, at_ms, kind, source, arn, message'

/** Both times are included. Oldest first. */
export const eventsBetween = (database: DatabaseSync, fromMs: number, toMs: number): EventRecord[] =>
  toEvents(
    statement(database, `SELECT ${COLUMNS} FROM event WHERE at_ms BETWEEN ? AND ? ORDER BY number`).all(fromMs, toMs),
  )

/** The events of an instance after the one with a number. Oldest first. @param sinceMs when the instance was created */
export const eventsOfInstance = (
  database: DatabaseSync,
  name: string,
  after: number,
  sinceMs: number,
): readonly EventRecord[] =>
  toEvents(
    statement(
      database,
      `SELECT ${COLUMNS} FROM event WHERE number > ? AND source = ? AND at_ms >= ? ORDER BY number`,
    ).all(after, name, sinceMs),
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
