/** An entry as a transaction in SQL, for a client of the cluster. */

import { literal } from '../../engine/postgres/sql/quoting.ts'
import type { CatalogHooks } from '../interface/catalog-hooks.ts'
import type { Entry } from '../interface/entry.ts'
import { setLocally } from '../interface/sql-text.ts'
import type { Statement } from './backend-connection.ts'
import { decodeBody } from './entry-body.ts'
import { CONNECTION_SETTINGS } from './postgres-settings.ts'
import { rowStatements } from './row-statements.ts'

/** The settings of sessions on which the text of values depends. */
const VALUE_SETTINGS = ['DateStyle', 'IntervalStyle', 'TimeZone', 'extra_float_digits']
/** Matches a quoted name too, because it may contain a dollar sign. */
const PARAMETER = /"[^"]*"|\$(\d+)/g

const withValues = ({ sql, parameters }: Statement): string =>
  sql.replace(PARAMETER, (match, number?: string) =>
    number === undefined ? match : literal(parameters[Number(number) - 1] ?? null),
  )

function statementsOf({ body }: Entry, catalog: CatalogHooks): readonly string[] {
  const { action, tables } = decodeBody(body)
  if (action !== undefined) {
    if (catalog.statementsOf === undefined) throw new TypeError('the catalog has no SQL for its actions')
    return catalog.statementsOf(action.payload)
  }
  const rows = tables.flatMap((table) => rowStatements(table, false)).map(withValues)
  return rows.length === 0 ? [] : [setLocally(CONNECTION_SETTINGS, VALUE_SETTINGS), ...rows]
}

/** @returns undefined if there is nothing to run */
export function entrySql(entry: Entry, catalog: CatalogHooks, comment: string): string | undefined {
  const statements = statementsOf(entry, catalog)
  if (statements.length === 0) return undefined
  const lines = ['BEGIN', ...statements, 'COMMIT'].map((statement) => `${statement};`)
  return [`-- ${comment.replace(/\p{Cc}/gu, ' ')}`, ...lines].join('\n')
}
