/** A registry with many volumes, and six fake storage nodes that report their segments and have no log. */
import type { NodeStatus } from '../../../src/protocol/calls.ts'
import { VolumeError } from '../../../src/protocol/errors.ts'
import { newGroup } from '../../../src/protocol/group.ts'
import { groupIndex, nodeId, type VolumeId, volumeId, ZERO_LSN } from '../../../src/protocol/lsn.ts'
import { Membership } from '../../../src/volume/fleet/membership.ts'
import { chooseMembers } from '../../../src/volume/fleet/placement.ts'
import type { VolumeDependencies } from '../../../src/volume/reading/volume-dependencies.ts'
import type { FleetNode } from '../../../src/volume/records/fleet-nodes.ts'
import { registerNode } from '../../../src/volume/records/fleet-nodes.ts'
import { createGroup, createVolume } from '../../../src/volume/records/registry-cells.ts'
import { newVolume } from '../../../src/volume/records/volume-record.ts'
import type { Registry } from '../../../src/volume/registry/registry.ts'

const GROUP = groupIndex(0)
const NODES: readonly FleetNode[] = ['a1', 'a2', 'b1', 'b2', 'c1', 'c2'].map((name) => ({
  node: nodeId(name),
  incarnation: `disk of ${name}`,
  zone: name.slice(0, 1),
  address: name,
  state: 'ready',
}))

export class IdleFleet {
  readonly dependencies: VolumeDependencies
  readonly membership: Membership
  /** The volumes that each node reports, by address. A node without an entry is down. */
  readonly reported = new Map(NODES.map(({ address }) => [address, new Set<VolumeId>()]))
  /** The addresses and volumes of all `configure` orders. */
  readonly configured: (readonly [string, VolumeId])[] = []
  nowMs = 0

  private constructor(registry: Registry) {
    const client = {
      call: async (address: string) => ({ value: await this.#status(address) }),
      signedCall: async (address: string, { volume }: { volume: VolumeId }) =>
        void this.configured.push([address, volume]),
    }
    this.dependencies = {
      registry,
      client,
      clock: { now: () => this.nowMs, wallClock: () => this.nowMs },
      defer: (callback: () => void) => void setImmediate(callback),
    } as unknown as VolumeDependencies
    this.membership = new Membership(this.dependencies)
  }

  /** Creates the volumes 1 to `count`, with one protection group each. */
  static async create(registry: Registry, count: number): Promise<IdleFleet> {
    const fleet = new IdleFleet(registry)
    for (const node of NODES) await registerNode(registry, node)
    for (let number = 1; number <= count; number++) {
      const id = volumeId(number)
      await createGroup(registry, id, newGroup(GROUP, chooseMembers(NODES, id, GROUP, 6)))
      await createVolume(registry, { ...newVolume(id, 8192, 1 << 20), groups: new Map([[GROUP, 'active']]) })
      for (const volumes of fleet.reported.values()) volumes.add(id)
    }
    return fleet
  }

  /** Answers in a task of its own and through JSON, like a real node. */
  async #status(address: string): Promise<NodeStatus> {
    await new Promise((resolve) => setImmediate(resolve))
    const reported = this.reported.get(address)
    if (reported === undefined) throw new VolumeError('Unreachable', `${address} is down`)
    const { node, zone, incarnation } = NODES.find((each) => each.address === address) as FleetNode
    const segment = { group: GROUP, incarnation, kind: 'full', scl: ZERO_LSN, suspect: false, membershipEpoch: 1 }
    const segments = [{ ...segment, flushed: ZERO_LSN, damagedBlocks: 0, whole: true }]
    const volumes = [...reported].map((volume) => ({ volume, vdl: ZERO_LSN, epoch: 0, segments, bytes: 0 }))
    const load = { applyDelayMs: 0, freeBytes: 2 ** 40, logBytes: 0, memoryBytes: 0, counters: {} }
    return JSON.parse(JSON.stringify({ node, zone, incarnation, state: 'ready', space: 'ample', ...load, volumes }))
  }
}
