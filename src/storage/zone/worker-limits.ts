/**
 * Closes idle and stuck connections of a node's thread. All connections are checked once a second, so that messages need no
 * bookkeeping: when one has arrived since the last check, the decoder has another body.
 */
import type { Connection } from './worker-connection.ts'

/** Connections of a thread. A program that uses volumes has one to each node; each takes a descriptor and 64 KiB. */
export const CONNECTIONS_MAX = 4096
/** Buffers of all connections of a thread. The largest messages are pieces of layers, up to 4 MiB. */
export const BUFFERED_BYTES_MAX = 256 << 20
const CHECK_INTERVAL_MS = 1000

/** A reason that is not logged. */
export const IDLE = 'it was idle'

export interface IdleLimits {
  /** The time until the preamble, which clients send immediately. */
  readonly helloMsMax: number
  /** The time without further bytes of a message that has begun. */
  readonly messageMsMax: number
  /** The time without progress while replies wait to be read. A process that is only paused continues earlier. */
  readonly unreadMsMax: number
  /** The time without any message. A program reconnects with its next message, in a fraction of a millisecond. */
  readonly idleMsMax: number
}

const IDLE_LIMITS: IdleLimits = {
  helloMsMax: 5000,
  messageMsMax: 30_000,
  unreadMsMax: 60_000,
  idleMsMax: 15 * 60_000,
}

interface Seen {
  readonly body: Uint8Array
  readonly heldBytes: number
  readonly sinceMs: number
  readonly queuedBytes: number
  readonly queuedSinceMs: number
}

export class ConnectionWatch {
  readonly #limits: IdleLimits
  #seen = new Map<Connection, Seen>()
  #lookedMs = 0

  constructor(limits: IdleLimits = IDLE_LIMITS) {
    this.#limits = limits
  }

  isDue(nowMs: number): boolean {
    return nowMs - this.#lookedMs >= CHECK_INTERVAL_MS
  }

  /** @returns the connections to close, with the reason */
  findUseless(connections: Iterable<Connection>, nowMs: number): readonly (readonly [Connection, string])[] {
    // After a pause of this process, the other ends had no chance to make progress.
    const wasSuspended = nowMs - this.#lookedMs > 3 * CHECK_INTERVAL_MS
    this.#lookedMs = nowMs
    const seen = new Map<Connection, Seen>()
    const useless: (readonly [Connection, string])[] = []
    for (const connection of connections) {
      const before = wasSuspended || connection.isCut ? undefined : this.#seen.get(connection)
      const { decoder, queuedBytes } = connection
      const { body, heldBytes } = decoder
      const now: Seen = {
        body,
        heldBytes,
        sinceMs: before?.body === body && before.heldBytes === heldBytes ? before.sinceMs : nowMs,
        queuedBytes,
        queuedSinceMs: queuedBytes > 0 && before?.queuedBytes === queuedBytes ? before.queuedSinceMs : nowMs,
      }
      seen.set(connection, now)
      const why = this.#whyUseless(connection, nowMs - now.sinceMs, nowMs - now.queuedSinceMs)
      if (why !== undefined) useless.push([connection, why])
    }
    this.#seen = seen
    return useless
  }

  #whyUseless({ decoder }: Connection, quietMs: number, unreadMs: number): string | undefined {
    const { helloMsMax, messageMsMax, unreadMsMax, idleMsMax } = this.#limits
    if (!decoder.opened && quietMs > helloMsMax) return 'it does not say which protocol it speaks'
    if (decoder.heldBytes > 0 && quietMs > messageMsMax) return 'it does not complete a message'
    if (unreadMs > unreadMsMax) return 'it does not take what it asked for'
    return quietMs > idleMsMax ? IDLE : undefined
  }
}
