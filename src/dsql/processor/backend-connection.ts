/**
 * A connection of the commit path to its PostgreSQL. Requests are pipelined, values are text, and a replication connection
 * can switch to a stream. Hot path: every commit makes several requests.
 */
import { ConfinedSocket } from '../../ipc/confined-socket.ts'
import { FrameReader } from '../../ipc/frames.ts'
import type { SqlConnection } from '../interface/catalog-hooks.ts'
import { BackendError, DsqlError } from '../interface/dsql-error.ts'
import type { PostgresAddress } from '../interface/server-options.ts'
import type { TextRow } from '../interface/transaction.ts'
import { MessageReader, MessageWriter } from './wire-message.ts'

export interface Statement {
  readonly sql: string
  readonly parameters: TextRow
}

interface Pending {
  readonly rows: TextRow[]
  /** The number of rows that each statement has changed. */
  readonly counts: number[]
  error?: BackendError
  readonly resolve: (pending: Pending) => void
  readonly reject: (error: Error) => void
}

const PROTOCOL_3 = 196_608
/** Each prepared statement keeps a plan of some KiB in the backend. */
const STATEMENTS_MAX = 1000

function readFields(reader: MessageReader): Record<string, string> {
  const fields: Record<string, string> = {}
  for (let field = reader.text(); field !== ''; field = reader.text()) fields[field.charAt(0)] = field.slice(1)
  return fields
}

export class BackendConnection implements SqlConnection {
  pid = 0
  /** Receives the fields of each notice, by their letter. */
  onNotice: ((fields: Record<string, string>) => void) | undefined
  readonly #socket = new ConfinedSocket()
  readonly #pending: Pending[] = []
  /** The names of prepared statements by their text. */
  readonly #statements = new Map<string, string>()
  readonly #onEnded: (error: Error) => void
  #statementCount = 0
  #onCopyData: ((data: Buffer) => void) | undefined
  #failure: Error | undefined

  private constructor(socketPath: string, onEnded: (error: Error) => void) {
    this.#onEnded = onEnded
    const frames = new FrameReader(5, (start) => 1 + start.readUInt32BE(1))
    const lost = (cause?: Error): void =>
      this.#fail(
        new DsqlError('Unavailable', `the connection to PostgreSQL has ended${cause ? `: ${cause.message}` : ''}`),
      )
    this.#socket
      .connect(socketPath)
      .on('error', lost)
      .on('close', () => lost())
    this.#socket.on('data', (chunk: Buffer) => {
      try {
        for (const frame of frames.push(chunk)) this.#receive(frame)
      } catch (error) {
        this.#fail(error as Error)
      }
    })
  }

  /**
   * @param settings the parameters of the start-up message, which take precedence over those of roles and databases
   * @param onEnded called when the connection ends other than by `close`
   */
  static async open(
    { socketPath, superuser, database }: PostgresAddress,
    settings: Readonly<Record<string, string>>,
    onEnded: (error: Error) => void,
  ): Promise<BackendConnection> {
    const connection = new BackendConnection(socketPath, onEnded)
    const startUp = new MessageWriter().begin('').int32(PROTOCOL_3)
    for (const [name, value] of Object.entries({ user: superuser, database, ...settings }))
      startUp.text(name).text(value)
    await connection.#request(startUp.text(''))
    return connection
  }

  async query(sql: string, parameters?: TextRow): Promise<readonly TextRow[]> {
    const writer = new MessageWriter()
    if (parameters === undefined) writer.begin('Q').text(sql)
    else writer.parse('', sql).execute('', parameters).begin('S')
    return (await this.#request(writer)).rows
  }

  /** Runs prepared statements in one round trip, up to the first error. @returns the rows that each has changed */
  async run(statements: readonly Statement[]): Promise<readonly number[]> {
    if (this.#statements.size > STATEMENTS_MAX) this.forgetStatements()
    const writer = new MessageWriter()
    for (const { sql, parameters } of statements) {
      let name = this.#statements.get(sql)
      if (name === undefined) {
        name = `s${++this.#statementCount}`
        this.#statements.set(sql, name)
        writer.parse(name, sql)
      }
      writer.execute(name, parameters)
    }
    try {
      return (await this.#request(writer.begin('S'))).counts
    } catch (error) {
      // PostgreSQL has skipped the statements behind the error, and has not prepared them.
      this.forgetStatements()
      throw error
    }
  }

  /** Closes the prepared statements, whose parameters keep their types when tables change. */
  forgetStatements(): void {
    const writer = new MessageWriter()
    for (const name of this.#statements.values()) writer.begin('C').text(`S${name}`)
    this.#statements.clear()
    this.#request(writer.begin('S')).catch(() => {})
  }

  /** Runs a replication command, and resolves when its stream has begun. An error of `onData` ends the connection. */
  async stream(command: string, onData: (data: Buffer) => void): Promise<void> {
    this.#onCopyData = onData
    await this.query(command)
  }

  sendCopyData(data: Uint8Array): void {
    if (this.#failure === undefined) this.#socket.write(new MessageWriter().begin('d').bytes(data).finish())
  }

  close(): void {
    if (this.#failure !== undefined) return
    this.#rejectAll(new DsqlError('Unavailable', 'the server is stopping'))
    this.#socket.end(new MessageWriter().begin('X').finish(), () => this.#socket.destroy())
  }

  #request(writer: MessageWriter): Promise<Pending> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure)
    // The requests of one turn share a system call, and wake the backend once.
    if (this.#socket.writableCorked === 0) {
      this.#socket.cork()
      process.nextTick(() => this.#socket.uncork())
    }
    this.#socket.write(writer.finish())
    return new Promise((resolve, reject) => this.#pending.push({ rows: [], counts: [], resolve, reject }))
  }

  #rejectAll(error: Error): void {
    this.#failure = error
    for (const pending of this.#pending.splice(0)) pending.reject(error)
  }

  #fail(error: Error): void {
    if (this.#failure !== undefined) return
    this.#rejectAll(error)
    this.#socket.destroy()
    this.#onEnded(error)
  }

  #receive(frame: Buffer): void {
    if (this.#failure !== undefined) return
    const reader = new MessageReader(frame, 5)
    const pending = this.#pending[0]
    switch (String.fromCharCode(frame[0] as number)) {
      case 'd':
        this.#onCopyData?.(frame.subarray(5))
        break
      case 'D':
        pending?.rows.push(Array.from({ length: reader.int16() }, () => reader.value()))
        break
      case 'C':
        pending?.counts.push(Number(/\d*$/.exec(reader.text())?.[0]))
        break
      case 'E': {
        const fields = readFields(reader)
        if (pending === undefined || fields.V !== 'ERROR') throw new BackendError(fields)
        pending.error ??= new BackendError(fields)
        break
      }
      case 'R':
        if (reader.int32() !== 0) throw new DsqlError('Broken', 'PostgreSQL must trust connections on its socket')
        break
      case 'N':
        this.onNotice?.(readFields(reader))
        break
      case 'K':
        this.pid = reader.int32()
        break
      case 'W':
      case 'Z':
        this.#pending.shift()
        if (pending?.error !== undefined) pending.reject(pending.error)
        else pending?.resolve(pending)
        break
    }
  }
}
