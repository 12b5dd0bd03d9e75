/** Checks what prevents the deletion of a cluster. */

import type { ClusterRecord } from '../../records/clusters/cluster-records.ts'
import type { ControlStore } from '../../records/clusters/control-store.ts'
import { checkLastBackup } from '../../records/clusters/multi-master-refusals.ts'
import { refuse } from '../../records/control-plane-error.ts'
import { volumesOf } from '../cluster-kinds.ts'

/** @param keepsData whether a snapshot or backup gets its last state @throws ControlPlaneError `DeletionProtected`, `ClusterState` */
export function checkDeletable(store: ControlStore, cluster: ClusterRecord, keepsData = false): void {
  const { name, settings, stage } = cluster
  if (settings.deletionProtection)
    refuse('DeletionProtected', 'Cannot delete protected Cluster, please disable deletion protection and try again.')
  if (stage === 'deleting') refuse('ClusterState', `DB cluster ${name} is being deleted already.`)
  if (store.instancesOf(name).some((instance) => instance.stage !== 'deleting'))
    refuse('ClusterState', 'Cluster cannot be deleted, it still contains DB instances in non-deleting state.')
  if (keepsData) checkLastBackup(cluster)
  const volumes = volumesOf(cluster)
  const clones = store.clusters().filter(({ branchOf, restoredFrom }) => {
    const source = branchOf?.volume ?? restoredFrom?.parent
    return source !== undefined && volumes.includes(source)
  })
  // Clones first copy what they read from their source.
  const locked = clones.find((each) => each.keyProblem !== undefined && each.stage !== 'deleting')
  if (cluster.keyProblem !== undefined && locked !== undefined)
    refuse(
      'ClusterState',
      `DB cluster ${name} cannot be deleted before its clone ${locked.name}, because their data cannot be decrypted.`,
    )
  if (clones.some((each) => each.stage === 'creating'))
    refuse('ClusterState', `DB cluster ${name} is the source of a restore that has not finished.`)
}
