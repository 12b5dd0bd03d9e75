/** Serves a host agent over TLS, to regions that have a client certificate of the same authority. */
import type { AddressInfo, Socket } from 'node:net'
import { createServer, type Server, type TLSSocket } from 'node:tls'
import { parseLine } from '../../system/control-socket.ts'
import { onLines } from '../../system/local-stream.ts'
import type { HostAgent } from '../interface/host-agent.ts'
import {
  type AgentMessage,
  endWhenIdle,
  IDLE_MS_MAX,
  KEEP_ALIVE_MS,
  LINE_CHARS_MAX,
  type PeerCredentials,
  type RequestMessage,
} from './agent-messages.ts'
import { toMessage } from './event-message.ts'

export interface ServerLimits {
  /** A host has one region, which may be connecting again while its earlier connection still exists. */
  readonly connectionsMax: number
  /** The limit of connections that are not authenticated yet. Beyond that, the oldest is closed. */
  readonly handshakesMax: number
  readonly handshakeMsMax: number
  readonly lineCharsMax: number
  readonly idleMsMax: number
}

const LIMITS: ServerLimits = {
  connectionsMax: 16,
  handshakesMax: 64,
  handshakeMsMax: 10_000,
  lineCharsMax: LINE_CHARS_MAX,
  idleMsMax: IDLE_MS_MAX,
}

/** A client that reads nothing any more is disconnected. */
const UNREAD_BYTES_MAX = 16 << 20

const keyOf = ({ remoteAddress, remotePort }: Socket): string => `${remoteAddress} ${remotePort}`

export class AgentServer {
  readonly #agent: HostAgent
  readonly #limits: ServerLimits
  readonly #server: Server
  readonly #clients = new Set<TLSSocket>()
  /** Connections by the other end's address, which the connection and its TLS socket have in common. */
  readonly #handshakes = new Map<string, Socket>()
  readonly #timer: NodeJS.Timeout

  private constructor(agent: HostAgent, credentials: PeerCredentials, limits: ServerLimits) {
    this.#agent = agent
    this.#limits = limits
    const { certificate, key, authorityCertificate } = credentials
    this.#server = createServer(
      {
        cert: certificate,
        key,
        ca: authorityCertificate,
        requestCert: true,
        minVersion: 'TLSv1.3',
        handshakeTimeout: limits.handshakeMsMax,
      },
      (client) => this.#serve(client),
    )
    this.#server.on('connection', (socket: Socket) => this.#limitHandshakes(socket))
    // TLS has refused the client already, for instance because it has no certificate.
    this.#server.on('tlsClientError', (_, client) => client.destroy())
    this.#timer = setInterval(() => {
      for (const client of this.#clients) client.write('\n')
    }, KEEP_ALIVE_MS).unref()
  }

  /** @param port 0: any free port */
  static async listen(
    agent: HostAgent,
    credentials: PeerCredentials,
    host: string,
    port: number,
    limits: Partial<ServerLimits> = {},
  ): Promise<AgentServer> {
    const server = new AgentServer(agent, credentials, { ...LIMITS, ...limits })
    await new Promise<void>((resolve, reject) => {
      server.#server.once('error', reject)
      server.#server.listen(port, host, resolve)
    })
    return server
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port
  }

  #limitHandshakes(socket: Socket): void {
    const [oldest] = this.#handshakes.values()
    if (this.#handshakes.size >= this.#limits.handshakesMax) oldest?.destroy()
    const key = keyOf(socket)
    this.#handshakes.set(key, socket)
    socket.once('close', () => this.#handshakes.delete(key))
  }

  #serve(client: TLSSocket): void {
    this.#handshakes.delete(keyOf(client))
    client.on('error', () => client.destroy())
    const [oldest] = this.#clients
    if (this.#clients.size >= this.#limits.connectionsMax) oldest?.destroy()
    this.#clients.add(client)
    client.once('close', () => this.#clients.delete(client))
    endWhenIdle(client, this.#limits.idleMsMax)
    onLines(client, this.#limits.lineCharsMax, (line) => {
      const message = parseLine(line)
      if (message !== undefined) void this.#answer(client, message as RequestMessage)
    })
    client.once(
      'close',
      this.#agent.subscribe((event) => this.#send(client, toMessage(event))),
    )
  }

  #send(client: TLSSocket, message: AgentMessage): void {
    if (client.writableLength > UNREAD_BYTES_MAX) client.destroy()
    else if (client.writable) client.write(`${JSON.stringify(message)}\n`)
  }

  async #answer(client: TLSSocket, { id, operation, argument }: RequestMessage): Promise<void> {
    try {
      this.#send(client, { id, answer: await this.#agent.request(operation, argument) })
    } catch (error) {
      const { name, message } = error instanceof Error ? error : new Error(String(error))
      this.#send(client, { id, error: { name, message } })
    }
  }

  async close(): Promise<void> {
    clearInterval(this.#timer)
    for (const client of this.#clients) client.destroy()
    for (const socket of this.#handshakes.values()) socket.destroy()
    await new Promise((resolve) => this.#server.close(resolve))
  }
}
