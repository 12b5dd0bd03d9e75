/** Finds what needs the programs of an engine version, in all accounts: clusters, and the backups that can be restored. */
import { archiveRecords, createArchiveTable } from '../jobs/snapshots/archive-records.ts'
import { createSnapshotTable, snapshotRecords } from '../jobs/snapshots/snapshot-records.ts'
import type { ControlStore } from '../records/clusters/control-store.ts'
import type { ClusterEngine } from '../records/resources/parameter-family.ts'

export interface VersionUse extends ClusterEngine {
  readonly kind: 'cluster' | 'snapshot' | 'retained backup of'
  readonly name: string
  /** undefined: the region's first account. */
  readonly account: string | undefined
  /** Whether it has instances that run while the region does. */
  readonly isActive: boolean
}

export function versionUses(store: ControlStore): VersionUse[] {
  const { database } = store
  // Homes of the first release get these tables at their next start.
  createSnapshotTable(database)
  createArchiveTable(database)
  const use = (
    kind: VersionUse['kind'],
    name: string,
    account: string | undefined,
    { engine, engineVersion }: ClusterEngine,
    isActive = false,
  ): VersionUse => ({ kind, name, account, engine, engineVersion, isActive })
  return [
    ...store.clusters().map((each) => use('cluster', each.name, each.account, each, each.wanted === 'running')),
    ...snapshotRecords(database)
      .filter(({ state }) => !['failed', 'deleting', 'removed'].includes(state.is))
      .map(({ name, account, cluster }) => use('snapshot', name, account, cluster)),
    // The continuous backups of existing clusters count with these.
    ...archiveRecords(database)
      .filter(({ state }) => state.is === 'ended' && state.isDeleted)
      .map(({ account, cluster }) => use('retained backup of', cluster.name, account, cluster)),
  ]
}
