/** A session of the Data API with a MySQL server. */
import { Socket } from 'node:net'
import mysql from 'mysql2'
import { ConfinedSocket } from '../../../ipc/confined-socket.ts'
import {
  CONNECT_MS_MAX,
  GOODBYE_MS_MAX,
  MESSAGE_BYTES_MAX,
  type Parameter,
  type ResultReader,
  SessionError,
  type SessionLogin,
  type UserSession,
  type UserSessions,
} from '../../interface/user-session.ts'
import { bindNames } from '../../statements/named-parameters.ts'
import { socketFile } from '../files/socket-file.ts'
import { MYSQL_DIALECT } from './dialect.ts'
import { type DriverValue, describeColumn, type Field } from './result-columns.ts'

type Row = readonly DriverValue[]

interface Answer {
  /** The columns of the first result set; null: there is none. */
  readonly fields: readonly Field[] | null
  /** The last OK packet; null: there is none. */
  readonly header: mysql.ResultSetHeader | null
}

const ERRORS = { tooManyConnections: 1040, shutdown: 1053, packetTooLarge: 1153, deadlock: 1213 }
const CANCELLED = 'Query execution was interrupted; Error code: 1317; SQLState: 70100'
const ABORTED = 'Transaction has been aborted due to an error from a previous call; Error code: 1213; SQLState: 40001'
/** The server limits the prepared statements of all sessions together. */
const PREPARED_MAX = 16

/** Errors of the server have a state, those of the driver and the network do not. */
const isFromServer = (error: unknown): error is mysql.QueryError => Boolean((error as mysql.QueryError).sqlState)

const describeError = ({ message, errno, sqlState }: mysql.QueryError): string =>
  `${message}; Error code: ${errno}; SQLState: ${sqlState}`

/** The server converts strings to dates, times and JSON where it needs them. */
function driverValue(parameter: Parameter): unknown {
  if (parameter.type === 'null') return null
  const { type, value } = parameter
  if (type === 'long') return mysql.TypedParameter.LONGLONG(BigInt(value))
  if (type === 'double') return mysql.TypedParameter.DOUBLE(Number(value))
  return type === 'decimal' ? mysql.TypedParameter.NEWDECIMAL(value) : value
}

function bytesOf(value: DriverValue): number {
  if (typeof value === 'string' || Buffer.isBuffer(value)) return 1 + Buffer.byteLength(value)
  return value === null ? 1 : 1 + JSON.stringify(value).length
}

async function connect(login: SessionLogin): Promise<{ connection: mysql.Connection; socket: Socket }> {
  const { host, port, authority, user, password, database } = login
  const isLocal = host.startsWith('/')
  const socket = isLocal
    ? new ConfinedSocket().connect(socketFile(host))
    : new Socket().connect(port, host).setNoDelay()
  const connection = mysql.createConnection({
    ...{ host, port, user, password, stream: socket },
    ...(database !== null && { database }),
    // On the socket, the driver may send the password as it is.
    ...(isLocal ? { socketPath: socketFile(host) } : { ssl: { ca: authority } }),
    ...{ rowsAsArray: true, dateStrings: true, jsonStrings: true, supportBigNumbers: true, bigNumberStrings: true },
    // The server must not read files of this machine, and names of functions are no reserved words.
    flags: ['-LOCAL_FILES', '-IGNORE_SPACE'],
    charset: 'utf8mb4_0900_ai_ci',
    // Otherwise the driver compiles and keeps a parser for each list of columns.
    disableEval: true,
    maxAllowedPacket: MESSAGE_BYTES_MAX,
    maxPreparedStatements: PREPARED_MAX,
    connectTimeout: CONNECT_MS_MAX,
    connectAttributes: { program_name: 'RDS Data API' },
  })
  try {
    await new Promise((resolve, reject) => connection.on('error', reject).once('connect', resolve))
    return { connection, socket }
  } catch (cause) {
    socket.destroy()
    const { errno = 0, message, code } = cause as mysql.QueryError
    if (errno > 0 && ![ERRORS.tooManyConnections, ERRORS.shutdown].includes(errno))
      throw new SessionError('LoginRefused', describeError(cause as mysql.QueryError))
    // The account logs in by another method than a password.
    const isRefused = /AUTH|CLEAR_PASSWORD/.test(code ?? '')
    throw new SessionError(isRefused ? 'LoginRefused' : 'Unreachable', message, { cause })
  }
}

class MysqlSession implements UserSession {
  readonly #connection: mysql.Connection
  readonly #socket: Socket
  readonly #login: SessionLogin
  /** `aborted`: a deadlock has rolled the transaction back. The server would silently begin another one. */
  #transaction: 'none' | 'open' | 'aborted' = 'none'
  /** The reason for which the connection has ended; undefined while it is open. */
  #closeReason: unknown
  /** Fails the statement that is running. The driver does not tell it that the connection has ended. */
  #interrupt: ((error: unknown) => void) | undefined
  #firstContext: string | undefined
  /** The greeting can have another id: that of a cluster that resumes comes from the gateway. */
  #id = 0

