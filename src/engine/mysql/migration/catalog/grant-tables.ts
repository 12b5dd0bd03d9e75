/** Reads MySQL's grant tables: those of a server, or their copies from a dump. */
import { identifier } from '../../sql/quoting.ts'
import type { Row } from '../../sql/session.ts'
import { type Session, unlessDenied, unlessError } from '../connection/session.ts'

export const GRANT_TABLES = [
  'user',
  'db',
  'tables_priv',
  'columns_priv',
  'procs_priv',
  'proxies_priv',
  'global_grants',
  'role_edges',
  'default_roles',
] as const

/** Rows whose column names are in lower case. Tables that a version lacks are empty. */
export type GrantTables = Readonly<Record<(typeof GRANT_TABLES)[number], readonly Row[]>>

/** ER_BAD_DB_ERROR */
const NO_SUCH_DATABASE = 1049

const inLowerCase = (row: Row): Row =>
  Object.fromEntries(Object.entries(row).map(([column, value]) => [column.toLowerCase(), value]))

/** @returns undefined if the tables are missing or unreadable */
export async function readGrantTables({ query }: Session, database = 'mysql'): Promise<GrantTables | undefined> {
  const shown = await unlessError([NO_SUCH_DATABASE], unlessDenied(query(`SHOW TABLES FROM ${identifier(database)}`)))
  const existing = shown?.flatMap(Object.values) ?? []
  if (!existing.includes('user') || !existing.includes('db')) return undefined
  const tables: Record<string, readonly Row[]> = {}
  for (const name of GRANT_TABLES) {
    const rows = existing.includes(name)
      ? await unlessDenied(query(`SELECT * FROM ${identifier(database)}.${name}`))
      : []
    if (rows === undefined) return undefined
    tables[name] = rows.map(inLowerCase)
  }
  return tables as GrantTables
}

/** Whether `%` and `_` in the database of a grant are wildcards. */
export async function hasWildcardGrants({ query }: Session): Promise<boolean> {
  return (await query("SHOW GLOBAL VARIABLES LIKE 'partial_revokes'"))[0]?.Value !== 'ON'
}
