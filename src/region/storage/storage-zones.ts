/**
 * The processes of the storage zones, on all machines. It compares what agents report with the layout, and takes the next step
 * for each process on its own (`zone-step.ts`). So no machine waits for another, and a new manager continues where the last
 * one ended.
 *
 * Two of three zones are a write quorum for every volume, and programs that start at the same time on a few cores slow each
 * other down. So while a writer has to recover first, the last of three zones of a single host starts after it.
 */
import { setTimeout as pause } from 'node:timers/promises'
import type { HostEvent, ZoneStatus } from '../../host/interface/host-agent.ts'
import type { Machines } from '../../host/machines.ts'
import type { NodeFault } from '../../storage/zone/node-faults.ts'
import { SerialQueue } from '../../system/time/serial-queue.ts'
import { messageOf } from '../../system/user-error.ts'
import type { Registry } from '../../volume/registry/registry.ts'
import {
  forgetUnregistered,
  isKnown,
  type NodeLocation,
  type NodeRecord,
  newDisks,
  recordLayout,
  registerDisk,
} from './node-records.ts'
import { type StorageLayout, ZONES } from './storage-layout.ts'
import { nextZoneStep, type ZoneStep } from './zone-step.ts'

export type { NodeLocation }

const START_MS_MAX = 5000
/** A zone that does not start within this time no longer keeps the others from restarting. */
const RESTART_MS_MAX = 60_000

/** A field of `borealis status`. */
export interface StorageNodeStatus {
  readonly id: string
  readonly zone: string
  readonly machine: string
  /** The state of its process; `unreachable` while its machine is silent, `lost` when that was removed. */
  readonly state: string
  readonly pid: number | null
  readonly address: string
}

export interface StorageZonesOptions {
  readonly machines: Machines
  readonly registry: Registry
  /** NAME=NUMBER, for all nodes (`node-options.ts`). */
  readonly settings: readonly string[]
  /** Waits until nodes that were restarted have the log that they missed. */
  readonly caughtUp?: (nodes: readonly string[]) => Promise<void>
  readonly say: (line: string) => void
}

interface Place {
  readonly machine: string
  readonly zone: string
}

const keyOf = ({ machine, zone }: Place): string => `${machine} ${zone}`
const namesOf = (nodes: readonly { readonly node: string }[]): string[] => nodes.map(({ node }) => node)
const isRestart = (step: ZoneStep): boolean => step === 'extend' || step === 'reduce'

export class StorageZones {
  readonly #options: StorageZonesOptions
  /** The processes of each machine that answers, by zone. */
  readonly #reported = new Map<string, Map<string, ZoneStatus>>()
  /** The step that is being taken at each place. */
  readonly #steps = new Map<string, ZoneStep>()
  /** The last error at each place. The step is repeated with the next `change`, or when the agent connects again. */
  readonly #failures = new Map<string, { readonly message: string; isDue: boolean }>()
  readonly #nodeListeners: ((nodes: readonly NodeLocation[]) => void)[] = []
  /** Undefined before the first layout. */
  #records: readonly NodeRecord[] | undefined
  #locations: readonly NodeLocation[] | undefined
  /** Changes of the records, one after the other. */
  readonly #recording = new SerialQueue()
  #nextChange = Promise.withResolvers<void>()
  /** `delaying`: the last zone waits for `startRest`. */
  #state: 'delaying' | 'running' | 'closed' = 'running'

