/** The region's setting for failure detection. A region that has never changed it has no table. */
import type { DatabaseSync } from 'node:sqlite'
import type { Preset, Stage } from '../../instance/failure-detection/timeouts.ts'
import { hasTable } from '../../system/files/sqlite-statements.ts'

export interface DetectionSetting {
  readonly preset: Preset
  /** Whether the region is still on its way to `preset`. */
  readonly isChanging: boolean
}

export const stageOf = ({ preset, isChanging }: DetectionSetting): Stage => (isChanging ? 'changing' : preset)

export function readDetectionSetting(database: DatabaseSync): DetectionSetting {
  const row = hasTable(database, 'failure_detection')
    ? database.prepare('SELECT record FROM failure_detection').get()
    : undefined
  return row === undefined ? { preset: 'dedicated', isChanging: false } : JSON.parse(String(row.record))
}

export function saveDetectionSetting(database: DatabaseSync, setting: DetectionSetting): void {
  database.exec(
    'CREATE TABLE IF NOT EXISTS failure_detection (only INTEGER PRIMARY KEY CHECK (only = 1), record TEXT NOT NULL) STRICT',
  )
  database
    .prepare('INSERT INTO failure_detection VALUES (1, ?1) ON CONFLICT (only) DO UPDATE SET record = ?1')
    .run(JSON.stringify(setting))
}
