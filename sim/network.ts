/**
 * The simulated network. Connections delay, repeat, reorder and lose messages. They break, and are established again
 * when both ends can reach each other.
 *
 * One end establishes a connection (a writer, a reader, or a node to its peer), and both use it. When the other process
 * crashes, an end is notified at once. When the other machine crashes or is unreachable, the end notices it after the
 * keep-alive time.
 */
import type { EventQueue, Scheduled } from './events.ts'
import type { Random } from './random.ts'
import { allocate } from './slab.ts'
import { type LinkLimit, SlowLink } from './slow-link.ts'

export interface NetworkOptions {
  readonly delayUsMin: number
  readonly delayUsMax: number
  /** Share of messages that take up to `tailFactor` times as long. */
  readonly tailChance: number
  readonly tailFactor: number
  readonly lossChance: number
  readonly duplicateChance: number
  /** Share of messages that may overtake earlier ones of their connection. */
  readonly reorderChance: number
  /** A connection without answers is closed after this time. */
  readonly keepAliveUs: number
  /** Time between attempts to connect. */
  readonly reconnectUs: number
}

/** The same network without faults. */
export const calm = (options: NetworkOptions): NetworkOptions => ({
  ...options,
  tailChance: 0,
  lossChance: 0,
  duplicateChance: 0,
  reorderChance: 0,
  keepAliveUs: 20_000,
  reconnectUs: 2_000,
})

/** The process at an address. `connection` is the number of a connection. */
export interface Endpoint {
  message(connection: number, message: Uint8Array): void
  /** A part of a message has arrived through a slow link. */
  receiving?(connection: number): void
  connectionUp(connection: number, other: string): void
  connectionDown(connection: number, other: string): void
}

interface Connection {
  readonly id: number
  readonly from: string
  readonly to: string
  /** By direction (0: from `from`): when the last ordered message arrives, and the bytes in transit. */
  readonly lastUs: [number, number]
  readonly bytes: [number, number]
  /** Which ends consider the connection open. */
  readonly open: [boolean, boolean]
}

/** A connection that an end keeps established. */
interface Wanted {
  readonly from: string
  readonly to: string
  current: number | undefined
  /** Messages to send when the connection is established. They are lost if that fails. */
  queued: Uint8Array[][]
}

/** Maximum number of messages queued for a new connection. */
const QUEUED_MAX = 64

interface Site {
  readonly zone: string
  endpoint: Endpoint
}

/** What the buffers of kernels and relays accept for a slow link. The sender does not see these bytes. */
const HIDDEN_BYTES = 512 << 10

/** Stands for a connection that could not be established. */
const NO_CONNECTION = 0

export class Network {
  readonly #events: EventQueue
  readonly #random: Random
  #options: NetworkOptions
  readonly #sites = new Map<string, Site>()
  readonly #connections = new Map<number, Connection>()
  /** Connections to keep established, by both addresses. */
  readonly #wanted = new Map<string, Wanted>()
  /** Directions in which all messages are lost. */
  readonly #cut = new Set<string>()
  /** The keys of links, by both addresses. A new string for each message would be hashed again. */
  readonly #linkKeys = new Map<string, Map<string, string>>()
  /** The links of zones with a limit, in both directions. */
  readonly #links = new Map<string, { readonly into: SlowLink; readonly out: SlowLink }>()
  /** Planned events of `swizzle`. */
  #planned: Scheduled[] = []
  #nextId = 1
  readonly counters = { sent: 0, delivered: 0, lost: 0, duplicated: 0, reordered: 0, connections: 0 }

  constructor(events: EventQueue, random: Random, options: NetworkOptions) {
    this.#events = events
    this.#random = random
    this.#options = options
  }

  set options(options: NetworkOptions) {
    this.#options = options
  }

