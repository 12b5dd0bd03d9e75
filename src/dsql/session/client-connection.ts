/** The socket of a client: messages in both directions, each with back pressure. */

import type { Duplex } from 'node:stream'
import { MessageTooLong } from '../../engine/postgres/wire/errors.ts'
import { MessageReader, typeOf } from '../../engine/postgres/wire/fields.ts'
import { encodeErrorResponse } from '../../engine/postgres/wire/messages.ts'
import { SqlStateError } from '../rules/errors.ts'
import { errorFields } from './client-errors.ts'

/** Output is sent without a reason beyond this size, and input is not read further ahead. */
const BUFFER_BYTES = 64 * 1024
/** The time that a client has to take its last message. */
const CLOSE_MS = 5000

/** Ends a session: the client has gone, or has been sent a fatal error. */
export class ConnectionClosed extends Error {}

export class ClientConnection {
  readonly #socket: Duplex
  readonly #reader: MessageReader
  #unreadBytes = 0
  #wake: (() => void) | undefined
  #output: Buffer[] = []
  #outputBytes = 0
  /** The index in `#output` of the last CommandComplete; -1 if there is none. */
  #lastCompletion = -1

  constructor(socket: Duplex, messageBytesMax: number) {
    this.#socket = socket
    this.#reader = new MessageReader(messageBytesMax)
    socket.on('data', (chunk: Buffer) => {
      this.#reader.add(chunk)
      this.#unreadBytes += chunk.length
      // Reading goes on during a statement, because only that shows when the client leaves.
      if (this.#unreadBytes > BUFFER_BYTES) socket.pause()
      this.#wake?.()
    })
    for (const event of ['drain', 'close']) socket.on(event, () => this.#wake?.())
  }

  get isClosed(): boolean {
    return !this.#socket.writable
  }

  /** Whether the client reads more slowly than it is sent messages. */
  get isCongested(): boolean {
    return this.#socket.writableNeedDrain
  }

  set messageBytesMax(bytes: number) {
    this.#reader.bytesMax = bytes
  }

  on(event: 'drain' | 'close', listener: () => void): void {
    this.#socket.on(event, listener)
  }

  /**
   * Waits for the next message, and until the client has taken the earlier responses.
   * @throws ConnectionClosed, or the reason of the signal
   */
  async read(signal?: AbortSignal): Promise<Buffer> {
    for (;;) {
      signal?.throwIfAborted()
      if (this.isClosed) throw new ConnectionClosed()
      if (!this.isCongested) {
        const message = this.#next()
        if (message !== undefined) return message
        this.#socket.resume()
      }
      const { promise, resolve } = Promise.withResolvers<void>()
      const wake = (): void => resolve()
      this.#wake = wake
      signal?.addEventListener('abort', wake)
      await promise
      signal?.removeEventListener('abort', wake)
    }
  }

  /** Adds a message to the output. The last one stays until `flush`, so that `withdrawCompletion` can take it back. */
  write(message: Buffer): void {
    if (this.#outputBytes > BUFFER_BYTES) this.flush()
    if (typeOf(message) === 'C') this.#lastCompletion = this.#output.length
    this.#output.push(message)
    this.#outputBytes += message.length
  }

  /** Adds a notice, and sends it at once unless that would confirm a statement. */
  writeNotice(notice: Buffer): void {
    this.write(notice)
    if (this.#lastCompletion < 0) this.flush()
  }

  /** Declares the output so far final: it is about transactions that have ended. */
  confirmCompletions(): void {
    this.#lastCompletion = -1
  }

  /** Takes back the success of the last statement and what follows it, because its implicit transaction has not committed. */
  withdrawCompletion(): void {
    if (this.#lastCompletion < 0) return
    for (const message of this.#output.splice(this.#lastCompletion)) this.#outputBytes -= message.length
    this.#lastCompletion = -1
  }

  flush(): void {
    if (this.#output.length > 0 && !this.isClosed) this.#socket.write(Buffer.concat(this.#output, this.#outputBytes))
    this.#output = []
    this.#outputBytes = 0
    this.#lastCompletion = -1
  }

  /** Ends the connection, with a fatal error if there is one. Output that was not flushed is dropped. */
  close(error?: unknown): void {
    if (this.isClosed) return
    const socket = this.#socket
    if (error !== undefined) socket.write(encodeErrorResponse(errorFields(error, 'FATAL')))
    // Closing a socket with unread input resets it, and the client could lose the error.
    socket.removeAllListeners('data').end().resume()
    const timer = setTimeout(() => socket.destroy(), CLOSE_MS).unref()
    socket.once('close', () => clearTimeout(timer))
    this.#wake?.()
  }

  #next(): Buffer | undefined {
    try {
      const message = this.#reader.next()
      this.#unreadBytes -= message?.length ?? 0
      return message
    } catch (error) {
      if (!(error instanceof MessageTooLong)) throw error
      this.close(new SqlStateError('messageBytes', { detail: `The limit is ${this.#reader.bytesMax} bytes.` }))
      throw new ConnectionClosed()
    }
  }
}
