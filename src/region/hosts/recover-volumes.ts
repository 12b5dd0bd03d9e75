/**
 * Changes a copy of the registry so that each protection group has one member: its full segment on the surviving host. Openings and
 * repairs then work as they do with one copy (docs/spec/volume.md, "Forced recovery").
 */
import type { VolumeFinding } from '../../control/forced-recovery.ts'
import { VolumeError } from '../../protocol/errors.ts'
import { type GroupConfig, newGroup } from '../../protocol/group.ts'
import { type GroupIndex, groupIndex, type Lsn, maxLsn, type VolumeId, volumeName } from '../../protocol/lsn.ts'
import type { StorageNode } from '../../storage/node/storage-node.ts'
import { formatGroupRecord, parseGroupRecord } from '../../volume/records/group-record.ts'
import { changeVolume, createVolume, listVolumes, readVolume } from '../../volume/records/registry-cells.ts'
import { withOrderKey } from '../../volume/records/volume-changes.ts'
import { expires, newBranch, newVolume, type VolumeRecord } from '../../volume/records/volume-record.ts'
import { removePin } from '../../volume/records/volume-retention.ts'
import { groupKey, type Registry, restoreKey, update } from '../../volume/registry/registry.ts'
import { findCompletePoint, findTimeMs, type SurvivingSegment } from './recover-point.ts'
import { withStateOfNodes } from './restore-check.ts'

export type SurvivingNode = Pick<StorageNode, 'incarnation' | 'table' | 'marks'>

const lost = (reason: string): VolumeFinding => ({ is: 'lost', reason })

export class SurvivingVolumes {
  readonly #registry: Registry
  readonly #nodes: readonly SurvivingNode[]
  /** The volumes that are not being deleted. */
  readonly #records = new Map<VolumeId, VolumeRecord>()
  /** The node that has each group, by the group's key. */
  readonly #holders = new Map<string, SurvivingNode>()
  readonly #findings = new Map<VolumeId, VolumeFinding>()

  private constructor(registry: Registry, nodes: readonly SurvivingNode[]) {
    this.#registry = registry
    this.#nodes = nodes
  }

