/** The sessions of a migration: on its source, and as the superuser on a writer of this host. */
import { isIP, Socket } from 'node:net'
import type { ConnectionOptions } from 'node:tls'
import pg from 'pg'
import { ConfinedSocket } from '../../../../ipc/confined-socket.ts'
import { messageOf } from '../../../../system/user-error.ts'
import { EngineError } from '../../../interface/engine-error.ts'
import type { LocalServer, SourceServer } from '../../../interface/migration.ts'
import { literal } from '../../sql/quoting.ts'
import { HIDE_STATEMENTS, newClient, type Row } from '../../sql/session.ts'

export const APPLICATION = 'borealis migration'
/** Long enough for a paused serverless source to resume. */
const CONNECT_MS_MAX = 30_000
const KEEPALIVE_MS = 10_000

/** Overrides the settings of roles and databases, so that all servers print a value alike, and long steps are not cancelled. */
const SETTINGS = {
  DateStyle: 'ISO, YMD',
  IntervalStyle: 'postgres',
  TimeZone: 'UTC',
  extra_float_digits: '3',
  bytea_output: 'hex',
  lc_monetary: 'C',
  xmloption: 'content',
  array_nulls: 'on',
  quote_all_identifiers: 'off',
  standard_conforming_strings: 'on',
  default_transaction_isolation: 'read committed',
  default_transaction_read_only: 'off',
  // A policy causes an error instead of hiding rows.
  row_security: 'off',
  jit: 'off',
  exit_on_error: 'off',
  lock_timeout: '0',
  statement_timeout: '0',
  transaction_timeout: '0',
  idle_session_timeout: '0',
  idle_in_transaction_session_timeout: '0',
}

/** Skips the settings that the server's version lacks. */
const SET_UP = `
SELECT current_setting('server_version_num')::int / 10000 AS major, count(set_config(key, value, false))
  FROM json_each_text(${literal(JSON.stringify(SETTINGS))}) WHERE current_setting(key, true) IS NOT NULL`

/** Passwords are passed as parameters. */
const HIDE_PARAMETERS = 'SET log_parameter_max_length = 0; SET log_parameter_max_length_on_error = 0'

export interface Session {
  readonly database: string
  readonly major: number
  readonly client: pg.Client
  /** Several statements run in one transaction. @returns the rows of the last one */
  query<T = Row>(statement: string, values?: readonly unknown[]): Promise<T[]>
}

interface Connection {
  readonly client: pg.Client
  readonly stream: Socket
}

export interface SessionOptions {
  /** Closes the connection. */
  readonly signal?: AbortSignal | undefined
}

export interface SourceOptions extends SessionOptions {
  /** Opens a logical replication connection, whose statements cannot have parameters. */
  readonly isReplication?: boolean
  /** Changes no settings, not even `search_path`, so statements must qualify every name. `major` is then unknown. */
  readonly keepsSettings?: boolean
}

/** Runs a statement that returns one row. */
export async function queryRow<T = Row>(session: Session, statement: string, values?: readonly unknown[]): Promise<T> {
  const [row] = await session.query<T>(statement, values)
  if (row === undefined) throw new EngineError('OperationFailed', 'the server returned no row')
  return row
}

async function abortable<T>(stream: Socket, signal: AbortSignal | undefined, work: () => Promise<T>): Promise<T> {
  const abort = (): void => void stream.destroy()
  signal?.addEventListener('abort', abort)
  try {
    signal?.throwIfAborted()
    return await work()
  } catch (error) {
    stream.destroy()
    throw signal?.aborted ? signal.reason : error
  } finally {
    signal?.removeEventListener('abort', abort)
  }
}

async function run<T>(
  { client, stream }: Connection,
  use: (session: Session) => Promise<T>,
  keepsSettings = false,
): Promise<T> {
  const query = async <R>(statement: string, values?: readonly unknown[]): Promise<R[]> =>
    [await client.query(statement, values && [...values])].flat().at(-1)?.rows ?? []
  try {
    const [server] = keepsSettings ? [] : await query<Row>(SET_UP)
    return await use({ database: `${client.database}`, major: Number(server?.major), client, query })
  } finally {
    client.end().catch(() => {})
    stream.unref()
  }
}

export const isSocketDirectory = (host: string): boolean => host.startsWith('/')

function tlsOptions({ host, tls, authority }: SourceServer): ConnectionOptions | false {
  if (tls === 'disable' || isSocketDirectory(host)) return false
  if (tls === 'prefer' || tls === 'require') return { rejectUnauthorized: false }
  return {
    rejectUnauthorized: true,
    ...(authority === undefined ? {} : { ca: authority }),
    ...(isIP(host) === 0 ? {} : { host }),
    ...(tls === 'verify-ca' ? { checkServerIdentity: () => undefined } : {}),
  }
}

async function connect(source: SourceServer, database: string, options: SourceOptions): Promise<Connection> {
  const { host, port, user } = source
  const stream = isSocketDirectory(host) ? new ConfinedSocket() : new Socket()
  const client = new pg.Client({
    host,
    port,
    user,
    database,
    // The driver would replace an empty string with a password from the environment.
    password: () => source.password,
    ssl: tlsOptions(source),
    stream: () => stream,
    application_name: APPLICATION,
    // The driver would replace an empty string here too.
    options: options.keepsSettings ? ' ' : '-c search_path=pg_catalog,pg_temp',
    connectionTimeoutMillis: CONNECT_MS_MAX,
    keepAlive: true,
    keepAliveInitialDelayMillis: KEEPALIVE_MS,
    ...(options.isReplication ? { replication: 'database' } : {}),
  })
  // A broken connection also makes pending queries fail.
  client.on('error', () => {})
  try {
    await abortable(stream, options.signal, () => client.connect())
    return { client, stream }
  } catch (cause) {
    if (source.tls === 'prefer' && /does not support SSL|pg_hba\.conf.*SSL/.test(messageOf(cause)))
      return connect({ ...source, tls: 'disable' }, database, options)
    throw new EngineError('Unreachable', `cannot connect to ${host}:${port}: ${messageOf(cause)}`, { cause })
  }
}

/** @param database null: that of the first connection @throws EngineError if the connection fails */
export async function withSource<T>(
  source: SourceServer,
  database: string | null,
  use: (session: Session) => Promise<T>,
  options: SourceOptions = {},
): Promise<T> {
  const connection = await connect(source, database ?? source.database ?? 'postgres', options)
  let isLost = false
  connection.client.once('error', () => {
    isLost = true
  })
  return abortable(connection.stream, options.signal, () =>
    run(connection, use, options.keepsSettings).catch((cause: unknown) => {
      if (!isLost) throw cause
      throw new EngineError('Unreachable', `lost the connection to the source: ${messageOf(cause)}`, { cause })
    }),
  )
}

/** The session is the superuser's, so it must not plan or run anything that can call users' functions. */
export function withLocal<T>(
  { runFolder, port }: Pick<LocalServer, 'runFolder' | 'port'>,
  database: string,
  use: (session: Session) => Promise<T>,
  { signal }: SessionOptions = {},
): Promise<T> {
  const connection = newClient({ folder: runFolder, port, database })
  return abortable(connection.stream, signal, async () => {
    await connection.client.connect()
    await connection.client.query(`${HIDE_STATEMENTS}; ${HIDE_PARAMETERS}`)
    return run(connection, use)
  })
}
