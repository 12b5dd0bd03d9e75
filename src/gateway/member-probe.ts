/**
 * Checks that a process serves connections at a member's address. A successful `connect` proves nothing: the relay accepts
 * connections for a lost host, and the kernel for a frozen engine. So the probe waits for a greeting, or else ends its direction
 * and waits until the server does the same. It sends no bytes, so engines log nothing and a paused cluster stays paused.
 */
import { dial } from '../ipc/dial.ts'
import { formatSocketAddress, type SocketAddress } from './socket-address.ts'

export const PROBE_LIMITS = {
  /** The wait for a greeting. A front end takes a connection that stays open for 0.5 s for a client. */
  greetingMs: 100,
  /** Covers a handshake between relays and the fork of a backend on a busy host. */
  responseMsMax: 2000,
  /** Health checks are not authenticated, so their rate must not decide the load on engines. */
  reuseMs: 500,
}

function probe(address: SocketAddress, { greetingMs, responseMsMax }: typeof PROBE_LIMITS): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = dial(address)
    const finish = (isServing: boolean): void => {
      clearTimeout(late)
      clearTimeout(silence)
      socket.destroy()
      resolve(isServing)
    }
    const late = setTimeout(() => finish(false), responseMsMax)
    let silence: NodeJS.Timeout | undefined
    socket.once('connect', () => {
      silence = setTimeout(() => socket.end(), greetingMs)
    })
    socket.once('data', () => finish(true))
    // A proxy without a server closes first.
    socket.once('end', () => finish(socket.writableEnded))
    socket.on('error', () => finish(false))
  })
}

export class MemberProbes {
  readonly #limits: typeof PROBE_LIMITS
  /** Probes that are running or have just ended, by address. */
  readonly #recent = new Map<string, Promise<boolean>>()

  constructor(limits = PROBE_LIMITS) {
    this.#limits = limits
  }

  isServing(address: SocketAddress): Promise<boolean> {
    return this.#recent.getOrInsertComputed(formatSocketAddress(address), (key) =>
      probe(address, this.#limits).finally(() => {
        setTimeout(() => this.#recent.delete(key), this.#limits.reuseMs).unref()
      }),
    )
  }
}
