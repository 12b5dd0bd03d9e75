/**
 * A connection to a backend of the processor. It uses only the extended protocol, in which the server itself refuses a text
 * with a second statement.
 */
import type { Socket } from 'node:net'
import { ConfinedSocket } from '../../ipc/confined-socket.ts'
import { BackendError } from '../interface/dsql-error.ts'
import type { TextRow, TransactionConnection } from '../interface/transaction.ts'
import { SqlStateError } from '../rules/errors.ts'
import { MessageReader, MessageTooLong } from './message-reader.ts'
import {
  BIND_UNNAMED,
  CANCEL_REQUEST,
  closeStatement,
  EXECUTE_UNNAMED,
  FieldReader,
  int32,
  message,
  PROTOCOL_VERSION,
  parseUnnamed,
  readReport,
  readRow,
  SYNC,
  TERMINATE,
  type TransactionStatus,
  typeOf,
} from './messages.ts'

/** The limit for a row of a result, which is held in memory as a whole. Stored rows have at most 2 MiB. */
const ROW_BYTES_MAX = 64 * 1024 * 1024
const START_MS = 30_000

/** The types of the answers that end each type of request. */
const LAST_ANSWERS: Readonly<Record<string, string>> = { P: '1', B: '2', C: '3', D: 'Tn', E: 'CIs', S: 'Z' }

export interface Answers {
  /** Receives each answer but errors. */
  readonly onAnswer?: (answer: Buffer) => void
  /** Called when the request fails, or is skipped because an earlier one since the last Sync has failed. */
  readonly onFailure?: (error: Error) => void
}

interface Request extends Answers {
  readonly type: string
}

export class Backend implements TransactionConnection {
  /** The values of ParameterStatus. Each change makes a new map. */
  parameters: ReadonlyMap<string, string> = new Map()
  status: TransactionStatus = 'I'
  onNotice: (notice: Buffer) => void = () => {}

  readonly #socketPath: string
  readonly #socket: Socket
  readonly #reader = new MessageReader(ROW_BYTES_MAX)
  /** The process id and the secret of BackendKeyData. */
  #key: Buffer = Buffer.alloc(8)
  #requests: Request[] = []
  #hasUnsyncedRequests = false
  #queries = 0
  /** The first error since the last ReadyForQuery. */
  #failure: Error | undefined
  #closedBy: Error | undefined
  /** The Parse messages of the statements that the server has, by name. */
  readonly #prepared = new Map<string, Buffer>()

  private constructor(socketPath: string) {
    this.#socketPath = socketPath
    this.#socket = new ConfinedSocket().connect(socketPath)
    this.#socket.on('data', (chunk: Buffer) => this.#receive(chunk))
    this.#socket.on('error', (cause) => this.close(new SqlStateError('unavailable', { cause })))
    this.#socket.on('close', () => this.close(new SqlStateError('unavailable')))
  }

  /** @throws BackendError if the server refuses the login; SqlStateError */
  static async open(socketPath: string, parameters: ReadonlyMap<string, string>): Promise<Backend> {
    const backend = new Backend(socketPath)
    const timer = setTimeout(() => backend.close(new SqlStateError('unavailable')), START_MS)
    try {
      await backend.#untilReady(message('', int32(PROTOCOL_VERSION), ...[...parameters].flat(), ''))
      return backend
    } finally {
      clearTimeout(timer)
    }
  }

  get pid(): number {
    return this.#key.readInt32BE()
  }

  get isClosed(): boolean {
    return this.#closedBy !== undefined
  }

  /** Whether all requests have been answered, up to ReadyForQuery. */
  get isIdle(): boolean {
    return this.#requests.length === 0 && !this.#hasUnsyncedRequests
  }

  get unansweredRequests(): number {
    return this.#requests.length
  }

  get unsentBytes(): number {
    return this.#socket.writableLength
  }

  /** Sends Parse, Bind, Describe, Execute or Close. The next `sync` throws its error. */
  request(bytes: Buffer, answers: Answers = {}): void {
    this.#hasUnsyncedRequests = true
    this.#enqueue(bytes, { ...answers, type: typeOf(bytes) })
  }

