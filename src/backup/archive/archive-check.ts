/** Proves that an archive can be restored: rebuilds a sample of blocks from it, and compares them with the volume. */
import { crc32 } from 'node:zlib'
import { VolumeError } from '../../protocol/errors.ts'
import type { VolumeId } from '../../protocol/lsn.ts'
import { groupIndex, lsn } from '../../protocol/lsn.ts'
import type { VolumeView } from '../../volume/reading/volume-view.ts'
import type { Change } from '../../volume/records/change.ts'
import type { Volumes } from '../../volume/volumes.ts'
import { chunkNumberOf, chunksPerGroup, listRestoredChunks } from '../snapshots/restore-state.ts'
import { decodeChunk, type SnapshotContents } from '../snapshots/snapshot-contents.ts'
import { StoreError } from '../stores/store-error.ts'
import {
  type ArchiveChain,
  type ArchivePoint,
  findChains,
  firstPoint,
  lastPoint,
  type RestorePlan,
} from './archive-objects.ts'
import { replayLog } from './archive-restore.ts'
import type { VolumeArchive } from './volume-archive.ts'

/** Chunks of 4 MiB, all in memory. */
const SAMPLED_CHUNKS = 16

interface Sample {
  /** Numbers of chunks, counted over all groups. */
  readonly chunks: ReadonlySet<number>
  /** Blocks of these chunks; the others are zeros. */
  readonly blocks: Map<number, Uint8Array>
}

async function sampleBase(archive: VolumeArchive, contents: SnapshotContents, random: () => number): Promise<Sample> {
  const all = await listRestoredChunks(archive.repository, contents)
  const chunks = new Set<number>()
  const blocks = new Map<number, Uint8Array>()
  while (chunks.size < SAMPLED_CHUNKS && all.length > 0) {
    const [{ number, first, id }] = all.splice(Math.floor(random() * all.length), 1) as [(typeof all)[0]]
    chunks.add(number)
    for (const { block, bytes } of decodeChunk(await archive.repository.readContent(id), contents.blockBytes))
      blocks.set(first + block, new Uint8Array(bytes))
  }
  return { chunks, blocks }
}

/** @param end the position of the point in the chain */
function planPoint({ points, bases }: ArchiveChain, end: number): RestorePlan {
  const start = points.findLastIndex(({ id }, i) => i <= end && bases.has(id))
  return { base: points[start] as ArchivePoint, points: points.slice(start + 1, end + 1) }
}

/** Compares the sample with the volume at the same LSN. @throws StoreError `Corrupt` */
async function compare(view: VolumeView, contents: SnapshotContents, { chunks, blocks }: Sample): Promise<void> {
  const { blocksPerChunk, blocksPerGroup, blockBytes } = contents
  // Either side may omit a block of zeros, or have it.
  const zeros = crc32(new Uint8Array(blockBytes))
  for (const number of chunks) {
    const group = groupIndex(Math.floor(number / chunksPerGroup(contents)))
    const first = (number % chunksPerGroup(contents)) * blocksPerChunk
    const count = Math.min(blocksPerChunk, blocksPerGroup - first)
    const expected = new Map((await view.digests(group, first, count)).map(({ block, crc }) => [block, crc]))
    for (let block = first; block < first + count; block++) {
      const bytes = blocks.get(group * blocksPerGroup + block)
      if ((bytes === undefined ? zeros : crc32(bytes)) !== (expected.get(block) ?? zeros))
        throw new StoreError(
          'Corrupt',
          `the continuous backup differs from the volume at LSN ${view.readPoint}, in block ${block} of group ${group}`,
        )
    }
  }
}

/** Times that one chain of an archive must have, because all their objects were uploaded. */
export interface UploadedTimes {
  readonly fromMs: number
  readonly untilMs: number
}

