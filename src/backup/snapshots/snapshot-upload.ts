/**
 * Copies the blocks of a volume at one LSN into a backup store. Only chunks that the store does not have are uploaded, so an
 * upload that was interrupted continues where it was.
 */
import { crc32 } from 'node:zlib'
import type { BlockDigest } from '../../protocol/call-message.ts'
import { VolumeError } from '../../protocol/errors.ts'
import { blockNumber, type GroupIndex, volumeName } from '../../protocol/lsn.ts'
import type { VolumeView } from '../../volume/reading/volume-view.ts'
import type { ContentIds, Repository } from '../repository/repository.ts'
import { StoreError } from '../stores/store-error.ts'
import { Pace } from './pace.ts'
import {
  type Chunk,
  createChunk,
  decodeIndex,
  encodeIndex,
  type GroupContents,
  type SnapshotContents,
  versionsOf,
} from './snapshot-contents.ts'

/** A compromise: small chunks are shared more often, large ones need fewer requests. */
const CHUNK_BYTES = 4 << 20
/** Requests for the versions of chunks. Most parts of a protection group are empty, so waiting for answers takes longest. */
const COMPARISONS_MAX = 4
/** Chunks in memory at one time. */
const UPLOADS_MAX = 2
/** A fraction of what a local disk and a processor can do. */
const BYTES_PER_SECOND = 64 << 20

export interface UploadOptions {
  readonly repository: Repository
  /** An earlier snapshot of the same volume, whose unchanged chunks are not read again. */
  readonly previous: SnapshotContents | undefined
  /** Verifies all objects that the store has already, and replaces damaged ones. Set after damage was found. */
  readonly isRepair?: boolean
  readonly signal: AbortSignal
  /** @param fraction from 0 to 1 */
  readonly onProgress: (fraction: number) => void
  readonly pace?: Pick<Pace, 'spend'>
}

/** @throws StoreError, VolumeError; the reason of the signal */
export async function uploadVolume(view: VolumeView, options: UploadOptions): Promise<SnapshotContents> {
  try {
    return await upload(view, options)
  } catch (error) {
    // The index of the previous snapshot.
    const isDamage = error instanceof StoreError && error.code === 'Corrupt'
    if (!isDamage || options.isRepair) throw error
    return upload(view, { ...options, isRepair: true })
  }
}

async function upload(view: VolumeView, options: UploadOptions): Promise<SnapshotContents> {
  const { repository, signal, onProgress } = options
  const { id, blockBytes, blocksPerGroup } = view.record
  const blocksPerChunk = Math.min(blocksPerGroup, Math.max(1, Math.floor(CHUNK_BYTES / blockBytes)))
  const present: ContentIds = options.isRepair ? new Set() : await repository.listContent()
  const uploads = new GroupUpload(view, blocksPerChunk, options, present)
  const groups: GroupContents[] = []
  const used: ContentIds = new Set()
  let blocks = 0
  const all = view.groups()
  for (const [i, group] of all.entries()) {
    const chunks = await uploads.run(group, (fraction) => onProgress((i + fraction) / all.length))
    if (chunks.length === 0) continue
    const index = await store(options, encodeIndex(chunks), present)
    groups.push({ group, index })
    used.add(index)
    for (const chunk of chunks) {
      used.add(chunk.id)
      blocks += chunk.blocks
    }
  }
  signal.throwIfAborted()
  await checkComplete(repository, used)
  return { volume: volumeName(id), lsn: view.readPoint, blockBytes, blocksPerGroup, blocksPerChunk, blocks, groups }
}

const store = ({ repository, isRepair }: UploadOptions, content: Uint8Array, present: ContentIds): Promise<string> =>
  isRepair ? repository.repairContent(content, present) : repository.writeContent(content, present)

/** A store may have lost an object, or another program may have deleted it, since it was listed or written. */
export async function checkComplete(repository: Repository, used: ReadonlySet<string>): Promise<void> {
  const present = await repository.listContent()
  const missing = [...used].filter((id) => !present.has(id)).length
  if (missing > 0)
    throw new StoreError(
      'Unavailable',
      `backup store ${repository.store.location} has lost ${missing} objects that were just stored`,
    )
}

/** @returns runs of neighbouring blocks, as positions in the list */
function neighbours(digests: readonly BlockDigest[]): { readonly from: number; readonly count: number }[] {
  const starts = digests.flatMap(({ block }, i) => (i > 0 && digests[i - 1]!.block === block - 1 ? [] : [i]))
  return starts.map((from, i) => ({ from, count: (starts[i + 1] ?? digests.length) - from }))
}

