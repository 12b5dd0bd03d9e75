/** Assigns changed files to tables, and compares the tables of two states. Pure. */
import type { FileChange, TableChange } from '../../interface/table-changes.ts'
import { WAL_PAGE_BYTES as PAGE_BYTES } from '../files/wal-blocks.ts'
import type { Database, TableFiles } from './table-files.ts'

const PART_PAGES = 131_072

/**
 * A part of a relation's main fork. The other forks only help to find free space and visible rows: they do not change without
 * the main fork, except by vacuum.
 */
const MAIN_FORK = /^((?:base\/\d+|global)\/\d+)(?:\.(\d+))?$/

/** The known facts about a relation's main fork. */
interface Relation {
  bytesBefore: number
  bytes: number
  readonly pages: Set<number>
}

/** @param logged pages that were changed only in the log, as the names of files and the numbers of pages in them */
function relationsOf(
  files: ReadonlyMap<string, FileChange>,
  logged: readonly { readonly file: string; readonly page: number }[],
  blockBytes: number,
): ReadonlyMap<string, Relation> {
  const relations = new Map<string, Relation>()
  const relationOf = (path: string): { readonly relation: Relation; readonly firstPage: number } | undefined => {
    const [, name, part = '0'] = MAIN_FORK.exec(path) ?? []
    if (name === undefined) return undefined
    const relation = relations.get(name) ?? { bytesBefore: 0, bytes: 0, pages: new Set<number>() }
    relations.set(name, relation)
    return { relation, firstPage: Number(part) * PART_PAGES }
  }
  for (const [path, { blocks, bytes, bytesBefore }] of files) {
    const found = relationOf(path)
    if (found === undefined) continue
    found.relation.bytes += bytes ?? 0
    found.relation.bytesBefore += bytesBefore ?? 0
    for (const block of blocks)
      found.relation.pages.add(found.firstPage + Math.floor((block * blockBytes) / PAGE_BYTES))
  }
  for (const { file, page } of logged) {
    const found = relationOf(file)
    found?.relation.pages.add(found.firstPage + page)
  }
  return relations
}

const tablesIn = (databases: readonly Database[]): ReadonlyMap<string, TableFiles> =>
  new Map(databases.flatMap(({ tables = [] }) => tables.map((table) => [table.id, table] as const)))

export interface TableComparison {
  readonly before: readonly Database[]
  readonly after: readonly Database[]
  readonly files: ReadonlyMap<string, FileChange>
  readonly logged: readonly { readonly file: string; readonly page: number }[]
  readonly blockBytes: number
}

export function compareTables({ before, after, files, logged, blockBytes }: TableComparison): readonly TableChange[] {
  const relations = relationsOf(files, logged, blockBytes)
  const writtenTo = (paths: readonly string[]): number =>
    paths.reduce((sum, path) => sum + (relations.get(path)?.pages.size ?? 0), 0) * PAGE_BYTES
  const changes: TableChange[] = []
  const oldDatabases = new Map(before.map((each) => [each.id, each]))
  const newDatabases = new Map(after.map((each) => [each.id, each]))
  // A database that is new or gone is listed as a whole.
  const old = tablesIn(before.filter(({ id }) => newDatabases.has(id)))
  const now = tablesIn(after.filter(({ id }) => oldDatabases.has(id)))
  for (const { id, name, tables } of after) {
    const isNew = !oldDatabases.has(id)
    if (isNew || tables === undefined) {
      const paths = [...relations.keys()].filter((path) => path.startsWith(`base/${id}/`))
      const writtenBytes = writtenTo(paths)
      if (isNew || writtenBytes > 0)
        changes.push({ database: name, table: null, change: isNew ? 'created' : 'changed', writtenBytes })
    } else if (oldDatabases.get(id)?.name !== name)
      changes.push({ database: name, table: null, change: 'renamed', writtenBytes: 0 })
  }
  for (const { id, name } of before)
    if (!newDatabases.has(id)) changes.push({ database: name, table: null, change: 'dropped', writtenBytes: 0 })
  for (const [id, { database, name, files: paths, definition }] of now) {
    const table = old.get(id)
    const writtenBytes = writtenTo(paths)
    const isRewritten = table !== undefined && paths.some((path) => !table.files.includes(path))
    const isShorter = paths.some((path) => {
      const relation = relations.get(path)
      return relation !== undefined && relation.bytes < relation.bytesBefore
    })
    if (table === undefined) changes.push({ database, table: name, change: 'created', writtenBytes })
    else if (table.name !== name) changes.push({ database, table: name, change: 'renamed', writtenBytes })
    else if (writtenBytes > 0 || isRewritten || isShorter)
      changes.push({ database, table: name, change: 'changed', writtenBytes })
    else if (table.definition !== definition)
      changes.push({ database, table: name, change: 'altered', writtenBytes: 0 })
  }
  for (const [id, { database, name }] of old)
    if (!now.has(id)) changes.push({ database, table: name, change: 'dropped', writtenBytes: 0 })
  return changes
}
