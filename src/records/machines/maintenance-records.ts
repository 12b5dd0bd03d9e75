/** The periods of maintenance mode. A region that has never used it has no table. */
import type { DatabaseSync } from 'node:sqlite'
import { hasTable } from '../../system/files/sqlite-statements.ts'

/** A forgotten maintenance mode leaves a region without failovers, so it ends after a day at the latest. */
export const MAINTENANCE_HOURS_MAX = 24
export const MAINTENANCE_MS_MAX = MAINTENANCE_HOURS_MAX * 3_600_000
/** The expiry is checked once a second. */
export const MAINTENANCE_MS_MIN = 1000

export interface MaintenancePeriod {
  /** null: the whole region. */
  readonly host: string | null
  readonly sinceMs: number
  readonly untilMs: number
}

/** Includes the periods that have expired. */
export function readMaintenance(database: DatabaseSync): readonly MaintenancePeriod[] {
  const row = hasTable(database, 'maintenance_mode')
    ? database.prepare('SELECT record FROM maintenance_mode').get()
    : undefined
  return row === undefined ? [] : JSON.parse(String(row.record))
}

export function saveMaintenance(database: DatabaseSync, periods: readonly MaintenancePeriod[]): void {
  database.exec(
    'CREATE TABLE IF NOT EXISTS maintenance_mode (only INTEGER PRIMARY KEY CHECK (only = 1), record TEXT NOT NULL) STRICT',
  )
  database
    .prepare('INSERT INTO maintenance_mode VALUES (1, ?1) ON CONFLICT (only) DO UPDATE SET record = ?1')
    .run(JSON.stringify(periods))
}