  /** Sends a Parse message, and replaces any statement of its name. */
  prepare(name: string, parse: Buffer, answers: Answers = {}): void {
    if (name !== '') this.request(closeStatement(name))
    this.#prepared.set(name, parse)
    this.request(parse, {
      ...answers,
      onFailure: (error) => {
        if (this.#prepared.get(name) === parse) this.#prepared.delete(name)
        answers.onFailure?.(error)
      },
    })
  }

  /** Prepares a statement unless the server has it. It lacks those of an earlier connection, and `query` replaces the unnamed one. */
  ensurePrepared(name: string, parse: Buffer): void {
    if (this.#prepared.get(name) !== parse) this.prepare(name, parse)
  }

  /** Closes a statement, if the server has it. */
  release(name: string): void {
    if (this.#prepared.delete(name)) this.request(closeStatement(name))
  }

  /** Sends a message that has no answer of its own: Flush, or a part of COPY. */
  write(bytes: Buffer): void {
    if (this.isClosed) return
    // The messages of one turn of the event loop need only one system call.
    if (this.#socket.writableCorked === 0) {
      this.#socket.cork()
      process.nextTick(() => this.#socket.uncork())
    }
    this.#socket.write(bytes)
  }

  /** Waits until the server has taken what was written, or the connection has ended. */
  drained(): Promise<unknown> {
    return new Promise((resolve) => (this.isClosed ? resolve(null) : this.#socket.write('', resolve)))
  }

  /** Waits for all answers. Within a transaction block, Sync has no other effect. @throws the first error since the last one */
  sync(): Promise<void> {
    this.#hasUnsyncedRequests = false
    return this.#untilReady(SYNC)
  }

  async query(statement: string): Promise<readonly TextRow[]> {
    const rows: TextRow[] = []
    this.prepare('', parseUnnamed(statement))
    this.request(BIND_UNNAMED)
    this.request(EXECUTE_UNNAMED, { onAnswer: (answer) => void (typeOf(answer) === 'D' && rows.push(readRow(answer))) })
    this.resume()
    this.#queries++
    try {
      await this.sync()
      return rows
    } finally {
      this.#queries--
    }
  }

  /** Stops reading answers, unless a `query` waits for some: a slow client must not delay a commit. @returns whether it has */
  pause(): boolean {
    if (this.#queries === 0) this.#socket.pause()
    return this.#queries === 0
  }

  resume(): void {
    this.#socket.resume()
  }

  /** Asks the server to cancel the running statement. */
  cancel(): void {
    const socket = new ConfinedSocket().connect(this.#socketPath).on('error', () => {})
    socket.setTimeout(START_MS, () => socket.destroy())
    socket.end(message('', int32(CANCEL_REQUEST), this.#key)).resume()
  }

  /** Ends the connection, which rolls back its transaction. All present and later requests fail with the error. */
  close(error: Error): void {
    if (this.isClosed) return
    this.#closedBy = error
    const requests = this.#requests.splice(0)
    if (requests.length === 0 && this.#socket.writable) this.#socket.end(TERMINATE).resume()
    else this.#socket.destroy()
    if (requests.length > 0 && this.pid !== 0) this.cancel()
    for (const request of requests) request.onFailure?.(this.#failure ?? error)
  }

  #untilReady(bytes: Buffer): Promise<void> {
    return new Promise((resolve, reject) =>
      this.#enqueue(bytes, { type: 'S', onAnswer: () => resolve(), onFailure: reject }),
    )
  }

  #enqueue(bytes: Buffer, request: Request): void {
    // After a failure, the server skips everything up to the next Sync.
    const isSkipped = request.type !== 'S' && this.#requests.length === 0
    const failure = this.#closedBy ?? (isSkipped ? this.#failure : undefined)
    if (failure === undefined) {
      this.#requests.push(request)
      this.write(bytes)
    } else request.onFailure?.(failure)
  }

  #receive(chunk: Buffer): void {
    try {
      this.#reader.push(chunk)
      for (let answer = this.#reader.next(); answer !== undefined && !this.isClosed; answer = this.#reader.next())
        this.#handle(answer)
    } catch (cause) {
      const tooLong = { sqlState: '53200', message: `a row of the result has more than ${ROW_BYTES_MAX} bytes` }
      this.close(new SqlStateError(cause instanceof MessageTooLong ? tooLong : 'unavailable', { cause }))
    }
  }

  #handle(answer: Buffer): void {
    const type = typeOf(answer)
    if (type === 'N') this.onNotice(answer)
    else if (type === 'S') this.#setParameter(new FieldReader(answer))
    else if (type === 'K') this.#key = Buffer.from(new FieldReader(answer).bytes(8))
    else if (type === 'E') this.#handleError(new BackendError(readReport(answer)))
    else if (type === 'Z') this.#handleReady(new FieldReader(answer).character() as TransactionStatus)
    else if (type === 'R' && new FieldReader(answer).int32() !== 0) throw new Error('the server asks for a password')
    else if (type !== 'R' && type !== 'A') this.#handleAnswer(type, answer)
  }

  #setParameter(fields: FieldReader): void {
    this.parameters = new Map(this.parameters).set(`${fields.terminated()}`, `${fields.terminated()}`)
  }

  #handleAnswer(type: string, answer: Buffer): void {
    const request = this.#requests[0]
    if (request === undefined || request.type === 'S') throw new Error(`unexpected message ${type} from the server`)
    if (LAST_ANSWERS[request.type]?.includes(type)) this.#requests.shift()
    request.onAnswer?.(answer)
  }

  #handleError(error: BackendError): void {
    if (error.fields.V === 'ERROR') this.#fail(error)
    // The server refuses the login, or ends the session.
    else
      this.close(this.pid === 0 && error.code !== '57P03' ? error : new SqlStateError('unavailable', { cause: error }))
  }

  #fail(error: Error): void {
    this.#failure ??= error
    const sync = this.#requests.findIndex(({ type }) => type === 'S')
    for (const request of this.#requests.splice(0, sync < 0 ? Infinity : sync)) request.onFailure?.(this.#failure)
  }

  #handleReady(status: TransactionStatus): void {
    const [request, failure] = [this.#requests[0], this.#failure]
    if (request?.type !== 'S') throw new Error('unexpected ReadyForQuery from the server')
    this.#requests.shift()
    this.#failure = undefined
    this.status = status
    if (failure === undefined) request.onAnswer?.(SYNC)
    else request.onFailure?.(failure)
  }
}
