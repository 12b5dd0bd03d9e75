/** The operations on all kinds of backups that the loops of clusters need. */
import type { ClusterLoopDependencies } from '../../cluster/reconcile/cluster-loop.ts'
import type { RegionSnapshots } from '../snapshots/region-snapshots.ts'
import type { RegionArchives } from './region-archives.ts'

export const volumeBackups = (
  snapshots: RegionSnapshots,
  archives: RegionArchives,
): ClusterLoopDependencies['snapshots'] => ({
  createBeforeUpgrade: (cluster, to) => snapshots.createBeforeUpgrade(cluster, to),
  restoreVolume: (cluster, isWanted) =>
    archives.history.watchRestore(cluster.restoredFrom, cluster.isTemporary !== true, () =>
      snapshots.restoreVolume(cluster, isWanted),
    ),
  releaseVolume: async (volume) => {
    if (!(await snapshots.releaseVolume(volume))) return false
    await archives.releaseVolume(volume)
    return true
  },
})
