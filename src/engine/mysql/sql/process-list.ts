/**
 * The sessions of a server. `information_schema.processlist` is avoided: in MySQL 9.7, every query of it fails while any statement
 * with an emoji or with binary data runs. It also takes three times as much processor time as `SHOW PROCESSLIST`.
 */
import type { Query, Row } from './session.ts'
import { MysqlError } from './session.ts'
import { ADMINISTRATOR, REPLICATION_USER } from './user-names.ts'

export interface ClientSession {
  readonly id: number
  readonly user: string
  /** The client's address, without its port. */
  readonly host: string
  readonly database: string
  /** `Sleep`, `Query`, `Execute` */
  readonly command: string
  /** Whole seconds since the command began. */
  readonly seconds: number
  readonly state: string
  readonly text: string
}

/** The name of a client that has not logged in. */
export const UNAUTHENTICATED = 'unauthenticated user'

const LOCAL_USERS = [ADMINISTRATOR, 'event_scheduler', 'system user']

/** Users can create accounts of the same names, but their sessions have a port. */
const isOwnSession = ({ User: user, Host: host }: Row): boolean =>
  user === REPLICATION_USER || (LOCAL_USERS.includes(user ?? '') && !host?.includes(':'))

const TABLE = `SELECT id AS Id, user AS User, host AS Host, db AS db, command AS Command, time AS Time, state AS State, info AS Info
  FROM information_schema.processlist`

/** Lists the sessions of clients. @param statement `SHOW FULL PROCESSLIST` has more than 100 characters of each text */
export async function listClients(query: Query, statement = 'SHOW PROCESSLIST'): Promise<ClientSession[]> {
  const shown = await query(statement)
  // The list lacks even this session if `performance_schema_show_processlist` is on without `performance_schema`.
  const rows = shown.length > 0 ? shown : await query(TABLE)
  return rows
    .filter((row) => !isOwnSession(row))
    .map((row) => ({
      id: Number(row.Id),
      user: row.User ?? '',
      host: row.Host?.replace(/:\d+$/, '') ?? '',
      database: row.db ?? '',
      command: row.Command ?? '',
      seconds: Number(row.Time),
      state: row.State ?? '',
      text: row.Info ?? '',
    }))
}

/** ER_NO_SUCH_THREAD */
const NO_SUCH_SESSION = 1094

/** Kills a session, unless it has ended already. */
export async function endSession(query: Query, id: number): Promise<void> {
  await query(`KILL CONNECTION ${id}`).catch((error: unknown) => {
    if (!(error instanceof MysqlError && error.number === NO_SUCH_SESSION)) throw error
  })
}
