/**
 * The process that runs `FleetHealth`: it registers nodes with new disks, replaces lost members, and completes pending
 * membership changes. It may crash, and is then replaced.
 */
import { COPY_COUNTS, isJoint } from '../src/protocol/group.ts'
import { parseVolumeName, type VolumeId } from '../src/protocol/lsn.ts'
import { writeCopyCount } from '../src/volume/fleet/copy-count.ts'
import { FleetHealth } from '../src/volume/fleet/fleet-health.ts'
import type { GroupId } from '../src/volume/fleet/fleet-records.ts'
import { registerNode } from '../src/volume/records/fleet-nodes.ts'
import { nodeKey } from '../src/volume/registry/registry.ts'
import type { SimClient } from './client.ts'
import type { Simulation } from './simulation.ts'

const INTERVAL_US = 30_000
/** In virtual time. A change that takes longer continues in the next interval. */
const CHANGE_MS = 300
/** In each interval. */
const COPIES_CHANGE_CHANCE = 0.2

export class FleetActor {
  readonly client: SimClient
  readonly #simulation: Simulation
  readonly #health: FleetHealth
  #busy = false
  #state: 'working' | 'finishing' = 'working'

  constructor(simulation: Simulation, client: SimClient) {
    this.#simulation = simulation
    this.client = client
    this.#health = new FleetHealth(client.dependencies, client.membership, {
      lostAfterMs: simulation.swarm.lostAfterMs,
      changeMsMax: CHANGE_MS,
    })
    this.#repairLater()
  }

  /** From now on, only registers nodes. */
  stopRepairs(): void {
    this.#state = 'finishing'
  }

  #repairLater(): void {
    this.client.after(INTERVAL_US, () => {
      this.#repairLater()
      if (this.#busy) return
      this.#busy = true
      this.#simulation.perform(
        this.client,
        'repair the fleet',
        () => this.repair(),
        () => {
          this.#busy = false
        },
      )
    })
  }

  async repair(): Promise<void> {
    await this.register()
    if (this.#state === 'finishing') return
    await this.#changeCopies()
    const { failures, healed } = await this.#health.heal()
    for (const { error } of failures) this.#simulation.count(`refused: repair a group ${error.code}`)
    for (let i = 0; i < healed; i++) this.#simulation.count('group repaired')
  }

  async #changeCopies(): Promise<void> {
    const { random, swarm, faults } = this.#simulation
    if (!swarm.changesCopies || !faults.isRunning || !random.chance(COPIES_CHANGE_CHANCE)) return
    await writeCopyCount(this.client.registry, random.pick(COPY_COUNTS))
    this.#simulation.count('number of copies changed')
  }

  async register(): Promise<void> {
    for (const node of this.#simulation.fleet.present()) {
      const known = this.#simulation.store.get(nodeKey(node.node))?.value
      if (known === undefined || !known.includes(node.incarnation)) await registerNode(this.client.registry, node)
    }
  }

  #places(): GroupId[] {
    return this.#simulation.store.list('group/').map((key) => {
      const [, placement, group] = key.split('/')
      return {
        placement: parseVolumeName(placement as string) as VolumeId,
        group: Number(group) as GroupId['group'],
      }
    })
  }

  /** Replaces one or two random members, or rolls a pending change back. */
  async replaceMember(): Promise<void> {
    const { random } = this.#simulation
    const places = this.#places()
    if (places.length === 0) return
    const place = random.pick(places)
    const config = this.#simulation.groupConfig(place)
    if (config === undefined) return
    if (isJoint(config)) {
      if (random.chance(0.3)) await this.client.membership.rollBack(place)
      return
    }
    const count = random.chance(0.8) ? 1 : 2
    const lost = random.shuffled(config.members).slice(0, count)
    await this.client.membership.begin(place, new Map(lost.map(({ node }) => [node, undefined])))
    this.#simulation.count('membership change begun')
    if (random.chance(0.5)) await this.client.membership.complete(place, CHANGE_MS)
  }
}
