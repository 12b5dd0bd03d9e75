/** Creates a volume whose blocks come from a backup store. */
import { setTimeout as pause } from 'node:timers/promises'
import { blockNumber, type VolumeId } from '../../protocol/lsn.ts'
import type { VolumeGeometry, Volumes } from '../../volume/volumes.ts'
import type { VolumeWriter } from '../../volume/writing/writer.ts'
import type { Repository } from '../repository/repository.ts'
import type { RestoreOrigin } from './restore-state.ts'
import { RestoringVolume } from './restoring-volume.ts'

/** Holds the previous versions for one transaction of replayed log, beside the blocks that are not durable yet. */
const CACHE_BYTES = 16 << 20
/** How long a copy continues that is no longer wanted. */
const CHECK_MS = 200

/** The volume to create. */
export interface RestoreTarget {
  /** An id from `Volumes.newId`. Nothing else may write to the volume. */
  readonly id: VolumeId
  /** The data key that encrypts it (`Volumes.create`); undefined: it is not encrypted. */
  readonly keyId?: string | undefined
}

/** Creates an empty volume. What an interrupted call has written into it is removed. */
async function openEmpty(
  volumes: Volumes,
  { id, keyId }: RestoreTarget,
  { blockBytes, blocksPerGroup }: VolumeGeometry,
): Promise<VolumeWriter> {
  const existing = (await volumes.list()).includes(id) ? await volumes.get(id) : undefined
  // A volume that was opened by an interrupted call is complete, and cannot be created again.
  if ((existing?.epoch ?? 0) === 0) await volumes.create({ blockBytes, blocksPerGroup }, id, keyId)
  const writer = await volumes.open(id, { cacheBytes: CACHE_BYTES })
  if (existing !== undefined && existing.epoch > 0)
    for (const group of existing.groups.keys())
      await writer.write([{ trim: blockNumber(group * blocksPerGroup), count: blocksPerGroup }])
  return writer
}

/**
 * Creates a volume that can be used at once with `RestoringVolume`, which copies the blocks. The call can be repeated after an
 * interruption.
 * @param change changes the restored content before anything else uses it
 * @returns the result of `change`
 * @throws StoreError, VolumeError
 */
export async function beginRestore<T>(
  volumes: Volumes,
  target: RestoreTarget,
  repository: Repository,
  origin: RestoreOrigin,
  change: (volume: RestoringVolume) => Promise<T>,
): Promise<T> {
  const writer = await openEmpty(volumes, target, origin.contents)
  try {
    const volume = await RestoringVolume.begin(volumes, writer, repository, origin)
    const result = await change(volume)
    await volume.sync()
    return result
  } finally {
    writer.close()
  }
}

/**
 * Copies the blocks that a volume still lacks, while no instance uses it. A repeated call continues the work.
 * @returns false if `isWanted` has ended it
 * @throws StoreError, VolumeError
 */
export async function completeRestore(volumes: Volumes, id: VolumeId, isWanted: () => boolean): Promise<boolean> {
  if ((await volumes.restoreState(id)) === undefined) return true
  const writer = await volumes.open(id, { cacheBytes: CACHE_BYTES })
  let volume: RestoringVolume | undefined
  const copied = RestoringVolume.resume(volumes, writer).then(async (resumed) => {
    volume = resumed
    await volume?.copyAll()
    return true
  })
  try {
    // The store may not answer for a long time.
    while (!(await Promise.race([copied, pause(CHECK_MS, false)]))) if (!isWanted()) return false
    return true
  } finally {
    volume?.stop()
    writer.close()
  }
}
