/** A session of the Data API with a PostgreSQL server. */

import { Socket } from 'node:net'
import { join } from 'node:path'
import pg from 'pg'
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
import { cancelKey, sendCancelRequest } from '../wire/startup-requests.ts'
import { POSTGRES_DIALECT } from './dialect.ts'
import { Pipeline, type PipelineStatement } from './pipeline.ts'
import { describeColumns, type TextRow } from './result-columns.ts'

/** Ids of the types as which AWS sends parameters. Strings are `text`, so they need a cast to become anything else. */
const TYPE_IDS: Readonly<Record<Parameter['type'], number>> = {
  ...{ null: 0, boolean: 16, blob: 17, long: 20, string: 25, double: 701 },
  ...{ date: 1082, time: 1083, timestamp: 1114, decimal: 1700, uuid: 2950, json: 3802 },
}

function withParameters(text: string, parameters: readonly Parameter[]): PipelineStatement {
  const values = parameters.map((each) => {
    if (each.type === 'null') return null
    return each.type === 'boolean' ? `${each.value}` : each.value
  })
  return { text, values, types: parameters.map(({ type }) => TYPE_IDS[type]) }
}

/** Formats an error as AWS does. Details are left out, as they can contain values of rows. */
function describeError({ message, hint, position, code }: pg.DatabaseError): string {
  const parts = [`ERROR: ${message}`, hint && `Hint: ${hint}`, position && `Position: ${position}`, `SQLState: ${code}`]
  return parts.filter(Boolean).join('; ')
}

const CANCELLED = 'ERROR: canceling statement due to user request; SQLState: 57014'
const NO_COPY = 'ERROR: COPY to the client is not supported by the Data API; SQLState: 0A000'
/** The server starts, stops, or has no free connection. */
const TEMPORARY_STATES = /^(?:57P0[1-3]|53300)$/
const CHANGED_ROWS = /^(?:INSERT \d+|UPDATE|DELETE|MERGE|COPY) (\d+)$/

/** The bytes of the protocol for each row and each value, which AWS counts as part of the result. */
const bytesOf = (row: TextRow): number =>
  row.reduce((sum, value) => sum + 4 + (value === null ? 0 : Buffer.byteLength(value)), 2)

const isLocal = ({ host }: SessionLogin): boolean => host.startsWith('/')

class PostgresSession implements UserSession {
  readonly #client: pg.Client & { readonly processID: number; readonly secretKey: number }
  readonly #login: SessionLogin
  #isOpen = true
  #isInTransaction = false
  /** Whether a statement of the transaction has succeeded. */
  #hasSucceeded = false
  /** The reason for which this side has closed the connection. */
  #closeReason: unknown

  constructor(client: pg.Client, login: SessionLogin) {
    this.#client = client as pg.Client & { processID: number; secretKey: number }
    this.#login = login
    client.on('error', () => this.close())
    let incompleteBytes = 0
    client.connection.on('message', () => {
      incompleteBytes = 0
    })
    client.connection.stream.on('data', ({ length }: Buffer) => {
      incompleteBytes += length
      if (incompleteBytes > MESSAGE_BYTES_MAX) this.#abandon(new SessionError('RowTooLarge', 'A row is too large.'))
    })
  }

  get id(): number {
    return this.#client.processID
  }

  get isOpen(): boolean {
    return this.#isOpen
  }

