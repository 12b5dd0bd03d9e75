/**
 * Connects a client to the server. Both connections have TLS if the client wants it. The client logs in to the server itself, which
 * sees the client's address.
 */
import type { Socket } from 'node:net'
import { connect as connectTls, type SecureContext } from 'node:tls'
import { dial } from '../../../ipc/dial.ts'
import { acceptTls } from '../../../ipc/tls.ts'
import type { EngineAddress } from '../../interface/database-engine.ts'
import type { ProxiedLogin } from '../../interface/wire-protocol.ts'
import { MysqlExchange } from '../wire/exchange.ts'
import { COMPRESSION, capabilitiesOf, isTlsRequest, readGreeting, rewriteGreeting } from '../wire/handshake.ts'
import {
  type Command,
  errorPayload,
  HEADER_BYTES,
  PACKET_BYTES_MAX,
  packet,
  readCommand,
  readPacket,
} from '../wire/messages.ts'
import type { SessionGate } from './group-gate.ts'
import { groupHook } from './group-session.ts'
import { type NewParallelQueryHook, withParallelQuery } from './parallel-query-hook.ts'
import type { S3Dependencies } from './s3-commands.ts'
import { auroraHook, type SessionFacts, STATEMENT_BYTES_MAX, s3Hook, tokenHook } from './statement-hooks.ts'
import type { TokenLogins } from './token-logins.ts'

export interface ProxyContext {
  readonly server: EngineAddress
  /** The certificate of the instance, for clients. */
  readonly certificate: SecureContext
  /** Verifies the server. */
  readonly authority: SecureContext
  readonly s3: S3Dependencies
  /** undefined: all users have passwords. */
  readonly tokens: TokenLogins | undefined
  /** undefined unless the server is a member of a multi-master cluster. */
  readonly gate: SessionGate | undefined
  /** Missing while parallel query is off, as it always is on a member. */
  readonly parallelQuery?: NewParallelQueryHook | undefined
}

/** The equivalent of MySQL's `connect_timeout`. */
const LOGIN_MS_MAX = 10_000
/** ER_HANDSHAKE_ERROR, for a client that ignores the greeting. */
const NO_COMPRESSION = errorPayload(1043, '08S01', 'Bad handshake: the proxy does not support compression')

interface Handshake extends SessionFacts {
  readonly client: Socket
  readonly server: Socket
  /** false: the server is about to respond to the login. */
  readonly isLoggedIn: boolean
}

/** @returns undefined if the client has got an error */
async function shakeHands(accepted: Socket, dialed: Socket, context: ProxyContext): Promise<Handshake | undefined> {
  const first = await readPacket(dialed)
  const greeting = readGreeting(first.payload)
  if (greeting === undefined) return void accepted.end(packet(first.sequence, first.payload))
  accepted.write(packet(first.sequence, rewriteGreeting(first.payload, greeting)))
  const request = await readPacket(accepted)
  const hasTls = isTlsRequest(request.payload)
  const client = hasTls ? acceptTls(accepted, context.certificate) : accepted
  const login = hasTls ? await readPacket(client) : request
  // With TLS, the server takes the capabilities from the request.
  const capabilities = capabilitiesOf(request.payload)
  if (capabilities & COMPRESSION) return void client.end(packet(login.sequence + 1, NO_COMPRESSION))
  const connectServer = (): Socket => {
    if (!hasTls) return dialed
    // TLS would wait forever for a closed socket to connect.
    if (!dialed.writable) throw new Error('the server has closed the connection')
    dialed.write(packet(request.sequence, request.payload))
    const secure = connectTls({ socket: dialed, host: context.server.host, secureContext: context.authority })
    return secure.on('error', () => {})
  }
  const facts = { ...greeting, capabilities, client }
  // Without TLS, no client is asked for a token, and the server refuses the login.
  if (hasTls && (await context.tokens?.concerns(login.payload))) {
    const server = await context.tokens?.logIn(client, login, greeting.scramble, connectServer)
    return server && { ...facts, server, isLoggedIn: true }
  }
  const server = connectServer()
  server.write(packet(login.sequence, login.payload))
  return { ...facts, server, isLoggedIn: false }
}

function withHooks(handshake: Handshake, { s3, tokens, gate }: ProxyContext): ProxiedLogin<Command> {
  const { client, server, capabilities, isLoggedIn } = handshake
  const exchange = new MysqlExchange(capabilities, isLoggedIn)
  return {
    client,
    server,
    exchange,
    // A member must see each statement, as any may change the schema.
    commandBytesMax: HEADER_BYTES + (gate === undefined ? STATEMENT_BYTES_MAX : PACKET_BYTES_MAX),
    decode: (bytes, start, end) => readCommand(bytes, start, end, capabilities),
    hooks: [
      auroraHook(handshake, s3.region, exchange.responses),
      s3Hook(handshake, s3, exchange.responses),
      tokens && tokenHook(tokens, exchange.responses),
      gate && groupHook(handshake, gate, exchange.responses),
    ].filter((hook) => hook !== undefined),
  }
}

/** Resolves when the server has the client's login; with undefined if the client is refused or gone. */
export async function acceptClient(client: Socket, context: ProxyContext): Promise<ProxiedLogin<Command> | undefined> {
  const server = dial({ address: context.server.host, port: context.server.port }, client.remoteAddress)
  server.allowHalfOpen = false
  const close = (): void => {
    client.destroy()
    server.destroy()
  }
  client.on('error', () => {}).once('close', close)
  server.on('error', () => {})
  // The limit also holds for a client that stays connected after an error.
  const late = setTimeout(close, LOGIN_MS_MAX)
  client.once('close', () => clearTimeout(late))
  try {
    const handshake = await shakeHands(client, server, context)
    if (handshake === undefined) return void client.resume()
    clearTimeout(late)
    // The session decides when the server's connection ends.
    client.off('close', close)
    const login = withHooks(handshake, context)
    return context.parallelQuery ? withParallelQuery(login, handshake, context.parallelQuery) : login
  } catch {
    return void close()
  }
}
