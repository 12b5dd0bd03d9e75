/**
 * The record of a volume: a registry cell with JSON, format 1. `volume-changes.ts` (opening, groups, deletion) and
 * `volume-retention.ts` (cutoff and pins) define how it may change.
 */
import type { Ancestor, VolumeState } from '../../protocol/calls.ts'
import { type GroupIndex, groupIndex, type Lsn, type VolumeId, volumeName, ZERO_LSN } from '../../protocol/lsn.ts'
import type { Truncation } from '../../protocol/truncation.ts'
import { fields, integer, invalidField, list, oneOf, record, text } from '../../system/text/json-fields.ts'
import { lsnField, parseRecord, volumeField } from './record-fields.ts'

const FORMAT = 1
const U32_MAX = 0xffff_ffff

/** `creating`: nodes may not have their segments yet, so nothing is written to the group. */
export type GroupStage = 'creating' | 'active'

/**
 * `pin` was set by a user or a backup, `branch` by a branch. `lease` and `point` belong to views: a `lease` keeps
 * everything from its LSN on, for a view that follows the head; a `point` keeps one LSN, for a fixed view.
 */
export type PinKind = 'pin' | 'branch' | 'lease' | 'point'

/** Whether a pin expires unless it is renewed, like those of views. */
export const expires = (kind: PinKind): boolean => kind === 'lease' || kind === 'point'

/** Keeps the versions that are visible at `lsn`. */
export interface Pin {
  /** Unique in the volume. For a branch, its name. */
  readonly id: string
  readonly kind: PinKind
  readonly lsn: Lsn
  /** The expiry in milliseconds since 1970. Only for pins that expire. */
  readonly expiresAtMs?: number
}

export interface VolumeRecord {
  readonly id: VolumeId
  /** The volume whose protection groups' memberships this one uses: itself, or the root of its ancestors. */
  readonly placement: VolumeId
  /**
   * `retired`: the volume cannot be opened for writing any more, but it can be read, pinned and branched.
   * `deleting`: nothing of that is possible, and its segments are being removed.
   */
  readonly stage: 'live' | 'retired' | 'deleting'
  readonly blockBytes: number
  readonly blocksPerGroup: number
  readonly parent: Ancestor | null
  /** Where the volume's own log begins: 0, or the LSN of the branch. */
  readonly base: Lsn
  /** How often the volume was opened for writing. */
  readonly epoch: number
  /** Increases whenever a group becomes active. */
  readonly geometryEpoch: number
  readonly groups: ReadonlyMap<GroupIndex, GroupStage>
  /** Ordered by epoch. */
  readonly truncations: readonly Truncation[]
  /** All truncations of this and later epochs are listed. Older ones may be missing. */
  readonly truncationsFromEpoch: number
  readonly cutoff: Lsn
  readonly pins: readonly Pin[]
  /** @see VolumeState */
  readonly orderKey?: string
  /** @see VolumeState */
  readonly keyId?: string
}

/** The record of an empty volume, whose blocks are zeros. @param keyId see `VolumeState` */
export function newVolume(id: VolumeId, blockBytes: number, blocksPerGroup: number, keyId?: string): VolumeRecord {
  return {
    id,
    placement: id,
    stage: 'live',
    blockBytes,
    blocksPerGroup,
    parent: null,
    base: ZERO_LSN,
    epoch: 0,
    geometryEpoch: 0,
    groups: new Map(),
    truncations: [],
    truncationsFromEpoch: 1,
    cutoff: ZERO_LSN,
    pins: [],
    ...(keyId === undefined ? {} : { keyId }),
  }
}

/**
 * The record of a branch of `parent` at an LSN. The parent must be pinned there before, with the branch's name. A branch is
 * encrypted with its parent's key, as it reads the parent's blocks.
 */
export function newBranch(id: VolumeId, parent: VolumeRecord, at: Lsn): VolumeRecord {
  return {
    ...newVolume(id, parent.blockBytes, parent.blocksPerGroup, parent.keyId),
    placement: parent.placement,
    parent: { volume: parent.id, lsn: at },
    base: at,
    cutoff: at,
  }
}

/**
 * The volume epoch in force. A claimed epoch is not in force until its truncation is recorded: a node that stored it
 * before would never apply the truncation.
 */
export const epochInForce = (volume: VolumeRecord): number => volume.truncations.at(-1)?.epoch ?? 0

/** The state that nodes store. @param version the version of the registry cell that `volume` was read from */
export function volumeState(volume: VolumeRecord, version: number): VolumeState {
  return {
    volume: volume.id,
    blockBytes: volume.blockBytes,
    blocksPerGroup: volume.blocksPerGroup,
    epoch: epochInForce(volume),
    truncations: volume.truncations,
    truncationsFromEpoch: volume.truncationsFromEpoch,
    parent: volume.parent,
    base: volume.base,
    cutoff: volume.cutoff,
    pins: [...new Set(volume.pins.map((pin) => pin.lsn))].sort((a, b) => a - b),
    grantVersion: version,
    ...(volume.orderKey === undefined ? {} : { orderKey: volume.orderKey }),
    ...(volume.keyId === undefined ? {} : { keyId: volume.keyId }),
  }
}

const FIELDS = [
  'format',
  'id',
  'placement',
  'stage',
  'blockBytes',
  'blocksPerGroup',
  'parent',
  'base',
  'epoch',
  'geometryEpoch',
  'groups',
  'truncations',
  'truncationsFromEpoch',
  'cutoff',
  'pins',
] as const

