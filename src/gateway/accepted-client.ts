/** A connection that a front end has accepted. What the client sends is kept until a server takes over. */
import type { Socket } from 'node:net'
import { DEFAULT_SOURCE } from '../ipc/dial.ts'
import { spliceTcp } from '../ipc/splice.ts'

/** Clients wait for an answer long before they have sent this much. The largest are logins with tokens of IAM. */
const KEPT_BYTES_MAX = 1 << 18

export class AcceptedClient {
  readonly socket: Socket
  readonly address: string
  /** `passed`: a connection to the target exists, or is being opened. */
  stage: 'waiting' | 'passed' | 'refused' = 'waiting'
  /** Whether it is taken for a client, instead of the check of a load balancer. */
  isUser = false
  /** The session id of the greeting that it has got from the front end. */
  session: number | undefined
  #received: Buffer = Buffer.alloc(0)
  #timer: NodeJS.Timeout | undefined
  #onChange = (): void => {}

  /** @param onFirstBytes called once, also after `relayTo` */
  constructor(socket: Socket, onFirstBytes: (bytes: Buffer) => void) {
    this.socket = socket
    this.address = socket.remoteAddress ?? DEFAULT_SOURCE
    socket.on('error', () => {})
    socket.on('data', this.#keep)
    socket.once('data', onFirstBytes)
    socket.on('end', this.#giveUp)
    socket.once('close', () => {
      clearTimeout(this.#timer)
      this.#onChange()
    })
    socket.resume()
  }

  readonly #keep = (bytes: Buffer): void => {
    this.#received = Buffer.concat([this.#received, bytes])
    if (this.#received.length > KEPT_BYTES_MAX) this.socket.destroy()
    this.#onChange()
  }

  /** A request to cancel a query may be followed by the end at once, and still has to arrive. */
  readonly #giveUp = (): void => {
    if (this.stage !== 'passed' || this.#received.length === 0 || this.session !== undefined) this.socket.destroy()
  }

  get received(): Buffer {
    return this.#received
  }

  /** Resolves when it has sent more, or has gone. */
  nextChange(): Promise<void> {
    return new Promise((resolve) => {
      this.#onChange = resolve
    })
  }

  /** Replaces the earlier time limit. */
  limit(ms: number, onLate: () => void): void {
    clearTimeout(this.#timer)
    this.#timer = setTimeout(onLate, ms)
  }

  #stopReading(): Buffer {
    const received = this.#received
    this.#received = Buffer.alloc(0)
    clearTimeout(this.#timer)
    this.socket.pause().off('data', this.#keep).off('end', this.#giveUp)
    return received
  }

  /** @param first replaces what the client has sent so far */
  relayTo(server: Socket, first: Buffer): void {
    this.#stopReading()
    if (first.length > 0) server.write(first)
    spliceTcp(this.socket, server)
  }

  /** Returns the socket as if nothing had been read from it. */
  rewind(): Socket {
    const received = this.#stopReading()
    if (received.length > 0 && !this.socket.readableEnded) this.socket.unshift(received)
    return this.socket
  }
}
