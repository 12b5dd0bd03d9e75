/** The copies that a restore of etcd finds on the disks of the hosts, and the members and nodes that follow from them. Pure. */
import type { StoredCopy } from '../../host/interface/stored-copy.ts'
import { FIRST_MACHINE } from '../../host/peers/machine.ts'
import { type GroupConfig, readQuorum, withoutChange, writeQuorum } from '../../protocol/group.ts'
import type { GroupIndex, VolumeId } from '../../protocol/lsn.ts'
import { isSatisfied } from '../../protocol/quorum.ts'
import type { FleetNode } from '../../volume/records/fleet-nodes.ts'
import { machineOf } from '../storage/storage-layout.ts'

export interface HostDisks {
  /** The incarnations of its storage nodes. */
  readonly disks: readonly string[]
  readonly copies: readonly StoredCopy[]
}

/**
 * - `current`: a write quorum has intact segments. Each opening and each change of members has reached a read quorum, which only
 *   a write quorum is sure to intersect.
 * - `readable`: a read quorum has.
 * - `absent`: the disks of a read quorum lack them, so the group was never active, or its volume was deleted.
 */
export type GroupFinding = 'current' | 'readable' | 'absent' | 'too-few'

export class FoundCopies {
  readonly #hosts: ReadonlyMap<string, HostDisks>
  readonly #machineOfDisk: ReadonlyMap<string, string>
  readonly #byVolume: ReadonlyMap<VolumeId, readonly StoredCopy[]>

  /** @param hosts those that answer, by name */
  constructor(hosts: ReadonlyMap<string, HostDisks>) {
    this.#hosts = hosts
    this.#machineOfDisk = new Map([...hosts].flatMap(([name, { disks }]) => disks.map((disk) => [disk, name])))
    const copies = [...hosts.values()].flatMap((each) => each.copies)
    this.#byVolume = Map.groupBy(copies, ({ state }) => state.volume)
  }

  get volumes(): VolumeId[] {
    return [...this.#byVolume.keys()]
  }

  of(volume: VolumeId): readonly StoredCopy[] {
    return this.#byVolume.get(volume) ?? []
  }

  /** The memberships with which nodes have stored the segments of a volume. */
  configsOf(volume: VolumeId): GroupConfig[] {
    return this.of(volume).flatMap(({ segments }) => segments.map(({ config }) => config))
  }

  #segmentOf(volume: VolumeId, group: GroupIndex, disk: string | undefined) {
    const copy = this.of(volume).find(({ incarnation }) => incarnation === disk)
    return copy?.segments.find(({ config }) => config.group === group)
  }

  /** Counts the next members of a change too: it may have been completed on hosts that do not answer. */
  examine(volume: VolumeId, config: GroupConfig): GroupFinding {
    const diskOf = (member: number) => config.members[member]?.incarnation
    const segmentOf = (member: number) => this.#segmentOf(volume, config.group, diskOf(member))
    const isIntact = (member: number): boolean => segmentOf(member)?.suspect === false
    const lacks = (member: number) => this.#machineOfDisk.has(diskOf(member) ?? '') && segmentOf(member) === undefined
    const current = withoutChange(config)
    // New members are suspect until they have caught up, but know the membership and the epochs at once.
    const isStored = (member: number): boolean => segmentOf(member) !== undefined
    if (isSatisfied(writeQuorum(current), isIntact) && isSatisfied(writeQuorum(config), isStored)) return 'current'
    if (isSatisfied(readQuorum(current), isIntact)) return 'readable'
    return isSatisfied(readQuorum(current), lacks) ? 'absent' : 'too-few'
  }

  /**
   * Adds the members that are on the hosts' disks to the recorded nodes, and drops the nodes that were deleted. A member that is
   * neither recorded nor found counts as lost, and is replaced.
   */
  updateNodes(recorded: readonly FleetNode[], configs: readonly GroupConfig[]): FleetNode[] {
    const members = new Map(configs.flatMap(({ members }) => members.map((each) => [each.incarnation, each])))
    const exists = (node: FleetNode): boolean =>
      members.has(node.incarnation) || (this.#hosts.get(machineOf(node))?.disks.includes(node.incarnation) ?? true)
    const nodes = new Map(recorded.filter(exists).map((each) => [each.node, each]))
    for (const { node, incarnation, zone, address } of members.values()) {
      const machine = this.#machineOfDisk.get(incarnation)
      if (machine === undefined || nodes.get(node)?.incarnation === incarnation) continue
      nodes.set(node, {
        node,
        incarnation,
        zone,
        address,
        state: 'ready',
        ...(machine !== FIRST_MACHINE && { machine }),
      })
    }
    return [...nodes.values()]
  }
}
