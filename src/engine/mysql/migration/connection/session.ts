/** A session of a migration, with its source or its target. */
import { addAbortListener } from 'node:events'
import type { Socket } from 'node:net'
import { messageOf } from '../../../../system/user-error.ts'
import { EngineError } from '../../../interface/engine-error.ts'
import { RowChunks } from '../../../tables/row-chunks.ts'
import { Connection } from '../../sql/connection.ts'
import { identifier, literal } from '../../sql/quoting.ts'
import { QueryReply, type RowFilter } from '../../wire/exchange.ts'
import { longQueryPackets, MysqlError, PAYLOAD_BYTES_MAX, PacketReader, type Row } from '../../wire/messages.ts'

/** The limit for results that are kept in memory. A million columns take less than half of it. */
const RESULT_BYTES_MAX = 256 << 20
/** The memory of a row besides its values. */
const ROW_OVERHEAD_BYTES = 64

/** Too many connections, a shutdown, a killed statement, offline mode and an idle timeout. */
const TRANSIENT_ERRORS = [1040, 1053, 1317, 3032, 4031]
/** Missing privileges for a database, a statement, a table, a column and an operation. */
const DENIALS = [1044, 1045, 1142, 1143, 1227]

export const hasNumber = (error: unknown, ...numbers: readonly number[]): error is MysqlError =>
  error instanceof MysqlError && numbers.includes(error.number)

/** Resolves with undefined instead of failing with one of these errors. */
export const unlessError = <T>(numbers: readonly number[], work: Promise<T>): Promise<T | undefined> =>
  work.catch((error: unknown) => (hasNumber(error, ...numbers) ? undefined : Promise.reject(error)))

export const unlessDenied = <T>(work: Promise<T>): Promise<T | undefined> => unlessError(DENIALS, work)

/** Adds the subject to the error of a refused statement. */
export const explaining = <T>(subject: string, work: Promise<T>): Promise<T> =>
  work.catch((cause: unknown) => {
    if (!(cause instanceof MysqlError)) throw cause
    throw new EngineError('OperationFailed', `${subject}: ${cause.message}`, { cause })
  })

/** Turns all but a refusal by the server into an `EngineError`. */
export function connectionError(peer: string, cause: unknown): unknown {
  if (cause instanceof EngineError) return cause
  if (cause instanceof MysqlError && !TRANSIENT_ERRORS.includes(cause.number)) return cause
  if (cause instanceof RangeError)
    return new EngineError('OperationFailed', `${peer} has sent an invalid response: ${cause.message}`, { cause })
  return new EngineError('Unreachable', `the connection to ${peer} has failed: ${messageOf(cause)}`, { cause })
}

export class Session implements Disposable {
  /** The server's version: `5.7.44-log` */
  readonly version: string
  readonly #peer: string
  readonly #socket: Socket
  readonly #connection: Connection
  readonly #abortListener: Disposable

  /** @param socket after the login @param peer names the server in errors */
  constructor(socket: Socket, version: string, peer: string, signal: AbortSignal) {
    this.version = version
    this.#peer = peer
    this.#socket = socket
    this.#connection = new Connection(socket, new PacketReader({ joinsPackets: true, bytesMax: PAYLOAD_BYTES_MAX }))
    this.#abortListener = addAbortListener(signal, () => this.#connection.destroy(signal.reason))
    socket.resume()
  }

  /** The version as in executable comments: 50744 */
  get release(): number {
    return releaseNumber(this.version)
  }

  get isEncrypted(): boolean {
    return 'encrypted' in this.#socket
  }

  async #exchange(statement: string | Buffer, filter: RowFilter): Promise<readonly Row[]> {
    const bytes = typeof statement === 'string' ? Buffer.from(statement) : statement
    try {
      return await this.#connection.exchange(new QueryReply(filter), longQueryPackets(bytes))
    } catch (error) {
      if (!(error instanceof MysqlError)) this.#socket.destroy()
      throw connectionError(this.#peer, error)
    }
  }

  readonly query = (statement: string): Promise<readonly Row[]> => {
    let bytes = 0
    return this.#exchange(statement, (row) => {
      bytes += row.length + ROW_OVERHEAD_BYTES
      if (bytes > RESULT_BYTES_MAX) throw new RangeError('the result is too large')
      return row
    })
  }

  /** Runs a statement without keeping its rows. */
  async run(statement: string | Buffer, onRow?: (row: Buffer) => void): Promise<void> {
    await this.#exchange(statement, (row) => void onRow?.(row))
  }

  /** Returns the value of an expression; empty for NULL. */
  async value(expression: string): Promise<string> {
    return (await this.query(`SELECT (${expression}) AS value`))[0]?.value ?? ''
  }

  /** Converts a text to one of MySQL's character sets. */
  async encode(text: string, characterSet: string): Promise<Buffer> {
    return Buffer.from(await this.value(`HEX(CONVERT(${literal(text)} USING ${identifier(characterSet)}))`), 'hex')
  }

  /** Returns converted rows in chunks, and reads no faster than they are taken. */
  stream(statement: string, convert: (row: Buffer) => Buffer): RowChunks {
    const chunks = new RowChunks(this.#socket)
    this.run(statement, (row) => chunks.push(convert(row))).then(
      () => chunks.end(),
      (error: Error) => chunks.fail(error),
    )
    return chunks
  }

  [Symbol.dispose](): void {
    this.#abortListener[Symbol.dispose]()
    this.#connection.quit()
  }
}

export function releaseNumber(version: string): number {
  const [major = 0, minor = 0, patch = 0] = version.split('.', 3).map((part) => Number.parseInt(part, 10) || 0)
  return major * 10_000 + minor * 100 + patch
}
