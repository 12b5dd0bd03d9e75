/**
 * The queries of a batch that cached definitions have sent to a reader. DDL may have made them write since, and an exception handler
 * would hide the reader's error. Those that use users' code are *verified* before their client gets the result. Those of plain
 * tables cannot afford that, and are *audited* when a check of the catalog has found DDL.
 *
 * Hot path of `npm run bench -- pool`.
 */
import type { Basis } from '../../pooling/catalog-cache.ts'
import { withOwnSettings } from './database-catalog.ts'
import type { PooledServer } from './pooled-server.ts'
import { Definition, keyArrays, VERSIONS_QUERY } from './reads/catalog-lookup.ts'
import { ReadClassifier } from './reads/read-classifier.ts'

export interface RoutedReads {
  /** The queries to audit. */
  readonly queries: readonly string[]
  /** The `CatalogScan.versions` of the reader. No definition in the decision is older. */
  readonly versions: string
  /** The definitions to verify; undefined: the queries are plain. */
  readonly basis: Basis | undefined
}

/** Uses only the implied casts, operators and support functions, whose list `verify` omits. */
export const EMPTY_QUERY = 'SELECT'
const AUDITOR = new ReadClassifier('audit')

export function usesCode(basis: Basis): boolean {
  for (const needs of basis.values()) if (needs instanceof Definition && needs.hasCode) return true
  return false
}

/** @returns whether the definitions are still current */
export async function verify(server: PooledServer, basis: Basis): Promise<boolean> {
  const expected = basis.values().reduce((sum, needs) => sum + (needs instanceof Definition ? needs.version : 0), 0)
  const [row] = await server.queryPrepared('rdsproxy_versions', VERSIONS_QUERY, keyArrays([...basis.keys()]))
  return Number(row?.[0]) === expected
}

/** @returns whether none of the queries writes by the current definitions */
export async function audit(server: PooledServer, queries: Iterable<string>): Promise<boolean> {
  const { versions } = server.catalog.scan
  const query = withOwnSettings((sql) => server.query(sql))
  for (const sql of queries) if (!(await AUDITOR.classify(versions, sql, query))) return false
  return true
}
