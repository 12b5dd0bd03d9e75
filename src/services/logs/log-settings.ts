/**
 * The changes that users make to log groups, as other managers copy them. The last change of each setting is kept, also the
 * deletion of a group or stream: a manager that was down must learn of it, and must not bring the events back.
 */
import type { DatabaseSync } from 'node:sqlite'
import { reserveIds } from '../../system/files/change-feed.ts'
import { statement } from '../../system/files/sqlite-statements.ts'

export interface LogSetting {
  readonly group: string
  /** Empty, unless a stream is `deleted`. */
  readonly stream: string
  readonly kind: 'created' | 'retention' | 'deleted'
  /** The time of the creation, or the days of the retention. */
  readonly value: number | null
  /** The higher one wins. A deletion covers the events and settings with lower numbers. */
  readonly version: number
}

type SettingName = Pick<LogSetting, 'group' | 'stream' | 'kind'>

export const SETTINGS_SCHEMA = `
  CREATE TABLE log_setting (
    id INTEGER PRIMARY KEY, origin INTEGER, number INTEGER, log_group TEXT NOT NULL, log_stream TEXT NOT NULL,
    kind TEXT NOT NULL, value INTEGER, version INTEGER NOT NULL, UNIQUE (log_group, log_stream, kind)
  ) STRICT`

export function findSetting(database: DatabaseSync, name: SettingName): LogSetting | undefined {
  const sql = 'SELECT value, version FROM log_setting WHERE log_group = ? AND log_stream = ? AND kind = ?'
  const row = statement(database, sql).get(name.group, name.stream, name.kind)
  return row && { ...name, value: row.value as number | null, version: Number(row.version) }
}

/** @param copy its place in the feed, if another manager has made the change */
export function storeSetting(
  database: DatabaseSync,
  { group, stream, kind, value, version }: Omit<LogSetting, 'version'> & { readonly version?: number },
  copy?: { readonly id: number; readonly origin: number; readonly number: number },
): void {
  const id = copy?.id ?? reserveIds(database, 1).first
  const insert = statement(database, 'INSERT OR REPLACE INTO log_setting VALUES (?, ?, ?, ?, ?, ?, ?, ?)')
  insert.run(id, copy?.origin ?? null, copy?.number ?? null, group, stream, kind, value, version ?? id)
}

/** Returns the version of the last deletion of a group, or of a stream in it; 0 if there was none. */
export const deletedAt = (database: DatabaseSync, group: string, stream = ''): number =>
  Math.max(...['', stream].map((each) => findSetting(database, { group, stream: each, kind: 'deleted' })?.version ?? 0))
