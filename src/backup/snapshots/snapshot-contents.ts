/**
 * The blocks of a volume at one LSN, as they are described in a backup store: the manifest names an index for each protection
 * group, and an index names the chunks of its group. A chunk holds a range of blocks. Chunks and indexes are shared with all
 * snapshots that contain the same ones.
 */
import { createHash } from 'node:crypto'
import type { BlockDigest } from '../../protocol/call-message.ts'
import { fields, integer, list, parseJson, text } from '../../system/text/json-fields.ts'
import { StoreError } from '../stores/store-error.ts'

const FORMAT = 1
const U32_MAX = 0xffff_ffff

export interface GroupContents {
  readonly group: number
  /** The id of its index. */
  readonly index: string
}

export interface SnapshotContents {
  /** `vol-0a1b2c3d` */
  readonly volume: string
  readonly lsn: number
  readonly blockBytes: number
  readonly blocksPerGroup: number
  readonly blocksPerChunk: number
  /** The number of blocks that are not zeros. */
  readonly blocks: number
  readonly groups: readonly GroupContents[]
}

export interface Chunk {
  /** The chunk's first block in the group, divided by `blocksPerChunk`. */
  readonly number: number
  readonly id: string
  readonly blocks: number
  /** Identifies the versions of its blocks, to find unchanged chunks without reading them. */
  readonly versions: string
}

/** @throws SystemError `InvalidField` */
export function parseSnapshotContents(value: unknown, path: string): SnapshotContents {
  const names = ['volume', 'lsn', 'blockBytes', 'blocksPerGroup', 'blocksPerChunk', 'blocks', 'groups'] as const
  const raw = fields(value, path, names)
  return {
    volume: text(raw.volume, `${path}.volume`),
    lsn: integer(raw.lsn, `${path}.lsn`),
    blockBytes: integer(raw.blockBytes, `${path}.blockBytes`, 1, U32_MAX),
    blocksPerGroup: integer(raw.blocksPerGroup, `${path}.blocksPerGroup`, 1, U32_MAX),
    blocksPerChunk: integer(raw.blocksPerChunk, `${path}.blocksPerChunk`, 1, U32_MAX),
    blocks: integer(raw.blocks, `${path}.blocks`),
    groups: list(raw.groups, `${path}.groups`, (each, at) => {
      const group = fields(each, at, ['group', 'index'])
      return { group: integer(group.group, `${at}.group`, 0, U32_MAX), index: text(group.index, `${at}.index`) }
    }),
  }
}

// -------------------------------------------------------------- indexes

export const encodeIndex = (chunks: readonly Chunk[]): Uint8Array =>
  Buffer.from(
    JSON.stringify({
      format: FORMAT,
      chunks: chunks.map(({ number, id, blocks, versions }) => [number, id, blocks, versions]),
    }),
  )

/** @throws StoreError, SystemError */
export function decodeIndex(bytes: Uint8Array): Chunk[] {
  const { format, chunks } = fields(parseJson(Buffer.from(bytes).toString(), 'index'), 'index', ['format', 'chunks'])
  if (format !== FORMAT)
    throw new StoreError('Corrupt', `the backup has format ${format}: use a newer version of Borealis`)
  return list(chunks, 'index.chunks', (each, path) => {
    const [number, id, blocks, versions] = list(each, path, (value) => value)
    return {
      number: integer(number, `${path}[0]`, 0, U32_MAX),
      id: text(id, `${path}[1]`),
      blocks: integer(blocks, `${path}[2]`, 1, U32_MAX),
      versions: text(versions, `${path}[3]`),
    }
  })
}

/**
 * The LSN of a version is unique in its volume, so equal versions have equal content.
 * @param volume the name of the volume that was read
 */
export function versionsOf(volume: string, digests: readonly BlockDigest[]): string {
  const hash = createHash('sha256').update(volume)
  for (const { block, lsn, crc } of digests) hash.update(` ${block} ${lsn} ${crc}`)
  return hash.digest('base64url')
}

// -------------------------------------------------------------- chunks

/** A block's number counts from the first block of the chunk. */
export interface ChunkBlock {
  readonly block: number
  readonly bytes: Uint8Array
}

const NUMBER_BYTES = 4

/**
 * The number of blocks, their numbers, and their bytes, which the caller fills in: thousands of small arrays would fragment the memory
 * of the process.
 */
export function createChunk(
  numbers: readonly number[],
  blockBytes: number,
): { readonly content: Uint8Array; readonly blocks: readonly Uint8Array[] } {
  const head = NUMBER_BYTES * (1 + numbers.length)
  const content = new Uint8Array(head + numbers.length * blockBytes)
  const view = new DataView(content.buffer)
  view.setUint32(0, numbers.length, true)
  for (const [i, number] of numbers.entries()) view.setUint32(NUMBER_BYTES * (1 + i), number, true)
  const blocks = numbers.map((_, i) => content.subarray(head + i * blockBytes, head + (i + 1) * blockBytes))
  return { content, blocks }
}

/** @throws StoreError `Corrupt` */
export function decodeChunk(bytes: Uint8Array, blockBytes: number): ChunkBlock[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const count = bytes.length < NUMBER_BYTES ? -1 : view.getUint32(0, true)
  const head = NUMBER_BYTES * (1 + count)
  if (bytes.length !== head + count * blockBytes)
    throw new StoreError('Corrupt', 'a chunk of a backup has a wrong size')
  return Array.from({ length: count }, (_, i) => ({
    block: view.getUint32(NUMBER_BYTES * (1 + i), true),
    bytes: bytes.subarray(head + i * blockBytes, head + (i + 1) * blockBytes),
  }))
}
