/** The server connections of a process: chooses the instance for each client, and keeps clients waiting while there is none. */
import { PoolError, type ServerRole, type ServerTarget } from '../../engine/interface/pool-protocol.ts'
import { Lane, type LaneKind, type Waiter } from './lane.ts'
import type { PoolSettings, PoolTarget, PoolTargetReport } from './pool-messages.ts'

export type Topology = Pick<PoolSettings, 'writer' | 'readers' | 'expectsReaders' | 'limits' | 'isAudited'>

/** The instances that can serve a client. */
export interface Destination {
  readonly role: ServerRole
  readonly isInternal: boolean
  /** The instance of a `forward` endpoint. */
  readonly instance: string | undefined
  /** Whether the writer can stand in for a reader. */
  readonly acceptsWriter: boolean
}

/** A hold that lasts longer was left behind by a control plane that has crashed. */
const HOLD_MS_MAX = 30_000
const HEALTH_ORDER = ['unreachable', 'login-refused', 'available', 'unknown'] as const

const idOf = ({ name, address, port }: PoolTarget): string => `${name} ${address} ${port}`
const serverOf = ({ name, server }: PoolTarget): string => server ?? name

interface Place {
  readonly destination: Destination
  lane: Lane | undefined
  /** The number of failed attempts to connect. */
  failures: number
}

export class Pool {
  /** The number of clients' connections that servers have closed. */
  losses = 0
  readonly #reach: (target: () => PoolTarget, role: ServerRole) => ServerTarget
  readonly #log: (line: string) => void
  #topology: Topology
  readonly #lanes = new Map<string, { readonly lane: Lane; readonly targetId: string; readonly server: string }>()
  /** All waiters in the order of their arrival. A waiter has no lane while no instance is available. */
  readonly #waiters = new Map<Waiter, Place>()
  #heldSinceMs = new Map<string, number>()
  /** The targets that accept new transactions. */
  #open: Pick<Topology, 'writer' | 'readers'> = { writer: null, readers: [] }
  #turn = 0

  constructor(
    topology: Topology,
    reach: (target: () => PoolTarget, role: ServerRole) => ServerTarget,
    log: (line: string) => void,
  ) {
    this.#log = log
    this.#reach = reach
    this.#topology = topology
    this.configure(topology)
  }

