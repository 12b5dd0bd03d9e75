/** The tables of a server, and the files that each one has with its indexes and large values (TOAST). */
import { readSql } from '../../../system/files/sql-file.ts'
import type { StateServer } from '../../interface/table-changes.ts'
import { withSession } from '../sql/session.ts'

export interface TableFiles {
  /** An id that stays the same when the table is renamed or rewritten. */
  readonly id: string
  readonly database: string
  readonly name: string
  /** Paths in the data directory, without the suffixes of parts and forks. Empty for a partitioned table. */
  readonly files: readonly string[]
  /** The same for the same columns, constraints, indexes, triggers, options and permissions. */
  readonly definition: string
}

const SESSION_MS_MAX = 60_000

const TABLES = readSql(import.meta.dirname, 'table-files.sql')

export interface Database {
  readonly id: string
  readonly name: string
  /** undefined: it accepts no sessions. */
  readonly tables: readonly TableFiles[] | undefined
}

async function tablesOf(server: StateServer, id: string, database: string): Promise<readonly TableFiles[]> {
  const place = { folder: server.runFolder, port: server.port, database }
  const rows = await withSession(place, SESSION_MS_MAX, (query) => query(TABLES))
  return rows.map(({ id: table, schema, name, files, definition }) => ({
    id: `${id}/${table}`,
    database,
    name: `${schema}.${name}`,
    files: files as string[],
    definition: `${definition}`,
  }))
}

export async function listDatabases(server: StateServer): Promise<readonly Database[]> {
  const place = { folder: server.runFolder, port: server.port }
  const rows = await withSession(place, SESSION_MS_MAX, (query) =>
    query(
      `SELECT oid::text AS id, datname AS name, datallowconn AS open FROM pg_database WHERE datname <> 'template0'`,
    ),
  )
  const databases: Database[] = []
  // One after the other: each session needs a process.
  for (const { id, name, open } of rows) {
    const tables = open === true ? await tablesOf(server, `${id}`, `${name}`) : undefined
    databases.push({ id: `${id}`, name: `${name}`, tables })
  }
  return databases
}
