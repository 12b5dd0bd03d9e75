/**
 * Brings earlier records of volumes up to date with the storage nodes, which are never rolled back. Openings, collections, new
 * protection groups and moved copies are taken over from the nodes. They do not know which cluster a volume belongs to, so
 * volumes that were created, detached or deleted since need `--force`. Pure.
 */
import type { StoredCopy } from '../../host/interface/stored-copy.ts'
import type { GroupConfig } from '../../protocol/group.ts'
import { maxLsn, parseVolumeName, type VolumeId, volumeName } from '../../protocol/lsn.ts'
import { UserError } from '../../system/user-error.ts'
import { parseNodeRecord } from '../../volume/records/fleet-nodes.ts'
import { formatGroupRecord, parseGroupRecord } from '../../volume/records/group-record.ts'
import {
  epochInForce,
  formatVolumeRecord,
  newVolume,
  parseVolumeRecord,
  type VolumeRecord,
} from '../../volume/records/volume-record.ts'
import { removePin } from '../../volume/records/volume-retention.ts'
import { groupKey, nodeKey, restoreKey, volumeKey } from '../../volume/registry/registry.ts'
import { FoundCopies, type HostDisks } from './restore-copies.ts'

/** The values of the registry by key. */
export type Cells = ReadonlyMap<string, string>

const LATER = 'Use a later backup, such as the one that managers keep: name no file'

export function refuseOutdated(change: string, otherwise = ''): never {
  throw new UserError(`these records are too old, as ${change} since; nothing was changed. ${LATER}${otherwise}`)
}

type NodeState = Pick<StoredCopy, 'state' | 'fencedEpoch'>

const latestState = (copies: readonly NodeState[], order: 'epoch' | 'grantVersion') =>
  copies
    .map(({ state }) => state)
    .toSorted((a, b) => a[order] - b[order])
    .at(-1)

/** Takes over the openings and collections that nodes have stored. */
export function withStateOfNodes(record: VolumeRecord, copies: readonly NodeState[]): VolumeRecord {
  const [opened, granted] = [latestState(copies, 'epoch'), latestState(copies, 'grantVersion')]
  if (opened === undefined || granted === undefined) return record
  const { truncations, truncationsFromEpoch, orderKey } = opened
  return {
    ...record,
    ...(opened.epoch > epochInForce(record) && { truncations, truncationsFromEpoch, ...(orderKey && { orderKey }) }),
    epoch: Math.max(record.epoch, opened.epoch, ...copies.map(({ fencedEpoch }) => fencedEpoch)),
    cutoff: maxLsn(record.cutoff, granted.cutoff),
    pins: record.pins.filter(({ lsn }) => lsn >= granted.cutoff || granted.pins.includes(lsn)),
  }
}

const valuesOf = (cells: Cells, prefix: string): string[] =>
  [...cells].flatMap(([key, value]) => (key.startsWith(prefix) ? value : []))

class RegistryUpdate {
  readonly notes: string[] = []
  readonly #cells: Map<string, string>
  readonly #found: FoundCopies
  readonly #isForced: boolean
  /** The volumes that are not being deleted. */
  readonly #records = new Map<VolumeId, VolumeRecord>()
  /** The latest membership of each group, by key. */
  readonly #configs = new Map<string, GroupConfig>()

  constructor(cells: Cells, found: FoundCopies, isForced: boolean) {
    this.#cells = new Map(cells)
    this.#found = found
    this.#isForced = isForced
    for (const record of valuesOf(cells, 'volume/').map(parseVolumeRecord))
      if (record.stage !== 'deleting') this.#records.set(record.id, record)
    for (const [key, value] of cells) if (key.startsWith('group/')) this.#configs.set(key, parseGroupRecord(value))
  }

