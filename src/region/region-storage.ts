/**
 * The storage of a region: how many copies it keeps, and on which nodes. Both can change while the region runs: nodes are
 * started first, `FleetHealth` then moves the segments, and nodes without segments are removed.
 */
import { setTimeout as pause } from 'node:timers/promises'
import type { CopyCount } from '../protocol/group.ts'
import { UserError } from '../system/user-error.ts'
import { waitUntilCaughtUp } from '../volume/fleet/catch-up.ts'
import { writeCopyCount } from '../volume/fleet/copy-count.ts'
import { listNodes, removeNode, setNodeState } from '../volume/fleet/fleet-nodes.ts'
import { readReplacedNodes, recordReplacedNode } from '../volume/fleet/replaced-nodes.ts'
import type { Registry } from '../volume/registry/registry.ts'
import type { Fleet } from '../volume/tcp-fleet.ts'
import { planStorage, type StorageLayout } from './storage-layout.ts'
import type { StorageZones } from './storage-zones.ts'

/** A node that has restarted usually catches up in less than a second. */
const CATCH_UP_MS_MAX = 60_000
const CHECK_MS = 250

export interface RegionStorageOptions {
  readonly registry: Registry
  readonly fleet: Fleet
  readonly zones: StorageZones
  readonly copies: CopyCount
  readonly say: (line: string) => void
}

export class RegionStorage {
  readonly #options: RegionStorageOptions
  #copies: CopyCount
  /** The change of the number of copies that is being made. */
  #change: { readonly copies: CopyCount; readonly done: Promise<void> } | undefined
  #state: 'idle' | 'changing' | 'stopped' = 'idle'

  constructor(options: RegionStorageOptions) {
    this.#options = options
    this.#copies = options.copies
  }

  get copies(): CopyCount {
    return this.#copies
  }

  async #plan(): Promise<StorageLayout> {
    const { registry, fleet } = this.#options
    const groups = await fleet.membership.listGroups()
    const used = new Set(groups.flatMap(({ config }) => config.members.map(({ node }) => String(node))))
    return planStorage(this.#copies, await listNodes(registry), used, await readReplacedNodes(registry))
  }

  /** @see StorageZones.start */
  async start(startsLastLater: boolean): Promise<void> {
    await this.#options.zones.start(await this.#plan(), startsLastLater)
  }

  stop(): void {
    this.#state = 'stopped'
  }

  // -------------------------------------------------------------- changes

  /** Removes nodes that have no segments any more. To be called regularly, as a change may have been interrupted. */
  async removeUnusedNodes(): Promise<void> {
    if (this.#state !== 'idle') return
    const { registry } = this.#options
    if ((await listNodes(registry)).some(({ state }) => state === 'draining'))
      await this.#exclusively(() => this.#apply())
  }

  async #exclusively(work: () => Promise<void>): Promise<void> {
    if (this.#state !== 'idle') throw new UserError('the storage nodes are already being changed: try again later')
    this.#state = 'changing'
    try {
      await work()
    } finally {
      if (this.#state === 'changing') this.#state = 'idle'
    }
  }

  /** Starts and stops nodes as the plan says. */
  async #apply(): Promise<void> {
    const { registry, fleet, zones, say } = this.#options
    const layout = await this.#plan()
    for (const node of layout.unused) await removeNode(registry, node)
    await zones.change(layout, async (nodes) => {
      if (!(await waitUntilCaughtUp(fleet.dependencies, fleet.membership, new Set(nodes), CATCH_UP_MS_MAX)))
        say(`storage nodes ${nodes.join(' and ')} have not caught up yet`)
    })
    for (const { node, state } of await listNodes(registry))
      if (state === 'ready' && !layout.ready.has(node)) await setNodeState(registry, node, 'draining')
  }

  /** Waits until all protection groups have the wanted number of copies on ready nodes. */
  async #waitUntilMoved(): Promise<void> {
    const { registry, fleet } = this.#options
    for (;;) {
      if (this.#state === 'stopped') throw new UserError('the region was stopped: it continues with the next start')
      const groups = await fleet.membership.listGroups()
      const ready = (await listNodes(registry)).filter(({ state }) => state === 'ready').map(({ node }) => node)
      const isPlaced = groups.every(
        ({ config: { members, sets } }) =>
          sets.length === 1 && members.length === this.#copies && members.every(({ node }) => ready.includes(node)),
      )
      if (isPlaced) return
      await pause(CHECK_MS)
    }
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
    await this.#exclusively(async () => {
      // A second node in a zone needs a restart of the zone, which interrupts nothing if there are other copies.
      const steps: readonly CopyCount[] = this.#copies === 1 && copies === 6 ? [3, 6] : [copies]
      for (const step of steps) {
        this.#copies = step
        // New groups get this number of copies at once, so their nodes must be there.
        await this.#apply()
        await writeCopyCount(this.#options.registry, step)
        await this.#waitUntilMoved()
      }
      await this.#apply()
    })
    this.#options.say(`storage keeps ${copies === 1 ? 'one copy' : `${copies} copies`} of all data now`)
  }

  /**
   * Resolves when another node has all segments of a node, and the node is removed.
   * @param isLost whether the node must not be used any more, not even to copy from
   * @throws UserError
   */
  async replaceNode(name: string, isLost: boolean): Promise<void> {
    const { registry, say } = this.#options
    const known = await listNodes(registry)
    const zone = known.find(({ node }) => node === name)?.zone
    if (zone === undefined)
      throw new UserError(`there is no storage node ${name}: use ${known.map(({ node }) => node).join(', ')}`)
    if (isLost && this.#copies === 1)
      throw new UserError(`${name} has the only copy of the data: without --lost, it is copied to another node`)
    await this.#exclusively(async () => {
      await recordReplacedNode(registry, zone, Number(name.slice(zone.length)))
      // Without its record, the node is not started any more, and `FleetHealth` replaces it at once.
      if (isLost) await removeNode(registry, name)
      else await setNodeState(registry, name, 'draining')
      await this.#apply()
      await this.#waitUntilMoved()
      await this.#apply()
    })
    say(`storage node ${name} was replaced`)
  }
}
