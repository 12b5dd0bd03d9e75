/**
 * The origin of the archive of a secondary cluster that has changed its volume. A former primary rejoins on a branch, whose archive
 * begins at the branch point. So a follower of the store continues from one archive to the next, without a complete copy.
 */
import type { VolumeArchive } from '../../backup/archive/volume-archive.ts'
import { type Lsn, lsn, type VolumeId, volumeId } from '../../protocol/lsn.ts'
import { integer, record } from '../../system/text/json-fields.ts'
import type { Volumes } from '../../volume/volumes.ts'
import type { ArchiveRecord } from '../snapshots/archive-records.ts'

export interface ArchiveOrigin {
  /** The cluster's volume before. */
  readonly volume: VolumeId
  /** The branch point; null if the cluster was reseeded. */
  readonly lsn: Lsn | null
}

/** @throws VolumeError */
export async function originOf(
  volumes: Volumes,
  { volume, former }: ArchiveRecord,
): Promise<ArchiveOrigin | undefined> {
  if (former === undefined) return undefined
  const { parent, base } = await volumes.get(volume)
  return { volume: former.volume, lsn: parent?.volume === former.volume ? base : null }
}

/** Reads it from the archive's first description. @returns undefined if it has none @throws StoreError */
export async function readOrigin(archive: VolumeArchive): Promise<ArchiveOrigin | undefined> {
  const [first] = (await archive.list('cluster-')).toSorted((a, b) => a.point.timeMs - b.point.timeMs)
  const origin = first && (await archive.readJson(first)).origin
  if (origin === undefined) return undefined
  const fields = record(origin, 'origin')
  const branchPoint = fields.lsn === null ? null : lsn(integer(fields.lsn, 'origin.lsn'))
  return { volume: volumeId(integer(fields.volume, 'origin.volume')), lsn: branchPoint }
}