  constructor(options: StorageZonesOptions) {
    this.#options = options
    options.machines.subscribe((machine, event) => this.#onEvent(machine, event))
    options.machines.onChange(() => this.#advance())
  }

  // -------------------------------------------------------------- the layout

  /**
   * Resolves when the zones that it has started on this machine are ready, or after a while. It does not wait for other machines.
   * @param startsLastLater whether the last zone waits for `startRest`
   */
  async start(layout: StorageLayout, startsLastLater: boolean): Promise<void> {
    const { machines } = this.#options
    const own = layout.zones.filter(({ machine }) => machine === machines.self)
    // Zones that the last region has left running have a status already.
    const canWait = startsLastLater && own.length === ZONES.length && !this.#reported.get(machines.self)?.size
    if (canWait && this.#state === 'running') this.#state = 'delaying'
    // Another zone may be missing.
    void pause(START_MS_MAX, undefined, { ref: false }).then(() => this.startRest())
    await this.change(layout)
    const first = canWait ? own.slice(0, -1) : own
    await this.#until(() => first.every((place) => this.#isReady(place)), START_MS_MAX)
  }

  /**
   * Records a layout, and begins the steps that lead to it. Call it regularly, as it also repeats steps that failed. Processes
   * restart one after the other, so that the others continue.
   */
  change(layout: StorageLayout): Promise<void> {
    const { registry, machines } = this.#options
    for (const failure of this.#failures.values()) failure.isDue = true
    const names = machines.list().map(({ name }) => name)
    return this.#changeRecords(() => recordLayout(registry, layout, names))
  }

  #changeRecords(change: (records: readonly NodeRecord[]) => Promise<readonly NodeRecord[]>): Promise<void> {
    return this.#recording.run(async () => {
      if (this.#state === 'closed') return
      this.#records = await change(this.#records ?? [])
      this.#publishNodes()
      this.#advance()
    })
  }

  /**
   * Calls back with all storage nodes: as soon as they are known, and after each change. A new node is reported before its
   * process starts.
   */
  onNodes(listener: (nodes: readonly NodeLocation[]) => void): void {
    this.#nodeListeners.push(listener)
    if (this.#locations !== undefined) listener(this.#locations)
  }

  #publishNodes(): void {
    const locations = this.#nodes()
      .filter(({ machine }) => this.#isInRegion(machine))
      .map(({ node, address, machine }) => ({ node, address, machine }))
    if (JSON.stringify(locations) === JSON.stringify(this.#locations)) return
    this.#locations = locations
    for (const listener of this.#nodeListeners) listener(locations)
  }

  #isInRegion(machine: string): boolean {
    return this.#options.machines.list().some(({ name }) => name === machine)
  }

  #nodes(): readonly NodeRecord[] {
    return this.#records?.filter(isKnown) ?? []
  }

  #nodesAt(place: Place): readonly NodeRecord[] {
    return this.#nodes().filter((each) => keyOf(each) === keyOf(place))
  }

  #discardedAt(place: Place): readonly NodeRecord[] {
    return this.#records?.filter((each) => !isKnown(each) && keyOf(each) === keyOf(place)) ?? []
  }

  get areAllStarted(): boolean {
    return this.#state !== 'delaying'
  }

  /** Starts the remaining zone. Call it when no writer has to recover any more. */
  startRest(): void {
    if (this.#state !== 'delaying') return
    this.#state = 'running'
    this.#advance()
  }

  /** Whether all processes on the machines that answer run as the layout says. */
  get isSettled(): boolean {
    const isDone = (place: Place): boolean => this.#nodesAt(place).length === 0 || this.#isReady(place)
    return this.#steps.size === 0 && this.#places().every(isDone)
  }

  // -------------------------------------------------------------- what agents report

  #onEvent(machine: string, event: HostEvent): void {
    if (event.event === 'silent') this.#reported.delete(machine)
    else if (event.event === 'zone') this.#onStatus(machine, event.zone)
    else if (event.event === 'state') {
      this.#reported.set(machine, new Map())
      for (const status of event.zones) this.#onStatus(machine, status)
      for (const zone of ZONES) this.#failures.delete(keyOf({ machine, zone }))
      if (event.zones.length > 0 && machine === this.#options.machines.self) this.startRest()
    } else return
    this.#advance()
  }

  #onStatus(machine: string, status: ZoneStatus): void {
    if (status.state === 'stopped') this.#reported.get(machine)?.delete(status.zone)
    else this.#reported.get(machine)?.set(status.zone, status)
  }

  #statusAt({ machine, zone }: Place): ZoneStatus | undefined {
    return this.#reported.get(machine)?.get(zone)
  }

  /** Each zone on each machine that answers. */
  #places(): Place[] {
    const answering = this.#options.machines.list().filter(({ name }) => this.#reported.has(name))
    return answering.flatMap(({ name }) => ZONES.map((zone) => ({ machine: name, zone })))
  }

