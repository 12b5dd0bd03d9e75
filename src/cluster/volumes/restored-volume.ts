/** The volume of a cluster that is restored from a backup. Pure. */
import type { VolumeId } from '../../protocol/lsn.ts'
import type { ClusterRecord, RestoreSource } from '../../records/clusters/cluster-records.ts'

export interface RestoredVolume {
  /** The volume that it is a branch of; undefined: its data is copied from the backup, while it is used. */
  readonly parent?: VolumeId | undefined
}

/** Returns the fields of the cluster's record that say where its data comes from. */
export function originOf(
  { foreign: _, ...source }: RestoreSource,
  { parent }: RestoredVolume,
  nowMs: number,
): Partial<ClusterRecord> {
  const restoredFrom = { ...source, foreign: null }
  if (parent === undefined) return { restoredFrom, isRestoring: true }
  return { restoredFrom: { ...restoredFrom, parent }, isRestoring: false, pastSinceMs: nowMs }
}
