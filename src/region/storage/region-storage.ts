/**
 * The storage of a region: how many copies it keeps, on which nodes and machines. All of these can change while the region runs:
 * nodes are started first, `FleetHealth` then moves the segments, and nodes without segments are removed.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { Broadcast } from '../../host/broadcast.ts'
import type { Machines } from '../../host/machines.ts'
import type { CopyCount, Member } from '../../protocol/group.ts'
import { SerialQueue } from '../../system/time/serial-queue.ts'
import { UserError } from '../../system/user-error.ts'
import { waitUntilCaughtUp } from '../../volume/fleet/catch-up.ts'
import { writeCopyCount } from '../../volume/fleet/copy-count.ts'
import type { UnreadyCopy } from '../../volume/fleet/copy-survey.ts'
import { completePendingDrops } from '../../volume/fleet/pending-drops.ts'
import { readReplacedNodes } from '../../volume/fleet/replaced-nodes.ts'
import { listNodes, removeNode, setNodeState } from '../../volume/records/fleet-nodes.ts'
import { groupKey, type Registry } from '../../volume/registry/registry.ts'
import type { Fleet } from '../../volume/tcp-fleet.ts'
import { isKnown, readNodeRecords, retireName } from './node-records.ts'
import { machineOf, planStorage, type StorageLayout } from './storage-layout.ts'
import { describeMachineStorage, lossWarning, type MachineStorage } from './storage-risks.ts'
import { StorageZones } from './storage-zones.ts'

/** A node that has restarted usually catches up in less than a second. */
const CATCH_UP_MS_MAX = 60_000
const CHECK_MS = 250

export interface RegionStorageOptions {
  readonly registry: Registry
  readonly fleet: Fleet
  /** All machines of the region from the start: the nodes of any other are replaced. */
  readonly machines: Machines
  readonly copies: CopyCount
  /** @see StorageZonesOptions.settings */
  readonly settings: readonly string[]
  readonly say: (line: string) => void
}

export class RegionStorage {
  /** The data keys of encrypted volumes. Until the first request, zones keep those of the last manager. */
  readonly keys: Broadcast<'setVolumeKeys'>
  readonly zones: StorageZones
  readonly #options: RegionStorageOptions
  #copies: CopyCount
  /** The change of the number of copies that is being made. */
  #change: { readonly copies: CopyCount; readonly done: Promise<void> } | undefined
  #state: 'idle' | 'changing' | 'stopped' = 'idle'
  #lost: ReadonlySet<string> = new Set()
  /** Plans are made and recorded one after the other. */
  readonly #applying = new SerialQueue()
  /** Undefined until the nodes have been checked. */
  #unready: readonly UnreadyCopy[] | undefined
  #surveys = 0
  #lossWarning: string | null = null
  #hasAbsentCopies = false

  constructor(options: RegionStorageOptions) {
    const { registry, fleet, machines, settings, say } = options
    this.#options = options
    this.#copies = options.copies
    // Before the zones, so that a machine that returns gets its keys first.
    this.keys = new Broadcast({ machines, operation: 'setVolumeKeys', say })
    const caughtUp = async (nodes: readonly string[]): Promise<void> => {
      if (!(await waitUntilCaughtUp(fleet.dependencies, fleet.membership, new Set(nodes), CATCH_UP_MS_MAX)))
        say(`storage nodes ${nodes.join(' and ')} have not caught up yet`)
    }
    this.zones = new StorageZones({ machines, registry, settings, caughtUp, say })
    fleet.dependencies.client.isAway = (address) => this.zones.isAway(address)
  }

  get copies(): CopyCount {
    return this.#copies
  }

  async #plan(): Promise<StorageLayout> {
    const { registry, fleet, machines } = this.#options
    const known = (await readNodeRecords(registry)).filter(isKnown)
    const groups = await fleet.membership.records.memberships()
    const used = new Set<string>()
    for (const { config } of groups) for (const { node } of config.members) used.add(node)
    const replaced = await readReplacedNodes(registry)
    const silent = new Set(machines.list().flatMap(({ name }) => (machines.isSilent(name) ? name : [])))
    return planStorage(this.#copies, known, used, replaced, { machines: machines.list(), lost: this.#lost, silent })
  }

