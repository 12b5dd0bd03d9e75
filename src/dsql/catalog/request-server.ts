/**
 * Answers the requests that backends send in the middle of a statement (`sql/requests.sql`). They connect with dblink, so this
 * is as much of PostgreSQL's protocol as libpq needs: a request is a query, and its answer is the command tag.
 *
 * The socket is abstract, because PostgreSQL runs as another user. Any local process can reach it, so the user name is a secret.
 */
import { randomBytes, timingSafeEqual } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type Server, type Socket } from 'node:net'
import { BackendError, DsqlError } from '../interface/dsql-error.ts'
import { MessageReader, MessageWriter } from '../processor/wire-message.ts'
import { DSQL_ERRORS, type ErrorRule, SqlStateError } from '../rules/errors.ts'

/** Answers the requests of one backend, with at most 63 characters. */
export type RequestHandler = (request: readonly string[]) => string | Promise<string>

/** A request has a few numbers and one qualified name. */
const MESSAGE_BYTES_MAX = 4096
const LOGIN_MS_MAX = 10_000
/** A backend cannot be cancelled while it waits, so it gets an answer at least this often. */
const PENDING_AFTER_MS = 20
const PORT = 5432

function ruleOf(error: unknown): ErrorRule {
  if (error instanceof SqlStateError || error instanceof BackendError)
    return { sqlState: error.code, message: error.message }
  if (error instanceof DsqlError && error.code === 'SchemaChanged') return DSQL_ERRORS.schemaConflict
  return error instanceof DsqlError && error.code === 'Conflict' ? DSQL_ERRORS.conflict : DSQL_ERRORS.unavailable
}

const ready = (writer: MessageWriter): Uint8Array => writer.begin('Z').bytes(Buffer.from('I')).finish()
const tag = (text: string): Uint8Array => ready(new MessageWriter().begin('C').text(text))

function failure(error: unknown): Uint8Array {
  const { sqlState, message } = ruleOf(error)
  return ready(new MessageWriter().begin('E').text('SERROR').text(`C${sqlState}`).text(`M${message}`).text(''))
}

/** Returns the answer, or `pending` if it takes long. */
function answerSoon(answer: Promise<Uint8Array>): Promise<Uint8Array> {
  const { promise, resolve } = Promise.withResolvers<Uint8Array>()
  const timer = setTimeout(() => resolve(tag('pending')), PENDING_AFTER_MS)
  void answer.then(resolve)
  return promise.finally(() => clearTimeout(timer))
}

export class RequestServer {
  readonly #folder = `borealis-dsql-${randomBytes(16).toString('hex')}`
  readonly #secret = Buffer.from(randomBytes(24).toString('hex'))
  readonly #sockets = new Set<Socket>()
  readonly #server: Server

  /** @param newHandler called for each backend */
  constructor(newHandler: () => RequestHandler) {
    this.#server = createServer((socket) => this.#serve(socket, newHandler))
  }

  /** @returns the connection string for dblink */
  async listen(): Promise<string> {
    await once(this.#server.listen(`\0${this.#folder}/.s.PGSQL.${PORT}`), 'listening')
    return `host=@${this.#folder} port=${PORT} user=${this.#secret} dbname=requests`
  }

  close(): void {
    this.#server.close()
    for (const socket of this.#sockets) socket.destroy()
  }

  #hasSecret(startUp: Buffer): boolean {
    const reader = new MessageReader(startUp, 8)
    for (let name = reader.text(); name !== ''; name = reader.text()) {
      const value = Buffer.from(reader.text())
      if (name === 'user') return value.length === this.#secret.length && timingSafeEqual(value, this.#secret)
    }
    return false
  }

  #serve(socket: Socket, newHandler: () => RequestHandler): void {
    this.#sockets.add(socket)
    const loginTimer = setTimeout(() => socket.destroy(), LOGIN_MS_MAX)
    socket.on('error', () => {})
    socket.on('close', () => {
      clearTimeout(loginTimer)
      this.#sockets.delete(socket)
    })
    let received: Buffer = Buffer.alloc(0)
    let handle: RequestHandler | undefined
    let answer: Promise<Uint8Array> = Promise.resolve(tag(''))

    const receive = (message: Buffer): void => {
      if (handle === undefined) {
        if (!this.#hasSecret(message)) return void socket.destroy()
        clearTimeout(loginTimer)
        handle = newHandler()
        socket.write(ready(new MessageWriter().begin('R').int32(0).begin('S').text('client_encoding').text('UTF8')))
        return
      }
      if (message.toString('latin1', 0, 1) !== 'Q') return void socket.destroy()
      const request: unknown = JSON.parse(new MessageReader(message, 5).text())
      if (!Array.isArray(request) || request.some((part) => typeof part !== 'string')) return void socket.destroy()
      const handler = handle
      // The request of a cancelled statement may still be running, and must not overtake this one.
      if (request[0] !== 'continue') answer = answer.then(() => handler(request)).then(tag, failure)
      void answerSoon(answer).then((bytes) => socket.write(bytes))
    }

    // libpq sends one message and waits for its answer.
    socket.on('data', (chunk: Buffer) => {
      received = Buffer.concat([received, chunk])
      if (received.length < 5) return
      const length = handle === undefined ? received.readUInt32BE(0) : 1 + received.readUInt32BE(1)
      if (length > MESSAGE_BYTES_MAX || received.length > length) return void socket.destroy()
      if (received.length < length) return
      try {
        receive(received)
      } catch {
        socket.destroy()
      }
      received = Buffer.alloc(0)
    })
  }
}
