/**
 * A whole fleet in one process with a virtual clock, for feature tests: storage nodes with disks in memory, a registry,
 * and clients with separate network connections.
 *
 *   using fleet = await LocalFleet.start()
 *   const { volumes } = fleet.client()
 *   const volume = await volumes.open(await volumes.create(SMALL))
 *
 * Messages arrive completely and in order, one turn of the event loop later. They are only lost if a node is down or a
 * test drops them. The clock advances when no component has work to do, so waiting for seconds takes milliseconds.
 */
import type { CopyCount } from '../../../src/protocol/group.ts'
import { nodeId } from '../../../src/protocol/lsn.ts'
import { MessageType } from '../../../src/protocol/message.ts'
import type { NodeOptions } from '../../../src/storage/context/node-options.ts'
import { DEFAULT_NODE_OPTIONS } from '../../../src/storage/context/node-options.ts'
import { StorageNode } from '../../../src/storage/node/storage-node.ts'
import { KeyBoard } from '../../../src/storage/zone/key-board.ts'
import { writeCopyCount } from '../../../src/volume/fleet/copy-count.ts'
import { Membership } from '../../../src/volume/fleet/membership.ts'
import { NodeClient } from '../../../src/volume/nodes/node-client.ts'
import type { NodeTransport } from '../../../src/volume/nodes/transport.ts'
import { BlockReader } from '../../../src/volume/reading/block-reader.ts'
import type { VolumeDependencies } from '../../../src/volume/reading/volume-dependencies.ts'
import { registerNode } from '../../../src/volume/records/fleet-nodes.ts'
import { type VolumeGeometry, Volumes } from '../../../src/volume/volumes.ts'
import { MemoryRegistry } from '../fakes/memory-registry.ts'
import { MemoryDisk } from './memory-disk.ts'

/** Small blocks and groups, so that tests reach the limits of each. */
export const SMALL: VolumeGeometry = { blockBytes: 256, blocksPerGroup: 64 }

/** Small sizes, so that a node flushes, merges and recycles within one test. */
export const SMALL_NODE: NodeOptions = {
  ...DEFAULT_NODE_OPTIONS,
  // Must be more than the largest frame, which is one entry.
  logFileBytes: 512 * 1024,
  logRetainBytes: 1024 * 1024,
  logReplayBytes: 1024 * 1024,
  flushBytes: 128 * 1024,
  memoryBytesMax: 1024 * 1024,
  layerBytes: 64 * 1024,
  lowBytes: 1024 * 1024,
  scarceBytes: 768 * 1024,
  growthReserveBytes: 512 * 1024,
  reserveBytes: 64 * 1024,
}

const TICK_MS = 4
/** The virtual time of a turn of the event loop in which something happened. It only has to be more than 0. */
const TURN_MS = 0.01
const SLICES_PER_TURN = 8
/** Writers announce changes every 10 ms. */
const ANNOUNCED_MS = 30
/** Written over used receive buffers, so that tests fail if a component keeps a view of one. */
const USED_BUFFER = 0xdb

/** Returns a Uint8Array, like the real network: `slice` of a Buffer does not copy. */
function joined(parts: readonly Uint8Array[]): Uint8Array {
  const message = new Uint8Array(parts.reduce((bytes, part) => bytes + part.length, 0))
  let at = 0
  for (const part of parts) {
    message.set(part, at)
    at += part.length
  }
  return message
}

interface Endpoint {
  readonly name: string
  /** @param connection the number that `connect` returned */
  message(from: string, connection: number, message: Uint8Array): void
}

interface Sent {
  readonly to: string
  readonly from: string
  readonly connection: number
  readonly message: Uint8Array
}

/** Decides which messages to drop. Message types are in `protocol/message.ts`. */
export type Drop = (message: { from: string; to: string; type: number; body: Uint8Array }) => boolean

export class LocalNode implements Endpoint {
  readonly name: string
  readonly zone: string
  readonly options: NodeOptions
  disk = new MemoryDisk()
  readonly #fleet: LocalFleet
  #node: StorageNode | undefined

  constructor(fleet: LocalFleet, name: string, zone: string, options: NodeOptions) {
    this.#fleet = fleet
    this.name = name
    this.zone = zone
    this.options = options
  }

