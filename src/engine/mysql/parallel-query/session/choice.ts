/** Decides whether one execution of a statement uses parallel query. */
import { isUtf8 } from 'node:buffer'
import { identifier, literal } from '../../sql/quoting.ts'
import {
  type Parameter,
  type ParsedStatement,
  type Plan,
  parseStatement,
  planStatement,
} from '../planning/statement.ts'
import { refuse } from '../refusal.ts'
import type { TableName } from '../tables.ts'
import type { ClientCommands } from './client-commands.ts'
import { executedDefinitions, innoDbPlan } from './innodb-plan.ts'
import type { Instance } from './instance.ts'
import type { PreparedStatement } from './prepared-statement.ts'
import type { SessionHistory } from './session-history.ts'
import { SessionVariables } from './session-variables.ts'
import { type Hinted, withValues } from './statement-text.ts'
import { NotChosen } from './status.ts'

/** InnoDB reads this many rows in about the time that the shortest parallel query takes. */
const EXAMINED_ROWS_MIN = 100_000
/** The copy has no indexes. It scans at most about this many rows while InnoDB looks up one. */
const SCANNED_PER_EXAMINED_MAX = 500

export interface Request extends Hinted {
  /** The value of `SessionHistory.isTransactionUntouched` before this statement. */
  readonly isTransactionUntouched: boolean
  readonly prepared?: PreparedStatement | undefined
}

export interface Surroundings {
  readonly instance: Instance
  readonly client: ClientCommands
  readonly history: SessionHistory
}

export interface Choice {
  readonly parsed: ParsedStatement
  readonly plan: Plan
  /** The statement with the values of its parameters. */
  readonly original: string
  readonly columns: readonly Buffer[]
  readonly variables: SessionVariables
}

function parse(text: string): ParsedStatement {
  const bytes = Buffer.from(text, 'latin1')
  if (!isUtf8(bytes)) refuse('unsupported_syntax', 'the statement is not in UTF-8')
  // Planning would change their values.
  if (/\b(?:found_rows|row_count)[`\s]*\(/i.test(text))
    refuse('unsupported_expression', 'the statement depends on the previous one')
  return parseStatement(bytes.toString())
}

async function checkSession(request: Request, { client, history }: Surroundings): Promise<SessionVariables> {
  if (history.hasTableLocks) refuse('session_setting', 'the session has locked tables')
  if (history.hasTransactionSettings) {
    history.hasTransactionSettings = false
    throw new NotChosen('tx_isolation', 'SET TRANSACTION may apply to the statement')
  }
  const variables = await SessionVariables.read(client)
  history.mode = variables.mode
  request.prepared?.checkContext(variables.context, history.contextChanges)
  if (variables.mode === 'off' && request.hint !== 'PQ')
    throw new NotChosen('turned_off', 'aurora_parallel_query is OFF')
  variables.check(request.isTransactionUntouched)
  return variables
}

async function refuseTemporaryTables(client: ClientCommands, tables: readonly TableName[]): Promise<void> {
  for (const { schema, name } of tables) {
    const { values } = await client.firstRow(`SHOW CREATE TABLE ${identifier(schema)}.${identifier(name)}`)
    if (values[1]?.startsWith('CREATE TEMPORARY'))
      throw new NotChosen('temporary_table', `${name} is a temporary table`)
  }
}

async function checkCost(examinedRows: number, tables: readonly TableName[], { services }: Instance): Promise<void> {
  if (examinedRows < EXAMINED_ROWS_MIN)
    throw new NotChosen('below_min_rows', `InnoDB reads fewer than ${EXAMINED_ROWS_MIN} rows`)
  const names = tables.map(({ schema, name }) => `(${literal(schema)}, ${literal(name)})`)
  const [sizes] = await services.use((query) =>
    query(`SELECT SUM(n_rows) AS total FROM mysql.innodb_table_stats WHERE (database_name, table_name) IN (${names})`),
  )
  if (Number(sizes?.total) > examinedRows * SCANNED_PER_EXAMINED_MAX)
    throw new NotChosen('range_scan', 'an index selects few of the rows')
}

/** Begins to load the tables if only they are missing. @throws the reason why the statement runs on InnoDB */
export async function choose(
  request: Request,
  parameters: readonly Parameter[],
  surroundings: Surroundings,
): Promise<Choice> {
  const { client, instance } = surroundings
  if (request.hint === 'NO_PQ') throw new NotChosen('turned_off', 'the statement has the hint NO_PQ')
  const parsed = parse(request.text)
  const variables = await checkSession(request, surroundings)
  if ((await client.check(parsed.sql)).warnings > 0) refuse('unsupported_syntax', 'the statement causes a warning')
  const plan = await planStatement(parsed, {
    parameters,
    querySession: (sql) => client.firstRow(sql),
    async describe(tables) {
      await refuseTemporaryTables(client, tables)
      return instance.copy.describe(tables)
    },
  })
  // The scan fails after any DDL since `describe`, so only this second check is certain to concern the tables that it reads.
  const prepared = (await client.check(parsed.sql)).columns
  const [direct, stored] = [plan.definitions(prepared, false), plan.definitions(prepared, true)]
  const hasFixedTypes = direct.every((column, i) => column.equals(stored[i]!))
  const original = withValues(parsed.sql, parameters)
  // EXPLAIN can call stored functions, which the translation has ruled out by now.
  const innoDb = await innoDbPlan(client, original, hasFixedTypes && parsed.blocks.length > 1)
  const columns = executedDefinitions(direct, stored, innoDb)
  if (request.hint !== 'PQ' && variables.mode !== 'forced') await checkCost(innoDb.examinedRows, plan.tables, instance)
  if (!(await instance.copy.load(plan.tables)))
    throw new NotChosen('copy_not_ready', 'the columnar copy is being loaded')
  return { parsed, plan, original, variables, columns }
}
