/** Sessions of the supervisor with its server, over the local socket, as the administrator and without a password. */

import type { Socket } from 'node:net'
import { ConfinedSocket } from '../../../system/confined-socket.ts'
import { EngineError } from '../../interface/engine-error.ts'
import { socketFile } from '../files/socket-file.ts'
import { LoginReply, MysqlError, PacketReader, type Progress, QueryReply, queryPacket, type Row } from './packets.ts'
import { ADMINISTRATOR } from './user-names.ts'

export { MysqlError, type Row }

/** Runs one statement. */
export type Query = (statement: string) => Promise<readonly Row[]>

/** A text in a statement. */
export const literal = (text: string): string =>
  `'${text.replaceAll('\\', '\\\\').replaceAll("'", "''").replaceAll('\0', '\\0')}'`

/** A name in a statement. */
export const identifier = (name: string): string => `\`${name.replaceAll('`', '``')}\``

/**
 * Parameters that users set for all sessions must not change how these work: a writer whose transactions are read-only by default
 * has to start, too. Their statements are left out of the users' logs.
 */
const SESSION_SETTINGS: Readonly<Record<string, string | number>> = {
  autocommit: 1,
  completion_type: 'NO_CHAIN',
  default_storage_engine: 'InnoDB',
  max_execution_time: 0,
  // Fewer examined rows than this are not logged as slow.
  min_examined_row_limit: 2 ** 32 - 1,
  sql_big_selects: 1,
  sql_log_off: 1,
  sql_mode: 'STRICT_TRANS_TABLES,NO_ENGINE_SUBSTITUTION',
  sql_require_primary_key: 0,
  transaction_isolation: 'REPEATABLE-READ',
  transaction_read_only: 0,
  // A session that is kept may be idle between two measurements.
  wait_timeout: 28_800,
}
const BEGIN_SESSION = `SET ${Object.entries(SESSION_SETTINGS)
  .map(([name, value]) => `SESSION ${name} = ${typeof value === 'number' ? value : literal(value)}`)
  .join(', ')}`

const NOT_LISTENING = ['ECONNREFUSED', 'ENOENT', 'ECONNRESET', 'EPIPE']
/** ER_SERVER_SHUTDOWN, ER_SERVER_OFFLINE_MODE */
const NOT_ACCEPTING = [1053, 3032]

/** Whether the server does not accept sessions, as opposed to refusing a statement. */
export const isNotAccepting = (error: unknown): boolean =>
  error instanceof MysqlError
    ? NOT_ACCEPTING.includes(error.number)
    : NOT_LISTENING.includes((error as NodeJS.ErrnoException | undefined)?.code ?? '')

interface Reply<T> {
  push(packet: Buffer): Progress<T>
}

/** One connection, with one statement at a time. */
class Connection {
  readonly #socket: Socket
  readonly #reader = new PacketReader()
  #onPacket: (packet: Buffer) => void = () => {}
  #onBroken: (error: Error) => void = () => {}
  #broken: Error | undefined
  #isPrepared = false

  constructor(path: string) {
    this.#socket = new ConfinedSocket().connect(path)
    this.#socket.on('error', (error) => this.destroy(error))
    this.#socket.on('close', () =>
      this.destroy(Object.assign(new Error('the server ended the session'), { code: 'ECONNRESET' })),
    )
    this.#socket.on('data', (bytes) => {
      try {
        for (const packet of this.#reader.push(bytes as Buffer)) this.#onPacket(packet)
      } catch (error) {
        this.destroy(error as Error)
      }
    })
  }

  destroy(error: Error): void {
    this.#broken ??= error
    this.#onBroken(this.#broken)
    this.#socket.destroy()
  }

  #exchange<T>(reply: Reply<T>, request?: Buffer): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.#broken !== undefined) return reject(this.#broken)
      this.#onBroken = reject
      this.#onPacket = (packet) => {
        try {
          const progress = reply.push(packet)
          if (progress.done) resolve(progress.value)
          else if (progress.send !== undefined) this.#socket.write(progress.send)
        } catch (error) {
          reject(error)
        }
      }
      if (request !== undefined) this.#socket.write(request)
    })
  }

  login(): Promise<undefined> {
    return this.#exchange(new LoginReply(ADMINISTRATOR))
  }

  async query(statement: string): Promise<readonly Row[]> {
    // Most sessions only check that the server accepts them.
    if (!this.#isPrepared) await this.#exchange(new QueryReply(), queryPacket(BEGIN_SESSION))
    this.#isPrepared = true
    return this.#exchange(new QueryReply(), queryPacket(statement))
  }

  close(): void {
    this.#onBroken = () => {}
    this.#socket.destroySoon()
  }
}

/** Breaks the connection unless `work` is done in time. @throws EngineError `TimedOut` */
async function inTime<T>(connection: Connection, deadlineMs: number, work: () => Promise<T>): Promise<T> {
  const late = new EngineError('TimedOut', `no answer within ${deadlineMs} ms`)
  const deadline = setTimeout(() => connection.destroy(late), deadlineMs)
  try {
    return await work()
  } finally {
    clearTimeout(deadline)
  }
}

/** Uses a new session, so that it does not wait for another statement. */
export async function withSession<T>(
  runFolder: string,
  deadlineMs: number,
  use: (query: Query) => Promise<T>,
): Promise<T> {
  const connection = new Connection(socketFile(runFolder))
  try {
    return await inTime(connection, deadlineMs, async () => {
      await connection.login()
      return use((statement) => connection.query(statement))
    })
  } finally {
    connection.close()
  }
}

/** A session for a statement that is repeated; a new one after each failure. */
export class KeptSession {
  readonly #runFolder: string
  #connection: Connection | undefined

  constructor(runFolder: string) {
    this.#runFolder = runFolder
  }

  /** One statement at a time. */
  async query(statement: string, deadlineMs: number): Promise<readonly Row[]> {
    const isNew = this.#connection === undefined
    this.#connection ??= new Connection(socketFile(this.#runFolder))
    const connection = this.#connection
    try {
      return await inTime(connection, deadlineMs, async () => {
        if (isNew) await connection.login()
        return connection.query(statement)
      })
    } catch (error) {
      this.close()
      throw error
    }
  }

  close(): void {
    this.#connection?.close()
    this.#connection = undefined
  }
}
