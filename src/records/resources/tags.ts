/** Tags of resources, by ARN. They have a table in the control plane's database. */

import type { DatabaseSync } from 'node:sqlite'
import type { AccountDatabase } from '../database/account-database.ts'

export interface Tag {
  readonly key: string
  readonly value: string
}

export function createTagTable(database: DatabaseSync): void {
  database.exec(`
    CREATE TABLE IF NOT EXISTS tag (
      account TEXT NOT NULL, arn TEXT NOT NULL, key TEXT NOT NULL, value TEXT NOT NULL, PRIMARY KEY (account, arn, key)
    ) STRICT, WITHOUT ROWID;
  `)
}

/** Sorted by key. */
export const tagsOf = (database: AccountDatabase, arn: string): Tag[] =>
  database
    .all('SELECT key, value FROM tag WHERE account = :account AND arn = ? ORDER BY key', arn)
    .map(({ key, value }) => ({ key: String(key), value: String(value) }))

export function putTags(database: AccountDatabase, arn: string, tags: Iterable<Tag>): void {
  const sql = 'INSERT OR REPLACE INTO tag VALUES (:account, ?, ?, ?)'
  for (const { key, value } of tags) database.run(sql, arn, key, value)
}

export function removeTags(database: AccountDatabase, arn: string, keys: Iterable<string>): void {
  for (const key of keys) database.run('DELETE FROM tag WHERE account = :account AND arn = ? AND key = ?', arn, key)
}

/** Sets the tags of a new resource, which does not inherit the tags of an earlier one with the same name. */
export function replaceTags(database: AccountDatabase, arn: string, tags: Iterable<Tag>): void {
  database.run('DELETE FROM tag WHERE account = :account AND arn = ?', arn)
  putTags(database, arn, tags)
}

/** Deletes the tags of resources that no longer exist, for those whose names are never used again. */
export function removeOrphanedTags(
  database: AccountDatabase,
  arnPrefix: string,
  exists: (arn: string) => boolean,
): void {
  const rows = database.all('SELECT DISTINCT arn FROM tag WHERE account = :account AND instr(arn, ?) = 1', arnPrefix)
  for (const arn of rows.map((row) => String(row.arn))) if (!exists(arn)) replaceTags(database, arn, [])
}

/** Moves the tags of a renamed resource. */
export function moveTags(database: AccountDatabase, from: string, to: string): void {
  database.run('DELETE FROM tag WHERE account = :account AND arn = ?', to)
  database.run('UPDATE tag SET arn = ? WHERE account = :account AND arn = ?', to, from)
}
