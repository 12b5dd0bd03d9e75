/** Pauses and resumes the scheduled jobs of a cluster. */
import { pausesJobsAtStart } from '../cluster/parameters/job-parameters.ts'
import type { ClusterRecord } from '../records/clusters/cluster-records.ts'
import { refuse } from '../records/control-plane-error.ts'
import { machinesWithoutGroupRoutes } from '../records/machines/machine-records.ts'
import { deliverParameters } from './cluster-parameters.ts'
import type { RegionControl } from './region-control.ts'

/** A manager of an earlier release would start paused jobs, and show the history of a masked clone. */
export function requireCloneSupport({ database }: RegionControl): void {
  // Both features are of the same version.
  const older = machinesWithoutGroupRoutes(database)
  if (older.length > 0)
    refuse(
      'ClusterState',
      `earlier versions can neither pause jobs nor mask: upgrade and start ${older.join(', ')} first`,
    )
}

/** Resolves when the running instances have confirmed the new parameters. @returns the instances that also need a reboot */
export async function setJobsPaused(
  control: RegionControl,
  cluster: ClusterRecord,
  isPaused: boolean,
): Promise<string[]> {
  if (isPaused) requireCloneSupport(control)
  const { hasPausedJobs: _, ...record } = cluster
  const { store } = control
  const affected = () => store.instancesOf(cluster.name).filter((each) => pausesJobsAtStart(store, cluster, each))
  store.transaction(() => {
    store.putCluster(isPaused ? { ...record, hasPausedJobs: true } : record)
    if (isPaused !== (cluster.hasPausedJobs === true)) control.needReboot('cluster', affected())
  })
  if (!(await deliverParameters(control, cluster.name)))
    refuse('ClusterState', `the change is stored, but an instance of ${cluster.name} has not confirmed it: retry`)
  return cluster.wanted === 'running'
    ? affected().flatMap(({ name, pendingReboot }) => (pendingReboot.includes('cluster') ? name : []))
    : []
}
