/**
 * The complete copy of a volume that its archive needs next. Its blocks are pinned in the volume until they are stored. The archive may
 * begin again meanwhile, and then wants another one.
 */
import type { ArchivePoint } from '../../backup/archive/archive-objects.ts'
import type { VolumeArchive } from '../../backup/archive/volume-archive.ts'
import type { SnapshotContents } from '../../backup/snapshots/snapshot-contents.ts'
import { removeSnapshotPin } from '../../backup/snapshots/snapshot-pin.ts'
import { type UploadOptions, uploadVolume } from '../../backup/snapshots/snapshot-upload.ts'
import { VolumeError } from '../../protocol/errors.ts'
import { lsn, type VolumeId } from '../../protocol/lsn.ts'
import type { Volumes } from '../../volume/volumes.ts'
import type { ArchiveRecord } from '../snapshots/archive-records.ts'
import { originOf } from './archive-origin.ts'

const PIN = 'archive'

const pinOf = ({ id }: ArchivePoint): string => `${PIN}-${id}`

export interface ArchiveState {
  readonly volumes: Volumes
  /** undefined when the archive is being deleted. */
  record(): ArchiveRecord | undefined
  change(change: Partial<ArchiveRecord>): void
}

/** Log before the retention period can only be deleted up to a base. */
const BASE_MS_MAX = 86_400_000
/** The factor by which a restore has less log to apply if the cluster had time for a complete copy after it was written. */
const QUIET_DIVISOR = 8

export interface SinceBase {
  readonly logBytes: number
  /** The size of the last complete copy. */
  readonly baseBytes: number
  readonly ageMs: number
  /** The cluster is hardly written, so a complete copy does not slow down its clients. */
  readonly isQuiet: boolean
}

/**
 * Whether the archive needs another complete copy, which saves a restore from applying the log before it. While a cluster is written at
 * full speed, complete copies take at most as much work as the log itself.
 * @param logBytesMin for small databases
 */
export function needsBase({ logBytes, baseBytes, ageMs, isQuiet }: SinceBase, logBytesMin: number): boolean {
  const logBytesMax = Math.max(logBytesMin, baseBytes) / (isQuiet ? QUIET_DIVISOR : 1)
  return logBytes > logBytesMax || ageMs > BASE_MS_MAX
}

/** Also removes what interrupted calls have pinned. */
export async function unpinBases(volumes: Volumes, volume: VolumeId): Promise<void> {
  for (const { id } of (await volumes.get(volume)).pins)
    if (id === PIN || id.startsWith(`${PIN}-`)) await removeSnapshotPin(volumes, volume, id)
}

/** @param more changed together with the request: the copy may be stored, and found damaged, at once */
export async function requestBase(
  { volumes, record, change }: ArchiveState,
  point: ArchivePoint,
  more: Partial<ArchiveRecord> = {},
): Promise<void> {
  const { volume } = record() as ArchiveRecord
  await unpinBases(volumes, volume)
  await volumes.pin(volume, pinOf(point), lsn(point.lsn))
  change({ ...more, wantedBase: point, logBytes: 0 })
}

export interface BaseUploadOptions extends Pick<UploadOptions, 'signal' | 'pace'> {
  /** Called before the copy exists. It may throw to prevent that. */
  readonly checkOwner: () => Promise<void>
}

/** @throws StoreError, VolumeError; the reason of the signal */
export async function storeWantedBase(
  state: ArchiveState,
  archive: VolumeArchive,
  options: BaseUploadOptions,
): Promise<void> {
  const before = state.record()
  if (before === undefined || before.wantedBase === null) return
  const { wantedBase: point } = before
  const isWanted = (): boolean => state.record()?.wantedBase?.id === point.id
  let contents: SnapshotContents
  try {
    contents = await upload(state, archive, before, point, options)
  } catch (error) {
    const isLost = error instanceof VolumeError && (error.code === 'ReadPointTooOld' || error.code === 'NotFound')
    if (isLost && isWanted()) state.change({ wantedBase: null, point: null })
    throw error
  }
  await removeSnapshotPin(state.volumes, before.volume, pinOf(point))
  const now = state.record()
  if (now === undefined) return
  const times = { earliestMs: now.earliestMs ?? point.timeMs, latestMs: Math.max(now.latestMs ?? 0, point.timeMs) }
  if (!isWanted()) return state.change(times)
  state.change({
    ...times,
    // All objects that it needs were verified.
    ...(typeof before.problem === 'string' ? { problem: null } : {}),
    wantedBase: null,
    base: point,
    baseBytes: contents.blocks * contents.blockBytes,
  })
}

async function upload(
  { volumes }: ArchiveState,
  archive: VolumeArchive,
  record: ArchiveRecord,
  point: ArchivePoint,
  { checkOwner, signal, pace }: BaseUploadOptions,
): Promise<SnapshotContents> {
  const { repository } = archive
  const { volume, base, cluster, problem } = record
  const origin = await originOf(volumes, record)
  const previous = base === null ? undefined : await archive.readBase(base).catch(() => undefined)
  const view = await volumes.view(volume, lsn(point.lsn), { isFixed: true })
  let contents: SnapshotContents
  try {
    contents = await uploadVolume(view, {
      ...{ repository, previous, signal, onProgress: () => {} },
      ...{ isRepair: typeof problem === 'string', ...(pace && { pace }) },
    })
  } finally {
    await view.close()
  }
  await checkOwner()
  const objects = [
    ...(base === null ? [await archive.sealJson({ kind: 'cluster', point }, { cluster, origin })] : []),
    await archive.sealJson({ kind: 'base', point }, { contents }),
  ]
  for (const { key, bytes } of objects) await repository.store.create(key, bytes)
  return contents
}
