/** Opens connections to servers, always with TLS. */
import { hash, randomUUID } from 'node:crypto'
import type { Socket } from 'node:net'
import { type PoolClient, PoolError, type ServerLogin, type ServerTarget } from '../../interface/pool-protocol.ts'
import { logInWith } from '../wire/authentication.ts'
import {
  BASIC_CAPABILITIES,
  encodeLogin,
  type LoginRequest,
  readGreeting,
  readOffer,
  type ServerOffer,
  tlsRequestOf,
} from '../wire/handshake.ts'
import { CAPABILITY, ERROR, MysqlError, packet, readPacket } from '../wire/messages.ts'
import { accessDenied, ClientError, clientError } from './client-errors.ts'
import { MysqlConnection, selectBytes } from './server-connection.ts'

/** The capabilities that change commands or responses. Only clients that agree on them share connections. */
export const PASSED_CAPABILITIES =
  CAPABILITY.foundRows |
  CAPABILITY.localFiles |
  CAPABILITY.ignoreSpace |
  CAPABILITY.multiStatements |
  CAPABILITY.multiResults |
  CAPABILITY.preparedMultiResults |
  CAPABILITY.deprecateEof |
  CAPABILITY.queryAttributes
export const POOL_CAPABILITIES = BASIC_CAPABILITIES | CAPABILITY.longFlag | CAPABILITY.tls | CAPABILITY.sessionTrack

const LOGIN_CHARACTER_SETS = ['character_set_client', 'character_set_results', 'collation_connection']

/** The part of `max_connections` that stays free for verifying logins, for `KILL`, and for the instance's own sessions. */
const headroom = (connectionsMax: number): number => Math.min(8, Math.floor(connectionsMax / 4))
/** The server checks a user's limits only after it has authenticated the user. */
export const USER_LIMIT_ERRORS = [1203, 1226]
const LIMIT_ERRORS = [1040, ...USER_LIMIT_ERRORS]
/** A shutdown, no thread, and offline mode. */
const TRANSIENT_ERRORS = [1053, 1135, 3032]

export const isRefusal = (error: unknown): error is ClientError =>
  error instanceof ClientError && !LIMIT_ERRORS.includes(error.number) && !TRANSIENT_ERRORS.includes(error.number)

/** Returns the error that `ServerLogin.connect` throws. */
export function connectError(cause: unknown): unknown {
  if (!(cause instanceof ClientError) || TRANSIENT_ERRORS.includes(cause.number)) return cause
  return new PoolError(LIMIT_ERRORS.includes(cause.number) ? 'TooManyClients' : 'LoginRefused', cause.message, {
    cause,
  })
}

/**
 * `secret`: the passwords of the user's secret. `token`: the pool has verified the client's IAM token. The member `password` is the
 * one that the client has proven.
 */
export type Credential =
  | { readonly is: 'secret' | 'token'; readonly password?: string }
  | { readonly is: 'password'; readonly password: string }

/** The server wants an IAM token for a user who has given a password. */
export class TokenRequired extends ClientError {}

export interface OpenedConnection {
  readonly server: MysqlConnection
  readonly offer: ServerOffer
  /** The result of `CURRENT_USER()`. */
  readonly account: string
}

/** @throws ClientError if the server sends an error instead */
export async function receiveGreeting(socket: Socket): Promise<Buffer> {
  const { payload } = await readPacket(socket)
  if (payload[0] === ERROR) throw new ClientError(payload)
  return payload
}

/** Logs in to servers as one client's user. */
export class Connector {
  readonly client: PoolClient
  readonly request: LoginRequest
  readonly credential: Credential
  /** The passwords of the secret that a server has refused, since all were last tried. */
  #refused: readonly string[] = []

  constructor(client: PoolClient, request: LoginRequest, credential: Credential) {
    this.client = client
    this.request = request
    this.credential = credential
  }

  get passwords(): readonly string[] {
    const { credential, client, request } = this
    if (credential.is === 'password') return [credential.password]
    const passwords = client.settings.logins.secrets.find(({ user }) => user === request.user)?.passwords ?? []
    // A session follows the secret only while its client could log in again.
    return credential.password === undefined || credential.password === passwords[0] ? passwords : [credential.password]
  }

