/** The port at which engines ask whether an IAM token is valid. Running engines know it, so it outlives the region's process. */
import type { DatabaseSync } from 'node:sqlite'

/** @returns 0 if no engine was given one yet */
export function readLoginPort(database: DatabaseSync): number {
  database.exec(
    'CREATE TABLE IF NOT EXISTS login_server (only INTEGER PRIMARY KEY CHECK (only = 1), port INTEGER NOT NULL) STRICT',
  )
  return Number(database.prepare('SELECT port FROM login_server').get()?.port ?? 0)
}

export function saveLoginPort(database: DatabaseSync, port: number): void {
  database.prepare('INSERT INTO login_server VALUES (1, ?1) ON CONFLICT (only) DO UPDATE SET port = ?1').run(port)
}