/** @throws VolumeError `Corrupt`, `UnsupportedFormat` */
export const parseVolumeRecord = (json: string): VolumeRecord => parseRecord(json, 'volume', FORMAT, parseVolume)

function parseVolume(document: unknown): VolumeRecord {
  const raw = fields(document, 'volume', FIELDS, ['orderKey', 'keyId'])
  const base = lsnField(raw.base, 'volume.base')
  const cutoff = lsnField(raw.cutoff, 'volume.cutoff')
  if (cutoff < base) invalidField('volume.cutoff', `at least the base, ${base}`)
  const pins = list(raw.pins, 'volume.pins', parsePin)
  if (new Set(pins.map(({ id }) => id)).size !== pins.length) invalidField('volume.pins', 'a list of different ids')
  return {
    id: volumeField(raw.id, 'volume.id'),
    placement: volumeField(raw.placement, 'volume.placement'),
    stage: oneOf(raw.stage, 'volume.stage', ['live', 'retired', 'deleting']),
    blockBytes: integer(raw.blockBytes, 'volume.blockBytes', 1, U32_MAX),
    blocksPerGroup: integer(raw.blocksPerGroup, 'volume.blocksPerGroup', 1, U32_MAX),
    parent: raw.parent === null ? null : parseParent(raw.parent, 'volume.parent'),
    base,
    epoch: integer(raw.epoch, 'volume.epoch', 0, U32_MAX),
    geometryEpoch: integer(raw.geometryEpoch, 'volume.geometryEpoch'),
    groups: parseGroups(raw.groups, 'volume.groups'),
    truncations: parseTruncations(raw.truncations, 'volume.truncations'),
    truncationsFromEpoch: integer(raw.truncationsFromEpoch, 'volume.truncationsFromEpoch', 1),
    cutoff,
    pins,
    ...(raw.orderKey === undefined ? {} : { orderKey: text(raw.orderKey, 'volume.orderKey') }),
    ...(raw.keyId === undefined ? {} : { keyId: text(raw.keyId, 'volume.keyId') }),
  }
}

function parseParent(value: unknown, path: string): Ancestor {
  const raw = fields(value, path, ['volume', 'lsn'])
  return { volume: volumeField(raw.volume, `${path}.volume`), lsn: lsnField(raw.lsn, `${path}.lsn`) }
}

function parseGroups(value: unknown, path: string): Map<GroupIndex, GroupStage> {
  const entries = Object.entries(record(value, path)).map(([key, stage]): [GroupIndex, GroupStage] => {
    const group = integer(/^(0|[1-9]\d*)$/.test(key) ? Number(key) : undefined, `${path}.${key}`, 0, U32_MAX)
    return [groupIndex(group), oneOf(stage, `${path}.${key}`, ['creating', 'active'])]
  })
  return new Map(entries)
}

function parseTruncations(value: unknown, path: string): Truncation[] {
  const truncations = list(value, path, (each, at): Truncation => {
    // In normal quotes, `test/rules/source-file.ts` would take `from` and the next string for an import.
    const raw = fields(each, at, ['epoch', `from`, 'to'])
    const from = lsnField(raw.from, `${at}.from`)
    const to = lsnField(raw.to, `${at}.to`)
    if (to < from) invalidField(`${at}.to`, `at least ${from}`)
    return { epoch: integer(raw.epoch, `${at}.epoch`, 1, U32_MAX), from, to }
  })
  const disordered = truncations.some(({ epoch }, i) => i > 0 && epoch <= (truncations[i - 1] as Truncation).epoch)
  return disordered ? invalidField(path, 'ordered by epoch') : truncations
}

function parsePin(value: unknown, path: string): Pin {
  const raw = fields(value, path, ['id', 'kind', 'lsn'], ['expiresAtMs'])
  const kind = oneOf(raw.kind, `${path}.kind`, ['pin', 'branch', 'lease', 'point'])
  const pin = { id: text(raw.id, `${path}.id`), kind, lsn: lsnField(raw.lsn, `${path}.lsn`) }
  if (expires(kind)) return { ...pin, expiresAtMs: integer(raw.expiresAtMs, `${path}.expiresAtMs`) }
  return raw.expiresAtMs === undefined ? pin : invalidField(`${path}.expiresAtMs`, 'missing for this kind of pin')
}

export function formatVolumeRecord(volume: VolumeRecord): string {
  const { parent } = volume
  return JSON.stringify({
    format: FORMAT,
    id: volumeName(volume.id),
    placement: volumeName(volume.placement),
    stage: volume.stage,
    blockBytes: volume.blockBytes,
    blocksPerGroup: volume.blocksPerGroup,
    parent: parent === null ? null : { volume: volumeName(parent.volume), lsn: parent.lsn },
    base: volume.base,
    epoch: volume.epoch,
    geometryEpoch: volume.geometryEpoch,
    groups: Object.fromEntries(volume.groups),
    truncations: volume.truncations.map(({ epoch, from, to }) => ({ epoch, from, to })),
    truncationsFromEpoch: volume.truncationsFromEpoch,
    cutoff: volume.cutoff,
    pins: volume.pins,
    // Omitted when undefined.
    orderKey: volume.orderKey,
    keyId: volume.keyId,
  })
}
