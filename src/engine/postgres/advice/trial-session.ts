/**
 * Repeats a statement on a clone. It runs in a session of its own user, with that user's rights and settings, in a read-only
 * transaction. The superuser's session only builds indexes.
 */

import { randomBytes } from 'node:crypto'
import pg from 'pg'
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
import { identifier } from '../sql/quoting.ts'
import { type Query, withSession } from '../sql/session.ts'
import { calledFunctions, type PlanNode, readPlan } from './plan-reading.ts'
import { ISOLATE, trialFailure } from './trial-isolation.ts'

/** The values of the statement must reach neither the log nor the file of `pg_stat_statements`. */
const SILENT = { log_min_messages: 'panic', 'pg_stat_statements.track': 'none' }

/** A user's volatile functions are meant to have effects. PostgreSQL's own are harmless in a read-only transaction. */
const VOLATILE = `SELECT proname FROM pg_proc WHERE proname = ANY ($1) AND provolatile = 'v' AND oid >= 16384 LIMIT 1`

const INDEX = `SELECT indexrelid::regclass::text AS name, pg_relation_size(indexrelid)::float8 AS bytes
  FROM pg_index JOIN pg_class ON pg_class.oid = indexrelid WHERE indrelid = $1::regclass AND relname = '${TRIAL_INDEX}'`

const QUERY_CANCELED = '57014'

const refuse = (reason: string): never => {
  throw new EngineError('WrongState', reason)
}

class PostgresTrial implements TrialSession {
  readonly #asSuperuser: Query
  readonly #client: pg.Client
  readonly #execution: Execution

  constructor(asSuperuser: Query, client: pg.Client, execution: Execution) {
    this.#asSuperuser = asSuperuser
    this.#client = client
    this.#execution = execution
  }

  /** @returns null if it was canceled */
  async #explain(options: string): Promise<{ readonly Plan: PlanNode; readonly 'Execution Time'?: number } | null> {
    await this.#client.query(`BEGIN READ ONLY; SET LOCAL statement_timeout = ${RUN_MS_MAX}`)
    try {
      // The extended protocol accepts only one statement.
      const { text, values = [] } = this.#execution
      const query = { text: `EXPLAIN (${options}, FORMAT JSON) ${text}`, values: [...values], queryMode: 'extended' }
      return (await this.#client.query(query)).rows[0]['QUERY PLAN'][0]
    } catch (error) {
      if (!(error instanceof pg.DatabaseError)) throw error
      return error.code === QUERY_CANCELED ? null : refuse(trialFailure(error))
    } finally {
      await this.#client.query('ROLLBACK')
    }
  }

  async plan(): Promise<StatementPlan> {
    const { Plan: root } = (await this.#explain('VERBOSE')) ?? refuse('planning it takes too long')
    const [volatile] = await this.#asSuperuser(VOLATILE, [calledFunctions(root)])
    if (volatile !== undefined) refuse(`it calls the volatile function ${volatile.proname}`)
    return readPlan(root)
  }

  async run(): Promise<number | null> {
    return (await this.#explain('ANALYZE, TIMING OFF'))?.['Execution Time'] ?? null
  }

  async createIndex({ table, columns }: IndexDefinition): Promise<number | null> {
    try {
      await this.#asSuperuser(`CREATE INDEX ${TRIAL_INDEX} ON ${table} (${columns.join(', ')})`)
    } catch (error) {
      if (error instanceof pg.DatabaseError) return null
      throw error
    }
    return Number((await this.#asSuperuser(INDEX, [table]))[0]?.bytes)
  }

  async dropIndex({ table }: IndexDefinition): Promise<void> {
    for (const { name } of await this.#asSuperuser(INDEX, [table])) await this.#asSuperuser(`DROP INDEX ${name}`)
  }
}

/** @returns the password with which the user can log in from now on */
async function prepareLogin(query: Query, { user, database }: Execution): Promise<string> {
  const found = await query('SELECT 1 FROM pg_roles WHERE rolname = $1 AND NOT rolsuper', [user])
  if (found.length === 0) refuse('its user does not exist on the clone')
  const [role, password] = [identifier(user), `Aa1-${randomBytes(24).toString('hex')}`]
  await query(`SET log_min_messages = panic; SET password_encryption = 'scram-sha-256'`)
  await query(`ALTER ROLE ${role} LOGIN CONNECTION LIMIT -1 PASSWORD '${password}' VALID UNTIL 'infinity'`)
  for (const [name, value] of Object.entries(SILENT))
    await query(`ALTER ROLE ${role} IN DATABASE ${identifier(database)} SET ${name} = '${value}'`)
  return password
}

export function withTrial<T>(
  { runFolder: folder, port }: AdvisorAddress,
  execution: Execution,
  use: (session: TrialSession) => Promise<T>,
): Promise<T> {
  const { user, database } = execution
  return withSession({ folder, port, database }, TRIAL_MS_MAX, async (query) => {
    const password = await prepareLogin(query, execution)
    // Login triggers and the planner run users' functions, too.
    await query(ISOLATE)
    const stream = new ConfinedSocket()
    const client = new pg.Client({ host: folder, port, user, password, database, ssl: false, stream: () => stream })
    // Pending queries fail as well.
    client.on('error', () => {})
    const deadline = setTimeout(() => stream.destroy(), TRIAL_MS_MAX)
    try {
      await client.connect()
      return await use(new PostgresTrial(query, client, execution))
    } finally {
      clearTimeout(deadline)
      stream.destroy()
    }
  })
}
