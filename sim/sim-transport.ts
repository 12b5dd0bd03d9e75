/** The connections of a simulated writer or reader to storage nodes. */
import type { NodeTransport } from '../src/volume/nodes/transport.ts'
import { type Effects, SimCrash } from './effects.ts'
import type { EventQueue } from './events.ts'
import type { Endpoint, Network } from './network.ts'
import type { Trace } from './trace.ts'

/** Messages are dropped when more bytes than this are queued for an address. */
const BUFFERED_BYTES_MAX = 256 * 1024
const USED_BUFFER = 0xdb

export interface TransportOptions {
  readonly name: string
  readonly zone: string
  readonly events: EventQueue
  readonly network: Network
  readonly effects: Effects
  readonly trace: Trace
  /** Default: `BUFFERED_BYTES_MAX`. */
  readonly bufferedBytesMax?: number | undefined
  /** Called when the process reaches a planned crash. */
  readonly onCrash?: () => void
  /** Called after each callback, with the error that it threw. Promises may be pending. */
  readonly onCallback: (error: unknown) => void
}

export class SimTransport implements NodeTransport, Endpoint {
  readonly #options: TransportOptions
  #message: ((address: string, type: number, body: Uint8Array) => void) | undefined
  #receiving: ((address: string) => void) | undefined
  #down: ((address: string) => void) | undefined
  #up: ((address: string) => void) | undefined
  /** The addresses of open connections, by number. */
  readonly #others = new Map<number, string>()
  #state: 'open' | 'closed' = 'open'

  constructor(options: TransportOptions) {
    this.#options = options
    options.network.attach(options.name, options.zone, this)
  }

  send(address: string, parts: readonly Uint8Array[]): boolean {
    const { network, effects, name, bufferedBytesMax = BUFFERED_BYTES_MAX } = this.#options
    if (this.#state === 'closed' || !effects.alive) return false
    try {
      return effects.run(
        `send ${address} type ${parts[0]?.[0]}`,
        () => {
          const connection = network.connectionTo(name, address)
          if (connection !== undefined && network.bufferedBytes(connection, name) > bufferedBytesMax) return false
          return network.sendTo(name, address, parts)
        },
        () => {},
      )
    } catch (error) {
      if (!(error instanceof SimCrash)) throw error
      // The rest of the process's current turn has no effects.
      this.#options.onCrash?.()
      return false
    }
  }

  onMessage(handler: (address: string, type: number, body: Uint8Array) => void): void {
    this.#message = handler
  }

  onReceiving(handler: (address: string) => void): void {
    this.#receiving = handler
  }

  onDown(handler: (address: string) => void): void {
    this.#down = handler
  }

  onUp(handler: (address: string) => void): void {
    this.#up = handler
  }

  bufferedBytes(address: string): number {
    const { network, name } = this.#options
    const connection = network.connectionTo(name, address)
    return connection === undefined ? 0 : network.bufferedBytes(connection, name)
  }

  close(): void {
    if (this.#state === 'closed') return
    this.#state = 'closed'
    this.#options.network.detach(this.#options.name, false)
  }

  /** Crashes the process. @param silently the whole machine crashes, so that connections are not closed */

  crash(silently: boolean): void {
    if (this.#state === 'closed') return
    this.#state = 'closed'
    this.#options.effects.kill()
    this.#options.network.detach(this.#options.name, silently)
  }

  #tell(what: string, action: () => void): void {
    if (this.#state === 'closed') return
    this.#options.trace.line(this.#options.name, what)
    let thrown: unknown
    try {
      action()
    } catch (error) {
      thrown = error
    }
    this.#options.onCallback(thrown)
  }

  message(connection: number, message: Uint8Array): void {
    const address = this.#others.get(connection)
    if (address === undefined) return
    this.#tell(`receives type ${message[0]}, ${message.length} bytes from ${address}`, () => {
      this.#message?.(address, message[0] as number, message.subarray(1))
      message.fill(USED_BUFFER)
    })
  }

  receiving(connection: number): void {
    const address = this.#others.get(connection)
    if (address !== undefined) this.#receiving?.(address)
  }

  connectionUp(connection: number, other: string): void {
    this.#others.set(connection, other)
    this.#tell(`is connected to ${other}`, () => this.#up?.(other))
  }

  connectionDown(connection: number, other: string): void {
    this.#others.delete(connection)
    this.#tell(`lost ${other}`, () => this.#down?.(other))
  }
}
