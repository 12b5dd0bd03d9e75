/** Commands that a hook runs in the session of a client, which does not see their responses. */
import type { CommandHandler, SendCommand } from '../../interface/wire-protocol.ts'
import { type ResponseKind, ResponseTracker } from '../wire/exchange.ts'
import type { Quoting } from '../wire/lexer.ts'
import {
  closeStatementPacket,
  ERROR,
  errorIn,
  type MysqlError,
  PacketReader,
  packet,
  payloadOf,
  preparePacket,
  queryPacket,
  readColumn,
} from '../wire/messages.ts'
import type { ResultSet } from '../wire/result-set.ts'
import { statementIdOf, warningCountOf } from '../wire/statement-commands.ts'
import type { Column } from './statements/s3-statement.ts'

/** Types of MySQL's protocol that are numbers: DECIMAL to DOUBLE, LONGLONG, INT24, YEAR, NEWDECIMAL. */
const NUMBER_TYPES = [0, 1, 2, 3, 4, 5, 8, 9, 13, 246]
/** Hooks collect plans, definitions and single rows, which are far smaller. */
const COLLECTED_BYTES_MAX = 16 << 20

/** The server's response to a statement that returns no rows. */
export interface Response {
  readonly error: MysqlError | undefined
  readonly payload: Buffer
}

export class SessionCommands {
  readonly #send: SendCommand
  readonly #capabilities: number

  constructor(send: SendCommand, capabilities: number) {
    this.#send = send
    this.#capabilities = capabilities
  }

  /** @param statement as bytes (`latin1`) */
  async run(statement: string): Promise<Response> {
    const last = await this.#send(queryPacket(Buffer.from(statement, 'latin1'), this.#capabilities), (part) => {
      if (part.length > 0) throw new Error('the server returns rows for a statement that has none')
      return part
    })
    return { error: errorIn(payloadOf(last)), payload: payloadOf(last) }
  }

  /** Sends a command whose response has one result or none. */
  async collect(command: Buffer, kind: ResponseKind = 'results'): Promise<ResultSet & { readonly first: Buffer }> {
    const chunks: Buffer[] = []
    let bytes = 0
    const last = await this.#send(command, (chunk) => {
      bytes += chunk.length
      if (bytes <= COLLECTED_BYTES_MAX) chunks.push(Buffer.from(chunk))
      return Buffer.alloc(0)
    })
    if (bytes > COLLECTED_BYTES_MAX) throw new RangeError('the response is too long')
    const responses = new ResponseTracker(this.#capabilities).expect(kind)
    const payloads = new PacketReader().push(Buffer.concat([...chunks, last]))
    const { column = [], row = [] } = Object.groupBy(payloads, (payload) => responses.take(payload))
    return { first: packet(1, payloads[0]!), columns: column, rows: row, last }
  }

  /**
   * Asks the parser, as the server's status flag stays wrong after a routine has set `sql_mode`.
   * @returns the quoting, or the payload of the server's error
   */
  async quoting(): Promise<Quoting | Buffer> {
    // With escapes, this is one string. Without them, a second column follows.
    const described = await this.describe(Buffer.from(String.raw`SELECT '\', 0 -- '`))
    return Buffer.isBuffer(described) ? described : { hasBackslashEscapes: described.columns.length === 1 }
  }

  /** Prepares a query and closes it. @returns its column definitions, or the payload of the server's error */
  async describe(query: Buffer): Promise<{ readonly columns: readonly Buffer[]; readonly warnings: number } | Buffer> {
    const { first, columns, last } = await this.collect(preparePacket(query), 'prepared')
    if (payloadOf(last)[0] === ERROR) return payloadOf(last)
    await this.#send(closeStatementPacket(statementIdOf(first)))
    return { columns, warnings: warningCountOf(first) }
  }

  /** Returns the columns of a query without running it, or the payload of the server's error. */
  async columns(query: string): Promise<readonly Column[] | Buffer> {
    const described = await this.describe(Buffer.from(query, 'latin1'))
    if (Buffer.isBuffer(described)) return described
    return described.columns
      .map((definition) => readColumn(definition, 'latin1'))
      .map(({ name, type }) => ({ name, isNumber: NUMBER_TYPES.includes(type) }))
  }
}

/** Returns a handler that responds with one packet. @param respond returns its payload */
export const respondWith =
  (capabilities: number, respond: (session: SessionCommands) => Buffer | Promise<Buffer>): CommandHandler =>
  async (_, send) =>
    packet(1, await respond(new SessionCommands(send, capabilities)))