  /** The current process of the node. */
  get node(): StorageNode {
    if (this.#node === undefined) throw new Error(`${this.name} is not running`)
    return this.#node
  }

  get isUp(): boolean {
    return this.#node !== undefined
  }

  start(): void {
    const { name, zone } = this
    const env = {
      now: () => this.#fleet.nowMs,
      wallClock: () => this.#fleet.wallClockMs,
      random: () => this.#fleet.random(),
      volumeKeys: this.#fleet.keys,
      reply: (connection: number, parts: readonly Uint8Array[]) => this.#fleet.reply(this, connection, parts),
      sendTo: (address: string, parts: readonly Uint8Array[]) => void this.#fleet.send(name, address, parts),
    }
    this.#node = new StorageNode(env, this.disk, { node: nodeId(name), zone, address: name }, this.options)
    this.#fleet.changed(name, 'up')
  }

  /** Ends the process at once; the disk stays. */
  kill(): void {
    this.#node = undefined
    this.#fleet.changed(this.name, 'down')
  }

  /** Ends the process, clears the disk and starts again, as another incarnation of the same node. */
  format(): void {
    this.kill()
    this.disk = new MemoryDisk()
    this.start()
  }

  message(_from: string, connection: number, message: Uint8Array): void {
    this.#node?.receive(connection, message[0] as number, message.subarray(1))
  }

  /** @returns whether there is more work to do */
  turn(isTick: boolean): boolean {
    const node = this.#node
    if (node === undefined) return false
    node.commit()
    if (isTick) node.tick()
    let more = false
    for (let slices = 0; slices < SLICES_PER_TURN; slices++) {
      more = node.background()
      if (!more) break
    }
    return more
  }

  connectionClosed(connection: number): void {
    this.#node?.connectionClosed(connection)
  }
}

/** A program that uses volumes. */
export class LocalClient implements Endpoint, NodeTransport {
  readonly name: string
  readonly dependencies: VolumeDependencies
  readonly volumes: Volumes
  readonly membership: Membership
  readonly #fleet: LocalFleet
  readonly #wanted = new Set<string>()
  #message: ((address: string, type: number, body: Uint8Array) => void) | undefined
  #down: ((address: string) => void) | undefined
  #up: ((address: string) => void) | undefined
  #state: 'open' | 'closed' = 'open'