  constructor(connection: mysql.Connection, socket: Socket, login: SessionLogin) {
    this.#connection = connection
    this.#socket = socket
    this.#login = login
    connection.on('error', (error) => this.#abandon(this.#lossOf(error)))
    socket.once('close', () => this.#abandon(this.#lossOf(undefined)))
  }

  get id(): number {
    return this.#id
  }

  get isOpen(): boolean {
    return this.#closeReason === undefined
  }

  #lossOf(cause: mysql.QueryError | undefined): SessionError {
    return cause?.errno === ERRORS.packetTooLarge && !isFromServer(cause)
      ? new SessionError('RowTooLarge', 'A row is too large.')
      : new SessionError('ConnectionLost', 'The connection has ended.', { cause })
  }

  #abandon(reason: unknown): void {
    this.#closeReason ??= reason
    this.#socket.destroy()
    this.#interrupt?.(this.#closeReason)
  }

  /** Statements without parameters are sent as text, because the server cannot prepare all of them. */
  #send(sql: string, parameters: readonly Parameter[] = [], onRow?: (row: Row) => void): Promise<Answer> {
    if (!this.isOpen) return Promise.reject(this.#closeReason)
    return new Promise((resolve, reject) => {
      this.#interrupt = reject
      let fields: Answer['fields'] = null
      let header: Answer['header'] = null
      let resultSets = 0
      const values = parameters.map(driverValue) as mysql.ExecuteValues[]
      const command = values.length === 0 ? this.#connection.query(sql) : this.#connection.execute(sql, values)
      command.on('fields', (described: unknown) => {
        if (described !== undefined && ++resultSets === 1) fields = described as Field[]
      })
      command.on('result', (result: unknown) => {
        if (!Array.isArray(result)) header = result as mysql.ResultSetHeader
        else if (resultSets === 1) onRow?.(result)
      })
      command.on('error', (error) => {
        if (!isFromServer(error) || error.errno === ERRORS.shutdown) return this.#abandon(this.#lossOf(error))
        if (error.errno === ERRORS.deadlock && this.#transaction === 'open') this.#transaction = 'aborted'
        reject(new SessionError('StatementFailed', describeError(error)))
      })
      command.on('end', () => resolve({ fields, header }))
    })
  }

  async #firstRow(sql: string): Promise<Row> {
    const rows: Row[] = []
    await this.#send(sql, [], (row) => rows.push(row))
    return rows[0] ?? []
  }

  async #cancellable<Output>(signal: AbortSignal, body: () => Promise<Output>): Promise<Output> {
    if (this.#transaction === 'aborted') throw new SessionError('StatementFailed', ABORTED)
    if (signal.aborted) throw new SessionError('StatementFailed', CANCELLED)
    let cancelling: Promise<void> | undefined
    const cancel = (): void => {
      cancelling = this.#killQuery()
    }
    signal.addEventListener('abort', cancel)
    try {
      return await body()
    } finally {
      signal.removeEventListener('abort', cancel)
      // Otherwise it could cancel the next statement.
      await cancelling
    }
  }

  /** Every user may kill their own statements. If that fails, the caller closes the session after some time. */
  async #killQuery(): Promise<void> {
    const other = await open({ ...this.#login, database: null }).catch(() => undefined)
    if (other === undefined) return
    await other.#send(`KILL QUERY ${this.id}`).catch(() => {})
    other.close()
  }

  execute<Output>(
    text: string,
    parameters: readonly Parameter[],
    reader: ResultReader<Output>,
    signal: AbortSignal,
  ): Promise<Output> {
    return this.#cancellable(signal, async () => {
      const kept: Row[] = []
      let refusal: unknown
      const onRow = (row: Row): void => {
        const bytes = row.reduce<number>((sum, value) => sum + bytesOf(value), 0)
        try {
          if (refusal === undefined && reader.admit(bytes, row.length)) kept.push(row)
        } catch (error) {
          refusal = error
          kept.length = 0
          // A transaction stays usable, so its remaining rows must be read.
          if (this.#transaction === 'none') this.#abandon(error)
        }
      }
      const answer = await this.#withRowLimit(reader.rowsMax, () => this.#send(text, parameters, onRow))
      if (refusal !== undefined) throw refusal
      // `SLEEP` and `BENCHMARK` return a value when they are killed.
      if (signal.aborted && answer.fields !== null) throw new SessionError('StatementFailed', CANCELLED)
      const columns = answer.fields?.map((field) => describeColumn(field, reader.wantsText)) ?? null
      const rows = kept.map((row) =>
        row.map((value, at) => (value === null ? null : (columns?.[at]?.parse(value) ?? null))),
      )
      const generatedKeys = await this.#generatedKeys(text, answer)
      return reader.finish({ columns, rows, updatedRows: answer.header?.affectedRows ?? 0, generatedKeys })
    })
  }

