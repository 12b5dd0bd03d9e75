/** The plugin `caching_sha2_password`, as client and as server. */
import { createHash, randomInt, timingSafeEqual } from 'node:crypto'
import type { Duplex } from 'node:stream'
import { authResponseOf, DEFAULT_PLUGIN, encodeLogin, rewriteLogin, SCRAMBLE_BYTES } from './handshake.ts'
import {
  ERROR,
  errorIn,
  MysqlError,
  OK,
  OK_PAYLOAD,
  type Progress,
  packet,
  type ReceivedPacket,
  type Reply,
  readPacket,
} from './messages.ts'

const MORE_DATA = 0x01
/** The server has recognised the scrambled password; or it needs the password itself, as it has not seen it since its start. */
const [FAST_AUTH_SUCCESS, PERFORM_FULL_AUTH] = [0x03, 0x04]

/** Asks the client for the password itself, which TLS protects. */
export const AUTH_SWITCH_REQUEST = Buffer.from('\xfemysql_clear_password\0', 'latin1')

/** The payloads with which a server accepts a scrambled password. */
export const LOGGED_IN: readonly Buffer[] = [Buffer.of(MORE_DATA, FAST_AUTH_SUCCESS), OK_PAYLOAD]

/** Returns printable random bytes, as clients may take a zero for the end. */
export const newScramble = (): Buffer =>
  Buffer.from(Array.from({ length: SCRAMBLE_BYTES }, () => randomInt(0x25, 0x7f)))

const sha256 = (...parts: readonly Buffer[]): Buffer => createHash('sha256').update(Buffer.concat(parts)).digest()

function scramblePassword(password: string, scramble: Buffer): Buffer {
  const once = sha256(Buffer.from(password))
  const mask = sha256(sha256(once), scramble)
  return once.map((byte, i) => byte ^ mask[i]!) as Buffer
}

export function hasPassword(login: Buffer, password: string, scramble: Buffer): boolean {
  const [response, expected] = [authResponseOf(login), scramblePassword(password, scramble)]
  return response.length === expected.length && timingSafeEqual(response, expected)
}

/** Returns the same login with another password. */
export const withPassword = (login: Buffer, password: string, scramble: Buffer): Buffer =>
  rewriteLogin(login, DEFAULT_PLUGIN, scramblePassword(password, scramble))

/**
 * Sends a client's login with another password. The connection must have TLS.
 * @returns the server's OK or error @throws Error if the server asks for another plugin
 */
export async function logInWith(
  server: Duplex,
  login: ReceivedPacket,
  password: string,
  scramble: Buffer,
): Promise<Buffer> {
  server.write(packet(login.sequence, withPassword(login.payload, password, scramble)))
  for (;;) {
    const { sequence, payload } = await readPacket(server)
    if (payload[0] === OK || payload[0] === ERROR) return payload
    const request = payload[0] === MORE_DATA ? payload[1] : undefined
    if (request === PERFORM_FULL_AUTH) server.write(packet(sequence + 1, Buffer.from(`${password}\0`)))
    else if (request !== FAST_AUTH_SUCCESS) throw new Error('the server asks for another kind of login')
  }
}

/** A login without a password. */
export class LoginReply implements Reply<undefined> {
  readonly #user: string
  #isGreeted = false

  constructor(user: string) {
    this.#user = user
  }

  push(payload: Buffer): Progress<undefined> {
    if (payload[0] === ERROR) throw errorIn(payload)
    if (!this.#isGreeted) {
      this.#isGreeted = true
      return { done: false, send: packet(1, encodeLogin(this.#user)) }
    }
    // Only a server whose account has a password asks for more.
    if (payload[0] !== OK) throw new MysqlError(0, `${this.#user} has a password`)
    return { done: true, value: undefined }
  }
}
