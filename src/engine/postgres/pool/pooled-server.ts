/**
 * A server connection of the pool. It streams the responses to its borrower's requests, and keeps back those to the pool's own.
 *
 * Hot path of `npm run bench -- pool`.
 */
import { Channel } from '../../../ipc/channel.ts'
import type { ServerConnection, ServerTarget } from '../../interface/pool-protocol.ts'
import { BackendError, MessageTooLong, ProtocolError } from '../wire/errors.ts'
import { Exchange, type ResponseHandlers } from '../wire/exchange.ts'
import { FieldReader, HEADER_BYTES, MessageWriter, sizeAt, type TextRow, typeAt, typeOf } from '../wire/fields.ts'
import {
  closeStatement,
  encodeErrorResponse,
  message,
  readErrorFields,
  readRow,
  SYNC,
  TERMINATE,
} from '../wire/messages.ts'
import { sendCancelRequest } from '../wire/startup-requests.ts'
import type { DatabaseCatalog } from './database-catalog.ts'
import type { LoggedInServer } from './login/client-login.ts'
import { Outbox } from './outbox.ts'
import { FOREIGN, INTERNAL, type ServerStatement, surplusStatements } from './server-statements.ts'
import {
  type Handover,
  handoverStatements,
  NO_SETTINGS,
  NO_VARIABLES,
  OWN,
  type Settings,
  type Variables,
} from './state-queries.ts'

export interface RequestHandlers extends ResponseHandlers {
  /** The responses that the client gets. It never gets ReadyForQuery or ParameterStatus, which its session makes. */
  readonly shows: 'all' | 'errors' | 'nothing'
  /** Called when this request itself fails. @returns another error for the client */
  readonly onError?: () => Buffer | undefined
}

export interface ServerBorrower {
  /** Receives the responses for the client, which are valid until `advance` returns. */
  readonly responses: Outbox
  /** Called after each read, when the server accepts more, and when the connection has ended. */
  advance(): void
  /** Gives up a connection that it has returned to the pool, unless it has to take it back. */
  detach(): Promise<void>
}

/** The server has refused a statement of a handover, and has skipped the requests behind it. */
export class HandoverFailed extends Error {}

/** The limit for responses that are read as a whole. Rows, COPY data, notices and longer errors are streamed. */
const WHOLE_BYTES_MAX = 1 << 20
const LONG_ERROR = encodeErrorResponse({ V: 'ERROR', M: 'a long error' })
/** Stand-ins for responses whose bodies no handler reads, which saves a view of each. */
const BARE = new Map(Array.from('123nTC', (type) => [type, message(type)]))
const HIDDEN: RequestHandlers = { shows: 'nothing' }
const CANCEL_MS_MAX = 10_000

export class PooledServer implements ServerConnection {
  readonly target: ServerTarget
  readonly catalog: DatabaseCatalog
  readonly exchange = new Exchange<RequestHandlers>(0)
  readonly channel: Channel
  readonly requests = new Outbox()
  /** The prepared statements by their names, the oldest first. */
  readonly statements = new Map<string, ServerStatement>()
  /** The values of ParameterStatus, with one character for each byte. Each change makes a new map. */
  parameters: ReadonlyMap<string, string>
  /** The values of some settings before any session has changed them. */
  defaults = NO_SETTINGS
  dblinkSchema: string | null = null
  settings = NO_SETTINGS
  variables = NO_VARIABLES
  /** Identifies the session that may have left state here; undefined: the connection is clean. */
  owner: symbol | undefined
  /** The session that holds this connection, or is still attached to it. */
  borrower: ServerBorrower | undefined
  /** Whether the server waits for COPY data. */
  isCopyingIn = false
  /** The SQLSTATE of the first error for the client since its session has cleared this. */
  errorCode: string | undefined
  /** The WAL position that a reader is known to have replayed. */
  replayedLsn = 0n
  /** Set while a cancel request is on its way, which must not hit a later statement. */
  isCancelling = false
  endedBy: Error | undefined
  #hasLostRequests = false
  readonly #key: Buffer
  /** The number of a handover's statements that have not completed. */
  #handoverLeft = 0
  /** The rest of the response that is being streamed, and where it goes. */
  #streamBytes = 0
  #stream: Outbox | undefined

