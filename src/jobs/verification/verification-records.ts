/** The results of verifications, and their interval. They have tables in the control plane's database. */
import type { DatabaseSync } from 'node:sqlite'
import { statement } from '../../system/files/sqlite-statements.ts'

export interface PassedVerification {
  readonly endedMs: number
  readonly durationMs: number
  /** The part of the duration until the restored cluster had all data, and accepted connections. */
  readonly restoreMs: number
  /** The latest restorable time when it began. */
  readonly dataMs: number
  readonly tables: number
}

export interface VerificationRecord {
  /** The start of the last attempt; before the first one, when the schedule first saw the cluster. */
  readonly sinceMs: number
  /** The last one that has passed. */
  readonly passed: PassedVerification | null
  /** Why the last attempt has failed; null if it has passed. */
  readonly problem: string | null
}

export const DEFAULT_INTERVAL_DAYS = 7
export const INTERVAL_DAYS_MAX = 365

export function createVerificationTables(database: DatabaseSync): void {
  database.exec(`
    CREATE TABLE IF NOT EXISTS backup_verification (resource_id TEXT PRIMARY KEY, record TEXT NOT NULL) STRICT, WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS backup_verification_interval (
      only INTEGER PRIMARY KEY CHECK (only = 1), days INTEGER NOT NULL
    ) STRICT;
  `)
}

export function verificationRecord(database: DatabaseSync, resourceId: string): VerificationRecord | undefined {
  const row = statement(database, 'SELECT record FROM backup_verification WHERE resource_id = ?').get(resourceId)
  return row && JSON.parse(String(row.record))
}

export function putVerificationRecord(database: DatabaseSync, resourceId: string, record: VerificationRecord): void {
  statement(database, 'INSERT OR REPLACE INTO backup_verification VALUES (?, ?)').run(
    resourceId,
    JSON.stringify(record),
  )
}

/** Deletes the records of clusters that no longer exist. */
export function keepVerificationRecords(database: DatabaseSync, exists: (resourceId: string) => boolean): void {
  for (const { id } of statement(database, 'SELECT resource_id AS id FROM backup_verification').all())
    if (!exists(String(id)))
      statement(database, 'DELETE FROM backup_verification WHERE resource_id = ?').run(String(id))
}

/** @returns 0 if the schedule is off */
export const intervalDays = (database: DatabaseSync): number =>
  Number(statement(database, 'SELECT days FROM backup_verification_interval').get()?.days ?? DEFAULT_INTERVAL_DAYS)

export function setIntervalDays(database: DatabaseSync, days: number): void {
  statement(database, 'INSERT OR REPLACE INTO backup_verification_interval VALUES (1, ?)').run(days)
}
