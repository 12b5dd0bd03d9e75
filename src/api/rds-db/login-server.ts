/**
 * Lets PostgreSQL, and the proxy of MySQL, verify IAM tokens: they send user and token to this LDAP server, as a simple bind. Of the
 * methods that PostgreSQL has, only LDAP passes on passwords of 2,000 bytes. The server listens on a loopback address. A client
 * can only ask whether a token is valid. While the region does not run, any program can take the port, so connections must begin with
 * StartTLS, and clients verify the certificate.
 */

import { rmSync } from 'node:fs'
import { createServer, type Server, type Socket } from 'node:net'
import { createSecureContext, type SecureContext } from 'node:tls'
import {
  LOGIN_ANSWER_SECONDS_MAX,
  LOGIN_SERVER_HOST,
  REVOKED,
  SESSION_SUFFIX,
} from '../../engine/logins/login-server-address.ts'
import { isOurs, listenLocally } from '../../ipc/local-stream.ts'
import { acceptTls } from '../../ipc/tls.ts'
import type { Certified } from '../../system/crypto/certificates.ts'
import { messageOf } from '../../system/user-error.ts'
import {
  bindResponse,
  MESSAGE_BYTES_MAX,
  ResultCode,
  readMessage,
  readStartTls,
  startTlsResponse,
} from './ldap-message.ts'
import type { DatabaseLogin } from './login-token.ts'

/** Why a login is refused. If it is allowed: undefined, or for DSQL the ARNs of the token's identity. */
export type LoginDecision = string | undefined | { readonly principalArns: readonly string[] }

export type CheckLogin = (login: DatabaseLogin) => Promise<LoginDecision>

export interface LoginServerOptions {
  /** Called for each connection, as the certificate changes when its authority is deleted. */
  readonly certificate: () => Certified
  readonly check: CheckLogin
  readonly log: (line: string) => void
}

const CONNECTIONS_MAX = 1000
/** Clients send their request at once, and do not wait longer for the answer. */
const CONNECTION_MS_MAX = LOGIN_ANSWER_SECONDS_MAX * 1000
/** PostgreSQL sends one. */
const REQUESTS_MAX = 10

export class LoginServer {
  readonly #server: Server
  readonly #options: LoginServerOptions
  #tls: { readonly certified: Certified; readonly context: SecureContext } | undefined

  private constructor(options: LoginServerOptions) {
    this.#options = options
    this.#server = createServer({ noDelay: true }, (socket) => this.#accept(socket))
    this.#server.maxConnections = CONNECTIONS_MAX
  }

  /** @param port used if it is free; otherwise any other */
  static async start({ port, ...options }: LoginServerOptions & { readonly port: number }): Promise<LoginServer> {
    const server = new LoginServer(options)
    await server.#listen(port).catch(() => server.#listen(0))
    return server
  }

  /** Listens on a Unix socket, to which the agents of several hosts forward their engines' connections. */
  static async startAt(path: string, options: LoginServerOptions): Promise<LoginServer> {
    const server = new LoginServer(options)
    server.#server.prependListener('connection', isOurs)
    rmSync(path, { force: true })
    await listenLocally(server.#server, path)
    return server
  }

  #listen(port: number): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#server.once('error', reject)
      this.#server.listen({ host: LOGIN_SERVER_HOST, port }, () => {
        this.#server.removeListener('error', reject)
        resolve()
      })
    })
  }

  get port(): number {
    const address = this.#server.address()
    return typeof address === 'object' && address !== null ? address.port : 0
  }

  #secureContext(): SecureContext {
    const certified = this.#options.certificate()
    if (this.#tls?.certified !== certified) {
      const { certificate: cert, key } = certified
      this.#tls = { certified, context: createSecureContext({ cert, key, minVersion: 'TLSv1.2' }) }
    }
    return this.#tls.context
  }

  #accept(socket: Socket): void {
    const deadline = setTimeout(() => socket.destroy(), CONNECTION_MS_MAX)
    socket.on('close', () => clearTimeout(deadline))
    socket.on('error', () => {})
    let received = Buffer.alloc(0)
    const receive = (bytes: Buffer): void => {
      received = Buffer.concat([received, bytes])
      try {
        const id = readStartTls(received)
        if (id !== undefined) this.#startTls(socket.off('data', receive), id)
      } catch {
        socket.destroy()
      }
    }
    socket.on('data', receive)
  }

  #startTls(socket: Socket, id: number): void {
    try {
      const secureContext = this.#secureContext()
      socket.write(startTlsResponse(id))
      this.#serve(acceptTls(socket, secureContext))
    } catch (error) {
      this.#options.log(`logins with IAM are not possible: ${messageOf(error)}`)
      socket.destroy()
    }
  }

  #serve(socket: Socket): void {
    let received = Buffer.alloc(0)
    let answered = Promise.resolve()
    let requests = 0
    socket.on('data', (bytes: Buffer) => {
      received = Buffer.concat([received, bytes])
      try {
        for (let message = readMessage(received); message !== undefined; message = readMessage(received)) {
          received = Buffer.from(message.rest)
          const { request } = message
          if (++requests > REQUESTS_MAX) throw new RangeError('too many requests')
          if (request !== undefined) answered = answered.then(() => this.#answer(socket, request))
        }
      } catch {
        socket.destroy()
      }
      if (received.length > MESSAGE_BYTES_MAX) socket.destroy()
    })
  }

  /** @param request `name` is the user's name, a space, and the resource id of the cluster (`iam-logins.ts`) */
  async #answer(
    socket: Socket,
    { id, name, password }: { readonly id: number; readonly name: string; readonly password: string },
  ): Promise<void> {
    const end = name.lastIndexOf(' ')
    const isSession = name.endsWith(SESSION_SUFFIX)
    const cluster = name.slice(end + 1, isSession ? -SESSION_SUFFIX.length : undefined)
    const login = { user: name.slice(0, end), cluster, token: password, ...(isSession && { isSession }) }
    let decision: LoginDecision = 'the login could not be checked'
    try {
      decision = await this.#options.check(login)
      if (isSession && typeof decision === 'string') decision = REVOKED + decision
    } catch (error) {
      this.#options.log(`checking a login with IAM: ${messageOf(error)}`)
    }
    const code = typeof decision === 'string' ? ResultCode.invalidCredentials : ResultCode.success
    const message = typeof decision === 'string' ? decision : (decision?.principalArns.join('\n') ?? '')
    if (!socket.destroyed) socket.write(bindResponse(id, code, message))
  }

  async stop(): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#server.close(() => resolve())
    })
  }
}
