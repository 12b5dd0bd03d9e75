/** Decides which automated snapshots to create and to delete. Pure functions. */
import type { ClusterSettings } from '../../records/settings/cluster-settings.ts'
import type { SnapshotRecord } from './snapshot-records.ts'

const DAY_MS = 86_400_000
const MINUTE_MS = 60_000

export interface ScheduledCluster {
  readonly name: string
  readonly resourceId: string
  /** Whether it has data, and is neither being created nor deleted. */
  readonly isReady: boolean
  readonly settings: Pick<ClusterSettings, 'backupWindow' | 'backupRetentionDays'>
}

export interface SnapshotPlan {
  /** Names of clusters. */
  readonly create: readonly string[]
  readonly expired: readonly SnapshotRecord[]
}

/** @param window `hh:mm-hh:mm`, UTC @returns when it began last */
export function lastWindowMs(window: string, nowMs: number): number {
  const [hours = 0, minutes = 0] = window.slice(0, 5).split(':').map(Number)
  const today = Math.floor(nowMs / DAY_MS) * DAY_MS + (hours * 60 + minutes) * MINUTE_MS
  return today <= nowMs ? today : today - DAY_MS
}

/** `rds:demo-2026-12-20-03-05`, as RDS names them. */
export const automatedName = (cluster: string, nowMs: number): string =>
  `rds:${cluster}-${new Date(nowMs).toISOString().slice(0, 16).replace(/[T:]/g, '-')}`

/** Returns the name of the snapshot before an upgrade to another major version. */
export const preUpgradeName = (cluster: string, from: string, to: string, nowMs: number): string =>
  automatedName(`preupgrade-${cluster}-${from}-to-${to}`.replaceAll('.', '-'), nowMs)

/**
 * A cluster gets a snapshot once a day: in its backup window, or later if the region did not run then. The first one is created
 * with the cluster.
 * @param snapshots of all clusters, oldest first
 */
export function planSnapshots(
  clusters: readonly ScheduledCluster[],
  snapshots: readonly SnapshotRecord[],
  nowMs: number,
): SnapshotPlan {
  const existing = snapshots.filter(
    ({ type, state }) => type === 'automated' && !/^(?:deleting|removed)$/.test(state.is),
  )
  const ofCluster = Map.groupBy(existing, ({ cluster }) => cluster.resourceId)
  const create: string[] = []
  const expired: SnapshotRecord[] = []
  for (const { name, resourceId, isReady, settings } of clusters) {
    const own = ofCluster.get(resourceId) ?? []
    ofCluster.delete(resourceId)
    const latest = own.at(-1)
    // While the backup store is unreachable, no further snapshots keep data in the volume.
    const isPending = latest?.state.is === 'requested' || latest?.state.is === 'uploading'
    const isMissing = latest === undefined || latest.createdMs < lastWindowMs(settings.backupWindow, nowMs)
    if (isReady && isMissing && !isPending) create.push(name)
    const newest = own.findLast(({ state }) => state.is === 'available')
    const sinceMs = nowMs - settings.backupRetentionDays * DAY_MS
    // The last complete one is kept until there is another one.
    if (newest !== undefined)
      expired.push(...own.filter((each) => each.createdMs < newest.createdMs && each.createdMs < sinceMs))
  }
  // They are deleted with their cluster, as on AWS.
  for (const orphans of ofCluster.values()) expired.push(...orphans)
  return { create, expired }
}
