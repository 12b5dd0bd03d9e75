/** The records of exports. They have tables in the control plane's database. */
import type { DatabaseSync } from 'node:sqlite'
import type { ExportedTable } from '../../export/export-messages.ts'
import { statement } from '../../system/files/sqlite-statements.ts'
import { parseJson } from '../../system/text/json-fields.ts'
import type { ExportTask, NewExport } from './export-task.ts'

export interface ExportRecord extends NewExport, Pick<ExportTask, 'snapshotMs' | 'startedMs' | 'endedMs' | 'warning'> {
  readonly createdMs: number
  /** A folder, or in S3 (`store-location.ts`). */
  readonly location: string
  /** The machine on which it was started, and which has its folder. Missing in records of versions that had only one. */
  readonly machine?: string
  /** The temporary cluster with the data. */
  readonly cluster: string
  /**
   *     starting -> exporting -> complete
   *
   * Both may also become `failed`, or `canceling` and then `canceled`.
   */
  readonly state: 'starting' | 'exporting' | 'complete' | 'canceling' | 'canceled' | 'failed'
  readonly failure: string | null
}

/** The number of ended exports that are kept. */
const ENDED_MAX = 100

export function createExportTables(database: DatabaseSync): void {
  database.exec(`
    CREATE TABLE IF NOT EXISTS export_task (name TEXT PRIMARY KEY, record TEXT NOT NULL) STRICT, WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS export_table (
      task TEXT NOT NULL REFERENCES export_task ON DELETE CASCADE, target TEXT NOT NULL, record TEXT NOT NULL,
      PRIMARY KEY (task, target)
    ) STRICT, WITHOUT ROWID;
  `)
}

export const isActive = ({ state }: ExportRecord): boolean =>
  state === 'starting' || state === 'exporting' || state === 'canceling'

/** Sorted by name. */
export const exportRecords = (database: DatabaseSync): ExportRecord[] =>
  statement(database, 'SELECT name, record FROM export_task ORDER BY name')
    .all()
    .map(({ name, record }) => parseJson(String(record), `export ${name}`) as ExportRecord)

export const exportRecord = (database: DatabaseSync, name: string): ExportRecord | undefined =>
  exportRecords(database).find((each) => each.name === name)

/** Creates or replaces it, and deletes the oldest ones that have ended. */
export function putExportRecord(database: DatabaseSync, record: ExportRecord): ExportRecord {
  database
    .prepare('INSERT INTO export_task VALUES (?1, ?2) ON CONFLICT (name) DO UPDATE SET record = ?2')
    .run(record.name, JSON.stringify(record))
  const ended = exportRecords(database).filter((each) => !isActive(each))
  const surplus = ended.sort((a, b) => b.createdMs - a.createdMs).slice(ENDED_MAX)
  for (const { name } of surplus) database.prepare('DELETE FROM export_task WHERE name = ?').run(name)
  return record
}

/** The tables that an export has completed. */
export const exportedTables = (database: DatabaseSync, task: string): ExportedTable[] =>
  statement(database, 'SELECT target, record FROM export_table WHERE task = ?')
    .all(task)
    .map(({ target, record }) => parseJson(String(record), `export of ${target}`) as ExportedTable)

export function putExportedTable(database: DatabaseSync, task: string, table: ExportedTable): void {
  database
    .prepare('INSERT OR REPLACE INTO export_table VALUES (?, ?, ?)')
    .run(task, table.target, JSON.stringify(table))
}
