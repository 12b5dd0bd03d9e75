/**
 * Repeats a statement on a clone, in a read-only transaction of an account that can only read: it can neither call stored
 * functions nor write files. The administrator's session only builds indexes.
 */
import { randomBytes } from 'node:crypto'
import mysql from 'mysql2/promise'
import { ConfinedSocket } from '../../../ipc/confined-socket.ts'
import {
  type AdvisorAddress,
  type Execution,
  type IndexDefinition,
  RUN_MS_MAX,
  type StatementPlan,
  TRIAL_INDEX,
  TRIAL_MS_MAX,
  type TrialSession,
} from '../../interface/database-advisor.ts'
import { EngineError } from '../../interface/engine-error.ts'
import { socketFile } from '../files/socket-file.ts'
import { literal } from '../sql/quoting.ts'
import { MysqlError, type Query, withSession } from '../sql/session.ts'
import { type PlanRow, readPlan } from './plan-reading.ts'

/** The note with the rewritten statement. */
const REWRITTEN = 1003
/** ER_QUERY_INTERRUPTED, ER_QUERY_TIMEOUT */
const CANCELED = [1317, 3024]

const INDEX_BYTES = `SELECT stat_value * @@innodb_page_size AS bytes FROM mysql.innodb_index_stats
  WHERE index_name = '${TRIAL_INDEX}' AND stat_name = 'size' ORDER BY last_update DESC LIMIT 1`

class MysqlTrial implements TrialSession {
  readonly #asAdministrator: Query
  readonly #connection: mysql.Connection
  readonly #text: string

  constructor(asAdministrator: Query, connection: mysql.Connection, text: string) {
    this.#asAdministrator = asAdministrator
    this.#connection = connection
    this.#text = text
  }

  /** @returns null if it was canceled */
  async #query<Row>(statement: string): Promise<Row[] | null> {
    try {
      return (await this.#connection.query(statement))[0] as Row[]
    } catch (error) {
      const { errno = 0 } = error as mysql.QueryError
      if (CANCELED.includes(errno)) return null
      throw errno > 0 ? new EngineError('WrongState', `it fails on the clone with error ${errno}`) : error
    }
  }

  async plan(): Promise<StatementPlan> {
    const rows = await this.#query<PlanRow>(`EXPLAIN FORMAT=TRADITIONAL ${this.#text}`)
    if (rows === null) throw new EngineError('TimedOut', 'planning it takes too long')
    const notes = await this.#query<{ Code: number; Message: string }>('SHOW WARNINGS')
    return readPlan(rows, notes?.find(({ Code }) => Code === REWRITTEN)?.Message ?? '')
  }

  /** The times in the answer leave out what the optimiser reads itself, so the whole exchange is measured. */
  async run(): Promise<number | null> {
    const startMs = performance.now()
    const rows = await this.#query(`EXPLAIN ANALYZE FORMAT=TREE ${this.#text}`)
    const ms = performance.now() - startMs
    return rows === null || ms >= RUN_MS_MAX ? null : ms
  }

  async createIndex({ table, columns }: IndexDefinition): Promise<number | null> {
    try {
      await this.#asAdministrator(`ALTER TABLE ${table} ADD INDEX ${TRIAL_INDEX} (${columns.join(', ')})`)
    } catch (error) {
      if (error instanceof MysqlError) return null
      throw error
    }
    return Number((await this.#asAdministrator(INDEX_BYTES))[0]?.bytes ?? 0)
  }

  async dropIndex({ table }: IndexDefinition): Promise<void> {
    await this.#asAdministrator(`ALTER TABLE ${table} DROP INDEX ${TRIAL_INDEX}`)
  }
}

export function withTrial<T>(
  { runFolder }: AdvisorAddress,
  { database, text }: Execution,
  use: (session: TrialSession) => Promise<T>,
): Promise<T> {
  return withSession(runFolder, TRIAL_MS_MAX, async (query) => {
    const [user, password] = [`trial_${randomBytes(8).toString('hex')}`, `Aa1-${randomBytes(12).toString('hex')}`]
    // The values of the statement must not reach a log.
    await query('SET GLOBAL general_log = 0, GLOBAL slow_query_log = 0')
    await query(`CREATE USER ${literal(user)} IDENTIFIED BY ${literal(password)} PASSWORD EXPIRE NEVER`)
    await query(`GRANT SELECT, SHOW VIEW ON *.* TO ${literal(user)}`)
    const socketPath = socketFile(runFolder)
    const stream = new ConfinedSocket().connect(socketPath)
    const deadline = setTimeout(() => stream.destroy(), TRIAL_MS_MAX)
    try {
      const connection = await mysql.createConnection({
        ...{ user, password, socketPath, stream, ...(database !== '' && { database }) },
        // The server must not read files of this machine.
        ...{ flags: ['-LOCAL_FILES', '-IGNORE_SPACE'], charset: 'utf8mb4_0900_ai_ci', disableEval: true },
      })
      // Pending queries fail as well.
      connection.on('error', () => {})
      await connection.query(`SET autocommit = 1, transaction_read_only = 1, sql_notes = 1, sql_quote_show_create = 1,
        max_execution_time = ${RUN_MS_MAX}`)
      return await use(new MysqlTrial(query, connection, text))
    } finally {
      clearTimeout(deadline)
      stream.destroy()
    }
  })
}