  constructor(fleet: LocalFleet, name: string) {
    this.#fleet = fleet
    this.name = name
    const clock = { now: () => fleet.nowMs, wallClock: () => fleet.wallClockMs }
    const client = new NodeClient(this, clock)
    this.dependencies = {
      registry: fleet.registry,
      client,
      blockReader: new BlockReader(client),
      clock,
      random: () => fleet.random(),
      newKey: () => `key of ${name}`,
      defer: (callback) => void setImmediate(() => this.#state === 'open' && callback()),
      pause: (ms) => fleet.pass(ms),
    }
    this.volumes = new Volumes(this.dependencies)
    this.membership = new Membership(this.dependencies)
  }

  send(address: string, parts: readonly Uint8Array[]): boolean {
    if (this.#state === 'closed') return false
    this.#wanted.add(address)
    return this.#fleet.send(this.name, address, parts)
  }
  onMessage(handler: (address: string, type: number, body: Uint8Array) => void): void {
    this.#message = handler
  }
  onDown(handler: (address: string) => void): void {
    this.#down = handler
  }
  onUp(handler: (address: string) => void): void {
    this.#up = handler
  }
  bufferedBytes(): number {
    return 0
  }

  message(from: string, _connection: number, message: Uint8Array): void {
    if (this.#state === 'open') this.#message?.(from, message[0] as number, message.subarray(1))
  }

  nodeChanged(address: string, state: 'up' | 'down'): void {
    if (this.#state === 'closed' || !this.#wanted.has(address)) return
    if (state === 'up') this.#up?.(address)
    else this.#down?.(address)
  }

  tick(): void {
    if (this.#state === 'open') this.volumes.tick()
  }

  /** Ends the client: what was not synced may be lost. */
  close(): void {
    this.volumes.close()
    this.#state = 'closed'
    this.#fleet.forget(this)
  }
}

export interface LocalFleetOptions {
  readonly zones?: readonly string[]
  readonly nodesPerZone?: number
  readonly copies?: CopyCount
  readonly node?: Partial<NodeOptions>
  /** The initial wall clock time, in milliseconds since 1970. */
  readonly wallClockMs?: number
  /**
   * For programs that also use real timers. An idle fleet sleeps instead of advancing its clock at once, and its wall clock is the
   * machine's. Its own clock is never faster than real time, so a slow machine causes no time-outs.
   */
  readonly isPaced?: boolean
}

export class LocalFleet implements Disposable {
  readonly registry = new MemoryRegistry()
  readonly nodes = new Map<string, LocalNode>()
  /** The data keys of encrypted volumes. */
  readonly keys = new KeyBoard()
  drop: Drop | undefined
  /** The difference between the wall clock and the elapsed time. */
  wallClockOffsetMs: number
  /** The number of delivered messages by type. */
  readonly delivered: Record<number, number> = {}
  readonly #nodeOptions: NodeOptions
  readonly #isPaced: boolean
  readonly #endpoints = new Map<string, Endpoint>()
  readonly #clients = new Set<LocalClient>()
  /** The numbers of connections between two endpoints, in each direction. */
  readonly #connections = new Map<string, number>()
  readonly #ends: (readonly [from: string, to: string])[] = []
  #queue: Sent[] = []
  #timers: { readonly atMs: number; readonly resolve: () => void }[] = []
  /** Set while a paced fleet is idle. */
  #sleep: NodeJS.Timeout | undefined
  #nowMs = 0
  #tickAtMs = TICK_MS
  #clientNames = 0
  #seed = 1
  #state: 'running' | 'closed' = 'running'

  private constructor(options: LocalFleetOptions) {
    this.wallClockOffsetMs = options.wallClockMs ?? 1_700_000_000_000
    this.#nodeOptions = { ...SMALL_NODE, ...options.node }
    this.#isPaced = options.isPaced ?? false
  }

  static async start(options: LocalFleetOptions = {}): Promise<LocalFleet> {
    const fleet = new LocalFleet(options)
    if (options.copies !== undefined) await writeCopyCount(fleet.registry, options.copies)
    for (const zone of options.zones ?? ['a', 'b', 'c']) {
      for (let i = 1; i <= (options.nodesPerZone ?? 2); i++) await fleet.addNode(`${zone}${i}`, zone)
    }
    fleet.#turn()
    return fleet
  }

  get nowMs(): number {
    return this.#nowMs
  }

  get wallClockMs(): number {
    return this.#isPaced ? Date.now() : this.#nowMs + this.wallClockOffsetMs
  }

  /** A deterministic random number. */
  random(): number {
    this.#seed = (Math.imul(this.#seed, 1_664_525) + 1_013_904_223) >>> 0
    return this.#seed / 2 ** 32
  }

  /** Adds, starts and registers a node. */
  async addNode(name: string, zone: string): Promise<LocalNode> {
    const node = new LocalNode(this, name, zone, this.#nodeOptions)
    this.nodes.set(name, node)
    this.#endpoints.set(name, node)
    node.start()
    await this.register(node)
    return node
  }

  /** Registers a node with its current incarnation. */
  async register(node: LocalNode): Promise<void> {
    const { name, zone } = node
    const { incarnation } = node.node
    await registerNode(this.registry, { node: nodeId(name), incarnation, zone, address: name, state: 'ready' })
  }

  node(name: string): LocalNode {
    const node = this.nodes.get(name)
    if (node === undefined) throw new Error(`there is no node ${name}`)
    return node
  }

  zone(zone: string): LocalNode[] {
    return [...this.nodes.values()].filter((node) => node.zone === zone)
  }

  client(): LocalClient {
    const client = new LocalClient(this, `client-${++this.#clientNames}`)
    this.#clients.add(client)
    this.#endpoints.set(client.name, client)
    return client
  }

  forget(client: LocalClient): void {
    this.#clients.delete(client)
    this.#endpoints.delete(client.name)
    this.#ends.forEach(([from, to], connection) => {
      if (from === client.name) this.nodes.get(to)?.connectionClosed(connection)
    })
  }

  /** Resolves when this much virtual time has passed. */
  pass(ms: number): Promise<void> {
    return new Promise((resolve) => this.#timers.push({ atMs: this.#nowMs + ms, resolve }))
  }

  /** Resolves when the nodes know about everything that is durable now. */
  announced(): Promise<void> {
    return this.pass(ANNOUNCED_MS)
  }

  /** Resolves when every full segment has written everything that it knows to be durable to layers. */
  async flushed(): Promise<void> {
    await this.announced()
    const segments = [...this.nodes.values()].flatMap(({ node }) => [...node.table.all()].map((of) => ({ node, of })))
    const full = segments.filter(({ of }) => of.kind === 'full')
    for (const { node, of } of full) node.work.requestFlush(of)
    await this.until('all is in layers', () =>
      full.every(({ of }) => of.flushed >= of.completeTo || of.memory.bytes === 0),
    )
  }

  /** Resolves when the condition holds. Fails after a virtual minute. */
  async until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    const deadlineMs = this.#nowMs + 60_000
    while (!(await holds())) {
      if (this.#nowMs >= deadlineMs) throw new Error(`timeout while waiting until ${what}`)
      await this.pass(TICK_MS)
    }
  }

  /** Advances the clock at once, without running anything in between. */
  jump(ms: number): void {
    this.#nowMs += ms
  }

  close(): void {
    this.#state = 'closed'
    for (const client of [...this.#clients]) client.close()
  }

  [Symbol.dispose](): void {
    this.close()
  }

  // -------------------------------------------------------------- network

  #connection(from: string, to: string): number {
    const key = `${from} ${to}`
    let connection = this.#connections.get(key)
    if (connection === undefined) {
      connection = this.#ends.push([from, to]) - 1
      this.#connections.set(key, connection)
    }
    return connection
  }

  send(from: string, to: string, parts: readonly Uint8Array[]): boolean {
    if (this.nodes.get(to)?.isUp !== true) return false
    this.#queue.push({ to, from, connection: this.#connection(from, to), message: joined(parts) })
    this.#wake()
    return true
  }

  reply(node: LocalNode, connection: number, parts: readonly Uint8Array[]): void {
    const [to] = this.#ends[connection] ?? []
    if (to !== undefined) this.#queue.push({ to, from: node.name, connection, message: joined(parts) })
  }

  /** A node started or ended: messages to it are lost, and it gets new connections. */
  changed(name: string, state: 'up' | 'down'): void {
    if (state === 'down') {
      this.#queue = this.#queue.filter(({ to }) => to !== name)
      for (const [key, connection] of this.#connections) {
        const [from, to] = this.#ends[connection] as readonly [string, string]
        if (from !== name && to !== name) continue
        this.#connections.delete(key)
        if (from === name) this.nodes.get(to)?.connectionClosed(connection)
      }
    }
    setImmediate(() => {
      for (const client of this.#clients) client.nodeChanged(name, state)
    })
  }

  // -------------------------------------------------------------- time

  #turn(): void {
    if (this.#state === 'closed') return
    if (!this.#isPaced) setImmediate(() => this.#turn())
    const queue = this.#queue
    this.#queue = []
    for (const sent of queue) this.#deliver(sent)
    const isTick = this.#nowMs >= this.#tickAtMs
    if (isTick) this.#tickAtMs = this.#nowMs + TICK_MS
    let more = queue.length > 0 || isTick
    for (const node of this.nodes.values()) if (node.turn(isTick)) more = true
    if (isTick) for (const client of this.#clients) client.tick()
    if (this.#isPaced) this.#scheduleTurn(more || this.#queue.length > 0)
    this.#nowMs = more ? this.#nowMs + TURN_MS : this.#nextMs()
    const due = this.#timers.filter(({ atMs }) => atMs <= this.#nowMs)
    if (due.length === 0) return
    this.#timers = this.#timers.filter(({ atMs }) => atMs > this.#nowMs)
    for (const { resolve } of due) resolve()
  }

  #scheduleTurn(isBusy: boolean): void {
    if (isBusy) setImmediate(() => this.#turn())
    else this.#sleep = setTimeout(() => this.#wake(), TICK_MS)
  }

  #wake(): void {
    if (this.#sleep === undefined) return
    clearTimeout(this.#sleep)
    this.#sleep = undefined
    setImmediate(() => this.#turn())
  }

  #nextMs(): number {
    return this.#timers.reduce((next, { atMs }) => Math.min(next, Math.max(this.#nowMs, atMs)), this.#tickAtMs)
  }

  #deliver({ from, to, connection, message }: Sent): void {
    const type = message[0] as number
    if (this.drop?.({ from, to, type, body: message.subarray(1) }) === true) return
    this.delivered[type] = (this.delivered[type] ?? 0) + 1
    this.#endpoints.get(to)?.message(from, connection, message)
    message.fill(USED_BUFFER)
  }
}

/** For `drop`: matches everything from or to one endpoint. */
export const isolated =
  (...names: readonly string[]): Drop =>
  ({ from, to }) =>
    names.includes(from) || names.includes(to)

export const isAppend = (type: number): boolean => type === MessageType.APPEND