  /** @see StorageZones.start */
  async start(startsLastLater: boolean): Promise<void> {
    await this.#inTurn(async () => this.zones.start(await this.#plan(), startsLastLater))
  }

  /** Plans nothing any more. */
  stop(): void {
    this.#state = 'stopped'
  }

  // -------------------------------------------------------------- machines

  /**
   * Follows the machines, and continues whatever was interrupted. Call it regularly.
   * @param lost nodes that have not answered for a long time
   * @param unready the result of the last check of the nodes, if there was one
   */
  async maintain(lost: ReadonlySet<string>, unready?: readonly UnreadyCopy[]): Promise<void> {
    const { fleet, machines } = this.#options
    this.#lost = lost
    await this.#apply()
    const byMachine = machines.list().length > 1 ? await this.byMachine(unready) : []
    this.#lossWarning = lossWarning(byMachine, unready ?? [])
    if (unready !== this.#unready) this.#surveys++
    this.#unready = unready
    this.#hasAbsentCopies = byMachine.some(({ machine, copies }) => copies > 0 && machines.isSilent(machine))
    await completePendingDrops(fleet.dependencies)
  }

  /** Describes what each machine holds now, and what its loss or removal would do. */
  async byMachine(unready = this.#unready ?? []): Promise<MachineStorage[]> {
    const { registry, fleet, machines } = this.#options
    const nodes = (await readNodeRecords(registry)).map((each) => ({
      ...each,
      isReachable: !machines.isSilent(each.machine) && !this.#lost.has(each.node),
    }))
    const byGroup = Map.groupBy(unready, ({ groupId }) => groupKey(groupId.placement, groupId.group))
    const groups = (await fleet.membership.records.memberships()).map(({ placement, group, config }) => ({
      config,
      unready: new Set(byGroup.get(groupKey(placement, group))?.map(({ member }) => member.incarnation)),
    }))
    return machines.list().map(({ name }) => describeMachineStorage(name, nodes, groups))
  }

  /** Names the machines whose loss would stop writes or lose data, as of the last `maintain`; null on a single host. */
  get lossWarning(): string | null {
    const isUnchecked = this.#unready === undefined && this.#options.machines.list().length > 1
    return isUnchecked ? 'the storage copies have not been checked yet' : this.#lossWarning
  }

  /** Counts the checks of the nodes that `maintain` has got. */
  get surveys(): number {
    return this.#surveys
  }

  /** Says why a machine's copies cannot stand in for those of another zone yet, as of the last `maintain`; undefined if they can. */
  async catchUpProblem(name: string): Promise<string | undefined> {
    const { registry, fleet, machines } = this.#options
    const own = this.zones.status().filter(({ machine }) => machine === name)
    if (own.some(({ state }) => state !== 'running')) return 'storage nodes are starting'
    // A host with a full disk must still serve the clients that would free some space.
    if (machines.list().length === 1) return undefined
    const { zone, state } = machines.list().find((each) => each.name === name) ?? {}
    const inZone = new Set(machines.list().flatMap((each) => (each.zone === zone ? each.name : [])))
    const nodes = (await listNodes(registry)).filter((each) => each.state === 'ready' && inZone.has(machineOf(each)))
    const isPlaced = (member: Member) => member.zone !== zone || nodes.some(({ node }) => node === member.node)
    const groups = this.#copies === 1 || state !== 'active' ? [] : await fleet.membership.records.memberships()
    if (groups.some(({ config }) => !config.members.every(isPlaced))) return 'storage copies are moving to this host'
    const isOwn = ({ member }: UnreadyCopy): boolean => own.some(({ id }) => id === member.node)
    // Equal disks fill up together, and reads must continue then.
    const areOthersFull = this.#unready?.some((copy) => copy.problem === 'full' && !isOwn(copy))
    const isBehind = this.#unready?.some((copy) => isOwn(copy) && !(copy.problem === 'full' && areOthersFull))
    return isBehind ? 'storage copies are catching up' : undefined
  }

  /** Whether a silent machine has copies, as of the last `maintain`. */
  get hasAbsentCopies(): boolean {
    return this.#hasAbsentCopies
  }

  // -------------------------------------------------------------- changes

  async #exclusively(work: () => Promise<void>): Promise<void> {
    if (this.#state !== 'idle') throw new UserError('the storage nodes are already being changed: try again later')
    this.#state = 'changing'
    try {
      await work()
    } finally {
      if (this.#state === 'changing') this.#state = 'idle'
    }
  }

  #inTurn(work: () => Promise<void>): Promise<void> {
    return this.#applying.run(() => (this.#state === 'stopped' ? undefined : work()))
  }

  /** Records the plan, so that nodes are started and stopped. */
  #apply(): Promise<void> {
    return this.#inTurn(async () => this.zones.change(await this.#plan()))
  }

