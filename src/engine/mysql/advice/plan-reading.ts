/**
 * Reads the rows of `EXPLAIN FORMAT=TRADITIONAL`, and the statement as the optimiser has rewritten it, with all names qualified.
 * That statement contains data, which must not get into any result. Pure.
 */
import { comparisonOf } from '../../advice/index-candidates.ts'
import type { ColumnUse, StatementPlan } from '../../interface/database-advisor.ts'
import { identifier } from '../sql/quoting.ts'
import { DEFAULT_QUOTING, lex } from '../wire/lexer.ts'

export interface PlanRow {
  /** The alias of the table. */
  readonly table: string | null
  readonly type: string | null
  readonly key: string | null
  readonly Extra: string | null
}

const NAME = '`(?:[^`]|``)+`'
const COLUMN = new RegExp(String.raw`(${NAME})\.(${NAME})\.(${NAME})`, 'g')
const TABLE = new RegExp(String.raw`(?:from|join) \(*(${NAME})\.(${NAME})(?: (${NAME}))?`, 'g')
const QUALIFIED = { atStart: new RegExp(`^${NAME}\\.`), atEnd: new RegExp(`\\.${NAME}$`) }

const ACCESS: Readonly<Record<string, string>> = { ALL: 'full scan', index: 'full index scan', range: 'range scan' }

function lineOf({ table, type, key, Extra }: PlanRow): string {
  const steps = (Extra ?? '').split('; ').filter((each) => /^Using (filesort|temporary|join buffer)/.test(each))
  const access =
    table === null || type === null ? 'no table is read' : `${table}: ${ACCESS[type] ?? `lookup (${type})`}`
  return [`${access}${key === null ? '' : ` using ${key}`}`, ...steps].join('; ')
}

export function readPlan(rows: readonly PlanRow[], rewritten: string): StatementPlan {
  const text = Array.from(lex(rewritten, DEFAULT_QUOTING), ({ kind, source }) =>
    kind === 'text' ? "''" : source,
  ).join('')
  // A lookup in another index that filters its rows may still read most of the table.
  const scans = rows.filter(({ type, Extra }) => type === 'ALL' || type === 'index' || Extra?.includes('Using where'))
  const scanned = new Set(scans.map(({ table }) => identifier(table ?? '')))
  const tables = new Map(
    [...text.matchAll(TABLE)]
      .filter(([, , name = '', alias = name]) => scanned.has(alias))
      .map(([, database, name, alias = name]) => [`${database}.${alias}`, `${database}.${name}`]),
  )
  const uses = [...text.matchAll(COLUMN)].flatMap(
    ({ 0: whole, 1: database, 2: alias, 3: column = '', index }): ColumnUse[] => {
      const [before, after] = [text.slice(0, index), text.slice(index + whole.length)]
      const kind = before.endsWith(' order by ') ? 'order' : comparisonOf(before, after, QUALIFIED)
      const table = tables.get(`${database}.${alias}`)
      return table === undefined || kind === undefined ? [] : [{ table, column, kind }]
    },
  )
  return { text: rows.map(lineOf).join('\n'), uses }
}
