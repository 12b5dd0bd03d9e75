/** One direction of a link with limited bandwidth. Connections share it equally, as with TCP. */
import type { EventQueue } from './events.ts'

export interface LinkLimit {
  readonly bytesPerSecond: number
  /** The latency in each direction. */
  readonly delayUs: number
}

export interface Carried {
  readonly bytes: number
  /** False once its connection is closed: the rest is not sent. */
  isOpen(): boolean
  /** Called when a part of it has arrived. */
  progress(): void
  arrive(): void
}

/** Relays pass on whole TLS records. */
const RECORD_BYTES = 16 << 10
/** The headers of TLS, TCP and IP, for each record. */
const HEADER_BYTES = 64

interface Flow {
  readonly messages: Carried[]
  /** The part of the first message that was sent. */
  sentBytes: number
  /** The bytes that the flow has sent, or would have if it had never been idle. The flow with the fewest is next. */
  share: number
}

export class SlowLink {
  /** All bytes that were sent, with headers. */
  bytes = 0
  readonly #events: EventQueue
  readonly #limit: LinkLimit
  readonly #flows = new Map<object, Flow>()
  #share = 0
  #isBusy = false

  constructor(events: EventQueue, limit: LinkLimit) {
    this.#events = events
    this.#limit = limit
  }

  /** Messages of one connection arrive in order. */
  carry(connection: object, message: Carried): void {
    const flow = this.#flows.get(connection) ?? { messages: [], sentBytes: 0, share: this.#share }
    this.#flows.set(connection, flow)
    flow.messages.push(message)
    if (!this.#isBusy) this.#sendRecord()
  }

  #sendRecord(): void {
    this.#isBusy = this.#flows.size > 0
    if (!this.#isBusy) return
    const [connection, flow] = this.#flows.entries().reduce((a, b) => (b[1].share < a[1].share ? b : a))
    const message = flow.messages[0] as Carried
    const isOpen = message.isOpen()
    const length = Math.min(RECORD_BYTES, message.bytes - flow.sentBytes)
    const bytes = isOpen ? length + HEADER_BYTES : 0
    this.bytes += bytes
    this.#share = flow.share
    flow.share += bytes
    flow.sentBytes += length
    const isLast = !isOpen || flow.sentBytes === message.bytes
    if (isLast) {
      flow.messages.shift()
      flow.sentBytes = 0
    }
    this.#events.after(Math.ceil((bytes * 1e6) / this.#limit.bytesPerSecond), () => {
      this.#events.after(this.#limit.delayUs, isLast ? message.arrive : message.progress)
      if (flow.messages.length === 0) this.#flows.delete(connection)
      this.#sendRecord()
    })
  }
}
