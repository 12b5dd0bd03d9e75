/** Commands that a hook runs in the session of a client, which does not see their responses. */
import type { CommandHandler, SendCommand } from '../../interface/wire-protocol.ts'
import { ResponseTracker } from '../wire/exchange.ts'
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
import type { Column } from './statements/s3-statement.ts'

/** Types of MySQL's protocol that are numbers: DECIMAL to DOUBLE, LONGLONG, INT24, YEAR, NEWDECIMAL. */
const NUMBER_TYPES = [0, 1, 2, 3, 4, 5, 8, 9, 13, 246]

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

  /** Returns the columns of a query without running it, or the payload of the server's error. */
  async columns(query: string): Promise<readonly Column[] | Buffer> {
    const parts: Buffer[] = []
    const last = await this.#send(preparePacket(Buffer.from(query, 'latin1')), (part) => {
      parts.push(Buffer.from(part))
      return Buffer.alloc(0)
    })
    if (payloadOf(last)[0] === ERROR) return payloadOf(last)
    const responses = new ResponseTracker(this.#capabilities).expect('prepared')
    const payloads = new PacketReader().push(Buffer.concat([...parts, last]))
    const definitions = payloads.filter((payload) => responses.take(payload) === 'column')
    await this.#send(closeStatementPacket(responses.statementId))
    return definitions
      .map((definition) => readColumn(definition, 'latin1'))
      .map(({ name, type }) => ({ name, isNumber: NUMBER_TYPES.includes(type) }))
  }
}

/** Returns a handler that responds with one packet. @param respond returns its payload */
export const respondWith =
  (capabilities: number, respond: (session: SessionCommands) => Buffer | Promise<Buffer>): CommandHandler =>
  async (_, send) =>
    packet(1, await respond(new SessionCommands(send, capabilities)))