  get addresses(): string[] {
    return [...this.#sites.keys()]
  }

  zoneOf(address: string): string | undefined {
    return this.#sites.get(address)?.zone
  }

  #linkKey(from: string, to: string): string {
    let keys = this.#linkKeys.get(from)
    if (keys === undefined) {
      keys = new Map()
      this.#linkKeys.set(from, keys)
    }
    let key = keys.get(to)
    if (key === undefined) {
      key = `${from}>${to}`
      keys.set(to, key)
    }
    return key
  }

  /** Adds a process at an address. */
  attach(address: string, zone: string, endpoint: Endpoint): void {
    if (this.#sites.has(address)) throw new RangeError(`${address} is in use`)
    this.#sites.set(address, { zone, endpoint })
  }

  /**
   * Removes the process at an address. Messages to it are lost, and its connections are not kept.
   * @param silently the machine has crashed too, so that other ends notice it only after the keep-alive time
   */
  detach(address: string, silently: boolean): void {
    this.#sites.delete(address)
    for (const [key, wanted] of this.#wanted) if (wanted.from === address) this.#wanted.delete(key)
    for (const connection of [...this.#connections.values()]) {
      if (connection.from !== address && connection.to !== address) continue
      const end = connection.from === address ? 0 : 1
      connection.open[end] = false
      const noticed = silently ? this.#options.keepAliveUs : this.#delayUs()
      this.#events.after(noticed, () => this.#close(connection, end === 0 ? 1 : 0))
    }
  }

  /** Keeps a connection from one address to another established. */
  want(from: string, to: string): void {
    const key = this.#linkKey(from, to)
    if (this.#wanted.has(key)) return
    this.#wanted.set(key, { from, to, current: undefined, queued: [] })
    this.#connect(from, to)
  }

  /** Closes a connection, and does not establish it again. */
  unwant(from: string, to: string): void {
    const wanted = this.#wanted.get(this.#linkKey(from, to))
    this.#wanted.delete(this.#linkKey(from, to))
    const connection = wanted?.current === undefined ? undefined : this.#connections.get(wanted.current)
    if (connection === undefined) return
    connection.open[0] = false
    this.#events.after(this.#delayUs(), () => this.#close(connection, 1))
  }

  /** The established connection from one address to another. */
  connectionTo(from: string, to: string): number | undefined {
    return this.#wanted.get(this.#linkKey(from, to))?.current
  }

  #isCut(from: string, to: string): boolean {
    return this.#cut.size > 0 && this.#cut.has(this.#linkKey(from, to))
  }

  #passes(from: string, to: string): boolean {
    return this.#sites.has(from) && this.#sites.has(to) && !this.#isCut(from, to)
  }

  #connect(from: string, to: string): void {
    this.#events.after(2 * this.#delayUs(), () => {
      const wanted = this.#wanted.get(this.#linkKey(from, to))
      if (wanted === undefined || wanted.current !== undefined) return
      if (!this.#passes(from, to) || !this.#passes(to, from)) {
        if (wanted.queued.length > 0) {
          wanted.queued = []
          this.#sites.get(from)?.endpoint.connectionDown(NO_CONNECTION, to)
        }
        this.#events.after(this.#options.reconnectUs, () => this.#connect(from, to))
        return
      }
      const connection: Connection = { id: this.#nextId++, from, to, lastUs: [0, 0], bytes: [0, 0], open: [true, true] }
      this.#connections.set(connection.id, connection)
      this.counters.connections++
      wanted.current = connection.id
      this.#sites.get(to)?.endpoint.connectionUp(connection.id, from)
      this.#sites.get(from)?.endpoint.connectionUp(connection.id, to)
      this.#keepAlive(connection)
      for (const parts of wanted.queued.splice(0)) this.send(connection.id, from, parts)
    })
  }

  /**
   * Sends a message to an address, now or when the connection is established.
   * @returns false when the message was dropped at once
   */
  sendTo(from: string, to: string, parts: readonly Uint8Array[], atUs?: number): boolean {
    this.want(from, to)
    const wanted = this.#wanted.get(this.#linkKey(from, to))
    if (wanted === undefined) return false
    if (wanted.current !== undefined) return this.send(wanted.current, from, parts, atUs)
    if (wanted.queued.length >= QUEUED_MAX) return false
    wanted.queued.push([joined(parts)])
    return true
  }

