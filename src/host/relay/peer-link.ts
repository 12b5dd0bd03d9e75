/**
 * The relay's connections with one other host, and the heartbeats that tell whether that host is alive.
 *
 * TCP cannot tell in time: the kernel of a host whose processes are frozen still acknowledges, keep-alive is off while data is
 * unacknowledged, and TCP_USER_TIMEOUT would end sessions whose client is slow to read. So both relays open a connection for
 * heartbeats. When those stay silent, all connections of nodes and instances are reset, and new ones are refused at once.
 */
import type { Socket } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import { resetConnection } from '../../ipc/tcp-options.ts'
import { messageOf } from '../../system/user-error.ts'
import type { Machine } from '../peers/machine.ts'
import type { PeerCredentials } from '../peers/membership.ts'
import { connectToPeer } from '../peers/peer-connection.ts'
import { PeerError, type PeerTarget } from '../peers/peer-protocol.ts'
import { SocketSet } from './socket-set.ts'

export const BEAT_MS = 500
const RECONNECT_PAUSE_MS = 250
/** A handshake takes each relay some milliseconds. Thousands at once would delay the messages of storage for seconds. */
const SESSION_HANDSHAKES_MAX = 16

export interface PeerLinkDependencies {
  readonly credentials: () => PeerCredentials
  readonly log: (line: string) => void
}

export class PeerLink {
  readonly machine: Machine
  /** Connections for nodes and instances, in both directions. */
  readonly relayed = new SocketSet()
  /** Connections to services of this host. Their clients do not depend on the other host's relay. */
  readonly services = new SocketSet()
  readonly #heartbeats = new SocketSet()
  readonly #dependencies: PeerLinkDependencies
  readonly #closed = new AbortController()
  /** Sessions that wait for their handshake, oldest first. */
  readonly #waiting: (() => void)[] = []
  #handshakes = 0
  /** Counted in beats, so that a relay that was suspended itself blames no other host. */
  #silentMs = 0
  #isLost = false
  #refusal: string | undefined

  constructor(machine: Machine, dependencies: PeerLinkDependencies) {
    this.machine = machine
    this.#dependencies = dependencies
    void this.#keepHeartbeatOpen()
  }

  /** Whether the host's heartbeats are missing. */
  get isLost(): boolean {
    return this.#isLost
  }

  /** The reason why the host keeps refusing this one. */
  get problem(): string | undefined {
    return this.isLost ? this.#refusal : undefined
  }

  /** Connects a client to an instance of the host, when it is its turn. @throws PeerError */
  async connectSession(target: PeerTarget, client: Socket): Promise<Socket> {
    if (this.#handshakes < SESSION_HANDSHAKES_MAX) this.#handshakes++
    else await new Promise<void>((resolve) => this.#waiting.push(resolve))
    try {
      if (client.destroyed) throw new PeerError('NoAnswer', 'the client has left')
      return await this.connect(target)
    } finally {
      const next = this.#waiting.shift()
      if (next === undefined) this.#handshakes--
      else next()
    }
  }

  /** @throws PeerError */
  async connect(target: PeerTarget): Promise<Socket> {
    if (this.isLost || this.#closed.signal.aborted)
      throw new PeerError('NoAnswer', `${this.machine.name} does not respond`)
    const socket = await connectToPeer(this.#dependencies.credentials(), this.machine, target, { allowHalfOpen: true })
    this.relayed.add(socket)
    if (this.isLost || this.#closed.signal.aborted) resetConnection(socket)
    return socket
  }

  async #keepHeartbeatOpen(): Promise<void> {
    for (const { signal } = this.#closed; !signal.aborted; await pause(RECONNECT_PAUSE_MS)) {
      try {
        const socket = await connectToPeer(this.#dependencies.credentials(), this.machine, 'heartbeat', { signal })
        this.#refusal = undefined
        await this.exchangeBeats(socket)
      } catch (error) {
        this.#refusal = error instanceof PeerError && error.code === 'NoAnswer' ? undefined : messageOf(error)
      }
    }
  }

  /** Resolves when the connection has closed. */
  async exchangeBeats(socket: Socket): Promise<void> {
    if (this.#closed.signal.aborted) socket.destroy()
    if (socket.destroyed) return
    this.#heartbeats.add(socket)
    this.#onBeat()
    socket.on('data', () => this.#onBeat()).once('end', () => socket.destroy())
    await new Promise((resolve) => socket.once('close', resolve))
  }

  #onBeat(): void {
    if (this.isLost) this.#dependencies.log(`${this.machine.name} responds again`)
    this.#silentMs = 0
    this.#isLost = false
  }

  /** Sends a beat and counts the host's. To be called every `BEAT_MS`. */
  beat(silentMsMax: number): void {
    this.#heartbeats.write('\n')
    this.#silentMs += BEAT_MS
    if (this.#isLost || this.#silentMs <= silentMsMax) return
    this.#isLost = true
    this.#dependencies.log(`${this.machine.name} does not respond: its connections are closed`)
    this.#heartbeats.reset()
    this.relayed.reset()
  }

  close(): void {
    this.#closed.abort()
    for (const sockets of [this.#heartbeats, this.relayed, this.services]) sockets.reset()
  }
}
