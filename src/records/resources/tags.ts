/** Tags of resources, by ARN. They have a table in the control plane's database. */
import type { DatabaseSync } from 'node:sqlite'
import { statement } from '../../system/sqlite-statements.ts'

export interface Tag {
  readonly key: string
  readonly value: string
}

export function createTagTable(database: DatabaseSync): void {
  database.exec(`
    CREATE TABLE IF NOT EXISTS tag (
      arn TEXT NOT NULL, key TEXT NOT NULL, value TEXT NOT NULL, PRIMARY KEY (arn, key)
    ) STRICT, WITHOUT ROWID;
  `)
}

/** Sorted by key. */
export const tagsOf = (database: DatabaseSync, arn: string): Tag[] =>
  statement(database, 'SELECT key, value FROM tag WHERE arn = ? ORDER BY key')
    .all(arn)
    .map(({ key, value }) => ({ key: String(key), value: String(value) }))

/** The tags of all resources, by ARN, with one query. */
export function allTags(database: DatabaseSync): ReadonlyMap<string, readonly Tag[]> {
  const all = new Map<string, Tag[]>()
  for (const { arn, key, value } of statement(database, 'SELECT arn, key, value FROM tag ORDER BY arn, key').all()) {
    const tags = all.get(String(arn)) ?? []
    tags.push({ key: String(key), value: String(value) })
    all.set(String(arn), tags)
  }
  return all
}

export function putTags(database: DatabaseSync, arn: string, tags: Iterable<Tag>): void {
  const put = database.prepare('INSERT OR REPLACE INTO tag VALUES (?, ?, ?)')
  for (const { key, value } of tags) put.run(arn, key, value)
}

export function removeTags(database: DatabaseSync, arn: string, keys: Iterable<string>): void {
  const remove = database.prepare('DELETE FROM tag WHERE arn = ? AND key = ?')
  for (const key of keys) remove.run(arn, key)
}

/** Sets the tags of a new resource, which does not inherit the tags of an earlier one with the same name. */
export function replaceTags(database: DatabaseSync, arn: string, tags: Iterable<Tag>): void {
  database.prepare('DELETE FROM tag WHERE arn = ?').run(arn)
  putTags(database, arn, tags)
}

/** Moves the tags of a renamed resource. */
export function moveTags(database: DatabaseSync, from: string, to: string): void {
  database.prepare('DELETE FROM tag WHERE arn = ?').run(to)
  database.prepare('UPDATE tag SET arn = ? WHERE arn = ?').run(to, from)
}
