/**
 * The agent of another host. While it cannot be reached, the latest state stays known and grows old: its instances become
 * silent, and the control plane acts on that.
 */
import { connect, type TLSSocket } from 'node:tls'
import { parseLine } from '../../system/control-socket.ts'
import { onLines } from '../../system/local-stream.ts'
import type { Answers, HostAgent, HostEvent, HostOperation, Takes } from '../interface/host-agent.ts'
import {
  type AgentMessage,
  endWhenIdle,
  IDLE_MS_MAX,
  KEEP_ALIVE_MS,
  LINE_CHARS_MAX,
  type PeerCredentials,
  type RequestMessage,
} from './agent-messages.ts'
import { fromMessage } from './event-message.ts'

export interface RemoteAgentOptions {
  readonly host: string
  readonly port: number
  readonly credentials: PeerCredentials
}

const RECONNECT_MS = 200

/**
 * The host did not answer, so the request may or may not have been carried out. The control plane plans again from what it sees
 * then.
 */
export class AgentUnreachable extends Error {
  override readonly name = 'AgentUnreachable'

  constructor() {
    super('the host does not answer')
  }
}

interface PendingRequest {
  readonly resolve: (answer: never) => void
  readonly reject: (error: Error) => void
}

export class RemoteAgent implements HostAgent {
  readonly #options: RemoteAgentOptions
  readonly #listeners = new Set<(event: HostEvent) => void>()
  readonly #pending = new Map<number, PendingRequest>()
  /** undefined while there is no connection. */
  #socket: TLSSocket | undefined
  #nextId = 0
  #isClosed = false
  #reconnecting: NodeJS.Timeout | undefined
  readonly #keepAlive: NodeJS.Timeout

  constructor(options: RemoteAgentOptions) {
    this.#options = options
    this.#keepAlive = setInterval(() => this.#socket?.write('\n'), KEEP_ALIVE_MS).unref()
  }

  #connect(): void {
    const { host, port, credentials } = this.#options
    const { certificate, key, authorityCertificate } = credentials
    const socket = connect({ host, port, cert: certificate, key, ca: authorityCertificate, minVersion: 'TLSv1.3' })
    socket.on('error', () => socket.destroy())
    socket.once('secureConnect', () => {
      this.#socket = socket
    })
    endWhenIdle(socket, IDLE_MS_MAX)
    onLines(socket, LINE_CHARS_MAX, (line) => {
      const message = parseLine(line)
      if (message !== undefined) this.#onMessage(message as AgentMessage)
    })
    socket.once('close', () => {
      if (this.#socket === socket) this.#socket = undefined
      for (const { reject } of this.#pending.values()) reject(new AgentUnreachable())
      this.#pending.clear()
      if (!this.#isClosed) this.#reconnecting = setTimeout(() => this.#connect(), RECONNECT_MS).unref()
    })
  }

  #onMessage(message: AgentMessage): void {
    if ('event' in message) {
      const event = fromMessage(message)
      for (const listener of this.#listeners) listener(event)
      return
    }
    const pending = this.#pending.get(message.id)
    this.#pending.delete(message.id)
    if ('error' in message) {
      const { name, message: text } = message.error
      pending?.reject(Object.assign(new Error(text), { name }))
    } else pending?.resolve(message.answer as never)
  }

  async request<O extends HostOperation>(operation: O, argument: Takes<O>): Promise<Answers<O>> {
    const socket = this.#socket
    if (socket === undefined) throw new AgentUnreachable()
    const id = this.#nextId++
    const { promise, resolve, reject } = Promise.withResolvers<Answers<O>>()
    this.#pending.set(id, { resolve, reject })
    socket.write(`${JSON.stringify({ id, operation, argument } satisfies RequestMessage<O>)}\n`)
    return promise
  }

  /** Connects when the first listener subscribes: each connection begins with a `state` event. */
  subscribe(listener: (event: HostEvent) => void): () => void {
    if (this.#listeners.size === 0 && this.#socket === undefined) this.#connect()
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  close(): void {
    this.#isClosed = true
    clearTimeout(this.#reconnecting)
    clearInterval(this.#keepAlive)
    this.#socket?.destroy()
  }
}
