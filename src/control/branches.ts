/** Branches: clusters whose data started as that of another one. They can be reset, and expire. */

import { scalingOfBranch } from '../cluster/decisions/capacity-target.ts'
import { inheritProxyChoice } from '../cluster/endpoints/engine-proxy.ts'
import type { HistoryPoint } from '../cluster/volumes/history-point.ts'
import type { Backtrack, ClusterRecord } from '../records/clusters/cluster-records.ts'
import { ControlPlaneError, refuse } from '../records/control-plane-error.ts'
import { parameterFamily } from '../records/resources/parameter-family.ts'
import { newClusterSettings } from '../records/settings/defaults.ts'
import { vpcOf } from '../services/network/connection-rules.ts'
import { createInstances, requestedZone } from './new-clusters.ts'
import type { RegionControl } from './region-control.ts'
import { allocatePort } from './resources/candidate-hosts.ts'

export interface NewBranch {
  readonly name: string
  /** The cluster whose data the branch starts with. */
  readonly source: string
  /** null: the current data. */
  readonly at: HistoryPoint | null
  /** The milliseconds after which the branch is deleted; null: never. */
  readonly ttlMs?: number | null
  /** The zone of its instance, such as `b`. */
  readonly zone?: string | undefined
}

/** Requests a branch with one instance, in the account and network of its source. */
export async function createBranch(
  control: RegionControl,
  source: ClusterRecord,
  { name, at, ttlMs, zone }: NewBranch,
): Promise<void> {
  const firstZone = requestedZone(control, zone)
  const { store } = control
  const { plane } = control.accounts.of(source.account)
  const storageKey = await plane.security.storageKeys.copy(source)
  // Security group rules refer to the port.
  const port = await allocatePort(control.loopDependencies, source.settings.port)
  await plane.atRestorePoint(source.name, at ?? null, (point) =>
    plane.transaction(() => {
      const scaling = scalingOfBranch(source, store.instance(source.writer ?? ''))
      // A group that the source has left meanwhile may have been deleted.
      const now = (store.clusterById(source.resourceId) ?? source).settings
      const network = { subnetGroup: now.subnetGroup, vpc: vpcOf(now), securityGroups: now.securityGroups }
      const settings = { ...newClusterSettings(name, source, port), ...network, ...scaling?.cluster }
      const branch = plane.restoreCluster({ name, zones: null, settings, storageKey }, point)
      inheritProxyChoice(store, source, name)
      if (ttlMs != null) setExpiry(control, name, Date.now() + ttlMs)
      createInstances(plane, branch, 1, scaling?.instance, firstZone)
    }),
  )
}

/** Requests a backtrack. Unlike the API's, it can go to an LSN, and to any time that the volume has kept. */
export function backtrackTo(control: RegionControl, cluster: ClusterRecord, to: HistoryPoint): Promise<Backtrack> {
  const { plane } = control.accounts.of(cluster.account)
  const toMs = 'timeMs' in to ? to.timeMs : null
  return plane.atRestorePoint(cluster.name, to, (point) => plane.backtrackCluster(cluster.name, point, toMs))
}

/** Requests that a branch gets the current data of its source. Everything else stays as it is. */
export async function resetBranch(control: RegionControl, branch: ClusterRecord): Promise<Backtrack> {
  const { store } = control
  const { name, branchOf, engineVersion } = branch
  if (branchOf === null) refuse('ClusterState', `cluster ${name} is not a branch: it has no source to return to`)
  const source = sourceOf(branch, store.clusters())
  if (source === undefined || source.stage === 'deleting')
    refuse('ClusterState', `${branchOf.cluster}, the source of ${name}, was deleted: create a new branch`)
  const versions = `${name} has version ${engineVersion}, and its source ${source.name} ${source.engineVersion}`
  if (parameterFamily(branch) !== parameterFamily(source)) refuse('ClusterState', `${versions}: create a new branch`)
  const advice = `borealis cluster modify ${name} --no-deletion-protection`
  const checkProtection = ({ settings }: ClusterRecord): void => {
    if (settings.deletionProtection) refuse('DeletionProtected', `${name} is protected from deletion: ${advice}`)
  }
  checkProtection(branch)
  return control.atRestorePoint(source.name, null, (point) =>
    control.transaction(() => {
      // The source's checkpoint may have taken many seconds.
      const now = store.cluster(name)
      if (now?.resourceId !== branch.resourceId) refuse('ClusterState', `${name} was deleted or renamed meanwhile`)
      checkProtection(now)
      store.putCluster({ ...now, branchOf: point })
      return control.accounts.of(branch.account).plane.backtrackCluster(name, point, null)
    }),
  )
}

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
