/** `borealis diff NAME --with OTHER`: shows the rows that only one of two clusters has. */
import type { RowValues } from '../../engine/tables/csv-values.ts'
import { pairTables, type TablePair, type TablePairs } from '../../engine/tables/table-pairs.ts'
import type { Home } from '../../host/home/home.ts'
import { UsageError, UserError } from '../../system/user-error.ts'
import { findCluster } from '../client/cluster-writer.ts'
import { print, untilPrinted } from '../output/print.ts'
import { formatTable, shownText } from '../output/table.ts'
import { startPresentServer } from './data-states.ts'

/** The rows of each table and cluster that the text shows. JSON has all. */
const SHOWN_ROWS_MAX = 100
/** Each column is as wide as its longest value. */
const SHOWN_CHARS_MAX = 60

type Names = readonly [string, string]

function shownValue(value: string | null): string {
  if (value === null) return 'NULL'
  // A character has up to two code units.
  const characters = [...value.slice(0, 2 * SHOWN_CHARS_MAX + 1)]
  const start = shownText(characters.slice(0, SHOWN_CHARS_MAX).join(''))
  return characters.length > SHOWN_CHARS_MAX ? `${start}...` : start
}

const rowsText = (count: number): string => (count === 1 ? '1 row' : `${count} rows`)

/** @returns undefined if both clusters have the table, with the same rows */
export async function pairText(pair: TablePair, names: Names): Promise<string | undefined> {
  const sides = names.map((name) => ({ name, count: 0, shown: [] as RowValues[] }))
  for await (const { side, values } of pair.unmatchedRows()) {
    const own = sides[side]!
    if (++own.count <= SHOWN_ROWS_MAX) own.shown.push([own.name, ...values.map(shownValue)])
  }
  const { database, table, columns, onlyIn } = pair
  const rows = sides.flatMap(({ shown }) => shown)
  if (rows.length === 0 && onlyIn === undefined) return undefined
  const summary =
    onlyIn === undefined
      ? sides.map(({ name, count }) => `${rowsText(count)} only in ${name}`).join(', ')
      : `the table is only in ${names[onlyIn]}, with ${rowsText(sides[onlyIn]!.count)}`
  const hidden = sides.reduce((sum, { count }) => sum + count, 0) - rows.length
  return [
    `${shownText(`${database}.${table}`)}: ${summary}`,
    ...(rows.length > 0 ? [formatTable([['ONLY IN', ...columns.map(shownText)], ...rows])] : []),
    ...(hidden > 0 ? [`and ${hidden} more: --json prints all rows`] : []),
  ].join('\n')
}

async function printText(pairs: readonly TablePair[], names: Names): Promise<void> {
  let isFirst = true
  for (const pair of pairs) {
    const text = await pairText(pair, names)
    if (text === undefined) continue
    print(isFirst ? text : `\n${text}`)
    isFirst = false
  }
  if (isFirst) print('no row differs')
}

/** Prints one array, row by row, because it can be larger than the memory. */
async function printJson(pairs: readonly TablePair[], names: Names): Promise<void> {
  let isFirst = true
  for (const { database, table, columns, unmatchedRows } of pairs)
    for await (const { side, values } of unmatchedRows()) {
      const row = Object.fromEntries(columns.map((column, i) => [column, values[i]]))
      process.stdout.write(`${isFirst ? '[' : ',\n'}${JSON.stringify({ database, table, onlyIn: names[side], row })}`)
      await untilPrinted()
      isFirst = false
    }
  print(isFirst ? '[]' : ']')
}

/** @param wanted names of tables and databases; none: all @throws UserError for a name that neither cluster has */
export function selectTables({ pairs, skipped }: TablePairs, wanted: readonly string[]): TablePairs {
  if (wanted.length === 0) return { pairs, skipped }
  const isIn = (target: string, name: string): boolean => `${target}.`.startsWith(`${name}.`)
  const matches = (name: string) => ({
    pairs: pairs.filter(({ database, table }) => isIn(`${database}.${table}`, name)),
    skipped: skipped.filter(({ target }) => isIn(target, name) || isIn(name, target)),
  })
  const found = wanted.map(matches)
  const unknown = wanted.find((_, i) => found[i]!.pairs.length + found[i]!.skipped.length === 0)
  if (unknown !== undefined)
    throw new UserError(`neither cluster has a table ${shownText(unknown)}: begin its name with the database`)
  return {
    pairs: [...new Set(found.flatMap((each) => each.pairs))],
    skipped: [...new Set(found.flatMap((each) => each.skipped))],
  }
}

/** @throws UserError */
export async function printRowDifferences(
  home: Home,
  names: Names,
  { tables, json }: { readonly tables: readonly string[]; readonly json: boolean },
): Promise<void> {
  const [first, second] = names
  if (first === second) throw new UsageError(`diff: --with must name another cluster than ${first}`)
  const [{ engine }, other] = [await findCluster(home, first), await findCluster(home, second)]
  if (engine !== other.engine)
    throw new UserError(
      `${first} runs ${engine.productName} and ${second} runs ${other.engine.productName}: only clusters of one engine can be compared`,
    )
  const open = async (name: string) => {
    const { runFolder, port } = await startPresentServer(home, name)
    return engine.tableReader(runFolder, port)
  }
  const { pairs, skipped } = selectTables(await pairTables(await Promise.all([open(first), open(second)])), tables)
  for (const { target, reason } of skipped) process.stderr.write(`${shownText(target)} is not compared: ${reason}\n`)
  await (json ? printJson : printText)(pairs, names)
}
