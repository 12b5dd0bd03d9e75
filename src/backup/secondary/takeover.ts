/** The steps on volumes with which the primary changes. Each can be repeated after an interruption. */
import { VolumeError } from '../../protocol/errors.ts'
import type { Lsn, VolumeId } from '../../protocol/lsn.ts'
import type { Volumes } from '../../volume/volumes.ts'
import type { VolumeWriter } from '../../volume/writing/writer.ts'
import { positionAfter } from './piece-applier.ts'
import type { SourcePoint, Takeover } from './piece-source.ts'
import { positionChange, readPosition } from './position-block.ts'
import { SecondaryError } from './secondary-error.ts'

const CACHE_BYTES = 1 << 20

async function withWriter<T>(volumes: Volumes, id: VolumeId, use: (writer: VolumeWriter) => Promise<T>): Promise<T> {
  const writer = await volumes.open(id, { cacheBytes: CACHE_BYTES })
  try {
    return await use(writer)
  } finally {
    writer.close()
  }
}

/** Fences the writer of a primary's volume. @returns the end of the log, which includes all that was acknowledged */
export const fenceVolume = (volumes: Volumes, volume: VolumeId): Promise<SourcePoint> =>
  withWriter(volumes, volume, async ({ vdl }) => ({ volume, lsn: vdl }))

/**
 * Ends the following of a secondary's volume: fences the applier, and marks the volume so that no later one applies anything.
 * @param term the one that begins
 * @throws SecondaryError `Empty`; VolumeError
 */
export const promoteVolume = (volumes: Volumes, volume: VolumeId, term: number): Promise<Takeover> =>
  withWriter(volumes, volume, async (writer) => {
    const stored = await readPosition(writer)
    if (stored === undefined) throw new SecondaryError('Empty', 'the volume has no base backup of its source')
    const { position } = stored
    const from = { volume: position.volume, lsn: position.lsn }
    const to = stored.takeover?.to ?? { volume, lsn: writer.vdl }
    const takeover = { term, from, to, timeMs: position.timeMs }
    await writer.write([positionChange({ position, takeover }, writer.blockBytes)])
    await writer.sync()
    return takeover
  })

export interface Rejoined {
  /** The end of the former primary's volume, if it has more than the new primary took over; otherwise null. */
  readonly unshipped: Lsn | null
  /** False when the point of the takeover is not kept here: the branch does not exist, and a complete copy is needed. */
  readonly isBranched: boolean
}

/**
 * Lets a former primary continue as a secondary: retires its volume, and creates a branch at the point of the takeover, which
 * continues with the log of the new primary. Nothing is truncated: what was not shipped stays at the end of the retired volume.
 * @param volume the one that the cluster has
 * @param own all volumes of the cluster: it may have been backtracked or upgraded since the takeover
 * @param branch an id from `Volumes.newId`. No applier may have opened it
 * @param takeover null: the new primary has taken over from another one
 * @throws VolumeError
 */
export async function rejoinVolume(
  volumes: Volumes,
  { volume, own, branch }: { readonly volume: VolumeId; readonly own: readonly VolumeId[]; readonly branch: VolumeId },
  takeover: Takeover | null,
): Promise<Rejoined> {
  const end = await volumes.retire(volume)
  if (takeover === null) return { unshipped: end, isBranched: false }
  const { from } = takeover
  const unshipped = from.volume === volume && from.lsn === end ? null : end
  if (!own.includes(from.volume)) return { unshipped, isBranched: false }
  try {
    await volumes.branch(from.volume, from.lsn, branch)
  } catch (error) {
    // A point behind the end: this home was restored from a backup.
    const isMissing = error instanceof VolumeError && (error.code === 'ReadPointTooOld' || error.code === 'NotFound')
    if (isMissing || (from.volume === volume && from.lsn > end)) return { unshipped, isBranched: false }
    throw error
  }
  await withWriter(volumes, branch, async (writer) => {
    await writer.write([positionChange({ position: positionAfter(takeover) }, writer.blockBytes)])
    await writer.sync()
  })
  return { unshipped, isBranched: true }
}