  /** Checks both directions regularly, like keep-alive messages. */
  #keepAlive(connection: Connection): void {
    this.#events.after(this.#options.keepAliveUs, () => {
      if (!this.#connections.has(connection.id)) return
      if (this.#passes(connection.from, connection.to) && this.#passes(connection.to, connection.from)) {
        this.#keepAlive(connection)
        return
      }
      this.#close(connection, 0)
      this.#close(connection, 1)
    })
  }

  /** Closes one end of a connection. */
  #close(connection: Connection, end: 0 | 1): void {
    const [self, other] = end === 0 ? [connection.from, connection.to] : [connection.to, connection.from]
    const wasOpen = connection.open[end]
    connection.open[end] = false
    if (!connection.open[0] && !connection.open[1]) this.#connections.delete(connection.id)
    if (end === 0 || !connection.open[0]) this.#retry(connection)
    if (wasOpen) this.#sites.get(self)?.endpoint.connectionDown(connection.id, other)
  }

  #retry(connection: Connection): void {
    const wanted = this.#wanted.get(this.#linkKey(connection.from, connection.to))
    if (wanted === undefined || wanted.current !== connection.id) return
    wanted.current = undefined
    this.#connect(connection.from, connection.to)
  }

  /** Resets a connection. */
  reset(id: number): void {
    const connection = this.#connections.get(id)
    if (connection === undefined) return
    this.#events.after(this.#delayUs(), () => this.#close(connection, 0))
    this.#events.after(this.#delayUs(), () => this.#close(connection, 1))
  }

  get openConnections(): number[] {
    return [...this.#connections.keys()]
  }

  /** Bytes in transit from one end, as far as it can tell. */
  bufferedBytes(id: number, sender: string): number {
    const connection = this.#connections.get(id)
    if (connection === undefined) return 0
    const hidden = this.#linkBetween(connection.from, connection.to) === undefined ? 0 : HIDDEN_BYTES
    return Math.max(0, connection.bytes[connection.from === sender ? 0 : 1] - hidden)
  }

  /** Limits the link between a zone and the others. @returns its direction into the zone */
  limit(zone: string, limit: LinkLimit): SlowLink {
    const links = { into: new SlowLink(this.#events, limit), out: new SlowLink(this.#events, limit) }
    this.#links.set(zone, links)
    return links.into
  }

  /** Ends the limit of a zone. Messages that are in its link stay slow. */
  unlimit(zone: string): void {
    this.#links.delete(zone)
  }

  #linkBetween(sender: string, receiver: string): SlowLink | undefined {
    if (this.#links.size === 0) return undefined
    const [from = '', to = ''] = [this.zoneOf(sender), this.zoneOf(receiver)]
    return from === to ? undefined : (this.#links.get(to)?.into ?? this.#links.get(from)?.out)
  }

  /**
   * Sends a message over a connection at `atUs` or later. The parts are copied.
   * @returns false when the sender's end is closed
   */
  send(id: number, sender: string, parts: readonly Uint8Array[], atUs = this.#events.nowUs): boolean {
    const connection = this.#connections.get(id)
    const end = connection?.from === sender ? 0 : 1
    if (connection === undefined || !connection.open[end]) return false
    const receiver = end === 0 ? connection.to : connection.from
    const message = joined(parts)
    this.counters.sent++
    if (this.#isCut(sender, receiver) || this.#random.chance(this.#options.lossChance)) {
      this.counters.lost++
      return true
    }
    this.#carry(connection, end, receiver, message, atUs)
    if (this.#random.chance(this.#options.duplicateChance)) {
      this.counters.duplicated++
      // A separate copy, as the receiver may change the message.
      this.#carry(connection, end, receiver, message.slice(), atUs)
    }
    return true
  }

  #carry(connection: Connection, end: 0 | 1, receiver: string, message: Uint8Array, atUs: number): void {
    let arrivesUs = Math.max(atUs, this.#events.nowUs) + this.#delayUs()
    if (this.#random.chance(this.#options.reorderChance)) this.counters.reordered++
    else {
      arrivesUs = Math.max(arrivesUs, connection.lastUs[end])
      connection.lastUs[end] = arrivesUs
    }
    connection.bytes[end] += message.length
    const sender = end === 0 ? connection.from : connection.to
    const isOpen = (): boolean => connection.open[end === 0 ? 1 : 0]
    const endpoint = (): Endpoint | undefined =>
      isOpen() && !this.#isCut(sender, receiver) ? this.#sites.get(receiver)?.endpoint : undefined
    const arrive = (): void => {
      connection.bytes[end] -= message.length
      const found = endpoint()
      this.counters[found === undefined ? 'lost' : 'delivered']++
      found?.message(connection.id, message)
    }
    const link = this.#linkBetween(sender, receiver)
    if (link === undefined) this.#events.at(arrivesUs, arrive)
    else {
      const progress = (): void => endpoint()?.receiving?.(connection.id)
      this.#events.at(arrivesUs, () => link.carry(connection, { bytes: message.length, isOpen, progress, arrive }))
    }
  }

  #delayUs(): number {
    const { delayUsMin, delayUsMax, tailChance, tailFactor } = this.#options
    const delay = this.#random.between(delayUsMin, delayUsMax)
    return this.#random.chance(tailChance) ? this.#random.between(delay, delay * tailFactor) : delay
  }

  /** Loses all messages from one address to another, until `heal`. */
  cut(from: string, to: string): void {
    this.#cut.add(this.#linkKey(from, to))
  }

  heal(from: string, to: string): void {
    this.#cut.delete(this.#linkKey(from, to))
  }

  /** Cuts all links between two sets of addresses, in both directions or only from the first to the second. */
  partition(some: readonly string[], others: readonly string[], direction: 'both' | 'oneWay' = 'both'): void {
    for (const a of some) {
      for (const b of others) {
        if (a === b) continue
        this.cut(a, b)
        if (direction === 'both') this.cut(b, a)
      }
    }
  }

  /** Cuts all links between a zone and the others. */
  isolateZone(zone: string): void {
    const inside = this.addresses.filter((address) => this.zoneOf(address) === zone)
    this.partition(
      inside,
      this.addresses.filter((address) => this.zoneOf(address) !== zone),
    )
  }

  /** Ends all partitions, including planned ones. */
  healAll(): void {
    this.#cut.clear()
    for (const event of this.#planned) this.#events.cancel(event)
    this.#planned = []
  }

  get cuts(): number {
    return this.#cut.size
  }

  /**
   * Cuts all links of some addresses one by one, and restores them in another order, so that different parts of the
   * cluster can communicate over time (swizzle-clogging, as in FoundationDB).
   */
  swizzle(addresses: readonly string[], stepUs: number): void {
    const links = addresses.flatMap((a) => this.addresses.filter((b) => b !== a).map((b): [string, string] => [a, b]))
    const plan = (step: number, action: () => void): void => {
      this.#planned.push(this.#events.after(step * stepUs, action))
    }
    this.#random.shuffled(links).forEach(([a, b], i) => {
      plan(i, () => this.partition([a], [b]))
    })
    this.#random.shuffled(links).forEach(([a, b], i) => {
      plan(links.length + i, () => {
        this.heal(a, b)
        this.heal(b, a)
      })
    })
  }
}

function joined(parts: readonly Uint8Array[]): Uint8Array {
  const message = allocate(parts.reduce((sum, part) => sum + part.length, 0))
  let offset = 0
  for (const part of parts) {
    message.set(part, offset)
    offset += part.length
  }
  return message
}