  async #waitUntil(isMet: () => boolean | Promise<boolean>): Promise<void> {
    for (; ; await pause(CHECK_MS)) {
      if (this.#state === 'stopped') throw new UserError('the region was stopped: it continues with the next start')
      if (await isMet()) return
    }
  }

  /** Waits until the nodes run as planned. The second plan drains those whose successors the first one has started. */
  async #settle(): Promise<void> {
    await this.#apply()
    await this.#waitUntil(() => this.zones.isSettled)
    await this.#apply()
  }

  /** Whether all protection groups have the wanted number of copies on ready nodes. */
  async #isMoved(): Promise<boolean> {
    const { registry, fleet } = this.#options
    const groups = await fleet.membership.records.memberships()
    const ready = (await listNodes(registry)).filter(({ state }) => state === 'ready').map(({ node }) => node)
    return groups.every(
      ({ config: { members, sets } }) =>
        sets.length === 1 && members.length === this.#copies && members.every(({ node }) => ready.includes(node)),
    )
  }

  /** @throws UserError when one of the machines does not answer */
  #requireAnswering(names: readonly string[]): void {
    const silent = names.find((name) => this.#options.machines.isSilent(name))
    if (silent !== undefined) throw new UserError(`${silent} does not respond: start it, or remove it from the region`)
  }

  /** Resolves when all data has this number of copies. Databases continue to run. @throws UserError during another change */
  changeCopies(copies: CopyCount): Promise<void> {
    if (this.#change?.copies !== copies) {
      const done = this.#changeTo(copies).finally(() => {
        if (this.#change?.done === done) this.#change = undefined
      })
      if (this.#change !== undefined) return done
      this.#change = { copies, done }
    }
    return this.#change.done
  }

  async #changeTo(copies: CopyCount): Promise<void> {
    if (copies === this.#copies) return
    this.#requireAnswering(this.#options.machines.list().map(({ name }) => name))
    await this.#exclusively(async () => {
      // A second node in a zone needs a restart of the zone, which interrupts nothing if there are other copies.
      const steps: readonly CopyCount[] = this.#copies === 1 && copies === 6 ? [3, 6] : [copies]
      for (const step of steps) {
        this.#copies = step
        // New groups get this number of copies at once, so their nodes must be there.
        await this.#settle()
        await writeCopyCount(this.#options.registry, step)
        await this.#waitUntil(() => this.#isMoved())
      }
      await this.#settle()
    })
    this.#options.say(`storage keeps ${copies === 1 ? 'one copy' : `${copies} copies`} of all data now`)
  }

  /**
   * Resolves when another node has all segments of a node, and the node is removed.
   * @param isLost whether the node must not be used any more, not even to copy from
   * @param onRecorded is called when the replacement has begun
   * @throws UserError
   */
  async replaceNode(name: string, isLost: boolean, onRecorded?: () => void): Promise<void> {
    const { registry, say } = this.#options
    const known = await listNodes(registry)
    const found = known.find(({ node }) => node === name)
    if (found === undefined)
      throw new UserError(`there is no storage node ${name}: use ${known.map(({ node }) => node).join(', ')}`)
    if (isLost && this.#copies === 1)
      throw new UserError(`${name} has the only copy of the data: without --lost, it is copied to another node`)
    this.#requireAnswering([machineOf(found)])
    await this.#exclusively(async () => {
      await this.#inTurn(async () => {
        await retireName(registry, found)
        // Without its record, the node is not started any more, and `FleetHealth` replaces it at once.
        if (isLost) await removeNode(registry, name)
        else await setNodeState(registry, name, 'draining')
      })
      onRecorded?.()
      await this.#settle()
      await this.#waitUntil(() => this.#isMoved())
      await this.#settle()
    })
    say(`storage node ${name} was replaced`)
  }
}
