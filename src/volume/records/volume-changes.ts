/**
 * Changes of a volume's record when it is opened, gets a protection group, is detached from its parent, or is deleted.
 * Pure functions that return a new record.
 */
import { invariant, VolumeError } from '../../protocol/errors.ts'
import { type GroupIndex, maxLsn, volumeName } from '../../protocol/lsn.ts'
import type { Truncation } from '../../protocol/truncation.ts'
import type { GroupStage, VolumeRecord } from './volume-record.ts'

/** A copy that missed more openings than this cannot catch up from the log, and is rebuilt from another copy. */
export const TRUNCATIONS_MAX = 1024

const nameOf = (volume: VolumeRecord): string => volumeName(volume.id)

/** @throws VolumeError `NotFound` */
export function checkLive(volume: VolumeRecord): void {
  if (volume.stage === 'deleting') throw new VolumeError('NotFound', `${nameOf(volume)} is being deleted`)
}

/** @throws VolumeError `Fenced` */
function checkWriter(volume: VolumeRecord, epoch: number): void {
  checkLive(volume)
  if (volume.epoch === epoch) return
  throw new VolumeError('Fenced', `${nameOf(volume)} was opened with epoch ${volume.epoch}, which ends epoch ${epoch}`)
}

/** The first step of opening for writing: raises the epoch. @throws VolumeError `Fenced` for a retired volume */
export function claimEpoch(volume: VolumeRecord): VolumeRecord {
  checkLive(volume)
  if (volume.stage === 'retired') throw new VolumeError('Fenced', `${nameOf(volume)} is no longer written`)
  return { ...volume, epoch: volume.epoch + 1 }
}

/** Claims the epoch of the last opening, which fences the last writer. Can be repeated. */
export function claimLastEpoch(volume: VolumeRecord): VolumeRecord {
  checkLive(volume)
  return { ...volume, stage: 'retired', epoch: volume.epoch + 1 }
}

/** Adds the key that signs calls to nodes, to new volumes and those of the first release. The key never changes. */
export const withOrderKey = (volume: VolumeRecord, key: string | undefined): VolumeRecord =>
  key === undefined || volume.orderKey !== undefined ? volume : { ...volume, orderKey: key }

/**
 * Annuls the range above the end of the log that the opening with `truncation.epoch` found. Idempotent.
 * @throws VolumeError `Fenced` when the volume was opened again, `Invariant` when the range has a pin or the cutoff
 */
export function recordTruncation(volume: VolumeRecord, truncation: Truncation): VolumeRecord {
  const { epoch, from, to } = truncation
  checkWriter(volume, epoch)
  if (from > to || from < volume.base) throw new VolumeError('BadRequest', `cannot annul the range (${from}, ${to}]`)
  const last = volume.truncations.at(-1)
  if (last?.epoch === epoch) {
    if (last.from === from && last.to === to) return volume
    throw new VolumeError('BadRequest', `epoch ${epoch} has already annulled (${last.from}, ${last.to}]`)
  }
  const durable = volume.pins.reduce((highest, pin) => maxLsn(highest, pin.lsn), volume.cutoff)
  invariant(
    from >= durable,
    () => `the copies of ${nameOf(volume)} have lost log: it ends at ${from}, but was durable up to ${durable}`,
  )
  const all = [...volume.truncations, { epoch, from, to }]
  const truncations = all.slice(-TRUNCATIONS_MAX)
  const dropped = all.at(-TRUNCATIONS_MAX - 1)
  return {
    ...volume,
    truncations,
    truncationsFromEpoch: dropped === undefined ? volume.truncationsFromEpoch : dropped.epoch + 1,
  }
}

/**
 * Adds a group that is going to be created, so that every opening knows it. Only the current writer may do this: a
 * fenced writer could otherwise reach a quorum in a group that its successor does not know.
 * @throws VolumeError `Fenced`
 */
export function addGroup(volume: VolumeRecord, epoch: number, group: GroupIndex): VolumeRecord {
  checkWriter(volume, epoch)
  return volume.groups.has(group) ? volume : withGroup(volume, group, 'creating')
}

/**
 * Activates a group when its segments exist.
 * @throws VolumeError `Fenced`, `NotFound` for a group that was not added
 */
export function activateGroup(volume: VolumeRecord, epoch: number, group: GroupIndex): VolumeRecord {
  checkWriter(volume, epoch)
  const stage = volume.groups.get(group)
  if (stage === undefined) throw new VolumeError('NotFound', `${nameOf(volume)} has no group ${group}`)
  if (stage === 'active') return volume
  return { ...withGroup(volume, group, 'active'), geometryEpoch: volume.geometryEpoch + 1 }
}

const withGroup = (volume: VolumeRecord, group: GroupIndex, stage: GroupStage): VolumeRecord => ({
  ...volume,
  groups: new Map(volume.groups).set(group, stage),
})

/** @throws VolumeError `BadRequest` while the volume has branches: detach or delete them first */
function checkUnbranched(volume: VolumeRecord): void {
  const branches = volume.pins.filter(({ kind }) => kind === 'branch').map(({ id }) => id)
  if (branches.length > 0) throw new VolumeError('BadRequest', `${nameOf(volume)} has branches: ${branches.join(', ')}`)
}

/**
 * Checks whether a branch can be detached from its parent. Not while it has branches itself: they may inherit data
 * directly from the parent, which only this branch's pin keeps.
 * @throws VolumeError `BadRequest`
 */
export function checkDetachable(volume: VolumeRecord): void {
  checkLive(volume)
  if (volume.parent !== null) checkUnbranched(volume)
}

/** Removes the parent, after the branch has copied all inherited data. Idempotent. */
export function detachParent(volume: VolumeRecord): VolumeRecord {
  checkDetachable(volume)
  return volume.parent === null ? volume : { ...volume, parent: null }
}

/** @throws VolumeError `BadRequest` while the volume has branches: detach or delete them first */
export function markDeleting(volume: VolumeRecord): VolumeRecord {
  checkUnbranched(volume)
  return volume.stage === 'deleting' ? volume : { ...volume, stage: 'deleting' }
}
