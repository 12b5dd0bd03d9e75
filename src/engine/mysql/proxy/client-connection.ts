/**
 * One connection of a client, and the proxy's connection to the server for it. Both have TLS if the client wants it. The client logs in to
 * the server, whose greeting and questions are passed on. The server sees the address of the client.
 */

import { connect, type Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { connect as connectTls, type SecureContext, TLSSocket } from 'node:tls'
import { connectFor } from '../../../ipc/dial.ts'
import type { RequestedFault } from '../../interface/fault-request.ts'
import { packet } from '../sql/packets.ts'
import {
  CAPABILITY,
  COMMAND,
  capabilitiesOf,
  isTlsRequest,
  readGreeting,
  refusal,
  syntaxError,
} from './client-protocol.ts'
import { ColumnRenamer } from './column-renamer.ts'
import { CommandReader } from './command-reader.ts'
import { scrambleOf } from './login-packet.ts'
import type { MemberProxy } from './member-proxy.ts'
import { readPacket } from './packet-stream.ts'
import { SessionCommands } from './session-commands.ts'
import { accountStatementProblem } from './statements/account-statement.ts'
import { mayBeAuroraStatement, parseAuroraStatement } from './statements/aurora-statement.ts'
import { earlierColumnName, translateRemovedSyntax } from './statements/removed-syntax.ts'
import { parseS3Statement, type S3Statement } from './statements/s3-statement.ts'
import { parseTokenStatement } from './statements/token-statement.ts'
import type { TokenLogins } from './token-logins.ts'

export interface ProxyContext {
  readonly server: { readonly host: string; readonly port: number }
  /** The certificate of the instance, for clients. */
  readonly certificate: SecureContext
  /** Verifies the server. */
  readonly authority: SecureContext
  /** @returns the packet with the answer */
  runS3Statement(session: SessionCommands, statement: S3Statement, sessionId: number): Promise<Buffer>
  /** @returns the packet with the answer */
  injectFault(session: SessionCommands, fault: RequestedFault): Promise<Buffer>
  /** undefined: all users have passwords. */
  readonly tokens: TokenLogins | undefined
  /** Missing unless the server is a member of a multi-master cluster. */
  readonly member?: MemberProxy | undefined
}

/** Runs a statement of a client. @returns the packet with the answer */
type RunStatement = (session: SessionCommands) => Promise<Buffer>

/** The server gets another packet instead. */
interface ReplacedStatement {
  readonly packet: Buffer
  /** @see Translation */
  readonly renamesColumns: boolean
}

/** The equivalent of MySQL's `connect_timeout`. */
const LOGIN_MS_MAX = 10_000
/** Statements about the cluster or accounts, and those that are translated, are short. */
const AURORA_STATEMENT_BYTES_MAX = 4096
/** The beginning of `AWSAuthenticationPlugin`, as users write it. */
const TOKEN_BEGINNINGS = ['AWSA', 'awsa', 'AwsA']
/** The bytes that a client may send while the proxy runs its statement. */
const WAITING_BYTES_MAX = 1 << 20
const KEEP_ALIVE_MS = 10_000

/** Connects so that the server sees the client's address, or at least no local one for a client on another machine. */
function connectAs({ remoteAddress = '127.0.0.1' }: Socket, { host, port }: ProxyContext['server']): Socket {
  if (remoteAddress.startsWith('127.')) return connect({ host, port, localAddress: remoteAddress })
  const socket = connectFor(remoteAddress, host, port)
  socket.allowHalfOpen = false
  return socket
}

/** Bytes before the text: the command and, if the client sends attributes, that there are none. */
const textOffset = (query: Buffer, hasAttributes: boolean): number | undefined => {
  if (!hasAttributes || query[0] === COMMAND.prepare) return 1
  return query[1] === 0 && query[2] === 1 ? 3 : undefined
}

export class ClientConnection {
  readonly #context: ProxyContext
  readonly #client: Socket
  readonly #server: Socket
  /** `Greeting.series` */
  #series = 0

  constructor(client: Socket, context: ProxyContext) {
    this.#context = context
    this.#client = client
    this.#server = connectAs(client, context.server)
    for (const socket of [client, this.#server]) {
      socket.setNoDelay(true)
      socket.setKeepAlive(true, KEEP_ALIVE_MS)
      socket.on('error', () => this.close())
    }
    client.once('close', () => this.close())
  }

  close(): void {
    this.#client.destroy()
    this.#server.destroy()
  }

  /** Resolves when the client has sent its login. The rest happens in events. */
  async serve(): Promise<void> {
    const late = setTimeout(() => this.close(), LOGIN_MS_MAX)
    try {
      const first = await readPacket(this.#server)
      const greeting = readGreeting(first.payload)
      if (greeting === undefined) {
        this.#client.end(packet(first.sequence, first.payload))
        return
      }
      this.#series = greeting.series
      this.#client.write(packet(first.sequence, greeting.packet))
      await this.#login(greeting.session, scrambleOf(first.payload))
    } catch {
      this.close()
    } finally {
      clearTimeout(late)
    }
  }

  async #login(sessionId: number, scramble: Uint8Array): Promise<void> {
    let [client, server]: [Duplex, Duplex] = [this.#client, this.#server]
    let login = await readPacket(client)
    const relay = (to: Duplex, isLoggedIn: boolean): void => {
      const capabilities = capabilitiesOf(login.payload)
      const session = this.#context.member?.session(to, { capabilities, sessionId, isLoggedIn })
      this.#relay(client, session ?? to, capabilities, sessionId)
    }
    if (isTlsRequest(login.payload)) {
      const request = packet(login.sequence, login.payload)
      client = this.#acceptTls()
      login = await readPacket(client)
      const connectServer = (): Duplex => {
        this.#server.write(request)
        return this.#requestTls()
      }
      const { tokens } = this.#context
      // Without TLS, no client is asked for a token, and the server refuses the login.
      if (await tokens?.concerns(login.payload)) {
        const loggedIn = await tokens?.logIn(client, login, scramble, connectServer)
        if (loggedIn !== undefined) relay(loggedIn, true)
        return
      }
      server = connectServer()
    }
    relay(server, false)
    server.write(packet(login.sequence, login.payload))
  }

  /** @returns undefined for statements that the server runs as they are */
  #statementFor(
    query: Buffer,
    hasAttributes: boolean,
    sessionId: number,
  ): RunStatement | ReplacedStatement | undefined {
    const { tokens, runS3Statement } = this.#context
    const isPrepared = query[0] === COMMAND.prepare
    const short = query.length < AURORA_STATEMENT_BYTES_MAX ? this.#shortStatement(query, hasAttributes) : undefined
    if (typeof short === 'function') return short
    if (isPrepared) return short
    // Most statements contain none of these, so they need not become a text.
    const { packet: sent = query } = short ?? {}
    const isForS3 = query.includes('S3') || query.includes('s3')
    const isForTokens = tokens !== undefined && TOKEN_BEGINNINGS.some((text) => query.includes(text))
    const offset = isForS3 || isForTokens ? textOffset(query, hasAttributes) : undefined
    if (offset === undefined) return short
    const text = sent.toString('latin1', offset)
    const s3Statement = isForS3 ? parseS3Statement(text) : undefined
    if (s3Statement !== undefined) return (session) => runS3Statement(session, s3Statement, sessionId)
    const changed = isForTokens ? parseTokenStatement(text) : undefined
    if (changed === undefined) return short
    return async (session) => {
      const authentication = await tokens?.authentication()
      return (await session.run(authentication === undefined ? text : changed(authentication))).packet
    }
  }

  #shortStatement(query: Buffer, hasAttributes: boolean): RunStatement | ReplacedStatement | undefined {
    const offset = textOffset(query, hasAttributes)
    if (offset === undefined) return undefined
    const text = query.toString('latin1', offset)
    const isPrepared = query[0] === COMMAND.prepare
    const problem = accountStatementProblem(text)
    if (problem !== undefined) return async () => refusal(problem)
    const aurora = mayBeAuroraStatement(text) ? parseAuroraStatement(text) : undefined
    if (aurora?.kind === 'invalid') return async () => syntaxError(aurora.problem)
    if (aurora?.kind === 'fault')
      return isPrepared ? undefined : (session) => this.#context.injectFault(session, aurora.fault)
    const translated = translateRemovedSyntax(aurora?.statement ?? text, this.#series)
    const { renamesColumns = false } = translated ?? {}
    const statement = (translated ?? aurora)?.statement
    // A prepared statement has its columns in later answers.
    if (statement === undefined || (isPrepared && renamesColumns)) return undefined
    return { packet: Buffer.concat([query.subarray(0, offset), Buffer.from(statement, 'latin1')]), renamesColumns }
  }

  #acceptTls(): Duplex {
    const secureContext = this.#context.certificate
    const socket = new TLSSocket(this.#client, { isServer: true, secureContext })
    // A socket without a server reports failed handshakes only in this way.
    socket.on('_tlsError', () => this.close())
    socket.on('error', () => this.close())
    return socket
  }

  #requestTls(): Duplex {
    const { authority: secureContext, server } = this.#context
    const socket = connectTls({ socket: this.#server, host: server.host, secureContext })
    socket.on('error', () => this.close())
    return socket
  }

  #relay(client: Duplex, server: Duplex, capabilities: number, sessionId: number): void {
    const hasAttributes = (capabilities & CAPABILITY.queryAttributes) !== 0
    let statement: RunStatement | ReplacedStatement | undefined
    const reader = new CommandReader((query) => {
      statement = this.#statementFor(query, hasAttributes, sessionId)
      return statement !== undefined
    })
    const session = new SessionCommands((bytes) => server.write(bytes), capabilities)
    /** While the proxy runs a statement: what the client has sent meanwhile. */
    let waiting: Buffer | undefined
    let renamer: ColumnRenamer | undefined

    const receive = (bytes: Buffer): void => {
      if (waiting !== undefined) {
        waiting = Buffer.concat([waiting, bytes])
        if (waiting.length > WAITING_BYTES_MAX) this.close()
        return
      }
      const { passed, taken, rest } = reader.read(bytes)
      if (passed.length > 0 && !server.write(passed)) {
        client.pause()
        server.once('drain', () => client.resume())
      }
      if (taken === undefined || statement === undefined) return
      if (typeof statement !== 'function') {
        if (statement.renamesColumns) renamer = new ColumnRenamer(earlierColumnName)
        server.write(packet(0, statement.packet))
        reader.replaced()
        if (rest !== undefined && rest.length > 0) receive(rest)
        return
      }
      waiting = rest
      statement(session)
        .then((answer) => {
          client.write(packet(1, answer))
          const next = waiting
          waiting = undefined
          if (next !== undefined && next.length > 0) receive(next)
        })
        .catch(() => this.close())
    }

    client.on('data', receive)
    server.on('data', (bytes: Buffer) => {
      if (session.isWaiting) return session.receive(bytes)
      reader.answered()
      const passed = renamer?.push(bytes) ?? bytes
      if (renamer?.isDone) renamer = undefined
      if (client.write(passed)) return
      server.pause()
      client.once('drain', () => server.resume())
    })
    client.on('end', () => server.end())
    server.on('end', () => client.end())
    server.on('close', () => {
      session.end(new Error('the server has ended the session'))
      client.end()
      this.#client.destroySoon()
    })
  }
}
