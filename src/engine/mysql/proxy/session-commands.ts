/** Commands that the proxy runs in the session of a client, between two commands of the client. */
import { errorIn, type MysqlError, PacketReader, packet } from '../sql/packets.ts'
import { CAPABILITY, COMMAND, ERROR, OK } from './client-protocol.ts'
import type { Column } from './statements/s3-statement.ts'

/** Types of MySQL's protocol that are numbers: DECIMAL to DOUBLE, LONGLONG, INT24, YEAR, NEWDECIMAL. */
const NUMBER_TYPES = [0, 1, 2, 3, 4, 5, 8, 9, 13, 246]
/** The type is 7 bytes into the fixed part at the end of a column's definition, which has 13 bytes with its length. */
const FIXED_BYTES = 13
const TYPE_OFFSET = 7

/** Each text has its length before it, which is at most 2 bytes long for names. */
function readText(bytes: Buffer, at: number): { readonly text: string; readonly end: number } {
  const isLong = bytes[at] === 0xfc
  const start = at + (isLong ? 3 : 1)
  const end = start + (isLong ? bytes.readUInt16LE(at + 1) : bytes[at]!)
  return { text: bytes.toString('latin1', start, end), end }
}

function readColumn(definition: Buffer): Column {
  let at = 0
  // Catalog, schema, table, original table.
  for (let i = 0; i < 4; i++) at = readText(definition, at).end
  const { text: name } = readText(definition, at)
  return { name, isNumber: NUMBER_TYPES.includes(definition[definition.length - FIXED_BYTES + TYPE_OFFSET]!) }
}

/** The server's answer to a command that returns no rows. */
export type Answer =
  | { readonly error: MysqlError; readonly packet: Buffer }
  | { readonly error?: undefined; readonly packet: Buffer }

export class SessionCommands {
  readonly #send: (bytes: Buffer) => void
  readonly #capabilities: number
  #packets: PacketReader = new PacketReader()
  #onPacket: ((packet: Buffer) => void) | undefined
  #onEnd: (error: Error) => void = () => {}

  /** @param capabilities that client and server have */
  constructor(send: (bytes: Buffer) => void, capabilities: number) {
    this.#send = send
    this.#capabilities = capabilities
  }

  /** Whether the next bytes of the server are for `receive`. */
  get isWaiting(): boolean {
    return this.#onPacket !== undefined
  }

  receive(bytes: Buffer): void {
    for (const each of this.#packets.push(bytes)) this.#onPacket?.(each)
  }

  /** Ends the current command when the session is gone. */
  end(error: Error): void {
    this.#onEnd(error)
  }

  /** @param take gets packets until it returns a result */
  #exchange<T>(payload: Buffer, take: (packet: Buffer) => T | undefined): Promise<T> {
    this.#packets = new PacketReader()
    return new Promise<T>((resolve, reject) => {
      this.#onEnd = reject
      this.#onPacket = (each) => {
        try {
          const result = take(each)
          if (result === undefined) return
          this.#onPacket = undefined
          resolve(result)
        } catch (error) {
          this.#onPacket = undefined
          reject(error)
        }
      }
      this.#send(packet(0, payload))
    })
  }

  /** @param statement as bytes (`latin1`) */
  run(statement: string): Promise<Answer> {
    // No attributes, in one set.
    const attributes = this.#capabilities & CAPABILITY.queryAttributes ? [0, 1] : []
    const payload = Buffer.concat([Buffer.of(COMMAND.query, ...attributes), Buffer.from(statement, 'latin1')])
    return this.#exchange(payload, (answer) => {
      if (answer[0] === ERROR) return { error: errorIn(answer), packet: answer }
      if (answer[0] !== OK) throw new Error('the server returns rows for a statement that has none')
      return { packet: answer }
    })
  }

  /** The columns of a query, which is not run. @returns the server's error if it is wrong */
  async columns(query: string): Promise<readonly Column[] | Buffer> {
    const columns: Column[] = []
    let statement = 0
    /** Definitions of parameters and of columns, each followed by an EOF unless both sides go without it. */
    let left: ('parameter' | 'column' | 'end')[] | undefined
    const result = await this.#exchange<Buffer | true>(
      Buffer.concat([Buffer.of(COMMAND.prepare), Buffer.from(query, 'latin1')]),
      (answer) => {
        if (left === undefined) {
          if (answer[0] === ERROR) return answer
          statement = answer.readUInt32LE(1)
          const end = this.#capabilities & CAPABILITY.deprecateEof ? [] : ['end' as const]
          const group = (kind: 'parameter' | 'column', count: number) =>
            count === 0 ? [] : [...Array.from({ length: count }, () => kind), ...end]
          left = [...group('parameter', answer.readUInt16LE(7)), ...group('column', answer.readUInt16LE(5))]
        } else if (left.shift() === 'column') columns.push(readColumn(answer))
        return left.length === 0 ? true : undefined
      },
    )
    if (result !== true) return result
    const close = Buffer.alloc(5)
    close[0] = COMMAND.closeStatement
    close.writeUInt32LE(statement, 1)
    this.#send(packet(0, close))
    return columns
  }
}
