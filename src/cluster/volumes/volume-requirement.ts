/** Refuses new clusters that need a volume in a region without volumes, and data that cannot get a cluster's version. */

import type { BranchPoint, ClusterRecord } from '../../records/clusters/cluster-records.ts'
import { ControlPlaneError } from '../../records/control-plane-error.ts'
import type { ClusterChange } from '../../records/settings/cluster-settings.ts'

/**
 * @param databases the folder with the data of all databases; undefined: it is in volumes
 * @param what needs a volume, such as `DSQL clusters`
 * @throws ControlPlaneError `ClusterState`
 */
export function requireVolume(databases: string | undefined, what: string): void {
  if (databases === undefined) return
  const reason =
    'data is in ordinary directories, because file systems could not be mounted when the region was created'
  throw new ControlPlaneError('ClusterState', `There are no ${what}: ${reason} (docs/use/containers.md).`)
}

/** @throws ControlPlaneError `NotRestorable` for data from before an upgrade to another major version */
export function requirePresentVersion(cluster: string, { engineVersion }: Pick<BranchPoint, 'engineVersion'>): void {
  if (engineVersion === undefined) return
  const problem = `${cluster} had version ${engineVersion} then, and cannot return to it`
  throw new ControlPlaneError('NotRestorable', `${problem}: create a clone or a restored cluster of that time`)
}

/** @throws ControlPlaneError `ClusterState` if the data cannot get the version that a change asks for */
export function requireUpgradable(cluster: ClusterRecord, change: ClusterChange): void {
  const { name, engineVersion, dataVersion } = cluster
  if (dataVersion === undefined || (change.engineVersion ?? engineVersion) === engineVersion) return
  const problem = `The restored data of ${name} is not upgraded from ${dataVersion} to ${engineVersion} yet`
  throw new ControlPlaneError('ClusterState', `${problem}: create an instance first.`)
}
