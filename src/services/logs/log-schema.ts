/** The tables of the database with an account's log groups. */
import type { DatabaseSync } from 'node:sqlite'
import { createFeed, hasFeed } from '../../system/files/change-feed.ts'
import { inTransaction } from '../../system/files/sqlite-statements.ts'
import { SETTINGS_SCHEMA, storeSetting } from './log-settings.ts'

/** A group or stream without a name was deleted, and its events are being removed. `log_key` has the keys that events have used. */
const SCHEMA = `
  CREATE TABLE IF NOT EXISTS log_group (
    id INTEGER PRIMARY KEY, name TEXT UNIQUE, created_ms INTEGER NOT NULL, retention_days INTEGER,
    stored_bytes INTEGER NOT NULL DEFAULT 0
  ) STRICT;
  CREATE TABLE IF NOT EXISTS log_stream (
    id INTEGER PRIMARY KEY, log_group INTEGER NOT NULL, name TEXT, created_ms INTEGER NOT NULL, ingested_ms INTEGER,
    UNIQUE (log_group, name)
  ) STRICT;
  CREATE TABLE IF NOT EXISTS log_event (
    id INTEGER PRIMARY KEY AUTOINCREMENT, log_group INTEGER NOT NULL, log_stream INTEGER NOT NULL,
    time_ms INTEGER NOT NULL, ingested_ms INTEGER NOT NULL, message TEXT NOT NULL
  ) STRICT;
  CREATE INDEX IF NOT EXISTS event_of_group ON log_event (log_group, time_ms, id);
  CREATE INDEX IF NOT EXISTS event_of_stream ON log_event (log_stream, time_ms, id);
  CREATE TABLE IF NOT EXISTS exported_file (
    file TEXT PRIMARY KEY, instance TEXT NOT NULL, position INTEGER NOT NULL, time_ms INTEGER NOT NULL
  ) STRICT, WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS log_key (
    id INTEGER PRIMARY KEY AUTOINCREMENT, log_group INTEGER NOT NULL, record TEXT NOT NULL, UNIQUE (log_group, record)
  ) STRICT;
`

/** Databases of 0.3.0 and earlier lack these columns. */
const SEALED_COLUMNS = 'ALTER TABLE log_event ADD log_key INTEGER; ALTER TABLE log_event ADD sealed BLOB'

/** The origin and number of an event are NULL unless it is a copy. `file` and `file_end` are its `EventSource`. */
const FEED_COLUMNS = `
  ALTER TABLE log_event ADD origin INTEGER; ALTER TABLE log_event ADD number INTEGER;
  ALTER TABLE log_event ADD file TEXT; ALTER TABLE log_event ADD file_end INTEGER`

/** `log-copies.ts` reads the bodies. An encrypted message is copied as it is, with its wrapped data key. */
const FEED_VIEW = `
  CREATE VIEW IF NOT EXISTS change AS
    SELECT e.id, origin, number, iif(g.name IS NULL OR s.name IS NULL, NULL,
        json_array('event', g.name, s.name, time_ms, e.ingested_ms, message, k.record, file, file_end)) AS body, sealed AS data
      FROM log_event e LEFT JOIN log_group g ON g.id = e.log_group
        LEFT JOIN log_stream s ON s.id = e.log_stream AND s.log_group = e.log_group LEFT JOIN log_key k ON k.id = e.log_key
    UNION ALL
    SELECT id, origin, number, json_array(kind, log_group, log_stream, value, version), CAST(NULL AS BLOB) FROM log_setting`

/** The groups of an earlier version get low versions, so any later change wins, and otherwise the longest retention. */
function addFeed(database: DatabaseSync): void {
  database.exec(`${FEED_COLUMNS}; ${SETTINGS_SCHEMA}`)
  createFeed(
    database,
    Number(database.prepare(`SELECT seq FROM sqlite_sequence WHERE name = 'log_event'`).get()?.seq ?? 0),
  )
  for (const row of database.prepare('SELECT * FROM log_group WHERE name IS NOT NULL').all()) {
    const [name, days] = [{ group: String(row.name), stream: '' }, row.retention_days as number | null]
    storeSetting(database, { ...name, kind: 'created', value: Number(row.created_ms), version: 1 })
    if (days !== null) storeSetting(database, { ...name, kind: 'retention', value: days, version: days })
  }
}

/** Creates what is missing. */
export function createLogTables(database: DatabaseSync): void {
  inTransaction(database, () => {
    database.exec(SCHEMA)
    if (database.prepare(`SELECT 1 FROM pragma_table_info('log_event') WHERE name = 'sealed'`).get() === undefined)
      database.exec(SEALED_COLUMNS)
    if (!hasFeed(database)) addFeed(database)
    database.exec(FEED_VIEW)
  })
}
