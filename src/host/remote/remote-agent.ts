/**
 * The client of a host agent in another process, on this host or another:
 *
 *     connecting <-> connected -> silent -> connected ...
 *               \--------------/
 *
 * Requests wait while it is connecting. Those without an answer are sent again on the next connection, so every operation must be
 * safe to repeat. While the agent is silent, requests fail, and the latest state stays known and grows old.
 */

import { randomUUID } from 'node:crypto'
import type { Duplex } from 'node:stream'
import { TIMEOUTS } from '../../instance/failure-detection/timeouts.ts'
import { parseLine } from '../../ipc/control-socket.ts'
import { onLines } from '../../ipc/lines.ts'
import { PendingCalls } from '../../ipc/rpc.ts'
import { HEARTBEAT_MS, onHeartbeat } from '../../system/time/heartbeat.ts'
import type { Answers, HostAgent, HostEvent, HostOperation, Takes } from '../interface/host-agent.ts'
import {
  AGENT_PROTOCOL,
  type AgentMessage,
  type AnswerMessage,
  type ClientGreeting,
  describeMismatch,
  fromErrorMessage,
  isCompatible,
  LINE_CHARS_MAX,
  type Refusal,
  type RequestMessage,
} from './agent-messages.ts'
import { fromMessage } from './event-message.ts'
import { LatestState } from './latest-state.ts'

export interface RemoteAgentOptions {
  /** Opens a stream to the agent's socket. It may throw, and is then called again. */
  readonly connect: () => Duplex | Promise<Duplex>
  /** The term of a manager. The host's own processes have none. */
  readonly term?: number | undefined
  /** Called when the agent begins to refuse this client. It counts as silent from then on. */
  readonly onRefused?: (refusal: Refusal) => void
  /** Closes the client. */
  readonly signal?: AbortSignal
  /** Returns the time without a response after which the agent counts as silent. */
  readonly silentAfterMs?: () => number
  /** Tests announce other versions. */
  readonly protocol?: number
}

/** An agent that starts is soon there. Attempts to reach a silent one may each cost a TLS handshake. */
const RECONNECT_MS = { connecting: 20, silent: 250 }

/** More than two heartbeats. */
const QUIET_AFTER_MS = 1300

/**
 * The host did not answer, so the request may or may not have been carried out. The control plane plans again from what it sees
 * then.
 */
export class AgentUnreachable extends Error {
  override readonly name = 'AgentUnreachable'

  constructor(message = 'the host does not respond') {
    super(message)
  }
}

/** One attempt to connect, and the connection that results. */
interface Connection {
  stream?: Duplex
  silentMs: number
}

export class RemoteAgent implements HostAgent {
  readonly #options: RemoteAgentOptions
  readonly #greeting: ClientGreeting
  readonly #listeners = new Set<(event: HostEvent) => void>()
  readonly #pending = new PendingCalls<unknown>()
  readonly #latest = new LatestState()
  readonly #stopHeartbeats: () => void
  #state: 'connecting' | 'connected' | 'silent' | 'closed' = 'connecting'
  #connection: Connection | undefined
  #refusal: Refusal | undefined
  /** Counted in heartbeats, so that the time in which this process did not run counts as one. */
  #silentMs = 0
  #heardAtMs = Number.NEGATIVE_INFINITY
  #nextId = 0
  #reconnecting: NodeJS.Timeout | undefined

  /** Connects at once, and keeps the process alive until it is closed. */
  constructor(options: RemoteAgentOptions) {
    const { protocol = AGENT_PROTOCOL, term, signal } = options
    this.#options = options
    this.#greeting = { protocol, session: randomUUID(), ...(term !== undefined && { term }) }
    this.#stopHeartbeats = onHeartbeat(() => this.#onHeartbeat())
    void this.#connect()
    signal?.addEventListener('abort', () => this.close())
    if (signal?.aborted) this.close()
  }

  // -------------------------------------------------------------- connections

