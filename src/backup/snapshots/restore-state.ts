/**
 * The state of a restore in the registry: where the blocks come from, and which chunks of them are in the volume already. The volume's
 * writer changes it (`restoring-volume.ts`), and readers need it to find missing blocks (`restoring-view.ts`).
 */
import { VolumeError } from '../../protocol/errors.ts'
import { fields, integer, list, parseJson, text } from '../../system/text/json-fields.ts'
import type { Repository } from '../repository/repository.ts'
import { StoreError } from '../stores/store-error.ts'
import { decodeIndex, parseSnapshotContents, type SnapshotContents } from './snapshot-contents.ts'

const FORMAT = 2
const U32_MAX = 0xffff_ffff

/** Where the blocks of a volume come from. */
export interface RestoreOrigin {
  /** A location as `openStore` accepts it. */
  readonly location: string
  readonly region: string
  readonly key: string
  readonly contents: SnapshotContents
}

/** Chunks that were recorded as complete together. */
export interface CompletedChunks {
  /** The LSN at which the chunks' blocks are in the volume. They can only have been changed after it. */
  readonly lsn: number
  /** Positions in the list of chunks. */
  readonly chunks: readonly number[]
}

export interface RestoreState extends RestoreOrigin {
  /** The epoch of the writer that has recorded this. */
  readonly epoch: number
  /** A bit for each chunk, in the order of the indexes: whether it is complete. */
  readonly complete: Uint8Array
  /** The last ones, oldest first. */
  readonly recent: readonly CompletedChunks[]
  /** All other complete chunks are in the volume at this LSN. */
  readonly olderLsn: number
}

export const formatRestoreState = ({ complete, ...state }: RestoreState): string =>
  JSON.stringify({ format: FORMAT, ...state, complete: Buffer.from(complete).toString('base64') })

/** @throws StoreError, SystemError */
export function parseRestoreState(json: string): RestoreState {
  const value = parseJson(json, 'restore')
  const { format } = value as { readonly format?: unknown }
  if (format !== FORMAT)
    throw new StoreError('Corrupt', `the restore has format ${format}: use the version of Borealis that has begun it`)
  const names = [
    ...(['format', 'location', 'region', 'key', 'contents'] as const),
    ...(['epoch', 'complete', 'recent', 'olderLsn'] as const),
  ]
  const raw = fields(value, 'restore', names)
  return {
    location: text(raw.location, 'restore.location'),
    region: text(raw.region, 'restore.region'),
    key: text(raw.key, 'restore.key'),
    contents: parseSnapshotContents(raw.contents, 'restore.contents'),
    epoch: integer(raw.epoch, 'restore.epoch'),
    complete: new Uint8Array(Buffer.from(`${raw.complete}`, 'base64')),
    recent: list(raw.recent, 'restore.recent', (each, path) => {
      const { lsn, chunks } = fields(each, path, ['lsn', 'chunks'])
      return {
        lsn: integer(lsn, `${path}.lsn`),
        chunks: list(chunks, `${path}.chunks`, (chunk, at) => integer(chunk, at, 0, U32_MAX)),
      }
    }),
    olderLsn: integer(raw.olderLsn, 'restore.olderLsn'),
  }
}

/**
 * A writer that was suspended must not record what it knows after the next one has continued: the next start would copy chunks
 * again that were changed since.
 * @throws VolumeError `Fenced`
 */
export function checkRestoreEpoch(json: string | undefined, epoch: number): void {
  if (json !== undefined && parseRestoreState(json).epoch > epoch)
    throw new VolumeError('Fenced', 'another writer continues to restore the volume')
}

export const hasBit = (bits: Uint8Array, bit: number): boolean => (((bits[bit >> 3] ?? 0) >> (bit & 7)) & 1) === 1

export interface RestoredChunk {
  /** Counted over all groups: those of each group follow those of the group before. */
  readonly number: number
  readonly id: string
  /** The chunk's first block in the volume. */
  readonly first: number
}

export const chunksPerGroup = ({ blocksPerGroup, blocksPerChunk }: SnapshotContents): number =>
  Math.ceil(blocksPerGroup / blocksPerChunk)

/** The number of the chunk that a block belongs to. */
export function chunkNumberOf(contents: SnapshotContents, block: number): number {
  const { blocksPerGroup, blocksPerChunk } = contents
  const inGroup = block % blocksPerGroup
  return Math.floor(block / blocksPerGroup) * chunksPerGroup(contents) + Math.floor(inGroup / blocksPerChunk)
}

/** @returns the chunks in the order of the bits in `RestoreState.complete` @throws StoreError */
export async function listRestoredChunks(repository: Repository, contents: SnapshotContents): Promise<RestoredChunk[]> {
  const chunks: RestoredChunk[] = []
  for (const { group, index } of contents.groups)
    for (const { number, id } of decodeIndex(await repository.readContent(index)))
      chunks.push({
        number: group * chunksPerGroup(contents) + number,
        id,
        first: group * contents.blocksPerGroup + number * contents.blocksPerChunk,
      })
  return chunks
}
