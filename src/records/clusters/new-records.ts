/** The records of new clusters and instances. */

import { randomUUID } from 'node:crypto'
import { type VolumeId, volumeName } from '../../protocol/lsn.ts'
import { ownedBy } from '../accounts/owner.ts'
import { newResourceId } from '../names/resource-id.ts'
import type { ClusterSettings } from '../settings/cluster-settings.ts'
import type { Backtrack, BranchPoint, ClusterRecord, InstanceRecord, RestoredData } from './cluster-records.ts'
import type { ClusterSpec, InstanceSpec } from './descriptions.ts'
import { pendingDetachment } from './detachment.ts'
import { inheritedFrom } from './inherited.ts'

const withOneWriter = ({ engineMode: _, ...settings }: ClusterSettings): ClusterSettings => settings

export function newCluster(
  spec: ClusterSpec,
  branchOf: BranchPoint | null,
  chosen: Pick<ClusterRecord, 'volume' | 'readerAddress'>,
): ClusterRecord {
  const { name, settings, storageKey, isTemporary, account, follows, access = 'open' } = spec
  return {
    name,
    ...ownedBy(account),
    resourceId: storageKey?.resourceId ?? newResourceId('cluster'),
    createdMs: Date.now(),
    ...inheritedFrom(spec),
    // These only get the data of another cluster.
    settings: isTemporary === true || follows !== undefined ? withOneWriter(settings) : settings,
    pending: {},
    ...(storageKey === null ? {} : { storageKey: storageKey.key }),
    branchOf,
    stage: 'creating',
    hasData: branchOf !== null,
    ...(branchOf === null ? {} : { dataSinceMs: Date.now(), detachment: pendingDetachment(chosen.volume, Date.now()) }),
    wanted: 'running',
    stoppedMs: null,
    writer: null,
    term: 0,
    failover: null,
    ...(isTemporary === true ? { isTemporary } : {}),
    ...(access !== 'open' && { access: { mode: access, revision: 1 } }),
    ...(follows && { secondary: { ...follows, state: { is: 'copying', volume: chosen.volume } } }),
    ...chosen,
  }
}

/** Returns the backup with the data of a clone; undefined if its source's volume has the data. */
export function storedDataOf(point: BranchPoint | null): RestoredData | undefined {
  if (point?.store === undefined) return undefined
  const { cluster, volume, store, timeMs = null } = point
  return { snapshot: cluster, id: volumeName(volume), store, archive: { timeMs }, foreign: null, hasData: true }
}

export function withRestoredData(
  empty: ClusterRecord,
  { hasData, dataVersion = empty.engineVersion, ...restoredFrom }: RestoredData,
): ClusterRecord {
  const cluster = hasData ? { ...empty, detachment: pendingDetachment(empty.volume, empty.createdMs) } : empty
  // Readers, clones and backups have to wait for the upgrade, as they wait for the first start of a new cluster.
  if (hasData && dataVersion !== cluster.engineVersion) return { ...cluster, restoredFrom, dataVersion, hasData: false }
  return { ...cluster, restoredFrom, hasData, ...(hasData ? { dataSinceMs: cluster.createdMs } : {}) }
}

export const newInstance = (
  { name, cluster, settings }: InstanceSpec,
  chosen: Pick<InstanceRecord, 'zone' | 'machine' | 'address'>,
): InstanceRecord => ({
  name,
  resourceId: newResourceId('db'),
  cluster,
  createdMs: Date.now(),
  settings,
  pending: {},
  stage: 'live',
  run: 1,
  reason: 'created',
  ending: 'kill',
  wasAvailable: false,
  availableRun: 0,
  pendingReboot: [],
  ...chosen,
})

/** @param toMs the time of the point; null: unknown @param volume the id of a volume that does not exist yet */
export const newBacktrack = (to: BranchPoint, toMs: number | null, volume: VolumeId): Backtrack => ({
  id: randomUUID(),
  requestedMs: Date.now(),
  toMs,
  state: { is: 'branching', from: { volume: to.volume, lsn: to.lsn }, volume },
})