  async #connect(): Promise<void> {
    const connection: Connection = { silentMs: 0 }
    this.#connection = connection
    let stream: Duplex
    try {
      stream = await this.#options.connect()
    } catch {
      return this.#reconnect(connection)
    }
    stream.on('error', () => stream.destroy())
    connection.stream = stream
    if (this.#connection !== connection || stream.destroyed) return this.#reconnect(connection)
    for (const event of ['end', 'close']) stream.once(event, () => this.#reconnect(connection))
    onLines(stream, LINE_CHARS_MAX, (line) => {
      if (this.#connection === connection) this.#onLine(connection, line)
    })
    stream.resume()
    stream.write(`${JSON.stringify(this.#greeting)}\n`)
  }

  #reconnect(failed: Connection): void {
    failed.stream?.destroy()
    if (this.#connection !== failed) return
    this.#connection = undefined
    if (this.#state === 'connected') this.#state = 'connecting'
    const pauseMs = this.#state === 'silent' ? RECONNECT_MS.silent : RECONNECT_MS.connecting
    this.#reconnecting = setTimeout(() => void this.#connect(), pauseMs)
  }

  #onHeartbeat(): void {
    const silentAfterMs = this.#options.silentAfterMs?.() ?? TIMEOUTS.dedicated.hostSilentMs
    const connection = this.#connection
    if (connection !== undefined) {
      connection.silentMs += HEARTBEAT_MS
      // A connection can die without a reset.
      if (connection.silentMs > silentAfterMs) this.#reconnect(connection)
      else connection.stream?.write('\n')
    }
    this.#silentMs += HEARTBEAT_MS
    if (this.#silentMs > silentAfterMs) this.#becomeSilent()
  }

  #becomeSilent(): void {
    if (this.#state === 'silent' || this.#state === 'closed') return
    this.#state = 'silent'
    this.#rejectPending()
    this.#emit({ event: 'silent' })
  }

  #rejectPending(): void {
    this.#pending.rejectAll(new AgentUnreachable(this.#refusal?.message))
  }

  // -------------------------------------------------------------- messages

  #onLine(connection: Connection, line: string): void {
    if (line !== '') {
      const message = parseLine(line)
      if (typeof message !== 'object' || message === null) this.#reconnect(connection)
      else this.#onMessage(connection, message as AgentMessage)
    }
    // An agent that only greets does not answer.
    if (this.#state !== 'connected') return
    connection.silentMs = 0
    this.#silentMs = 0
    this.#heardAtMs = performance.now()
  }

  #onMessage(connection: Connection, message: AgentMessage): void {
    const { protocol } = this.#greeting
    if ('event' in message) this.#onEvent(fromMessage(message))
    else if ('id' in message) this.#onAnswer(message)
    else if ('refused' in message) this.#onRefusal(connection, message)
    else if ('protocol' in message && !isCompatible(protocol, message.protocol))
      this.#onRefusal(connection, { refused: 'protocol', message: describeMismatch(message.protocol, protocol) })
  }

  #onEvent(event: HostEvent): void {
    if (event.event === 'state' && this.#state !== 'connected') {
      this.#state = 'connected'
      this.#refusal = undefined
      this.#pending.resend()
    }
    this.#latest.apply(event)
    this.#emit(event)
  }

  #onAnswer(message: AnswerMessage): void {
    if ('error' in message) this.#pending.reject(message.id, fromErrorMessage(message.error))
    else this.#pending.resolve(message.id, message.answer)
  }

  #onRefusal(connection: Connection, refusal: Refusal): void {
    const isNew = this.#refusal?.message !== refusal.message
    this.#refusal = refusal
    this.#becomeSilent()
    this.#reconnect(connection)
    if (!isNew) return
    this.#emit({ event: 'notice', text: refusal.message })
    this.#options.onRefused?.(refusal)
  }

  #emit(event: HostEvent): void {
    for (const listener of [...this.#listeners]) listener(event)
  }

  // -------------------------------------------------------------- the agent

  /** Whether heartbeats are overdue, so that the latest state may be outdated. The agent may not count as silent yet. */
  get isQuiet(): boolean {
    return performance.now() - this.#heardAtMs > QUIET_AFTER_MS
  }

  /** @throws AgentUnreachable; Error that the operation describes */
  async request<O extends HostOperation>(operation: O, argument: Takes<O>): Promise<Answers<O>> {
    if (this.#state === 'silent' || this.#state === 'closed') throw new AgentUnreachable(this.#refusal?.message)
    const id = this.#nextId++
    const line = `${JSON.stringify({ id, operation, argument } satisfies RequestMessage<O>)}\n`
    if (line.length > LINE_CHARS_MAX) throw new RangeError(`${operation} is longer than ${LINE_CHARS_MAX} characters`)
    return this.#pending.call(id, () => {
      if (this.#state === 'connected') this.#connection?.stream?.write(line)
    }) as Promise<Answers<O>>
  }

  /** Calls back at once with the latest state if the agent has ever answered, and with `silent` if it does not answer now. */
  subscribe(listener: (event: HostEvent) => void): () => void {
    const state = this.#latest.asEvent()
    if (state !== undefined) listener(state)
    if (this.#state === 'silent') listener({ event: 'silent' })
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** Disconnects. The agent continues to run. */
  close(): void {
    if (this.#state === 'closed') return
    this.#state = 'closed'
    this.#stopHeartbeats()
    clearTimeout(this.#reconnecting)
    this.#connection?.stream?.destroy()
    this.#connection = undefined
    this.#rejectPending()
  }
}
