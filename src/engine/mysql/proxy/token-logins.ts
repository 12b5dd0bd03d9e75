/** Finds which users log in with tokens of IAM, and logs such a user in to the server. */
import { randomBytes } from 'node:crypto'
import type { Duplex } from 'node:stream'
import type { SecureContext } from 'node:tls'
import { checkToken, type LoginServer } from '../../logins/token-check.ts'
import { tokenAuthentication, tokenUsers } from '../accounts/token-users.ts'
import { packet } from '../sql/packets.ts'
import type { Query } from '../sql/session.ts'
import { ERROR, errorPacket, OK } from './client-protocol.ts'
import { acceptsQuestions, TOKEN_QUESTION, userOf, withPassword } from './login-packet.ts'
import { type ReceivedPacket, readPacket } from './packet-stream.ts'

export interface TokenLoginOptions {
  readonly server: LoginServer
  /** Verifies the certificate of that server. */
  readonly authority: SecureContext
  /** The password of all accounts that log in with tokens. */
  readonly password: string
  readonly asAdministrator: <T>(use: (query: Query) => Promise<T>) => Promise<T>
}

/** How long the names of users are used, as many clients may connect at once. */
const USERS_MS_MAX = 1000
const ACCESS_DENIED = 1045
/** The server asks for the password, as it has not seen it since its start; or it has recognised it. */
const [MORE_DATA, SEND_PASSWORD, RECOGNISED] = [0x01, 0x04, 0x03]

export class TokenLogins {
  readonly #options: TokenLoginOptions
  #users: { readonly atMs: number; readonly names: Promise<ReadonlySet<string>> } | undefined

  constructor(options: TokenLoginOptions) {
    this.#options = options
  }

  /** @throws Error when the server does not answer */
  async concerns(login: Buffer): Promise<boolean> {
    const nowMs = performance.now()
    if (this.#users === undefined || nowMs - this.#users.atMs > USERS_MS_MAX)
      this.#users = { atMs: nowMs, names: this.#options.asAdministrator(tokenUsers) }
    const { names } = this.#users
    names.catch(() => {
      this.#users = undefined
    })
    return (await names).has(userOf(login))
  }

  /** @returns what accounts that log in with tokens are identified with */
  async authentication(): Promise<string | undefined> {
    this.#users = undefined
    return this.#options.asAdministrator(tokenAuthentication)
  }

  /**
   * Asks the client for a token. With a wrong one, the login fails at the server, which logs it.
   * @param connect opens the connection to the server
   * @returns the connection when the client is logged in; undefined: the client has got an error
   */
  async logIn(
    client: Duplex,
    { sequence, payload: login }: ReceivedPacket,
    scramble: Uint8Array,
    connect: () => Duplex,
  ): Promise<Duplex | undefined> {
    const user = userOf(login)
    if (!acceptsQuestions(login)) {
      const problem = errorPacket(
        ACCESS_DENIED,
        '28000',
        `Access denied for user '${user}': the client cannot send a token`,
      )
      client.end(packet(sequence + 1, problem))
      return undefined
    }
    client.write(packet(sequence + 1, TOKEN_QUESTION))
    const reply = await readPacket(client)
    const token = reply.payload.toString('utf8').replace(/\0$/, '')
    const { server: loginServer, authority, password } = this.#options
    const isValid = token !== '' && (await checkToken(loginServer, authority, user, token))?.isValid === true
    const server = connect()
    const used = isValid ? password : randomBytes(32).toString('hex')
    server.write(packet(sequence, withPassword(login, used, scramble)))
    const result = await readResult(server, used)
    const last = packet((reply.sequence + 1) & 0xff, result)
    if (result[0] === OK) {
      client.write(last)
      return server
    }
    client.end(last)
    return undefined
  }
}

/** @returns the packet that ends the login @throws Error for an unknown question */
async function readResult(server: Duplex, password: string): Promise<Buffer> {
  for (;;) {
    const { sequence, payload } = await readPacket(server)
    if (payload[0] === OK || payload[0] === ERROR) return payload
    if (payload[0] !== MORE_DATA || ![SEND_PASSWORD, RECOGNISED].includes(payload[1] ?? 0))
      throw new Error('the server asks for another kind of login')
    if (payload[1] === SEND_PASSWORD) server.write(packet(sequence + 1, Buffer.from(`${password}\0`)))
  }
}
