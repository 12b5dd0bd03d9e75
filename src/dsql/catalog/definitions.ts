/** Turns the DDL of a session into an action, which is tried at once and committed with the session's transaction. */
import type { RangeVar } from 'libpg-query'
import { BackendError } from '../interface/dsql-error.ts'
import type { PostgresAddress } from '../interface/server-options.ts'
import type { Transaction, TransactionConnection } from '../interface/transaction.ts'
import { BackendConnection } from '../processor/backend-connection.ts'
import { CONNECTION_SETTINGS } from '../processor/postgres-settings.ts'
import { SqlStateError } from '../rules/errors.ts'
import type { Definition } from '../rules/statement.ts'
import { bodiesOf, bodyOf, type NodeType, typeOf } from '../rules/syntax-tree.ts'
import type { ActionResult, ActionResults, CatalogAction, SessionState } from './actions.ts'
import { newIdentifier } from './identifier.ts'

export type DdlRequest = Definition & { readonly text: string }

/** The fields of a NoticeResponse, by their letter. */
export type Notice = Readonly<Record<string, string>>

export interface PreparedDdl {
  /** The result of a statement with `ASYNC`, unless `IF [NOT] EXISTS` has skipped it. */
  readonly jobId?: string
  readonly notices: readonly Notice[]
  /** Replaces `transaction.commit()`. @throws BackendError if the statement fails on the rows that were committed meanwhile */
  commit(transaction: Transaction): Promise<void>
}

export interface DefinitionDependencies {
  readonly postgres: PostgresAddress
  readonly results: ActionResults
  readonly onJobSubmitted: () => void
}

const TRIAL_SETTINGS = {
  ...CONNECTION_SETTINGS,
  session_replication_role: 'replica',
  client_min_messages: 'notice',
  // Sessions that need the table queue up behind a trial that waits.
  lock_timeout: '20ms',
}

/** A lock that is not free, a deadlock, and a backend that was terminated because it blocked the applier. */
const BLOCKED = ['55P03', '40P01', '57P01']

/** Statements that fold constants, compute a default or check rows. */
const EVALUATING: readonly NodeType[] = [
  'CreateStmt',
  'AlterTableStmt',
  'IndexStmt',
  'AlterDomainStmt',
  'CreateSchemaStmt',
]

const nameOf = ({ catalogname, schemaname, relname }: RangeVar = {}): string =>
  [catalogname, schemaname, relname].flatMap((part) => (part ? `"${part.replaceAll('"', '""')}"` : [])).join('.')

function actionOf(request: DdlRequest, session: SessionState): CatalogAction {
  if (request.kind === 'role-mapping') {
    const { action, role, arn } = request
    return { kind: 'map-role', session, isGrant: action === 'grant', role, arn }
  }
  const mayEvaluate = EVALUATING.includes(typeOf(request.tree))
  const fields = { session, sql: request.text, mayEvaluate, time: new Date().toISOString() }
  if (!request.isAsync) return { kind: 'ddl', ...fields }
  const index = bodyOf(request.tree, 'IndexStmt')
  if (index !== undefined)
    return { kind: 'create-index', ...fields, jobId: newIdentifier(), relation: nameOf(index.relation) }
  const { relation, cmds } = bodyOf(request.tree, 'AlterTableStmt') ?? {}
  const constraint = bodiesOf(cmds, 'AlterTableCmd')[0]?.name ?? ''
  return { kind: 'validate-constraint', ...fields, jobId: newIdentifier(), relation: nameOf(relation), constraint }
}

/** Removes what refers to the functions that have run the statement. Their internal position is the client's position. */
function forClient({ W: _context, q, p, P: _position, ...fields }: Notice, action: CatalogAction): Notice {
  return p !== undefined && 'sql' in action && q === action.sql ? { ...fields, P: p } : fields
}

async function readSession(connection: TransactionConnection): Promise<SessionState> {
  const [[hex] = []] = await connection.query('SELECT pg_catalog.dsql_session()')
  const { user, role, settings, isReadOnly } = JSON.parse(Buffer.from(hex ?? '', 'hex').toString())
  if (isReadOnly)
    throw new SqlStateError({ sqlState: '25006', message: 'cannot execute ddl in a read-only transaction' })
  return { user, role, settings }
}

export class Definitions {
  readonly #dependencies: DefinitionDependencies
  /** Trials run one after the other, because they would wait for each other's locks. */
  #lastTrial: Promise<unknown> = Promise.resolve()
  /** Kept open, because the first trial of a backend plans all its queries. */
  #connection: BackendConnection | undefined
  #isClosed = false

  constructor(dependencies: DefinitionDependencies) {
    this.#dependencies = dependencies
  }

  async prepare(request: DdlRequest, connection: TransactionConnection): Promise<PreparedDdl> {
    const { results, onJobSubmitted } = this.#dependencies
    const action = actionOf(request, await readSession(connection))
    const notices: Notice[] = []
    const trial = this.#lastTrial.then(() => this.#try(action, notices))
    this.#lastTrial = trial.catch(() => {})
    if ((await trial).hasEffect === false) return { notices, commit: (transaction) => transaction.commit() }
    // Neither ANALYZE nor AWS IAM GRANT changes what a running transaction relies on.
    const changesSchema = request.kind === 'ddl' && typeOf(request.tree) !== 'VacuumStmt'
    return {
      ...('jobId' in action && { jobId: action.jobId }),
      notices,
      commit: async (transaction) => {
        await results.run(action, changesSchema, (additions) => transaction.commit(additions))
        if ('jobId' in action) onJobSubmitted()
      },
    }
  }

  close(): void {
    this.#isClosed = true
    this.#connection?.close()
    this.#connection = undefined
  }

  /**
   * Runs an action and rolls it back, so that the client gets errors at once, and the journal gets no statement that fails or
   * does nothing. DDL never waits for other transactions: if one is in the way, only the appliers run the statement.
   */
  async #try(action: CatalogAction, notices: Notice[]): Promise<ActionResult> {
    this.#connection ??= await BackendConnection.open(this.#dependencies.postgres, TRIAL_SETTINGS, () => {
      this.#connection = undefined
    })
    const connection = this.#connection
    connection.onNotice = (notice) => notices.push(forClient(notice, action))
    try {
      await connection.query('BEGIN')
      const [[result] = []] = await connection.query('SELECT pg_dsql.run_action($1)', [JSON.stringify(action)])
      return JSON.parse(result as string)
    } catch (error) {
      if (!(error instanceof BackendError)) throw error
      if (!BLOCKED.includes(error.code)) throw new BackendError(forClient(error.fields, action))
      return {}
    } finally {
      await connection.query('ROLLBACK').catch(() => {})
      if (this.#isClosed) this.close()
    }
  }
}
