/** Branches: clusters whose data started as that of another one. They can have an end, after which they are deleted. */

import type { BranchPoint, ClusterRecord } from '../records/clusters/cluster-records.ts'
import { ControlPlaneError } from '../records/control-plane-error.ts'
import type { RegionControl } from './region-control.ts'

/** @returns undefined when the source was deleted, whatever is called like it now */
export function sourceOf(
  { branchOf, createdMs }: ClusterRecord,
  clusters: readonly ClusterRecord[],
): ClusterRecord | undefined {
  if (branchOf === null) return undefined
  const { clusterId, cluster } = branchOf
  return clusters.find((each) =>
    // Earlier versions recorded only the name.
    clusterId === undefined ? each.name === cluster && each.createdMs < createdMs : each.resourceId === clusterId,
  )
}

/** @param expiresMs when the branch is deleted; undefined: never */
export function setExpiry({ store }: RegionControl, name: string, expiresMs: number | undefined): void {
  const cluster = store.cluster(name)
  if (cluster === undefined) return
  const { expiresMs: _, ...record } = cluster
  store.putCluster(expiresMs === undefined ? record : { ...record, expiresMs })
}

/** The data of a branch continues from another point. */
export function setSource({ store }: RegionControl, name: string, branchOf: BranchPoint): void {
  const cluster = store.cluster(name)
  if (cluster !== undefined) store.putCluster({ ...cluster, branchOf })
}

function deleteWithInstances(control: RegionControl, name: string): void {
  control.transaction(() => {
    for (const each of control.store.instancesOf(name)) if (each.stage !== 'deleting') control.deleteInstance(each.name)
    control.deleteCluster(name)
  })
}

/** A protected cluster stays until its protection is removed. */
export const hasExpired = ({ expiresMs, stage, settings }: ClusterRecord, nowMs: number): boolean =>
  expiresMs !== undefined && expiresMs <= nowMs && stage === 'live' && !settings.deletionProtection

/** Deletes the branches whose end has come, also while the region did not run. Call it regularly. */
export function deleteExpiredBranches(control: RegionControl, nowMs: number): void {
  for (const { name } of control.store.clusters().filter((each) => hasExpired(each, nowMs))) {
    try {
      deleteWithInstances(control, name)
    } catch (error) {
      // It is the source of a restore that has not finished, for example: the next call tries it again.
      if (!(error instanceof ControlPlaneError)) throw error
    }
  }
}