  async #withRowLimit(rowsMax: number | undefined, body: () => Promise<Answer>): Promise<Answer> {
    if (rowsMax === undefined) return body()
    await this.#send(`SET SESSION sql_select_limit = ${rowsMax}`)
    try {
      return await body()
    } finally {
      await this.#send('SET SESSION sql_select_limit = DEFAULT').catch(() => {})
    }
  }

  /** The server only reports the first key. The others are known if it has generated one for each row of a list of values. */
  async #generatedKeys(text: string, { header }: Answer): Promise<string[]> {
    if (header === null || BigInt(header.insertId) === 0n) return []
    const first = BigInt(header.insertId)
    const { affectedRows: length, info } = header
    if (!info.startsWith(`Records: ${length}  Duplicates: 0`) || /\b(?:select|duplicate)\b/i.test(text))
      return [`${first}`]
    // The rows are inserted, also if this fails.
    const row = await this.#firstRow('SELECT LAST_INSERT_ID(), @@auto_increment_increment').catch((): Row => [])
    if (`${row[0]}` !== `${first}`) return [`${first}`]
    return Array.from({ length }, (_, index) => `${first + BigInt(index) * BigInt(`${row[1]}`)}`)
  }

  executeBatch(text: string, sets: Iterable<readonly Parameter[]>, signal: AbortSignal): Promise<string[][]> {
    return this.#cancellable(signal, async () => {
      // After a failure, `reset` or `close` rolls this transaction back.
      const isOwnTransaction = this.#transaction === 'none'
      if (isOwnTransaction) await this.#send('BEGIN')
      const keys: string[][] = []
      for (const set of sets) {
        keys.push(await this.#generatedKeys(text, await this.#send(text, set)))
        if (signal.aborted) throw new SessionError('StatementFailed', CANCELLED)
      }
      if (isOwnTransaction) await this.#send('COMMIT')
      return keys
    })
  }

  /** Avoids BEGIN, so that the first statement can set the isolation level, and those after DDL are in a transaction again. */
  async begin(): Promise<void> {
    await this.#send('SET autocommit = 0')
    this.#transaction = 'open'
  }

  async end(how: 'commit' | 'rollback'): Promise<boolean> {
    const commits = how === 'commit' && this.#transaction === 'open'
    this.#transaction = 'none'
    await this.#send(commits ? 'COMMIT' : 'ROLLBACK')
    return commits
  }

  /** The server's reset keeps roles and the database, and sets the character set of the server. */
  async reset(): Promise<void> {
    await new Promise<void>((resolve, reject) => {
      this.#interrupt = reject
      this.#connection.reset((error) => (error ? reject(error) : resolve()))
    })
    await this.prepare()
  }

  /** Overrides defaults of the cluster. @throws SessionError if the database or the roles are not those of the first call */
  async prepare(): Promise<void> {
    await this.#send('SET NAMES utf8mb4, autocommit = 1')
    const row = await this.#firstRow('SELECT CONNECTION_ID(), DATABASE(), CURRENT_ROLE() LIMIT 1')
    const context = JSON.stringify(row)
    this.#id = Number(row[0])
    this.#firstContext ??= context
    if (context !== this.#firstContext) throw new SessionError('StatementFailed', 'The database or a role has changed.')
  }

  close(): void {
    if (!this.isOpen) return
    this.#closeReason = this.#lossOf(undefined)
    this.#interrupt?.(this.#closeReason)
    // Without a goodbye, the server counts an aborted connection. A statement that still runs would delay it.
    this.#connection.end(() => {})
    setTimeout(() => this.#socket.destroy(), GOODBYE_MS_MAX).unref()
  }
}

async function open(login: SessionLogin): Promise<MysqlSession> {
  const { connection, socket } = await connect(login)
  const session = new MysqlSession(connection, socket, login)
  const late = setTimeout(() => session.close(), CONNECT_MS_MAX)
  try {
    await session.prepare()
    return session
  } catch (cause) {
    session.close()
    const { code, message } = cause as SessionError
    throw new SessionError(code === 'StatementFailed' ? 'LoginRefused' : 'Unreachable', message, { cause })
  } finally {
    clearTimeout(late)
  }
}

export const MYSQL_SESSIONS: UserSessions = { bind: (sql, given) => bindNames(sql, given, MYSQL_DIALECT), open }
