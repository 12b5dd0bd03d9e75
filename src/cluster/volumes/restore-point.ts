/** Points in the history of a cluster from which a new cluster can start: those at which a database existed. */
import { engineNamed } from '../../engine/engines.ts'
import { holdsDatabase } from '../../instance/files/history-files.ts'
import type { BranchPoint, ClusterRecord } from '../../records/clusters/cluster-records.ts'
import { ControlPlaneError } from '../../records/control-plane-error.ts'
import { UserError } from '../../system/user-error.ts'
import type { Volumes } from '../../volume/volumes.ts'
import { earlierVersion, type HistoryPoint, type HistorySource, openHistoryView } from './history-point.ts'

/**
 * @param at undefined: the head of the volume
 * @param body runs while the data of the point is kept
 * @throws UserError when the cluster cannot be decrypted, no database existed at the point, or its data is no longer kept
 */
export async function withHistoryPoint<T>(
  volumes: Volumes,
  source: HistorySource & Pick<ClusterRecord, 'engine' | 'resourceId' | 'keyProblem'>,
  at: HistoryPoint | undefined,
  body: (point: BranchPoint) => Promise<T>,
): Promise<T> {
  const { name, engine, resourceId, keyProblem } = source
  if (keyProblem !== undefined) throw new UserError(`${name} cannot be decrypted: ${keyProblem.reason}`)
  const view = await openHistoryView(volumes, source, at)
  try {
    if (!(await holdsDatabase(view, await engineNamed(engine).files.rules())))
      throw new UserError(`${name} had no database yet at LSN ${view.readPoint}: choose a later point`)
    const asked = at !== undefined && 'timeMs' in at ? { timeMs: at.timeMs } : {}
    const engineVersion = earlierVersion(source, view.record.id)
    const version = engineVersion === undefined ? {} : { engineVersion }
    const point = { volume: view.record.id, lsn: view.readPoint }
    return await body({ cluster: name, clusterId: resourceId, ...asked, ...point, ...version })
  } finally {
    await view.close()
  }
}

/**
 * Runs a command of the control plane with a restore point.
 * @param at a number is a time; null: the head of the volume
 * @throws ControlPlaneError `NotRestorable`
 */
export async function withRestorePoint<T>(
  volumes: Volumes,
  source: ClusterRecord,
  at: HistoryPoint | number | null,
  body: (point: BranchPoint) => Promise<T>,
): Promise<T> {
  try {
    return await withHistoryPoint(volumes, source, typeof at === 'number' ? { timeMs: at } : (at ?? undefined), body)
  } catch (error) {
    if (!(error instanceof UserError)) throw error
    throw new ControlPlaneError('NotRestorable', error.message, { cause: error })
  }
}
