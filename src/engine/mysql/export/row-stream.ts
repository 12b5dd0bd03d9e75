/** One statement whose rows are passed on as they arrive. Rows can be longer than a packet. */

import type { Socket } from 'node:net'
import { ConfinedSocket } from '../../../ipc/confined-socket.ts'
import { RowChunks } from '../../tables/row-chunks.ts'
import { socketFile } from '../files/socket-file.ts'
import { END, ERROR, errorIn, LoginReply, PACKET_BYTES_MAX, PacketReader, queryPacket } from '../sql/packets.ts'
import { ADMINISTRATOR } from '../sql/user-names.ts'

/** The length of a number. */
const TWO_BYTES = 0xfc

/** The answer to each statement: all but the last one return no rows. */
class Conversation {
  readonly #socket: Socket
  readonly #statements: readonly string[]
  readonly #convert: (row: Buffer) => Buffer
  readonly #login = new LoginReply(ADMINISTRATOR)
  readonly rows: RowChunks
  #sent = 0
  #isLoggedIn = false
  /** Descriptions of columns that are still to come; undefined before their number. */
  #columnsLeft: number | undefined

  constructor(socket: Socket, statements: readonly string[], convert: (row: Buffer) => Buffer) {
    this.#socket = socket
    this.#statements = statements
    this.#convert = convert
    this.rows = new RowChunks(socket)
  }

  #sendNext(): void {
    const statement = this.#statements[this.#sent++]
    if (statement !== undefined) this.#socket.write(queryPacket(statement))
  }

  receive(message: Buffer): void {
    if (!this.#isLoggedIn) this.#continueLogin(message)
    else if (message[0] === ERROR) throw errorIn(message)
    else if (this.#sent < this.#statements.length) this.#sendNext()
    // A table has at most 4096 columns.
    else if (this.#columnsLeft === undefined)
      this.#columnsLeft = message[0] === TWO_BYTES ? message.readUInt16LE(1) : (message[0] ?? 0)
    else if (this.#columnsLeft > 0) this.#columnsLeft--
    // A row that begins with a value of 16 MB begins with the same byte.
    else if (message[0] === END && message.length < PACKET_BYTES_MAX) this.rows.end()
    else this.rows.push(this.#convert(message))
  }

  #continueLogin(message: Buffer): void {
    const progress = this.#login.push(message)
    if (progress.done) {
      this.#isLoggedIn = true
      this.#sendNext()
    } else if (progress.send !== undefined) this.#socket.write(progress.send)
  }
}

/**
 * Runs statements in a session of their own.
 * @param convert gets each row of the last one, as the protocol has it
 */
export async function* streamRows(
  runFolder: string,
  statements: readonly [string, ...string[]],
  convert: (row: Buffer) => Buffer,
) {
  const socket = new ConfinedSocket().connect(socketFile(runFolder))
  const conversation = new Conversation(socket, statements, convert)
  const reader = new PacketReader({ joinsPackets: true })
  socket.on('error', (error) => conversation.rows.fail(error))
  socket.on('close', () => conversation.rows.fail(new Error('the server ended the session')))
  socket.on('data', (bytes) => {
    try {
      for (const message of reader.push(bytes as Buffer)) conversation.receive(message)
    } catch (error) {
      conversation.rows.fail(error as Error)
      socket.destroy()
    }
  })
  try {
    yield* conversation.rows
  } finally {
    socket.destroy()
  }
}
