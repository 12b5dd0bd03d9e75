/** The records of all nodes, volumes and protection groups, for processes that need them again and again. */
import { VolumeError } from '../../protocol/errors.ts'
import type { GroupConfig } from '../../protocol/group.ts'
import { type GroupIndex, parseVolumeName, type VolumeId } from '../../protocol/lsn.ts'
import type { Truncation } from '../../protocol/truncation.ts'
import type { FleetNode } from '../records/fleet-nodes.ts'
import { parseNodeRecord } from '../records/fleet-nodes.ts'
import { parseGroupRecord } from '../records/group-record.ts'
import type { Versioned } from '../records/registry-cells.ts'
import { epochInForce, parseVolumeRecord, type VolumeRecord } from '../records/volume-record.ts'
import { CellCache, type CellCacheDependencies } from '../registry/cell-cache.ts'
import { groupKey } from '../registry/registry.ts'

/** Identifies the membership of a protection group, which a volume shares with its branches. */
export interface GroupId {
  readonly placement: VolumeId
  readonly group: GroupIndex
}

export interface VolumeGroup {
  readonly volume: VolumeId
  /** The volume epoch in force. */
  readonly volumeEpoch: number
  readonly truncations: readonly Truncation[]
  readonly groupId: GroupId
  readonly config: GroupConfig
}

export type GroupMembership = GroupId & { readonly config: GroupConfig }

type VolumeCells = ReadonlyMap<string, Versioned<VolumeRecord>>
type GroupCells = ReadonlyMap<string, GroupConfig>

function membershipsOf(volumes: VolumeCells, configs: GroupCells): GroupMembership[] {
  const live = volumes.values().filter(({ record }) => record.stage !== 'deleting')
  const placements = new Set(live.map(({ record }) => record.placement))
  return [...configs].flatMap(([key, config]) => {
    const placement = parseVolumeName(key.split('/')[1] ?? '')
    return placement !== undefined && placements.has(placement) ? [{ placement, group: config.group, config }] : []
  })
}

function groupsOf(volumes: VolumeCells, configs: GroupCells): VolumeGroup[] {
  const found: VolumeGroup[] = []
  for (const { record } of volumes.values()) {
    if (record.stage === 'deleting') continue
    const { id: volume, placement, truncations } = record
    for (const [group, stage] of record.groups) {
      // A group whose creation was interrupted may have no configuration.
      if (stage !== 'active') continue
      const config = configs.get(groupKey(placement, group))
      if (config === undefined) throw new VolumeError('NotFound', `the registry has no ${groupKey(placement, group)}`)
      found.push({ volume, volumeEpoch: epochInForce(record), truncations, groupId: { placement, group }, config })
    }
  }
  return found
}

/** Returns a function that repeats its last result for the same arguments. */
function lastResultOf<T>(build: (volumes: VolumeCells, configs: GroupCells) => T): typeof build {
  let last: { readonly volumes: VolumeCells; readonly configs: GroupCells; readonly result: T } | undefined
  return (volumes, configs) => {
    if (last?.volumes !== volumes || last.configs !== configs)
      last = { volumes, configs, result: build(volumes, configs) }
    return last.result
  }
}

/** Results are never older than the call. */
export class FleetRecords {
  readonly #nodes: CellCache<FleetNode>
  readonly #volumes: CellCache<Versioned<VolumeRecord>>
  readonly #groups: CellCache<GroupConfig>

  /** Lists of all groups are built again only after a change, which gives a cache a new map. */
  readonly #membershipsOf = lastResultOf(membershipsOf)
  readonly #groupsOf = lastResultOf(groupsOf)

  constructor(dependencies: CellCacheDependencies) {
    this.#nodes = new CellCache(dependencies, 'node/', parseNodeRecord)
    this.#volumes = new CellCache(dependencies, 'volume/', (json, version) => ({
      record: parseVolumeRecord(json),
      version,
    }))
    this.#groups = new CellCache(dependencies, 'group/', parseGroupRecord)
  }

  async nodes(): Promise<FleetNode[]> {
    return [...(await this.#nodes.read()).values()]
  }

  async volumes(): Promise<Versioned<VolumeRecord>[]> {
    return [...(await this.#volumes.read()).values()]
  }

  /**
   * All memberships that a volume uses or may use later, each once. They include groups that are being created, and groups that
   * only a deleted branch had: the next volume that grows into such a group gets its members.
   */
  async memberships(): Promise<readonly GroupMembership[]> {
    return this.#membershipsOf(await this.#volumes.read(), await this.#groups.read())
  }

  /** The groups of all volumes that are not being deleted. @throws VolumeError `NotFound` when one was deleted meanwhile */
  async groups(): Promise<readonly VolumeGroup[]> {
    // In this order, as the record of a group exists before a volume calls it active.
    return this.#groupsOf(await this.#volumes.read(), await this.#groups.read())
  }
}
