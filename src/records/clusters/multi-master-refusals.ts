/** Refuses what a multi-master cluster cannot do. Pure. */
import { GROUP_MEMBERS_MAX } from '../../engine/interface/writer-group.ts'
import { refuse } from '../control-plane-error.ts'
import type { ClusterSettings } from '../settings/cluster-settings.ts'
import type { ClusterRecord, InstanceRecord } from './cluster-records.ts'
import { isMultiMaster } from './writer-group.ts'

type Named = Pick<ClusterRecord, 'name' | 'settings'>

const CONSEQUENCES = {
  failover: 'it has no failover: all its instances are writers, and its endpoint leads to one that is available',
  backtrack: 'it cannot be backtracked: each writer has its own volume. Restore it to a point in time instead',
  serverless: 'it cannot be serverless: a writer that pauses or lacks memory would hold up the others',
  global: 'it cannot be part of a global database or replicate to another region: each writer has its own log',
  readers: 'it has no readers that could be added automatically',
  hosts: 'it needs a region with one host: its writers connect to each other by the loopback address',
  volumes: 'it needs volumes, and the data of this region is in ordinary folders (docs/use/containers.md)',
  finalSnapshot: 'its last backup can only be made when its instances are gone: they merge their last commits first',
  stoppedDeletion: 'it must be started before an instance is deleted: that may have commits that the others lack',
} as const

/** @returns undefined for other clusters */
export const multiMasterProblem = (cluster: Named, what: keyof typeof CONSEQUENCES): string | undefined =>
  isMultiMaster(cluster) ? `DB cluster ${cluster.name} is a multi-master cluster, so ${CONSEQUENCES[what]}.` : undefined

/** @throws ControlPlaneError `ClusterState` for a multi-master cluster */
export function refuseForMultiMaster(cluster: Named, what: keyof typeof CONSEQUENCES): void {
  const problem = multiMasterProblem(cluster, what)
  if (problem !== undefined) refuse('ClusterState', problem)
}

/** @param settings of a new cluster, or those that a request changes @throws ControlPlaneError `ClusterState` */
export function checkSettings(cluster: Named, settings: Partial<ClusterSettings>): void {
  if (settings.serverless !== undefined) refuseForMultiMaster(cluster, 'serverless')
  if (settings.backtrackSeconds) refuseForMultiMaster(cluster, 'backtrack')
}

/** @param databases the folder with the data of all databases, if it is not in volumes @throws ControlPlaneError `ClusterState` */
export function checkNewCluster(cluster: Named, hostCount: number, databases: string | undefined): void {
  if (databases !== undefined) refuseForMultiMaster(cluster, 'volumes')
  if (hostCount > 1) refuseForMultiMaster(cluster, 'hosts')
  checkSettings(cluster, cluster.settings)
}

/** @param others the instances that the cluster has @throws ControlPlaneError `InstanceQuota` */
export function checkNewMember(cluster: Named, others: readonly InstanceRecord[]): void {
  if (isMultiMaster(cluster) && others.length >= GROUP_MEMBERS_MAX)
    refuse(
      'InstanceQuota',
      `The multi-master cluster ${cluster.name} cannot have more than ${GROUP_MEMBERS_MAX} DB instances.`,
    )
}

/** Lets a cluster whose key cannot be used pass, as it cannot be started. @throws ControlPlaneError `ClusterState` */
export function checkMemberDeletion(cluster: ClusterRecord): void {
  if (cluster.wanted === 'stopped' && cluster.keyProblem === undefined && (cluster.group?.members.length ?? 0) > 1)
    refuseForMultiMaster(cluster, 'stoppedDeletion')
}
