/**
 * Serves the binary log in the volume to the reader of this instance, as a writer would. MySQL only replicates over TCP, so this
 * listens on a free port of the loopback interface, and asks for a random password. It keeps the port until the reader has another
 * source or has ended: no other program can send changes to the reader.
 */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { messageOf } from '../../../system/user-error.ts'
import type { EngineAddress } from '../../interface/database-engine.ts'
import type { HeadFiles } from '../../interface/head-files.ts'
import type { GtidSet } from '../replication/gtid-set.ts'
import { hasPassword, LOGGED_IN, newScramble } from '../wire/authentication.ts'
import { encodeGreeting } from '../wire/handshake.ts'
import { PACKET_BYTES_MAX, packet, readPacket } from '../wire/messages.ts'
import { EventPackets } from './event-packets.ts'
import { BrokenLogError, streamLog } from './log-stream.ts'
import { ACCESS_DENIED, answerCommand, brokenLog } from './source-protocol.ts'

/** The address next to that of the login server, outside of the range of instances. */
export const LOG_SERVER_HOST = '127.21.0.2'
/** MySQL accepts 32 characters for replication. */
const PASSWORD_BYTES = 16
/** When there are more connections that have not logged in, the oldest is closed, so that they cannot keep the reader out. */
const LOGINS_MAX = 16

export interface LogServerOptions {
  readonly files: HeadFiles
  /** `@@version` of the reader. */
  readonly version: string
  readonly onError: (what: string, error: unknown) => void
}

const send = (socket: Socket, bytes: Buffer): Promise<void> =>
  new Promise((resolve) => socket.write(bytes, () => resolve()))

const reply = (socket: Socket, after: number, payloads: readonly Buffer[]): Promise<void> =>
  send(socket, Buffer.concat(payloads.map((payload, i) => packet(after + 1 + i, payload))))

export class LogServer {
  readonly password = randomBytes(PASSWORD_BYTES).toString('hex')
  readonly #options: LogServerOptions
  readonly #server = createServer({ noDelay: true }, (socket) => void this.#serve(socket))
  readonly #logins = new Set<Socket>()
  #reader: Socket | undefined
  /** The last error, which is logged once. */
  #problem: string | undefined

  private constructor(options: LogServerOptions) {
    this.#options = options
  }

  static async listen(options: LogServerOptions): Promise<LogServer> {
    const server = new LogServer(options)
    await once(server.#server.listen(0, LOG_SERVER_HOST).unref(), 'listening')
    server.#server.on('error', (error) => options.onError('accepting a connection for the binary log', error))
    return server
  }

  get address(): EngineAddress {
    return { host: LOG_SERVER_HOST, port: (this.#server.address() as AddressInfo).port }
  }

  /** Whether the last attempt to read the volume has succeeded. */
  get isReading(): boolean {
    return this.#problem === undefined
  }

  close(): void {
    this.#server.close()
    for (const socket of [...this.#logins, this.#reader]) socket?.destroy()
  }

  async #serve(socket: Socket): Promise<void> {
    socket.on('error', () => {})
    this.#logins.add(socket)
    if (this.#logins.size > LOGINS_MAX) this.#logins.values().next().value?.destroy()
    try {
      if (!(await this.#logIn(socket).finally(() => this.#logins.delete(socket)))) return
      this.#reader?.destroy()
      this.#reader = socket
      for (;;) {
        const { sequence, payload } = await readPacket(socket, PACKET_BYTES_MAX - 1)
        const answer = answerCommand(payload, Date.now())
        if ('executed' in answer) return await this.#sendLog(socket, sequence, answer.executed)
        await reply(socket, sequence, answer.packets)
      }
    } catch {
      // The connection has ended, or its client does not speak the protocol.
    } finally {
      socket.destroySoon()
    }
  }

  async #logIn(socket: Socket): Promise<boolean> {
    const scramble = newScramble()
    // With its own version, the replica uses all of its features.
    await send(socket, packet(0, encodeGreeting(this.#options.version, scramble)))
    const { sequence, payload } = await readPacket(socket)
    const isReader = hasPassword(payload, this.password, scramble)
    await reply(socket, sequence, isReader ? LOGGED_IN : [ACCESS_DENIED])
    return isReader
  }

  async #sendLog(socket: Socket, sequence: number, executed: GtidSet): Promise<void> {
    const packets = new EventPackets(sequence + 1)
    // Otherwise the end of the connection is not noticed.
    socket.resume()
    try {
      for await (const events of streamLog(this.#options.files, executed, () => socket.writable)) {
        if (!socket.writable) return
        this.#problem = undefined
        await send(socket, packets.push(events))
      }
    } catch (error) {
      if (!socket.writable) return
      const problem = messageOf(error)
      if (problem !== this.#problem) this.#options.onError('reading the binary log from the volume', error)
      this.#problem = problem
      // After other errors the reader connects again.
      const isFinal = error instanceof BrokenLogError || error instanceof RangeError
      const last = isFinal ? packets.last(brokenLog(problem)) : undefined
      if (last !== undefined) await send(socket, last)
    }
  }
}