/** @returns the damage, if a missing object has split the chain with these times, or has made it end earlier */
export function findGap(chains: readonly ArchiveChain[], uploaded: UploadedTimes | undefined): StoreError | undefined {
  if (uploaded === undefined) return undefined
  const { fromMs, untilMs } = uploaded
  const late = chains.filter((chain) => lastPoint(chain).timeMs >= untilMs)
  if (late.some((chain) => firstPoint(chain).timeMs <= fromMs)) return undefined
  const what =
    late[0] === undefined
      ? new Date(untilMs).toISOString()
      : `times before ${new Date(firstPoint(late[0]).timeMs).toISOString()}`
  return new StoreError('NotFound', `objects are missing that are needed to restore ${what}`)
}

/** Reads the manifests and indexes of bases, and finds their chunks in one listing of the store. @throws StoreError */
export async function checkBases(archive: VolumeArchive, bases: readonly ArchivePoint[]): Promise<void> {
  const { repository } = archive
  const present = await repository.listContent()
  for (const base of bases)
    for (const { id } of await listRestoredChunks(repository, await archive.readBase(base))) {
      // An object is missing only if a read says so.
      if (!present.has(id)) await repository.readContent(id)
      present.add(id)
    }
}

/**
 * Checks the newest point of an archive, and a random one of the same chain.
 * @returns the newest point that was compared; undefined when there is none yet, or the volume does not have its history any more
 * @throws StoreError when an object is missing or damaged, or a block differs
 */
export async function checkArchive(
  volumes: Volumes,
  volume: VolumeId,
  archive: VolumeArchive,
  random: () => number = Math.random,
  uploaded?: UploadedTimes,
): Promise<ArchivePoint | undefined> {
  const objects = await archive.list()
  const chains = findChains(objects)
  const gap = findGap(chains, uploaded)
  if (gap !== undefined) throw gap
  const chain = chains.at(-1)
  if (chain === undefined) return undefined
  await checkBases(archive, [planPoint(chain, chain.points.length - 1).base])
  const descriptions = objects.filter(({ kind }) => kind === 'cluster')
  const description = descriptions.sort((a, b) => a.point.timeMs - b.point.timeMs).at(-1)
  if (description !== undefined) await archive.readJson(description)
  let compared: ArchivePoint | undefined
  for (const end of new Set([Math.floor(random() * chain.points.length), chain.points.length - 1]))
    compared = await checkPoint(volumes, volume, archive, planPoint(chain, end), random)
  return compared
}

/** @returns undefined when the volume does not have the point any more: then only the objects are verified */
async function checkPoint(
  volumes: Volumes,
  volume: VolumeId,
  archive: VolumeArchive,
  plan: RestorePlan,
  random: () => number,
): Promise<ArchivePoint | undefined> {
  const point = plan.points.at(-1) ?? plan.base
  const view = await volumes.view(volume, lsn(point.lsn), { isFixed: true }).catch((error: unknown) => {
    if (!(error instanceof VolumeError) || error.code !== 'ReadPointTooOld') throw error
    return undefined
  })
  try {
    const contents = await archive.readBase(plan.base)
    const sample = await sampleBase(archive, contents, random)
    const { blockBytes, blocksPerGroup } = contents
    const isSampled = (block: number): boolean => sample.chunks.has(chunkNumberOf(contents, block))
    const write = (change: Change): void => {
      if (!('trim' in change)) {
        if (isSampled(change.block)) sample.blocks.set(change.block, change.bytes)
        return
      }
      for (const block of sample.blocks.keys())
        if (block >= change.trim && block < change.trim + change.count) sample.blocks.delete(block)
    }
    const target = {
      ...{ blockBytes, blocksPerGroup },
      read: async (block: number) => sample.blocks.get(block)?.slice() ?? new Uint8Array(blockBytes),
      write: async (changes: readonly Change[]) => changes.forEach(write),
    }
    await replayLog(archive, plan, undefined, target, () => true)
    if (view === undefined) return undefined
    await compare(view, contents, sample)
    return point
  } finally {
    await view?.close()
  }
}