  /** @throws ClientError if the server refuses; Error if another attempt may succeed */
  async open(socket: Socket, target: ServerTarget): Promise<OpenedConnection> {
    const [password = randomUUID(), ...others] = this.passwords.filter((each) => !this.#refused.includes(each))
    try {
      return await this.#logIn(socket, target, password)
    } catch (error) {
      if (error instanceof MysqlError)
        throw clientError('UnsupportedPlugin', 'The proxy does not support the authentication plugin of this account')
      if (!(error instanceof ClientError && error.is('LoginRefused'))) throw error
      this.#refused = others.length > 0 ? [...this.#refused, password] : []
      throw others.length > 0 ? new Error('the server has refused a password of the secret') : error
    }
  }

  #token({ token }: ServerTarget): string {
    const { request, client } = this
    if (this.credential.is !== 'token') throw new TokenRequired(accessDenied(request.user, client.address).payload)
    if (token === null)
      throw accessDenied(
        request.user,
        client.address,
        'IAM users cannot reach this instance through the proxy or write forwarding',
      )
    return token
  }

  async #logIn(socket: Socket, target: ServerTarget, password: string): Promise<OpenedConnection> {
    const { user, characterSet, isChangeOfUser } = this.request
    const greeting = await receiveGreeting(socket)
    const capabilities = POOL_CAPABILITIES | (this.request.capabilities & PASSED_CAPABILITIES)
    const payload = encodeLogin(user, { capabilities, ...(characterSet < 256 && { characterSet }) })
    socket.write(packet(1, tlsRequestOf(payload)))
    const secure = target.startTls(socket).on('error', () => {})
    const result = await logInWith(secure, { sequence: 2, payload }, password, readGreeting(greeting)!.scramble, () =>
      this.#token(target),
    )
    if (result[0] === ERROR) throw new ClientError(result)
    const server = new MysqlConnection(secure, target, capabilities)
    // `COM_CHANGE_USER` has two bytes for the collation, and no `init_connect` replaces it. An unknown id is ignored, as in a login.
    if (isChangeOfUser) await server.run([`SET ${LOGIN_CHARACTER_SETS.map((name) => `${name} = ${characterSet}`)}`])
    // The greeting of a paused cluster has another id.
    const facts = await server.query(
      selectBytes(
        'CONNECTION_ID()',
        'CURRENT_USER()',
        'CURRENT_ROLE()',
        '@@max_connections',
        '@@super_read_only',
        '@@max_allowed_packet',
        'USER()',
      ),
    )
    const [id, account, roles, connectionsMax, isReadOnly, packetBytesMax, seenUser] = facts.rows()[0]!
    if (target.role === 'writer' && isReadOnly !== '0') throw new Error('the writer does not accept writes yet')
    if (target.role === 'reader' && isReadOnly === '0') throw new Error(`${target.name} is not a reader`)
    server.id = Number(id)
    server.roles = roles!
    server.user = seenUser!
    server.packetBytesMax = Number(packetBytesMax)
    server.connectionsMax = Number(connectionsMax) - headroom(Number(connectionsMax))
    return { server, offer: readOffer(greeting), account: account! }
  }
}

/** The account that a client's own address leads to. */
export interface Account {
  readonly name: string
  /** A digest of its grants. A connection keeps the global privileges of its login, so new clients must not get an older one. */
  readonly grants: string
  /** Whether it has `CONNECTION_ADMIN`, which also skips `init_connect`. */
  readonly mayKillOthers: boolean
  /** The result of `USER()`, which has the client's address. */
  readonly user: string
}

export interface LoginOptions {
  readonly hasSchema: boolean
  readonly usesClientAddress: boolean
  /** Makes the connections one session's own. */
  readonly owner: string
  /** Whether a new connection is used as it is, with what `init_connect` has left. */
  readonly skipsReset: boolean
}

export function pooledLogin(
  connector: Connector,
  account: Account,
  { hasSchema, usesClientAddress, owner, skipsReset }: LoginOptions,
): ServerLogin<MysqlConnection> {
  const { client, request, credential } = connector
  const proof = credential.password === undefined ? credential.is : hash('sha256', credential.password, 'base64')
  const capabilities = request.capabilities & PASSED_CAPABILITIES
  return {
    key: JSON.stringify([request.user, proof, account.name, account.grants, capabilities, hasSchema, owner]),
    usesClientAddress,
    async connect(socket, target) {
      try {
        const opened = await connector.open(socket, target)
        if (opened.account !== account.name)
          throw accessDenied(request.user, client.address, 'the login now leads to another account')
        if (skipsReset) opened.server.setTenancy('clean')
        return opened.server
      } catch (error) {
        throw connectError(error)
      }
    },
  }
}