class GroupUpload {
  readonly #view: VolumeView
  readonly #blocksPerChunk: number
  readonly #options: UploadOptions
  readonly #present: ContentIds
  readonly #pace: Pick<Pace, 'spend'>

  constructor(view: VolumeView, blocksPerChunk: number, options: UploadOptions, present: ContentIds) {
    this.#view = view
    this.#blocksPerChunk = blocksPerChunk
    this.#options = options
    this.#present = present
    this.#pace = options.pace ?? new Pace(BYTES_PER_SECOND)
  }

  /** @returns the chunks of the group, ascending */
  async run(group: GroupIndex, onProgress: (fraction: number) => void): Promise<Chunk[]> {
    const known = await this.#previousChunks(group)
    const { id, blockBytes } = this.#view.record
    const chunks: Chunk[] = []
    const changed: number[] = []
    const total = await this.#countChunks(group)
    let next = 0
    const compareNext = async (): Promise<void> => {
      while (next < total) {
        this.#options.signal.throwIfAborted()
        const number = next++
        const digests = await this.#digests(group, number)
        if (digests.length === 0) continue
        const before = known.get(number)
        if (before?.versions === versionsOf(volumeName(id), digests) && this.#present.has(before.id))
          chunks.push(before)
        else changed.push(number)
        // The node has read these blocks.
        await this.#pace.spend(digests.length * blockBytes)
      }
    }
    await Promise.all(Array.from({ length: COMPARISONS_MAX }, compareNext))
    const changes = changed.length
    const uploadNext = async (): Promise<void> => {
      for (let number = changed.shift(); number !== undefined; number = changed.shift()) {
        this.#options.signal.throwIfAborted()
        chunks.push(await this.#upload(group, number))
        onProgress(1 - changed.length / changes)
      }
    }
    await Promise.all(Array.from({ length: UPLOADS_MAX }, uploadNext))
    return chunks.sort((a, b) => a.number - b.number)
  }

  /** The number of chunks that may have data, rounded up to a power of two. */
  async #countChunks(group: GroupIndex): Promise<number> {
    const all = Math.ceil(this.#view.record.blocksPerGroup / this.#blocksPerChunk)
    for (let count = 0; count < all; count = Math.max(1, 2 * count))
      if (!(await this.#view.mayHaveBlocksFrom(group, count * this.#blocksPerChunk))) return count
    return all
  }

  async #previousChunks(group: GroupIndex): Promise<ReadonlyMap<number, Chunk>> {
    const { previous, repository } = this.#options
    const index = previous?.groups.find((each) => each.group === group)?.index
    if (index === undefined || previous?.blocksPerChunk !== this.#blocksPerChunk || !this.#present.has(index))
      return new Map()
    return new Map(decodeIndex(await repository.readContent(index)).map((chunk) => [chunk.number, chunk]))
  }

  #digests(group: GroupIndex, chunk: number) {
    const first = chunk * this.#blocksPerChunk
    const count = Math.min(this.#blocksPerChunk, this.#view.record.blocksPerGroup - first)
    return this.#view.digests(group, first, count)
  }

  async #upload(group: GroupIndex, number: number): Promise<Chunk> {
    const { id, blocksPerGroup, blockBytes } = this.#view.record
    const digests = await this.#digests(group, number)
    const first = number * this.#blocksPerChunk
    const { content, blocks } = createChunk(
      digests.map(({ block }) => block - first),
      blockBytes,
    )
    await Promise.all(
      neighbours(digests).map(({ from, count }) => {
        const start = blockNumber(group * blocksPerGroup + digests[from]!.block)
        return this.#view.readRun(start, count, (bytes, i) => blocks[from + i]!.set(bytes))
      }),
    )
    // Two copies of the volume differ, or the view has lost its history.
    for (const [i, { block, crc }] of digests.entries())
      if (crc32(blocks[i]!) !== crc)
        throw new VolumeError('Corrupt', `block ${block} of group ${group} has a wrong checksum`)
    await this.#pace.spend(blocks.length * blockBytes)
    return {
      number,
      id: await store(this.#options, content, this.#present),
      blocks: blocks.length,
      versions: versionsOf(volumeName(id), digests),
    }
  }
}
