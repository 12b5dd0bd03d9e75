/** Plans and runs one statement. After any error here, the caller runs the original statement on InnoDB. */

import { type AttributedSql, WITH_ATTRIBUTES } from '../../sql/query-attributes.ts'
import { queryPacket } from '../../wire/messages.ts'
import { EXCEPTIONS } from '../equivalents/duckdb-sql.ts'
import { refuse } from '../refusal.ts'
import { parseSelect } from '../syntax/parser.ts'
import { type BaseTable, blocksOf, expressionsOf, isGrouped, type Select, sourcesOf } from '../syntax/tree.ts'
import type { TableDescription, TableName } from '../tables.ts'
import { Context } from '../translation/context.ts'
import { type QuerySession, readSettings, type Settings } from './client-session.ts'
import { storedDefinition } from './column-definitions.ts'
import { Constants, type Parameter } from './constants.ts'
import { splitStatement } from './final-step.ts'
import { BYTES_MAX, ROWS_MAX, TOO_LARGE } from './transfer.ts'

export type { SessionRow } from './client-session.ts'
export type { Parameter }

export interface PlanningContext {
  readonly parameters: readonly Parameter[]
  readonly querySession: QuerySession
  /** Describes the tables in the same order, or throws. */
  describe(tables: readonly TableName[]): Promise<readonly TableDescription[]>
}

export interface ParsedStatement {
  readonly sql: string
  /** The query blocks, beginning with the outermost. Unused common table expressions, which MySQL does not check, are left out. */
  readonly blocks: readonly Select[]
}

export interface Plan {
  readonly tables: readonly TableDescription[]
  /** The number of table columns that the scan reads. */
  readonly columnCount: number
  /** The query for DuckDB. Its result is one string. */
  readonly scan: string
  /** Returns the same query with decimal arithmetic of 38 digits instead of 18. */
  wideScan(): string
  /** Returns the final statement from the result of a scan. @throws Refusal */
  finish(result: string): AttributedSql
  /**
   * Returns the column definitions that the client would get from InnoDB.
   * @param prepared the payloads of those in the response to `COM_STMT_PREPARE`
   * @param usesTemporaryTable whether `EXPLAIN` shows `Using temporary` for the outermost query block
   */
  definitions(prepared: readonly Buffer[], usesTemporaryTable: boolean): readonly Buffer[]
}

/** Each reference to a common table expression counts, or a chain of them could double the number with each link. */
const BLOCKS_MAX = 64
const DECIMAL_OVERFLOW = /(?:Out of Range|Conversion) Error.*DECIMAL\(18/s

/** Pure. Its refusals hold for all statements of the same shape. @throws Refusal */
export function parseStatement(sql: string): ParsedStatement {
  const blocks = [...blocksOf(parseSelect(sql)).take(BLOCKS_MAX + 1)]
  if (blocks.length > BLOCKS_MAX) refuse('too_complex', `the statement has more than ${BLOCKS_MAX} query blocks`)
  if (!blocks.some((block) => block.isDistinct || isGrouped(block)))
    refuse('no_aggregate', 'the statement has no COUNT, SUM, AVG, MIN, MAX, GROUP BY or DISTINCT')
  return { sql, blocks }
}

function nameOf(table: BaseTable, settings: Settings): TableName {
  const fold = (name: string) => (settings.hasLowerCaseNames ? name.toLowerCase() : name)
  const schema = table.schema ?? settings.schema ?? refuse('unsupported_table', 'no database is selected')
  return { schema: fold(schema), name: fold(table.name) }
}

/** MySQL must have prepared the statement in the client's session, which checks its syntax and privileges. @throws Refusal */
export async function planStatement({ sql, blocks }: ParsedStatement, session: PlanningContext): Promise<Plan> {
  const query: QuerySession = (text) => session.querySession(text)
  const strings = session.parameters.map((parameter) => (parameter.kind === 'string' ? parameter.value : ''))
  const settings = await readSettings(query, sql + strings.join(''))

  const references = blocks.flatMap(({ from }) => sourcesOf(from)).filter((source) => source.kind === 'table')
  const keyOf = (table: BaseTable) => JSON.stringify(nameOf(table, settings))
  const names = new Map(references.map((table) => [keyOf(table), nameOf(table, settings)]))
  const tables = await session.describe([...names.values()])

  const constants = new Constants(session.parameters, settings.collation)
  await constants.evaluate([...new Set(blocks)].flatMap(expressionsOf), query)
  const newContext = (isWide: boolean) =>
    new Context({
      isWide,
      utcOffsetMinutes: settings.utcOffsetMinutes,
      checksGrouping: settings.checksGrouping,
      table: (reference) => tables[[...names.keys()].indexOf(keyOf(reference))]!,
      constant: (expression) => constants.get(expression),
    })
  const context = newContext(false)
  const split = splitStatement(blocks[0]!, context)
  await constants.weights.compute(query)

  return {
    tables,
    columnCount: context.columnsRead.size,
    scan: constants.weights.fillIn(split.scan),
    wideScan: () => constants.weights.fillIn(splitStatement(blocks[0]!, newContext(true)).scan),
    definitions: (prepared, usesTemporaryTable) =>
      prepared.map((definition, i) =>
        usesTemporaryTable ? storedDefinition(definition, split.origins[i]!) : definition,
      ),
    finish(result) {
      if (result === TOO_LARGE) refuse('result_too_large', `the result exceeds ${ROWS_MAX} rows or ${BYTES_MAX} bytes`)
      const statement = split.finish(result)
      if (queryPacket(statement.sql, WITH_ATTRIBUTES, statement.attributes).length > settings.packetBytesMax)
        refuse('result_too_large', 'the result exceeds max_allowed_packet')
      return statement
    },
  }
}

/**
 * Runs the scan, and returns the final statement. It has no parameters, and its rows in the text protocol
 * are those of the original statement. Its column definitions are not.
 * @param queryCopy throws errors with DuckDB's messages
 * @throws Refusal
 */
export async function runPlan(plan: Plan, queryCopy: (sql: string) => Promise<string>): Promise<AttributedSql> {
  try {
    const result = await queryCopy(plan.scan).catch((error) =>
      DECIMAL_OVERFLOW.test(headline(error)) ? queryCopy(plan.wideScan()) : Promise.reject(error),
    )
    return plan.finish(result)
  } catch (error) {
    const exception = Object.values(EXCEPTIONS).find((message) => headline(error).includes(message))
    if (exception !== undefined) refuse('unsupported_expression', exception)
    throw error
  }
}

/** The further lines of DuckDB's messages quote the query. */
const headline = (error: unknown): string => String(error).split('\n', 1)[0]!
