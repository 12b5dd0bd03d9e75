/** Sets history budgets, and downloads trimmed times for point-in-time queries. */

import { removeTemporaryClusters } from '../jobs/exports/region-exports.ts'
import { archiveRecord } from '../jobs/snapshots/archive-records.ts'
import { restoreVolume } from '../jobs/verification/restored-copy.ts'
import { ownedBy } from '../records/accounts/owner.ts'
import type { BranchPoint, ClusterRecord } from '../records/clusters/cluster-records.ts'
import { inheritedFrom, withVersion } from '../records/clusters/inherited.ts'
import { storedDataOf } from '../records/clusters/new-records.ts'
import { HISTORY_BUDGET_BYTES, type HistoryBudget } from '../records/settings/cluster-settings.ts'
import { defaultClusterSettings } from '../records/settings/defaults.ts'
import { sizeText } from '../system/text/size-text.ts'
import { messageOf, UserError } from '../system/user-error.ts'
import type { Volumes } from '../volume/volumes.ts'
import type { RegionControl } from './region-control.ts'

/** @param budget null: no limit @throws UserError, ControlPlaneError */
export function setHistoryBudget(control: RegionControl, cluster: ClusterRecord, budget: HistoryBudget | null): void {
  control.requireFeature(cluster.name, 'backups')
  const { least, most } = HISTORY_BUDGET_BYTES
  if (budget !== null && budget !== 'auto' && !(Number.isInteger(budget) && budget >= least && budget <= most))
    throw new UserError(`a history budget must be from ${least / 2 ** 20} MiB to ${most / 2 ** 40} TiB`)
  if (budget !== null && !control.hasBackupStore)
    throw new UserError('a history budget needs a backup store: set BOREALIS_BACKUP_STORE (docs/operate/backups.md)')
  control.store.putCluster({ ...cluster, settings: { ...cluster.settings, historyBudget: budget } })
}

interface RestoreDependencies {
  readonly control: RegionControl
  readonly volumes: Volumes
}

/** A query must not cost other clusters their history. */
function checkSpace({ database, storage }: RegionControl, { cluster, volume, store = '' }: BranchPoint): void {
  const bytes = archiveRecord(database, volume, store)?.baseBytes ?? 0
  if (bytes > (storage.roomBytes ?? bytes))
    throw new UserError(
      `only the backup store has that time of ${cluster}, and storage has no room for a copy of ${sizeText(bytes)}: free space, or choose a later time`,
    )
}

/**
 * Downloads a point of a continuous backup into the volume of a temporary cluster without instances.
 * @param name of the temporary cluster, which the caller removes, also after an error
 * @returns the same state in the new volume
 * @throws UserError
 */
export async function restoreState(
  { control, volumes }: RestoreDependencies,
  name: string,
  source: ClusterRecord,
  point: BranchPoint,
  signal: AbortSignal,
): Promise<BranchPoint> {
  checkSpace(control, point)
  const storageKey = await control.accounts.of(source.account).security.storageKeys.copy(source)
  const settings = defaultClusterSettings(source, source.settings.port)
  const spec = { ...inheritedFrom(source), ...ownedBy(source.account), name, settings, storageKey, zones: null }
  control.createClusterFrom(withVersion({ ...spec, isTemporary: true as const }, point), point)
  try {
    const download = () => restoreVolume({ store: control.store, clusters: control, volumes }, name, signal)
    const { volume } = await control.archives.history.watchRestore(storedDataOf(point), false, download)
    return { ...point, volume, lsn: await volumes.retire(volume) }
  } catch (cause) {
    throw new UserError(`the earlier state cannot be restored from the backup store: ${messageOf(cause)}`, { cause })
  }
}

export const removeStates = (control: RegionControl, prefix: string, except: readonly string[] = []): void =>
  removeTemporaryClusters({ store: control.store, clusters: control }, prefix, except)
