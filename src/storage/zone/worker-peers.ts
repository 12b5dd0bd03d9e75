/**
 * Connections from a node to its peers, by address. They are opened when there is something to send. After a failure there is a
 * pause, which doubles from 50 ms to 1 s; messages are dropped meanwhile.
 */
import { dial } from '../../ipc/socket.ts'
import { SystemError } from '../../system/system-error.ts'
import type { Connection } from './worker-connection.ts'

const PAUSE_MS_MIN = 50
const PAUSE_MS_MAX = 1000
/** More is dropped: peers can always ask again. */
const PEER_QUEUE_BYTES_MAX = 16 << 20

interface Peer {
  connection: Connection | undefined
  pauseMs: number
  retryAt: number
}

export interface PeersOptions {
  /** The folder that peers listen in. */
  readonly sockets: string
  /** Creates a connection for a descriptor. */
  readonly connect: (address: string, fd: number) => Connection
  readonly now: () => number
  readonly log: (line: string) => void
}

export class Peers {
  readonly #options: PeersOptions
  readonly #peers = new Map<string, Peer>()

  constructor(options: PeersOptions) {
    this.#options = options
  }

  /** Queues one message. @returns its connection; undefined when the message was dropped */
  queue(address: string, message: readonly Uint8Array[]): Connection | undefined {
    let peer = this.#peers.get(address)
    if (peer === undefined) {
      peer = { connection: undefined, pauseMs: PAUSE_MS_MIN, retryAt: 0 }
      this.#peers.set(address, peer)
    }
    peer.connection ??= this.#dial(address, peer)
    return peer.connection?.queue(message, PEER_QUEUE_BYTES_MAX) ? peer.connection : undefined
  }

  /** A connection is about to be closed. */
  connectionLost(connection: Connection): void {
    const peer = connection.address === undefined ? undefined : this.#peers.get(connection.address)
    if (peer?.connection !== connection) return
    peer.connection = undefined
    // Only a peer that has sent something is known to work.
    if (connection.decoder.opened) peer.pauseMs = PAUSE_MS_MIN
    this.#pause(peer)
  }

  #dial(address: string, peer: Peer): Connection | undefined {
    if (this.#options.now() < peer.retryAt) return undefined
    try {
      return this.#options.connect(address, dial(this.#options.sockets, address))
    } catch (error) {
      if (!(error instanceof SystemError)) throw error
      // No line for each attempt to reach a peer that is down.
      if (error.code !== 'Unreachable') this.#options.log(`peer ${address}: ${error.code}: ${error.message}`)
      this.#pause(peer)
      return undefined
    }
  }

  #pause(peer: Peer): void {
    peer.retryAt = this.#options.now() + peer.pauseMs
    peer.pauseMs = Math.min(2 * peer.pauseMs, PAUSE_MS_MAX)
  }
}
