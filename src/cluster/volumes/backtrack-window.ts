/** How much of a cluster's backtrack window exists, and how much log that is. */
import { VolumeError } from '../../protocol/errors.ts'
import { type Lsn, maxLsn, type VolumeId } from '../../protocol/lsn.ts'
import { bytesBetween } from '../../protocol/truncation.ts'
import type { ClusterRecord } from '../../records/clusters/cluster-records.ts'
import type { EventKind } from '../../records/events/event-catalog.ts'
import type { Volumes } from '../../volume/volumes.ts'
import { volumesOf } from '../cluster-kinds.ts'
import type { ChangeRecords } from '../decisions/storage-space.ts'

const windowStartMs = ({ settings }: ClusterRecord, nowMs: number): number =>
  nowMs - (settings.backtrackSeconds ?? 0) * 1000

/**
 * Compares the window with the history that is kept. It is shorter after storage ran low, or after a longer window was requested.
 * @returns the event to report once; undefined when nothing has changed since the last one
 */
export function backtrackWindowEvent(cluster: ClusterRecord, nowMs: number): EventKind | undefined {
  const { pastSinceMs = 0, hasShortBacktrackWindow = false, settings } = cluster
  const isShort = (settings.backtrackSeconds ?? 0) > 0 && pastSinceMs > windowStartMs(cluster, nowMs)
  if (isShort === hasShortBacktrackWindow) return undefined
  return isShort ? 'backtrackWindowShort' : 'backtrackWindowReached'
}

/** AWS counts change records. These have very different sizes, so this is the log in units of about one small transaction. */
const RECORD_BYTES = 1024
/** The period of AWS's metric. */
const CREATION_MS = 300_000

async function startIn(volumes: Volumes, id: VolumeId, timeMs: number): Promise<Lsn> {
  const { base, cutoff } = await volumes.get(id)
  const first = maxLsn(base, cutoff)
  try {
    const { volume, lsn } = await volumes.lsnAt(id, timeMs)
    return volume === id ? maxLsn(lsn, first) : first
  } catch (error) {
    if (error instanceof VolumeError && error.code === 'ReadPointTooOld') return first
    throw error
  }
}

/** Returns the bytes of log since a time that the volumes of a cluster keep. */
export async function logBytesSince(volumes: Volumes, cluster: ClusterRecord, sinceMs: number): Promise<number> {
  let bytes = 0
  for (const id of volumesOf(cluster)) {
    const start = await startIn(volumes, id, sinceMs)
    const head = await volumes.head(id)
    bytes += bytesBetween((await volumes.get(id)).truncations, start, head)
  }
  return bytes
}

export async function countChangeRecords(
  volumes: Volumes,
  cluster: ClusterRecord,
  nowMs: number,
): Promise<ChangeRecords> {
  return {
    stored: Math.ceil((await logBytesSince(volumes, cluster, windowStartMs(cluster, nowMs))) / RECORD_BYTES),
    created: Math.ceil((await logBytesSince(volumes, cluster, nowMs - CREATION_MS)) / RECORD_BYTES),
  }
}
