/** A client of MySQL that logs in with a password over TLS, as applications do. Its statements are texts. */
import { randomBytes } from 'node:crypto'
import { createConnection } from 'node:net'
import { connect as startTls } from 'node:tls'
import { Connection } from '../../../src/engine/mysql/sql/connection.ts'
import {
  ERROR,
  errorIn,
  MysqlError,
  PACKET_BYTES_MAX,
  type Progress,
  packet,
  type Reply,
  type Row,
} from '../../../src/engine/mysql/wire/messages.ts'

export interface MysqlLogin {
  readonly host: string
  readonly port: number
  readonly user: string
  readonly password: string
  /** The certificate of the authority, and the name that the server's certificate must have. */
  readonly ca: string
  readonly serverName: string
  readonly connectMsMax: number
  /** The timeout of each statement. */
  readonly answerMsMax: number
}

/** Capabilities: CLIENT_LONG_PASSWORD, PROTOCOL_41, SSL, TRANSACTIONS, SECURE_CONNECTION, PLUGIN_AUTH, DEPRECATE_EOF. */
const CAPABILITIES = 0x1 | 0x200 | 0x800 | 0x2000 | 0x8000 | 0x8_0000 | 0x100_0000
/** utf8mb4_general_ci */
const CHARACTER_SET = 45
const SCRAMBLE_BYTES = 32
const OK = 0x00
/** The server does not know the scramble, and asks for the password itself. */
const [MORE_DATA, SEND_PASSWORD] = [0x01, 0x04]

/** All of a request for TLS, and the beginning of a login. */
function loginHead(): Buffer {
  const head = Buffer.alloc(32)
  head.writeUInt32LE(CAPABILITIES, 0)
  head.writeUInt32LE(PACKET_BYTES_MAX, 4)
  head[8] = CHARACTER_SET
  return head
}

function loginPacket(user: string): Buffer {
  const answer = [Buffer.of(SCRAMBLE_BYTES), randomBytes(SCRAMBLE_BYTES)]
  return packet(
    2,
    Buffer.concat([loginHead(), Buffer.from(`${user}\0`), ...answer, Buffer.from('caching_sha2_password\0')]),
  )
}

/** Without a valid scramble, the server asks for the password, which TLS protects. */
class PasswordReply implements Reply<undefined> {
  readonly #password: string

  constructor(password: string) {
    this.#password = password
  }

  push(bytes: Buffer): Progress<undefined> {
    if (bytes[0] === ERROR) throw errorIn(bytes)
    if (bytes[0] === OK) return { done: true, value: undefined }
    if (bytes[0] === MORE_DATA && bytes[1] === SEND_PASSWORD)
      return { done: false, send: packet(4, Buffer.from(`${this.#password}\0`)) }
    throw new MysqlError(0, `unexpected answer ${bytes[0]} to a login`)
  }
}

const greeting: Reply<undefined> = {
  push(bytes) {
    if (bytes[0] === ERROR) throw errorIn(bytes)
    return { done: true, value: undefined }
  },
}

export class MysqlClient {
  readonly #connection: Connection
  readonly #answerMsMax: number

  private constructor(connection: Connection, answerMsMax: number) {
    this.#connection = connection
    this.#answerMsMax = answerMsMax
  }

  static async connect(login: MysqlLogin): Promise<MysqlClient> {
    const socket = createConnection(login.port, login.host)
    let connection = new Connection(socket)
    const late = setTimeout(() => connection.destroy(new Error('the login took too long')), login.connectMsMax)
    try {
      await connection.exchange(greeting)
      socket.write(packet(1, loginHead()))
      socket.removeAllListeners('data')
      connection = new Connection(startTls({ socket, ca: login.ca, servername: login.serverName }))
      await connection.exchange(new PasswordReply(login.password), loginPacket(login.user))
      return new MysqlClient(connection, login.answerMsMax)
    } catch (error) {
      connection.destroy(error as Error)
      throw error
    } finally {
      clearTimeout(late)
    }
  }

  /** One statement at a time. */
  query(statement: string): Promise<readonly Row[]> {
    return this.#connection.within(this.#answerMsMax, () => this.#connection.query(statement))
  }

  /** Closes the socket without a message to the server, which may not respond. */
  drop(): void {
    this.#connection.destroy(new Error('the connection was dropped'))
  }
}