  execute<Output>(
    text: string,
    parameters: readonly Parameter[],
    reader: ResultReader<Output>,
    signal: AbortSignal,
  ): Promise<Output> {
    return this.#inPipeline(signal, async (pipeline) => {
      const kept: TextRow[] = []
      let refusal: unknown
      const onRow = (row: TextRow): void => {
        try {
          if (refusal === undefined && reader.admit(bytesOf(row), row.length)) kept.push(row)
        } catch (error) {
          refusal = error
          kept.length = 0
          // A transaction stays usable, so its remaining rows must be read.
          if (!this.#isInTransaction) this.#abandon(error)
        }
      }
      const { fields, tag } = await pipeline.run({
        ...withParameters(text, parameters),
        rowsMax: reader.rowsMax,
        onRow,
      })
      if (refusal !== undefined) throw refusal
      if (pipeline.hasCopied) throw new SessionError('StatementFailed', NO_COPY)
      const query = async (text: string, values: readonly string[]): Promise<TextRow[]> => {
        const rows: TextRow[] = []
        await pipeline.run({ text, values, types: [], onRow: (row) => rows.push(row) })
        return rows
      }
      const columns = fields && (await describeColumns(fields, reader, query))
      const rows = kept.map((row) =>
        row.map((value, at) => (value === null ? null : (columns?.[at]?.parse(value) ?? null))),
      )
      // `CREATE TABLE AS` has the tag of a query.
      const updatedRows = Number((CHANGED_ROWS.exec(tag) ?? (fields ? null : /^SELECT (\d+)$/.exec(tag)))?.[1] ?? 0)
      return reader.finish({ columns, rows, updatedRows, generatedKeys: [] })
    })
  }

  executeBatch(text: string, sets: Iterable<readonly Parameter[]>, signal: AbortSignal): Promise<string[][]> {
    return this.#inPipeline(signal, async (pipeline) => {
      const keys: string[][] = []
      for (const set of sets) {
        if (signal.aborted) return this.#failBatch(pipeline)
        await pipeline.run(withParameters(text, set))
        keys.push([])
      }
      return keys
    })
  }

  /** The server ignores a cancellation between two statements. A transaction must not commit a part of the batch. */
  async #failBatch(pipeline: Pipeline): Promise<never> {
    const text = "DO $$ BEGIN RAISE query_canceled USING MESSAGE = 'canceling statement due to user request'; END $$"
    await pipeline.run({ text, types: [], values: [] })
    throw new SessionError('StatementFailed', CANCELLED)
  }

  async #inPipeline<Output>(signal: AbortSignal, body: (pipeline: Pipeline) => Promise<Output>): Promise<Output> {
    if (this.#isInTransaction && this.#client.getTransactionStatus() === 'I') await this.begin()
    if (signal.aborted) throw new SessionError('StatementFailed', CANCELLED)
    let cancelling: Promise<void> | undefined
    const cancel = (): void => {
      cancelling = this.#sendCancel()
    }
    signal.addEventListener('abort', cancel)
    const pipeline = new Pipeline(this.#client)
    try {
      const output = await body(pipeline)
      await pipeline.sync()
      this.#hasSucceeded = true
      return output
    } catch (error) {
      const failure = this.#asSessionError(error)
      // The driver reports an error before the server has told it the state of the transaction.
      if (error instanceof pg.DatabaseError) await this.#command('').catch(() => {})
      else if (this.#isInTransaction) await pipeline.sync().catch(() => {})
      // The Sync would commit a statement whose result the caller does not get.
      else this.close()
      throw failure
    } finally {
      signal.removeEventListener('abort', cancel)
      // Otherwise it could cancel the next statement.
      await cancelling
    }
  }

  #asSessionError(error: unknown): unknown {
    if (this.#closeReason !== undefined) return this.#closeReason
    if (error instanceof pg.DatabaseError) {
      if (error.code?.startsWith('57P')) this.close()
      return new SessionError(this.#isOpen ? 'StatementFailed' : 'ConnectionLost', describeError(error))
    }
    return this.#isOpen ? error : new SessionError('ConnectionLost', 'The connection has ended.', { cause: error })
  }

  /** Resolves when the server has handled the request, or cannot be reached. */
  #sendCancel(): Promise<void> {
    const { host, port } = this.#login
    const socket = isLocal(this.#login)
      ? new ConfinedSocket().connect(join(host, `.s.PGSQL.${port}`))
      : new Socket().connect(port, host)
    return sendCancelRequest(socket, cancelKey(this.#client.processID, this.#client.secretKey), CONNECT_MS_MAX)
  }

  /** @returns the first word of the command's tag */
  async #command(text: string): Promise<string> {
    try {
      return (await this.#client.query(text)).command
    } catch (error) {
      throw this.#asSessionError(error)
    }
  }

  async begin(): Promise<void> {
    this.#isInTransaction = true
    this.#hasSucceeded = false
    await this.#command('BEGIN')
  }

  async end(how: 'commit' | 'rollback'): Promise<boolean> {
    this.#isInTransaction = false
    return (await this.#command(how)) === 'COMMIT' || (how === 'commit' && !this.#hasSucceeded)
  }

  /** Fails if a statement has left a transaction open. */
  async reset(): Promise<void> {
    await this.#command('DISCARD ALL')
  }

  #abandon(reason: unknown): void {
    this.#closeReason ??= reason
    this.#isOpen = false
    this.#client.connection.stream.destroy()
  }

  close(): void {
    if (!this.#isOpen) return
    this.#isOpen = false
    // The driver says goodbye in an idle session, and destroys the socket otherwise.
    this.#client.end().catch(() => {})
    setTimeout(() => this.#client.connection.stream.destroy(), GOODBYE_MS_MAX).unref()
  }
}

async function open(login: SessionLogin): Promise<UserSession> {
  const { host, port, authority, user, password, database } = login
  const client = new pg.Client({
    ...{ host, port, user, password, database: database ?? user },
    ...(isLocal(login) ? { stream: () => new ConfinedSocket() } : { ssl: { ca: authority } }),
    application_name: 'RDS Data API',
    options: '-c DateStyle=ISO',
    connectionTimeoutMillis: CONNECT_MS_MAX,
  })
  client.on('error', () => {})
  try {
    await client.connect()
    return new PostgresSession(client, login)
  } catch (cause) {
    client.connection.stream.destroy()
    if (!(cause instanceof pg.DatabaseError)) throw new SessionError('Unreachable', (cause as Error).message, { cause })
    throw new SessionError(
      TEMPORARY_STATES.test(cause.code ?? '') ? 'Unreachable' : 'LoginRefused',
      describeError(cause),
    )
  }
}

export const POSTGRES_SESSIONS: UserSessions = { bind: (sql, given) => bindNames(sql, given, POSTGRES_DIALECT), open }
