/** Serves a host agent on a Unix socket, to processes of the same user. `agent-messages.ts` describes the protocol. */

import type { Server, Socket } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import { TIMEOUTS } from '../../instance/failure-detection/timeouts.ts'
import { parseLine, sendLine, serveLines } from '../../ipc/control-socket.ts'
import { onHeartbeat } from '../../system/time/heartbeat.ts'
import type { HostAgent } from '../interface/host-agent.ts'
import {
  AGENT_PROTOCOL,
  type AgentMessage,
  type ClientGreeting,
  describeMismatch,
  isCompatible,
  LINE_CHARS_MAX,
  type Refusal,
  type RequestMessage,
  toErrorMessage,
} from './agent-messages.ts'
import { toMessage } from './event-message.ts'
import { HighestTerm } from './highest-term.ts'

export interface AgentServerOptions {
  readonly socket: string
  /** The file with the highest term of a manager. */
  readonly termFile: string
  /** Returns the time after which a silent connection is closed. */
  readonly silentAfterMs?: () => number
  /** Tests announce other versions, and use other limits. */
  readonly protocol?: number
  readonly clientsMax?: number
  readonly lineCharsMax?: number
}

/** A host has a manager and a few processes of its own. Above the limit the oldest client is disconnected. */
const CLIENTS_MAX = 32
const CLOSE_MS_MAX = 1000

interface Client {
  readonly socket: Socket
  /** undefined until the greeting was accepted. */
  greeting: ClientGreeting | undefined
  heardAtMs: number
}

const send = ({ socket }: Client, message: AgentMessage): void => sendLine(socket, message)

export class AgentServer {
  readonly #agent: HostAgent
  readonly #protocol: number
  readonly #silentAfterMs: () => number
  readonly #term: HighestTerm
  readonly #clients = new Set<Client>()
  #server: Server | undefined
  #stopHeartbeats = (): void => {}

  private constructor(agent: HostAgent, options: AgentServerOptions) {
    this.#agent = agent
    this.#protocol = options.protocol ?? AGENT_PROTOCOL
    this.#silentAfterMs = options.silentAfterMs ?? (() => TIMEOUTS.dedicated.requestLeaseMs)
    this.#term = new HighestTerm(options.termFile)
  }

  /** @throws SystemError `Unreachable` when another process listens there */
  static async listen(agent: HostAgent, options: AgentServerOptions): Promise<AgentServer> {
    const { socket, clientsMax = CLIENTS_MAX, lineCharsMax = LINE_CHARS_MAX } = options
    const self = new AgentServer(agent, options)
    self.#server = (await serveLines(socket, { clientsMax, lineCharsMax }, (client) => self.#accept(client))).server
    self.#stopHeartbeats = onHeartbeat(() => {
      for (const client of self.#clients) if (self.#checkOpen(client)) client.socket.write('\n')
    })
    return self
  }

  get hasClients(): boolean {
    return this.#clients.size > 0
  }

  #accept(socket: Socket): (line: string) => void {
    const client: Client = { socket, greeting: undefined, heardAtMs: performance.now() }
    this.#clients.add(client)
    socket.once('close', () => this.#clients.delete(client))
    send(client, { protocol: this.#protocol, pid: process.pid })
    return (line) => this.#onLine(client, line)
  }

  /**
   * Closes a silent connection. A request that arrives after a silence is not carried out, also if this process was the one that was suspended: its client
   * may have given up and decided otherwise. A client that still waits sends it again.
   * @returns whether the connection is open
   */
  #checkOpen({ socket, heardAtMs }: Client): boolean {
    if (performance.now() - heardAtMs > this.#silentAfterMs()) socket.destroy()
    return socket.writable
  }

  #onLine(client: Client, line: string): void {
    if (!this.#checkOpen(client)) return
    client.heardAtMs = performance.now()
    if (line === '') return
    const message = parseLine(line)
    if (typeof message !== 'object' || message === null) client.socket.destroy()
    else if (client.greeting === undefined) this.#onGreeting(client, message as ClientGreeting)
    else void this.#answer(client, message as RequestMessage)
  }

  #onGreeting(client: Client, greeting: ClientGreeting): void {
    const refusal = this.#refusalOf(greeting)
    if (refusal !== undefined) this.#refuse(client, refusal)
    else this.#admit(client, greeting)
  }

  #admit(client: Client, greeting: ClientGreeting): void {
    if (greeting.term !== undefined) this.#term.raiseTo(greeting.term)
    for (const other of this.#clients) {
      if (other.greeting === undefined) continue
      const outdated = this.#refusalOf(other.greeting)
      if (outdated !== undefined) this.#refuse(other, outdated)
      else if (other.greeting.session === greeting.session) other.socket.destroy()
    }
    client.greeting = greeting
    client.socket.once(
      'close',
      this.#agent.subscribe((event) => send(client, toMessage(event))),
    )
  }

  #refusalOf({ protocol, term }: ClientGreeting): Refusal | undefined {
    if (!isCompatible(this.#protocol, protocol))
      return { refused: 'protocol', message: describeMismatch(this.#protocol, protocol) }
    const highest = this.#term.value
    if (term === undefined || (Number.isSafeInteger(term) && term >= highest)) return undefined
    return { refused: 'term', message: `the manager of term ${Number(term)} was replaced by that of term ${highest}` }
  }

  #refuse(client: Client, refusal: Refusal): void {
    send(client, refusal)
    client.socket.end()
  }

  async #answer(client: Client, { id, operation, argument }: RequestMessage): Promise<void> {
    try {
      send(client, { id, answer: await this.#agent.request(operation, argument) })
    } catch (error) {
      send(client, { id, error: toErrorMessage(error) })
    }
  }

  /** Resolves when the clients have received all answers, or after a second. */
  async close(): Promise<void> {
    this.#stopHeartbeats()
    const closed = new Promise((resolve) => this.#server?.close(resolve))
    for (const { socket } of this.#clients) socket.end()
    await Promise.race([closed, pause(CLOSE_MS_MAX, undefined, { ref: false })])
    for (const { socket } of this.#clients) socket.destroy()
    await closed
  }
}
