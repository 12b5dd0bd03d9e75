/**
 * Encrypted volumes whose data key the node does not have at the moment. Nothing can be read or written, but all promises stay, and
 * so does their part of the hot log, still encrypted. When the key arrives, they continue as after a restart of the node.
 */
import { VolumeError } from '../../protocol/errors.ts'
import { type VolumeId, volumeName } from '../../protocol/lsn.ts'
import type { LogPosition } from '../log/hot-log.ts'
import type { NodeVolume } from './node-volume.ts'
import type { Segment } from './segment.ts'

export const keyMissing = (id: VolumeId): VolumeError =>
  new VolumeError('KeyUnavailable', `${volumeName(id)} is encrypted, and this node does not have its key`)

export interface LockedVolume {
  readonly volume: NodeVolume
  /** The segments of the volume, without their log. */
  readonly segments: readonly Segment[]
  /** Entries of the hot log that have to be replayed. */
  entries: LogPosition[]
  /** Whether an entry could not be read. */
  hasLostLog?: boolean
}

export class LockedVolumes extends Map<VolumeId, LockedVolume> {
  /** @throws VolumeError `KeyUnavailable` for a locked volume */
  check(id: VolumeId): void {
    if (this.has(id)) throw keyMissing(id)
  }

  /** The oldest file of the hot log that any of them needs. */
  get oldestLogFile(): number | undefined {
    let oldest: number | undefined
    for (const { entries } of this.values())
      for (const { file } of entries) if (oldest === undefined || file < oldest) oldest = file
    return oldest
  }
}