  /** Whether the process runs with all its nodes, and these are registered. */
  #isReady(place: Place): boolean {
    const status = this.#statusAt(place)
    const runs = ({ node, incarnation }: NodeRecord): boolean =>
      status?.nodes.some((each) => each.node === node && each.incarnation === incarnation) === true
    return status?.state === 'running' && this.#nodesAt(place).every(runs)
  }

  async #until(isMet: () => boolean, msMax: number): Promise<void> {
    const late = pause(msMax, 'late', { ref: false })
    while (this.#state !== 'closed' && !isMet()) if (await Promise.race([this.#nextChange.promise, late])) return
  }

  // -------------------------------------------------------------- steps

  /** Begins all steps that are possible now. */
  #advance(): void {
    this.#nextChange.resolve()
    this.#nextChange = Promise.withResolvers()
    if (this.#records === undefined || this.#state === 'closed') return
    for (const place of this.#places()) {
      const key = keyOf(place)
      const status = this.#statusAt(place)
      if (this.#failures.get(key)?.isDue === false) continue
      if (status !== undefined && newDisks(this.#records, place.machine, status).length > 0)
        this.#register(place).catch((error: unknown) => this.#onFailure(place, error))
      if (this.#steps.has(key)) continue
      const step = nextZoneStep(this.#nodesAt(place), this.#discardedAt(place), status)
      if (step !== undefined && !this.#mustWait(place, step)) void this.#take(place, step)
    }
  }

  #mustWait({ machine, zone }: Place, step: ZoneStep): boolean {
    if (step === 'start')
      return this.#state === 'delaying' && machine === this.#options.machines.self && zone === ZONES.at(-1)
    if (isRestart(step) && this.#steps.values().some(isRestart)) return true
    // While other nodes are missing, writes might have to wait for the restart.
    return step === 'reduce' && this.#nodes().some((each) => each.state !== 'planned' && !this.#isReady(each))
  }

  async #take(place: Place, step: ZoneStep): Promise<void> {
    this.#steps.set(keyOf(place), step)
    try {
      if (step === 'start') await this.#start(place)
      else if (step === 'stop') await this.#stop(place)
      else if (step === 'delete') await this.#deleteFolders(place)
      else await this.#restart(place)
      this.#failures.delete(keyOf(place))
    } catch (error) {
      this.#onFailure(place, error)
    }
    this.#steps.delete(keyOf(place))
    this.#advance()
  }

  #onFailure(place: Place, error: unknown): void {
    const { machines, say } = this.#options
    const message = messageOf(error)
    const isNew = this.#failures.get(keyOf(place))?.message !== message
    this.#failures.set(keyOf(place), { message, isDue: false })
    const where = machines.list().length > 1 ? ` on ${place.machine}` : ''
    if (isNew && this.#state !== 'closed') say(`zone ${place.zone}${where}: ${message}`)
  }

  async #register(place: Place): Promise<void> {
    // Another call may have done it while this one waited for its turn.
    await this.#changeRecords(async (records) => {
      const status = this.#statusAt(place)
      const registered = new Map<string, NodeRecord>()
      for (const disk of status === undefined ? [] : newDisks(records, place.machine, status))
        registered.set(disk.node, await registerDisk(this.#options.registry, disk))
      return records.map((each) => registered.get(each.node) ?? each)
    })
  }

  async #start(place: Place): Promise<void> {
    const { machines, settings } = this.#options
    const { machine, zone } = place
    const nodes = this.#nodesAt(place).map(({ node, address }) => ({ node, address }))
    if (nodes.length === 0 || this.#state === 'closed') return
    await machines.agent(machine).request('startZone', { zone, nodes, settings })
    if (this.#statusAt(place)?.nodes.length) return
    const starting = nodes.map((each) => ({ ...each, incarnation: null }))
    this.#onStatus(machine, { zone, state: 'starting', pid: null, nodes: starting })
  }

  async #stop({ machine, zone }: Place): Promise<void> {
    await this.#options.machines.agent(machine).request('stopZone', { zone })
    this.#reported.get(machine)?.delete(zone)
  }

  async #restart(place: Place): Promise<void> {
    await this.#stop(place)
    await this.#start(place)
    await this.#until(() => (this.#statusAt(place)?.state ?? 'running') === 'running', RESTART_MS_MAX)
    const status = this.#statusAt(place)
    if (status?.state === 'running' && this.#state !== 'closed') await this.#options.caughtUp?.(namesOf(status.nodes))
  }

  async #deleteFolders(place: Place): Promise<void> {
    const { machines, registry } = this.#options
    const nodes = namesOf(this.#discardedAt(place))
    await machines.agent(place.machine).request('deleteStorageNodes', { zone: place.zone, nodes })
    await this.#changeRecords(async (records) => {
      await forgetUnregistered(registry, nodes)
      return records.filter(({ node }) => !nodes.includes(node))
    })
  }

  // -------------------------------------------------------------- requests

  status(): StorageNodeStatus[] {
    return this.#nodes().map((record) => {
      const { node, zone, machine, address } = record
      return { id: node, zone, machine, ...this.#processOf(record), address }
    })
  }

  #processOf(record: NodeRecord): Pick<StorageNodeStatus, 'state' | 'pid'> {
    if (!this.#isInRegion(record.machine)) return { state: 'lost', pid: null }
    if (this.#options.machines.isSilent(record.machine)) return { state: 'unreachable', pid: null }
    const { state = 'starting', pid = null, nodes = [] } = this.#statusAt(record) ?? {}
    return { state: namesOf(nodes).includes(record.node) ? state : 'starting', pid }
  }

  /** Whether a node is on a silent machine, or no longer part of the region. */
  isAway(address: string): boolean {
    if (this.#locations === undefined) return false
    const machine = this.#locations.find((each) => each.address === address)?.machine
    return machine === undefined || this.#options.machines.isSilent(machine)
  }

  async injectFault(node: string, fault: NodeFault): Promise<void> {
    const record = this.#nodes().find((each) => each.node === node)
    if (record === undefined) return
    await this.#options.machines.agent(record.machine).request('injectFault', { zone: record.zone, node, fault })
  }

  /**
   * A zone that hangs does not recover by itself, and with the next zone that fails no write quorum would be left. This does not
   * wait for any agent.
   * @param lost nodes that have not answered for `lostAfterMs`
   */
  restartHung(lost: ReadonlySet<string>, lostAfterMs: number): void {
    for (const place of this.#places()) {
      const nodes = this.#nodesAt(place).filter(({ state }) => state !== 'planned')
      if (nodes.length === 0 || !nodes.every(({ node }) => lost.has(node))) continue
      this.#options.machines
        .agent(place.machine)
        .request('restartHungZone', { zone: place.zone, runningMsMin: lostAfterMs })
        .catch((error: unknown) => this.#onFailure(place, error))
    }
  }

  /** Takes no more steps. All processes continue to run. */
  async close(): Promise<void> {
    this.#state = 'closed'
    this.#advance()
    await this.#recording.settled
  }

  /** Stops the zones of this machine. */
  async stop(): Promise<void> {
    await this.close()
    const machine = this.#options.machines.self
    await Promise.all(ZONES.map((zone) => this.#stop({ machine, zone })))
  }
}