  constructor({ socket, parameters, key }: LoggedInServer, target: ServerTarget, catalog: DatabaseCatalog) {
    this.catalog = catalog
    this.target = target
    this.parameters = parameters
    this.#key = key
    const onEnd = (): void => {
      this.#end(new ProtocolError('08006', `the connection to ${target.name} was lost`))
      this.borrower?.advance()
    }
    const onChange = (): void => {
      this.channel.retry()
      this.borrower?.advance()
    }
    this.channel = new Channel(socket, { consume: this.#consume.bind(this), onChange, onEnd, onClose: onEnd })
    this.channel.setPaused(false)
  }

  get connectionsMax(): number {
    return Number(this.defaults.get('max_connections'))
  }

  get isClosed(): boolean {
    return this.endedBy !== undefined
  }

  get isHandingOver(): boolean {
    return this.#handoverLeft > 0
  }

  /** Whether all requests have their responses, even if the connection has ended since. */
  get isReady(): boolean {
    return this.exchange.isIdle && !this.#hasLostRequests && !this.isStreaming
  }

  /** Whether the client has only a part of a message. */
  get isStreaming(): boolean {
    return this.#streamBytes > 0 && this.#stream !== undefined
  }

  /** Queues a request of the pool, unless the server would skip it. */
  send(request: Buffer, handlers?: RequestHandlers): void {
    if (this.exchange.fromClient(typeOf(request), handlers)) this.requests.add(request)
  }

  flush(): void {
    this.requests.flush(this.channel)
  }

  #untilReady(request: Buffer): Promise<TextRow[]> {
    return new Promise((resolve, onFailure) => {
      const rows: TextRow[] = []
      const onResponse = (response: Buffer): void => {
        if (typeOf(response) === 'D') rows.push(readRow(response))
        else if (typeOf(response) === 'Z') resolve(rows)
      }
      this.send(request, { shows: 'nothing', onResponse, onFailure })
      this.flush()
    })
  }

  /** Runs SQL unseen by the client. @param sql has one character for each byte */
  query(sql: string): Promise<TextRow[]> {
    this.statements.delete('')
    return this.#untilReady(message('Q', Buffer.from(`${OWN}${sql}\0`, 'latin1')))
  }

  /** Runs a frequent query of the pool between transactions, and keeps its plan. */
  async queryPrepared(name: string, sql: string, parameters: TextRow): Promise<TextRow[]> {
    const { statements } = this
    if (statements.get(name) !== INTERNAL) {
      this.send(closeStatement(name), { shows: 'nothing', onResponse: () => statements.delete(name) })
      const parse = new MessageWriter().parse(name, OWN + sql).finish()
      this.send(parse, { shows: 'nothing', onResponse: () => statements.set(name, INTERNAL) })
    }
    const rows: TextRow[] = []
    const onResponse = (response: Buffer) => typeOf(response) === 'D' && rows.push(readRow(response))
    this.send(new MessageWriter().bind(name, parameters).finish(), HIDDEN)
    this.send(new MessageWriter().execute().finish(), { shows: 'nothing', onResponse })
    await this.sync()
    return rows
  }

  /** Calls `DatabaseCatalog.check` between transactions. @returns the server's error @throws Error if the connection has ended */
  async checkCatalog(sinceMs: number): Promise<BackendError | undefined> {
    try {
      await this.catalog.check(sinceMs, (sql) => this.query(sql))
      return undefined
    } catch (error) {
      if (this.isClosed || !(error instanceof BackendError)) throw error
      await this.query('ROLLBACK')
      return error
    }
  }

  /** Ends the pool's own requests. @throws BackendError if one has failed */
  async sync(): Promise<void> {
    await this.#untilReady(SYNC)
  }

  /** Waits for a handover that no request follows. */
  async completeHandover(): Promise<void> {
    if (this.isHandingOver) await this.sync()
  }

  /**
   * Queues what makes this a session's connection. No Sync follows, so after a failure the server skips the session's requests.
   * @param keepsStatements whether to keep the prepared statements that clients can share
   */
  handOver(owner: symbol | undefined, to: Settings, variables: Variables, keepsStatements = true): void {
    if (owner === this.owner && to === this.settings && variables === this.variables) return
    const { statements } = this
    const changesClient = this.owner !== undefined && this.owner !== owner
    if (changesClient) {
      statements.delete('')
      if (!keepsStatements) statements.clear()
      for (const name of surplusStatements(statements)) {
        statements.delete(name)
        this.requests.add(closeStatement(name))
      }
    }
    const reset = { keptStatements: statements.size, seed: Math.random(), dblinkSchema: this.dblinkSchema }
    this.#queue({
      from: this.settings,
      to,
      isAddition: this.owner === undefined,
      variables: variables.difference(this.variables),
      ...(changesClient && { reset }),
    })
    this.owner = owner
    this.variables = variables
  }

  /** Queues the settings that the pool has changed for the session that holds this connection. */
  addSettings(to: Settings): void {
    if (to !== this.settings) this.#queue({ from: this.settings, to, isAddition: true })
  }

  #queue(handover: Handover): void {
    const sql = handoverStatements(handover)
    this.settings = handover.to
    if (sql.length === 0) return
    for (const statement of sql) this.requests.add(encodeStatement(statement))
    this.#handoverLeft += sql.length
    this.statements.set('', FOREIGN)
  }

  /** Waits for the session that is attached. @returns false if that session has taken the connection back */
  async vacate(): Promise<boolean> {
    await this.borrower?.detach()
    return this.borrower === undefined
  }

  async reset(): Promise<void> {
    await this.vacate()
    // New clients could not use it, and would fill the pool with such connections.
    if (this.variables.size > 0) throw new Error('custom variables cannot be removed')
    this.handOver(undefined, NO_SETTINGS, NO_VARIABLES)
    return this.completeHandover()
  }

  /** Resolves when the backend has got the signal. */
  async cancel(): Promise<void> {
    if (this.isCancelling) return
    this.isCancelling = true
    const socket = this.target.dial()
    await sendCancelRequest(socket, this.#key, CANCEL_MS_MAX)
    this.isCancelling = false
    if (!socket.readableEnded)
      this.#end(new ProtocolError('08006', `${this.target.name} did not confirm a cancel request`))
    this.borrower?.advance()
  }

  close(): void {
    if (this.exchange.isIdle) this.channel.write(TERMINATE)
    this.#end(new ProtocolError('08006', 'the proxy has closed the connection'))
  }

  #end(error: Error): void {
    if (this.endedBy !== undefined) return
    this.endedBy = error
    this.#hasLostRequests = !this.exchange.isIdle
    this.exchange.abort(error)
    this.channel.close()
  }

  #consume(bytes: Buffer, start: number, end: number): number {
    let at = start
    try {
      while (at < end && this.endedBy === undefined) {
        if (this.#streamBytes === 0 && !this.#beginResponse(bytes, at, end)) return at
        const next = Math.min(end, at + this.#streamBytes)
        this.#stream?.add(bytes, at, next)
        this.#streamBytes -= next - at
        at = next
      }
    } catch (error) {
      this.#end(error as Error)
    }
    return end
  }

  /** Decides where the response at `at` goes. @returns false if that needs more bytes */
  #beginResponse(bytes: Buffer, at: number, end: number): boolean {
    if (end - at < HEADER_BYTES) return false
    const type = typeAt(bytes, at)
    const size = sizeAt(bytes, at)
    // Whatever arrives during a handover may belong to the previous client.
    const handlers = this.isHandingOver ? HIDDEN : this.exchange.nextHandlers
    const shows = handlers?.shows ?? 'all'
    let isShown = shows === 'all'
    if (type === 'A') isShown = !this.isHandingOver
    else if (type !== 'N' && !(isShown && (type === 'D' || type === 'd'))) {
      const isLong = size > WHOLE_BYTES_MAX
      if (isLong && type !== 'E') throw new MessageTooLong()
      if (!isLong && at + size > end) return false
      const standIn = isLong ? LONG_ERROR : size === HEADER_BYTES || !handlers?.onResponse ? BARE.get(type) : undefined
      isShown = this.#receive(type, standIn ?? bytes.subarray(at, at + size), shows)
    }
    this.#streamBytes = size
    this.#stream = isShown ? this.borrower?.responses : undefined
    return true
  }

  /** @returns whether the client gets the response */
  #receive(type: string, response: Buffer, shows: RequestHandlers['shows']): boolean {
    if (type === 'S') {
      const fields = new FieldReader(response)
      this.parameters = new Map(this.parameters).set(fields.rawText(), fields.rawText())
      return false
    }
    if (this.isHandingOver) {
      if (type === 'C') this.#handoverLeft--
      if (type !== 'E') return false
      const cause = new BackendError(readErrorFields(response))
      throw new HandoverFailed(`the proxy cannot restore the settings of this session: ${cause.message}`, { cause })
    }
    const handlers = this.exchange.nextHandlers
    this.isCopyingIn = type === 'G'
    this.exchange.receive(response)
    if (type !== 'E' || shows === 'nothing') return shows === 'all' && type !== 'Z'
    this.errorCode ??= this.exchange.failure?.code
    const replacement = handlers?.onError?.()
    if (replacement !== undefined) this.borrower?.responses.add(replacement)
    return replacement === undefined
  }
}

/** The statements of handovers that never change. */
const ENCODED = new Map<string, Buffer>()

function encodeStatement(sql: string): Buffer {
  const encoded =
    ENCODED.get(sql) ??
    new MessageWriter()
      .parse('', OWN + sql)
      .bind('', [])
      .execute()
      .finish()
  if (!sql.startsWith('SELECT')) ENCODED.set(sql, encoded)
  return encoded
}