  /** Changes the memberships, and examines all volumes. It only reads the nodes. */
  static async examine(registry: Registry, nodes: readonly SurvivingNode[]): Promise<SurvivingVolumes> {
    const volumes = new SurvivingVolumes(registry, nodes)
    for (const id of await listVolumes(registry)) await volumes.#updateRecord(id)
    await volumes.#reduceGroups()
    for (const id of volumes.#records.keys()) await volumes.#find(id)
    return volumes
  }

  get findings(): ReadonlyMap<VolumeId, VolumeFinding> {
    return this.#findings
  }

  /** The volumes on the nodes that were created after the records were last saved. */
  async unrecorded(): Promise<VolumeId[]> {
    const recorded = new Set(await listVolumes(this.#registry))
    const stored = new Set(this.#nodes.flatMap(({ table }) => [...table.volumes.keys()]))
    const dropped = await this.#registry.list('drop/')
    return [...stored.difference(recorded)].filter((id) => !dropped.includes(`drop/${volumeName(id)}`))
  }

  // -------------------------------------------------------------- records

  #statesOf(id: VolumeId) {
    return this.#nodes.flatMap(({ table }) => table.volumes.get(id) ?? [])
  }

  #segmentsOf(id: VolumeId) {
    return this.#nodes.flatMap(({ table }) => table.of(id))
  }

  /** Takes over what the nodes know better than the records, and removes the leases of views, which have all ended. */
  async #updateRecord(id: VolumeId): Promise<void> {
    if ((await readVolume(this.#registry, id)).record.stage === 'deleting') return
    const { record } = await changeVolume(this.#registry, id, (before) => {
      const { pins, groups, geometryEpoch, ...rest } = withStateOfNodes(before, this.#statesOf(id))
      const written = this.#segmentsOf(id).filter(({ scl }) => scl > before.base)
      const added = new Set(written.map(({ group }) => group).filter((group) => groups.get(group) !== 'active'))
      return {
        ...rest,
        pins: pins.filter(({ kind }) => !expires(kind)),
        groups: new Map([...groups, ...[...added].map((group) => [group, 'active'] as const)]),
        geometryEpoch: geometryEpoch + added.size,
      }
    })
    this.#records.set(id, record)
  }

  async #reduceGroups(): Promise<void> {
    const latest = new Map<string, GroupConfig>()
    const users = new Map<string, VolumeId[]>()
    for (const key of await this.#registry.list('group/'))
      latest.set(key, parseGroupRecord((await this.#registry.get(key))?.value ?? ''))
    for (const { id, placement } of this.#records.values())
      for (const { config } of this.#segmentsOf(id)) {
        const key = groupKey(placement, config.group)
        if (config.epoch > (latest.get(key)?.epoch ?? 0)) latest.set(key, config)
        users.getOrInsert(key, []).push(id)
      }
    for (const [key, config] of latest) await this.#reduceGroup(key, config, users.get(key) ?? [])
  }

  /** A host that copies were moving to or from can have several full members. @param users the volumes with segments in the group */
  async #reduceGroup(key: string, { group, epoch, members }: GroupConfig, users: readonly VolumeId[]): Promise<void> {
    const candidates = members.flatMap((member) => {
      const node = this.#nodes.find(({ incarnation }) => incarnation === member.incarnation)
      if (node === undefined || member.kind !== 'full') return []
      const intact = users.flatMap((id) => this.#intactSegment(node, id, group) ?? [])
      return [{ member, node, count: intact.length, sclSum: intact.reduce((sum, { scl }) => sum + scl, 0) }]
    })
    const [best] = candidates.toSorted((a, b) => b.count - a.count || b.sclSum - a.sclSum)
    if (best !== undefined) this.#holders.set(key, best.node)
    const reduced = best && formatGroupRecord({ ...newGroup(group, [best.member]), epoch: epoch + 1 })
    await update(this.#registry, key, () => reduced ?? null)
  }

  #intactSegment({ table }: SurvivingNode, id: VolumeId, group: GroupIndex) {
    const segment = table.get(id, group)
    return segment?.kind === 'full' && segment.state !== 'suspect' ? segment : undefined
  }

  // -------------------------------------------------------------- findings

  #copyOf({ id, placement }: VolumeRecord, group: GroupIndex): SurvivingSegment | undefined {
    const node = this.#holders.get(groupKey(placement, group))
    const segment = node && this.#intactSegment(node, id, group)
    return node && segment && { segment, markedTo: node.marks.of(id) }
  }

  async #find(id: VolumeId): Promise<VolumeFinding> {
    const record = this.#records.get(id)
    if (record === undefined) return lost('it was deleted')
    const finding =
      this.#findings.get(id) ??
      (await this.#examineVolume(record).catch((error: unknown) => {
        if (!(error instanceof VolumeError) || error.code !== 'Corrupt') throw error
        return lost(`its log is damaged (${error.message})`)
      }))
    this.#findings.set(id, finding)
    return finding
  }

  async #examineVolume(record: VolumeRecord): Promise<VolumeFinding> {
    const { id, parent } = record
    if (this.#nodes.some(({ table }) => table.locked.has(id))) return lost('its data key is not available')
    // Only the registry knows which parts of the backup were copied, and copying one again would undo later changes.
    if (await this.#registry.get(restoreKey(id))) return lost('it was still being restored from the backup store')
    const copies: SurvivingSegment[] = []
    const sources = [parent]
    for (const [group, stage] of record.groups) {
      if (stage !== 'active') continue
      const copy = this.#copyOf(record, group)
      if (copy === undefined) return lost(`this host has no intact full copy of its protection group ${group}`)
      copies.push(copy)
      sources.push(copy.segment.below)
    }
    for (const source of sources)
      if (source !== null && !(await this.#canRead(source.volume, source.lsn)))
        return lost('this host lacks the state of its source from which it was cloned')
    const end = findCompletePoint(record, copies)
    if (copies.some(({ segment }) => end < segment.volume.state.cutoff))
      return lost('its protection groups on this host have no point in common')
    const durable = [...this.#statesOf(id).map((each) => each.durable), ...record.pins.map((pin) => pin.lsn)]
    return {
      is: end >= durable.reduce(maxLsn, record.cutoff) ? 'intact' : 'behind',
      end,
      timeMs: this.#timeMs(record, end),
      bytes: copies.reduce((sum, { segment }) => sum + segment.layers.fileBytes + segment.memory.bytes, 0),
    }
  }

  async #canRead(id: VolumeId, at: Lsn): Promise<boolean> {
    const finding = await this.#find(id)
    const record = this.#records.get(id)
    if (finding.is === 'lost' || record === undefined) return false
    return at <= finding.end && (at >= record.cutoff || record.pins.some(({ lsn }) => lsn === at))
  }

  /** A branch without changes has the time of its source. */
  #timeMs(record: VolumeRecord, end: Lsn): number | undefined {
    const first = this.#copyOf(record, groupIndex(0))
    const source = record.parent && this.#records.get(record.parent.volume)
    return (first && findTimeMs(record, first.segment, end)) ?? (source ? this.#timeMs(source, record.base) : undefined)
  }

  // -------------------------------------------------------------- changes

  /** Prevents all use of a volume above its complete point. Branches from earlier points can still read it. */
  async retire(id: VolumeId): Promise<void> {
    const finding = this.#findings.get(id)
    if (finding === undefined) return
    if (finding.is === 'lost') return this.#discard(id)
    await changeVolume(this.#registry, id, (record) => ({
      ...record,
      stage: 'retired',
      pins: record.pins.filter(({ lsn }) => lsn <= finding.end),
    }))
  }

  /** The active manager completes the deletion. */
  async #discard(id: VolumeId): Promise<void> {
    const { parent } = (await readVolume(this.#registry, id)).record
    await changeVolume(this.#registry, id, (record) => ({ ...record, stage: 'deleting', parent: null, pins: [] }))
    if (parent !== null && this.#records.has(parent.volume))
      await changeVolume(this.#registry, parent.volume, (source) => removePin(source, volumeName(id)))
  }

  /**
   * Creates a branch at the complete point of a volume. A truncation could not remove the later records that some groups have in
   * layers.
   */
  async branch(id: VolumeId, branch: VolumeId, orderKey: string): Promise<void> {
    const finding = this.#findings.get(id)
    if (finding === undefined || finding.is === 'lost') throw new Error(`${volumeName(id)} has no complete point`)
    // The cutoff in the record may be later than that of the nodes, which still have this state.
    const pin = { id: volumeName(branch), kind: 'branch', lsn: finding.end } as const
    const { record } = await changeVolume(this.#registry, id, (each) => ({ ...each, pins: [...each.pins, pin] }))
    await createVolume(this.#registry, withOrderKey(newBranch(branch, record, finding.end), orderKey))
  }

  /** Creates an empty volume with the geometry and the data key of another. Its writer creates its first group. */
  async createLike(id: VolumeId, empty: VolumeId, orderKey: string): Promise<void> {
    const { blockBytes, blocksPerGroup, keyId } = (await readVolume(this.#registry, id)).record
    await createVolume(this.#registry, withOrderKey(newVolume(empty, blockBytes, blocksPerGroup, keyId), orderKey))
  }
}