  get #targets(): readonly PoolTarget[] {
    const { writer, readers } = this.#topology
    return writer === null ? readers : [writer, ...readers]
  }

  configure(topology: Topology): void {
    const nowMs = performance.now()
    this.#topology = topology
    const held = this.#targets.filter((each) => each.isHeld)
    this.#heldSinceMs = new Map(held.map(({ name }) => [name, this.#heldSinceMs.get(name) ?? nowMs]))
    const isOpen = ({ name }: PoolTarget): boolean => nowMs - (this.#heldSinceMs.get(name) ?? -Infinity) > HOLD_MS_MAX
    const { writer, readers } = topology
    this.#open = { writer: writer !== null && isOpen(writer) ? writer : null, readers: readers.filter(isOpen) }
    for (const [id, { lane, targetId, server }] of this.#lanes) {
      const { role } = lane.target
      const candidates = role === 'writer' ? [writer] : lane.kind === 'dedicated' ? this.#targets : readers
      const target = candidates.find((each) => each !== null && idOf(each) === targetId)
      lane.setState(target ? (isOpen(target) ? 'open' : 'held') : 'removed')
      // A writer that was replaced may hang for ever.
      if (role === 'writer' && writer !== null && serverOf(writer) !== server) lane.abort()
      if (lane.isUnused) this.#lanes.delete(id)
    }
    for (const [waiter, { lane }] of this.#waiters) if (lane?.isOpen !== true) this.#place(waiter)
  }

  hasReader(instance: string | undefined): boolean {
    return instance === undefined ? this.#open.readers.length > 0 : !this.#isWriter(instance)
  }

  /** The writer of another region may have the name of a local reader. */
  #isWriter(instance: string): boolean {
    const { writer } = this.#topology
    return writer?.name === instance && writer.remote === undefined
  }

  /** Readers take turns. @returns undefined while no instance is available */
  laneFor({ role, isInternal, instance, acceptsWriter }: Destination): Lane | undefined {
    const { writer, readers } = this.#open
    const isOwn = instance !== undefined && (role === 'reader' || this.#isWriter(instance))
    const kind = isInternal ? 'internal' : isOwn ? 'dedicated' : 'shared'
    if (role === 'writer' || (isOwn && this.#isWriter(instance)) || (acceptsWriter && readers.length === 0))
      return writer === null ? undefined : this.#lane(writer, 'writer', kind)
    if (!isInternal) this.#turn++
    const reader = isOwn
      ? readers.find(({ name }) => name === instance)
      : readers[isInternal ? Math.floor(Math.random() * readers.length) : this.#turn % readers.length]
    return reader && this.#lane(reader, 'reader', kind)
  }

  #lane(target: PoolTarget, role: ServerRole, kind: LaneKind): Lane {
    const targetId = idOf(target)
    const id = `${targetId} ${role} ${kind}`
    const existing = this.#lanes.get(id)
    if (existing !== undefined) return existing.lane
    const lane: Lane = new Lane({
      kind,
      target: this.#reach(() => this.#targets.find((each) => idOf(each) === targetId) ?? target, role),
      limits: () => this.#topology.limits,
      reroute: (waiter) => this.#reroute(waiter),
      onLost: (key) => this.#onLost(lane, key),
      onFull: (waiter) => this.#lanes.get(`${targetId} ${role} shared`)?.lane.makeRoom(waiter),
      log: this.#log,
    })
    this.#lanes.set(id, { lane, targetId, server: serverOf(target) })
    return lane
  }

  /** Makes a user whose connection to the writer was terminated log in to the readers again. */
  #onLost({ kind, target }: Lane, key: string): void {
    if (kind === 'internal') return
    this.losses++
    if (target.role !== 'writer') return
    for (const { lane } of this.#lanes.values())
      if (lane.kind === 'shared' && lane.target.role === 'reader') lane.retire((slot) => slot.key === key)
  }

  /** The caller calls `endWait` when the waiter is settled. */
  wait(waiter: Waiter, destination: Destination, lane: Lane | undefined): void {
    this.#waiters.set(waiter, { destination, lane, failures: 0 })
    if (lane === undefined) this.#place(waiter)
    else lane.enqueue(waiter)
  }

  endWait(waiter: Waiter): void {
    this.#waiters.get(waiter)?.lane?.dequeue(waiter)
    this.#waiters.delete(waiter)
  }

  /** Gives the writer a turn after each round of the readers, which may be down or lack a new database or user. */
  #reroute(waiter: Waiter): void {
    const place = this.#waiters.get(waiter)
    if (place === undefined) return
    const { length } = this.#open.readers
    const triesWriter = place.destination.acceptsWriter && ++place.failures % (length + 1) === length
    this.#place(waiter, triesWriter ? this.laneFor({ ...place.destination, role: 'writer' }) : undefined)
  }

  #place(waiter: Waiter, preferred?: Lane): void {
    const place = this.#waiters.get(waiter)
    if (place === undefined) return
    const { role, instance, acceptsWriter } = place.destination
    const { readers, expectsReaders } = this.#topology
    if (role === 'reader' && instance === undefined && !acceptsWriter && readers.length === 0 && !expectsReaders)
      return void waiter.reject(
        new PoolError('NoReaders', "Target group doesn't have any associated read-only instances"),
      )
    const lane = preferred ?? this.laneFor(place.destination)
    if (lane === place.lane) return
    place.lane?.dequeue(waiter)
    place.lane = lane
    lane?.enqueue(waiter)
  }

  /** Includes the connections on which only the pool's own queries still run. */
  closeIdle(exceptKey: string): void {
    for (const { lane } of this.#lanes.values())
      if (lane.kind !== 'dedicated')
        lane.retire(({ key, state, borrower }) => key !== exceptKey && (state === 'idle' || !borrower?.isActive))
  }

  sweep(elapsedMs: number): void {
    // Holds may have expired.
    this.configure(this.#topology)
    for (const { lane } of this.#lanes.values()) lane.sweep(elapsedMs, this.#topology.isAudited === true)
  }

  /** The number of lanes that are held or removed, and still have transactions. */
  get drainingLanes(): number {
    return [...this.#lanes.values()].filter(({ lane }) => !lane.isOpen && lane.report().busy > 0).length
  }

  report(): PoolTargetReport[] {
    const reports = [...this.#lanes.values()].map(({ lane }) => lane.report())
    return [...new Set([...this.#targets, ...reports].map(({ name }) => name))].map((name) => {
      const own = reports.filter((each) => each.name === name)
      const sum = (field: 'connections' | 'borrowed' | 'pinned' | 'busy'): number =>
        own.reduce((total, each) => total + each[field], 0)
      const [worst] = own.toSorted((a, b) => HEALTH_ORDER.indexOf(a.health) - HEALTH_ORDER.indexOf(b.health))
      return {
        name,
        connections: sum('connections'),
        connectionsMax: own.find((each) => each.connectionsMax !== null)?.connectionsMax ?? null,
        borrowed: sum('borrowed'),
        pinned: sum('pinned'),
        busy: sum('busy'),
        health: worst?.health ?? 'unknown',
        problem: worst?.problem ?? null,
      }
    })
  }
}
