/** Creates the accounts and roles of the service on a writer, and restores them (`service-accounts.ts`). */
import { EngineError } from '../../interface/engine-error.ts'
import { endSession, listClients } from '../sql/process-list.ts'
import { identifier, literal } from '../sql/quoting.ts'
import { MysqlError, type Query } from '../sql/session.ts'
import { MASTER_ROLE, TOKEN_USER } from '../sql/user-names.ts'
import { accountText, type Membership, readAccounts } from './account-state.ts'
import { END_SESSIONS, planRepairs, type Repair, SERVICE_USERS } from './service-accounts.ts'

/**
 * The lock that keeps other sessions from changing accounts: no user can become a member of one that is about to get its
 * privileges.
 */
const LOCK_ACCOUNTS = `LOCK TABLES ${[
  ...['user', 'db', 'tables_priv', 'columns_priv', 'procs_priv', 'proxies_priv'],
  ...['role_edges', 'default_roles', 'global_grants', 'password_history'],
]
  .map((table) => `mysql.${table} WRITE`)
  .join(', ')}`

async function endSessions(query: Query): Promise<void> {
  for (const { id } of await listClients(query)) await endSession(query, id)
}

/** Users can name any definer that is not protected yet. Their code would run as the account of the service. */
async function dropObjectsOfTokenUser(query: Query): Promise<void> {
  const definer = literal(`${TOKEN_USER}@localhost`)
  for (const [table, kind, schema, name] of [
    ['events', "'EVENT'", 'event_schema', 'event_name'],
    ['triggers', "'TRIGGER'", 'trigger_schema', 'trigger_name'],
    ['views', "'VIEW'", 'table_schema', 'table_name'],
    ['routines', 'routine_type', 'routine_schema', 'routine_name'],
  ]) {
    const objects = await query(`SELECT ${kind} AS kind, ${schema} AS db, ${name} AS name
      FROM information_schema.${table} WHERE definer = ${definer}`)
    for (const each of objects)
      await query(`DROP ${each.kind} IF EXISTS ${identifier(each.db ?? '')}.${identifier(each.name ?? '')}`)
  }
}

export interface RepairResult {
  readonly hasChanged: boolean
  /** The members of the service's roles. */
  readonly memberships: readonly Membership[]
}

export interface RepairOptions {
  /** The name of the master user, which gets its role back. */
  readonly master: string
  /** `RepairResult.memberships` of an earlier call. */
  readonly earlier?: readonly Membership[]
  /** Gets statements that the server refuses. Other accounts are still repaired, and the server stays usable. */
  readonly onError: (what: string, error: unknown) => void
}

async function carryOut(query: Query, steps: Repair, onError: RepairOptions['onError']): Promise<void> {
  for (const step of steps) {
    try {
      await (step === END_SESSIONS ? endSessions(query) : query(step))
    } catch (error) {
      if (!(error instanceof MysqlError)) throw error
      const reason = new EngineError('OperationFailed', `${String(step)}: ${error.message}`, { cause: error })
      return onError("restoring the service's accounts", reason)
    }
  }
}

/** Only reads when all accounts are as they should be. */
export async function repairAccounts(query: Query, options: RepairOptions): Promise<RepairResult> {
  const { master, earlier = [], onError } = options
  const found = await readAccounts(query, SERVICE_USERS)
  if (planRepairs(found, []).length === 0) return { hasChanged: false, memberships: found.memberships }
  await dropObjectsOfTokenUser(query)
  await query(LOCK_ACCOUNTS)
  try {
    const state = await readAccounts(query, [...SERVICE_USERS, master])
    const member = accountText({ user: master, host: '%' })
    const own = { role: accountText({ user: MASTER_ROLE, host: '%' }), member, hasAdminOption: true }
    for (const steps of planRepairs(state, [...earlier, ...(state.accounts.has(member) ? [own] : [])]))
      await carryOut(query, steps, onError)
  } finally {
    await query('UNLOCK TABLES')
  }
  // Those that were created in between.
  await dropObjectsOfTokenUser(query)
  return { hasChanged: true, memberships: (await readAccounts(query, SERVICE_USERS)).memberships }
}
