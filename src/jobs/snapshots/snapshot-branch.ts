/**
 * Restores a snapshot without copying anything: as long as the volume that it was created from keeps that state, the new volume
 * can be a branch of it.
 */
import type { SnapshotContents } from '../../backup/snapshots/snapshot-contents.ts'
import { type ErrorCode, VolumeError } from '../../protocol/errors.ts'
import { lsn, type VolumeId, volumeName } from '../../protocol/lsn.ts'
import type { Volumes } from '../../volume/volumes.ts'
import type { SnapshotRecord } from './snapshot-records.ts'

/** Users restore snapshots because of damaged data, too. Blocks of a branch must therefore exist on several nodes. */
const FULL_COPIES_MIN = 2

/** The volume does not exist any more, is being restored itself, or does not have the state of the snapshot any more. */
const UNUSABLE: readonly ErrorCode[] = ['NotFound', 'Conflict', 'ReadPointTooOld', 'ReadPointAhead']

export interface BranchTarget {
  /** An id from `Volumes.newId`. */
  readonly id: VolumeId
  /** The data key that encrypts it; undefined: it is not encrypted. */
  readonly keyId?: string | undefined
}

/**
 * The call can be repeated after an interruption, also if the volume was then created in another way.
 * @param snapshot undefined: it was deleted
 * @returns the volume that the new one branches from; undefined: its blocks have to come from the backup store
 * @throws VolumeError
 */
export async function branchFromSnapshot(
  volumes: Volumes,
  { id, keyId }: BranchTarget,
  snapshot: SnapshotRecord | undefined,
  contents: SnapshotContents,
): Promise<VolumeId | undefined> {
  const existing = (await volumes.list()).includes(id) ? await volumes.get(id) : undefined
  if (existing !== undefined) return existing.parent?.volume
  // A copy may be one of another region, whose volumes can have the same names.
  const source = snapshot?.volume ?? undefined
  if (source === undefined || volumeName(source) !== contents.volume) return undefined
  try {
    const { keyId: sourceKey } = await volumes.get(source)
    if (sourceKey !== keyId || (await volumes.countFullCopies(source)) < FULL_COPIES_MIN) return undefined
    await volumes.branch(source, lsn(contents.lsn), id)
    return source
  } catch (error) {
    if (!(error instanceof VolumeError) || !UNUSABLE.includes(error.code)) throw error
    return undefined
  }
}