  run(): Cells {
    for (const record of [...this.#records.values()]) this.#takeMemberships(record)
    for (const record of [...this.#records.values()]) this.#dropIfDeleted(record)
    for (const record of [...this.#records.values()]) this.#records.set(record.id, this.#withStateOfNodes(record))
    for (const id of [...this.#records.keys()]) this.#checkParent(id)
    const unknown = new Set(this.#found.volumes.filter((id) => !this.#isRecorded(id)))
    for (const id of unknown) this.#adopt(id, unknown)
    for (const record of [...this.#records.values()]) this.#records.set(record.id, this.#withGroups(record))
    for (const { id } of this.#records.values()) this.#checkRestore(id)
    return this.#write()
  }

  #isRecorded(id: VolumeId): boolean {
    return this.#cells.has(volumeKey(id)) || this.#cells.has(`drop/${volumeName(id)}`)
  }

  /** @param effect what `--force` does */
  #acceptIfForced(change: string, effect: string): void {
    if (!this.#isForced) refuseOutdated(change, `. With --force, ${effect}`)
    this.notes.push(`${change} since: ${effect}`)
  }

  // -------------------------------------------------------------- protection groups

  /** A volume and its branches share their memberships. */
  #takeMemberships({ id, placement }: VolumeRecord): void {
    for (const config of this.#found.configsOf(id)) {
      const key = groupKey(placement, config.group)
      if (config.epoch > (this.#configs.get(key)?.epoch ?? 0)) this.#configs.set(key, config)
    }
  }

  /** @returns the finding for each group that the record or a node has */
  #examine({ id, placement, groups }: VolumeRecord) {
    const active = [...groups].flatMap(([group, stage]) => (stage === 'active' ? group : []))
    return [...new Set([...active, ...this.#found.configsOf(id).map(({ group }) => group)])].map((group) => {
      const config = this.#configs.get(groupKey(placement, group))
      return { group, wasActive: active.includes(group), finding: config ? this.#found.examine(id, config) : 'too-few' }
    })
  }

  #withGroups(record: VolumeRecord): VolumeRecord {
    const groups = new Map(record.groups)
    let { geometryEpoch } = record
    for (const { group, wasActive, finding } of this.#examine(record)) {
      if (finding === 'absent' && !wasActive) groups.set(group, 'creating')
      else if (finding === 'current' || (finding === 'readable' && this.#isForced)) {
        groups.set(group, 'active')
        if (!wasActive) geometryEpoch++
      } else {
        const otherwise = finding === 'readable' ? 'if they are lost for good, use --force' : 'or use a later backup'
        throw new UserError(
          `too few copies of volume ${volumeName(record.id)} were found: start the other hosts; ${otherwise}`,
        )
      }
    }
    return { ...record, groups, geometryEpoch }
  }

  // -------------------------------------------------------------- volumes

  #withStateOfNodes(record: VolumeRecord): VolumeRecord {
    return withStateOfNodes(record, this.#found.of(record.id))
  }

  #dropIfDeleted(record: VolumeRecord): void {
    const active = this.#examine(record).filter(({ wasActive }) => wasActive)
    if (active.length > 0 && active.every(({ finding }) => finding === 'absent')) this.#drop(record)
  }

  /** The active manager completes the deletion. */
  #drop(record: VolumeRecord): void {
    this.#acceptIfForced(`volume ${volumeName(record.id)} was deleted`, 'its cluster remains without data: delete it')
    this.#records.delete(record.id)
    this.#cells.set(volumeKey(record.id), formatVolumeRecord({ ...record, stage: 'deleting', parent: null, pins: [] }))
    const source = record.parent && this.#records.get(record.parent.volume)
    if (source) this.#records.set(source.id, removePin(source, volumeName(record.id)))
  }

  /** A volume gives up the history that a branch reads only when that is deleted, or has copied it. */
  #checkParent(id: VolumeId): void {
    const record = this.#records.get(id)
    if (record?.parent == null) return
    this.#checkParent(record.parent.volume)
    if (this.#records.get(record.parent.volume)?.pins.some((pin) => parseVolumeName(pin.id) === id)) return
    if (this.#found.of(id).length > 0) {
      this.#acceptIfForced(`volume ${volumeName(id)} was detached`, 'it continues with its own copy of the data')
      this.#records.set(id, { ...record, parent: null })
    } else this.#drop(record)
  }

  /** Creates the record of a volume from its copies, after that of its parent. */
  #adopt(id: VolumeId, unknown: Set<VolumeId>): void {
    const copies = this.#found.of(id)
    const state = latestState(copies, 'epoch')
    if (!unknown.delete(id) || state === undefined) return
    const name = volumeName(id)
    const effect = 'it is kept without a cluster; if a backtrack or an upgrade has created it, that is undone'
    this.#acceptIfForced(`volume ${name} was created`, effect)
    const { parent, base, blockBytes, blocksPerGroup, keyId, orderKey } = state
    if (parent !== null) this.#adopt(parent.volume, unknown)
    const source = parent === null ? undefined : this.#sourceOf(parent)
    const record = {
      ...newVolume(id, blockBytes, blocksPerGroup, keyId),
      ...{ base, cutoff: base, ...(orderKey && { orderKey }) },
      ...(source && { parent, placement: source.placement }),
    }
    this.#takeMemberships(record)
    const lacksParent = source === undefined && copies.some(({ segments }) => segments.some((each) => each.inherits))
    const findings = this.#examine(record).map(({ finding }) => finding)
    if (lacksParent || findings.includes('too-few') || findings.every((each) => each === 'absent'))
      return void this.notes.push(`volume ${name} cannot be read, as too few of its copies or sources were found`)
    this.#records.set(id, this.#withStateOfNodes(record))
    if (source === undefined || source.pins.some((pin) => pin.id === name)) return
    this.#records.set(source.id, { ...source, pins: [...source.pins, { id: name, kind: 'branch', lsn: base }] })
  }

  /** @returns undefined unless that volume still has its state at this LSN */
  #sourceOf({ volume, lsn }: NonNullable<VolumeRecord['parent']>): VolumeRecord | undefined {
    const source = this.#records.get(volume)
    const isPinned = latestState(this.#found.of(volume), 'grantVersion')?.pins.includes(lsn) === true
    return source !== undefined && (lsn >= source.cutoff || isPinned) ? source : undefined
  }

  /** Only the registry knows which parts of a snapshot were copied. Copying one again undoes later changes of its blocks. */
  #checkRestore(id: VolumeId): void {
    if (!this.#cells.has(restoreKey(id))) return
    const change = `volume ${volumeName(id)}, which was being restored from a backup store, may have changed`
    this.#acceptIfForced(change, 'its data may be damaged: delete its cluster, and restore that again')
  }

  #write(): Cells {
    const cells = this.#cells
    const used = new Map<string, GroupConfig>()
    for (const record of this.#records.values()) {
      cells.set(volumeKey(record.id), formatVolumeRecord(record))
      for (const key of record.groups.keys().map((group) => groupKey(record.placement, group))) {
        const config = this.#configs.get(key)
        if (config !== undefined) used.set(key, config)
      }
    }
    for (const [key, config] of used) cells.set(key, formatGroupRecord(config))
    const recorded = valuesOf(cells, 'node/').map(parseNodeRecord)
    for (const { node } of recorded) cells.delete(nodeKey(node))
    for (const node of this.#found.updateNodes(recorded, [...used.values()]))
      cells.set(nodeKey(node.node), JSON.stringify({ format: 1, ...node }))
    return cells
  }
}

/**
 * @param hosts all that answer, by name
 * @param isForced see `host restore --force`
 * @returns all cells as they must be restored, and messages for the operator @throws UserError
 */
export function updateCells(cells: Cells, hosts: ReadonlyMap<string, HostDisks>, isForced: boolean) {
  const update = new RegistryUpdate(cells, new FoundCopies(hosts), isForced)
  return { cells: update.run(), notes: update.notes as readonly string[] }
}
