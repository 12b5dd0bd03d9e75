/** Reads the output of `EXPLAIN (VERBOSE, FORMAT JSON)`. Its conditions contain data, which must not get into any result. Pure. */
import { comparisonOf } from '../../advice/index-candidates.ts'
import type { ColumnUse, StatementPlan } from '../../interface/database-advisor.ts'
import { identifier } from '../sql/quoting.ts'

export interface PlanNode {
  readonly 'Node Type': string
  readonly Schema?: string
  readonly 'Relation Name'?: string
  readonly Alias?: string
  readonly 'Index Name'?: string
  readonly Filter?: string
  readonly 'Join Filter'?: string
  readonly 'Hash Cond'?: string
  readonly 'Merge Cond'?: string
  readonly 'Sort Key'?: readonly string[]
  readonly Plans?: readonly PlanNode[]
}

const NAME = '(?:"(?:[^"]|"")+"|[a-z_][a-z0-9_$]*)'
const COLUMN = new RegExp(String.raw`(${NAME})\.(${NAME})`, 'g')
const QUALIFIED = {
  atStart: new RegExp(String.raw`^${NAME}\.${NAME}`),
  atEnd: new RegExp(String.raw`${NAME}\.${NAME}$`),
}
/** An index on a column of the type `varchar` serves its comparisons as `text`. */
const AS_TEXT = new RegExp(String.raw`\((${NAME}\.${NAME})\)::text`, 'g')
const CALL = new RegExp(String.raw`(${NAME})\(`, 'g')

const unquoted = (name: string): string => (name.startsWith('"') ? name.slice(1, -1).replaceAll('""', '"') : name)

const withoutStrings = (expression: string): string =>
  expression.replaceAll(/"(?:[^"]|"")*"|'(?:[^']|'')*'/g, (token) => (token.startsWith('"') ? token : "''"))

export const nodesOf = (node: PlanNode): PlanNode[] => [node, ...(node.Plans ?? []).flatMap(nodesOf)]

function linesOf(node: PlanNode, depth: number): string[] {
  const { 'Node Type': type, 'Index Name': index, 'Relation Name': table } = node
  const line = `${'  '.repeat(depth)}${type}${index ? ` using ${index}` : ''}${table ? ` on ${node.Schema}.${table}` : ''}`
  return [line, ...(node.Plans ?? []).flatMap((child) => linesOf(child, depth + 1))]
}

export function readPlan(root: PlanNode): StatementPlan {
  const nodes = nodesOf(root)
  // A scan of another index that filters its rows may still read most of the table.
  const scans = nodes.filter((node) => node['Relation Name'] && (node['Node Type'] === 'Seq Scan' || node.Filter))
  const tables = new Map(
    scans.map((node) => [node.Alias, `${identifier(node.Schema ?? '')}.${identifier(node['Relation Name'] ?? '')}`]),
  )
  const usesIn = (expression: string, kindOf: (before: string, after: string) => ColumnUse['kind'] | undefined) => {
    const text = withoutStrings(expression).replaceAll(AS_TEXT, '$1')
    return [...text.matchAll(COLUMN)].flatMap(({ 0: whole, 1: alias = '', 2: column = '', index }): ColumnUse[] => {
      const table = tables.get(unquoted(alias))
      const kind = kindOf(text.slice(0, index), text.slice(index + whole.length))
      return table === undefined || kind === undefined ? [] : [{ table, column: identifier(unquoted(column)), kind }]
    })
  }
  const uses = nodes.flatMap((node) => [
    ...[node.Filter, node['Join Filter'], node['Hash Cond'], node['Merge Cond']].flatMap((condition = '') =>
      usesIn(condition, (before, after) => comparisonOf(before, after, QUALIFIED)),
    ),
    ...usesIn(node['Sort Key']?.[0] ?? '', (before) => (before === '' ? 'order' : undefined)),
  ])
  return { text: linesOf(root, 0).join('\n'), uses }
}

/** Returns the names of all functions that a plan calls, and some keywords. */
export function calledFunctions(root: PlanNode): string[] {
  const expressions = nodesOf(root).flatMap((node) =>
    Object.values(node)
      .flat()
      .filter((each) => typeof each === 'string'),
  )
  return [
    ...new Set(
      expressions.flatMap((each) => [...withoutStrings(each).matchAll(CALL)].map(([, name = '']) => unquoted(name))),
    ),
  ]
}
