/**
 * The format of metadata in blocks, little endian. README.md has an overview.
 *
 * All records consist of granules of 16 bytes, the unit in which a volume logs changes, so that changing one field costs
 * 20 bytes of payload.
 */
import { readU64, writeU64 } from '../../protocol/lsn.ts'
import type { Timestamp } from '../interface/file-operations.ts'
import { FsError } from '../interface/fs-error.ts'

/** The unit of allocation: extents consist of whole chunks. */
export const CHUNK_BYTES = 64 * 1024
/** A name record of the longest target must fit into a block, and a block into a chunk. */
export const BLOCK_BYTES_MIN = 8 * 1024
export const BLOCK_BYTES_MAX = CHUNK_BYTES
/** 2^31 chunks: 128 TiB. */
export const CAPACITY_CHUNKS_MAX = 2 ** 31

/** The format of a new file system. */
const FORMAT_VERSION = 1
/**
 * The format that extends version 1: files may share chunks, and there may be patches. A program that does not know them would
 * damage files.
 */
const SHARING_FORMAT_VERSION = 2
/** `Borealis` */
const MAGIC = [0x65726f42, 0x73696c61] as const

/** Reserved inode numbers, which are the owners of the tables' extents. */
export const TableOwner = { NAMES: 2, INODES: 3, EXTENTS: 4 } as const
export const FIRST_FREE_INODE = 5

/** Chunk 0 contains the superblock, chunk 1 the start of the extent table, which leads to everything else. */
export const SUPERBLOCK_CHUNKS = 1
export const EXTENT_TABLE_CHUNK = 1

export const GRANULE_BYTES = 16

// ---------------------------------------------------------------- superblock

export interface Superblock {
  readonly blockBytes: number
  readonly capacityChunks: number
}

/** Blocks in use of each table: the third granule of the superblock. */
export interface TableSizes {
  readonly names: number
  readonly inodes: number
  readonly extents: number
}

const SIZES_OFFSET = 32

export function writeSuperblock(view: DataView, { blockBytes, capacityChunks }: Superblock): void {
  view.setUint32(0, MAGIC[0], true)
  view.setUint32(4, MAGIC[1], true)
  view.setUint32(VERSION_AT.offset, FORMAT_VERSION, true)
  view.setUint32(12, blockBytes, true)
  view.setUint32(16, CHUNK_BYTES, true)
  view.setUint32(20, capacityChunks, true)
}

/** @throws FsError EINVAL */
export function readSuperblock(view: DataView): Superblock {
  if (view.getUint32(0, true) !== MAGIC[0] || view.getUint32(4, true) !== MAGIC[1]) {
    throw new FsError('EINVAL', 'there is no file system on this device')
  }
  const version = view.getUint32(VERSION_AT.offset, true)
  if (version !== FORMAT_VERSION && version !== SHARING_FORMAT_VERSION)
    throw new FsError('EINVAL', `the file system has format ${version}, but only 1 and 2 are supported`)
  const blockBytes = view.getUint32(12, true)
  const chunkBytes = view.getUint32(16, true)
  if (blockBytes !== view.byteLength || chunkBytes !== CHUNK_BYTES) {
    throw new FsError(
      'EINVAL',
      `the file system has blocks of ${blockBytes} and chunks of ${chunkBytes} bytes, unlike this device`,
    )
  }
  return { blockBytes, capacityChunks: view.getUint32(20, true) }
}

export const VERSION_AT = { offset: 8, length: 4 } as const

/** Whether files may share chunks. */
export const allowsSharing = (view: DataView): boolean =>
  view.getUint32(VERSION_AT.offset, true) === SHARING_FORMAT_VERSION

export const allowSharing = (view: DataView): void => view.setUint32(VERSION_AT.offset, SHARING_FORMAT_VERSION, true)

export const TABLE_SIZES_AT = { offset: SIZES_OFFSET, length: GRANULE_BYTES } as const

export function writeTableSizes(view: DataView, { names, inodes, extents }: TableSizes): void {
  view.setUint32(SIZES_OFFSET, names, true)
  view.setUint32(SIZES_OFFSET + 4, inodes, true)
  view.setUint32(SIZES_OFFSET + 8, extents, true)
}

export const readTableSizes = (view: DataView): TableSizes => ({
  names: view.getUint32(SIZES_OFFSET, true),
  inodes: view.getUint32(SIZES_OFFSET + 4, true),
  extents: view.getUint32(SIZES_OFFSET + 8, true),
})

// ---------------------------------------------------------------- inodes

export const INODE_BYTES = 64

export interface InodeRecord {
  /** 0 if the number is free. */
  mode: number
  /** 0, with a mode: an orphan, which is removed when it is closed. */
  links: number
  uid: number
  gid: number
  size: number
  mtime: Timestamp
  ctime: Timestamp
  atime: Timestamp
  rdev: number
  /** Is kept while the number is free. */
  generation: number
}

const SECONDS_BIAS = 2 ** 31
const SECONDS_END = 2 ** 34

/** 34 bits of seconds since 1901, 30 bits of nanoseconds. */
function writeTime(view: DataView, offset: number, { seconds, nanoseconds }: Timestamp): void {
  const biased = Math.min(Math.max(Math.floor(seconds) + SECONDS_BIAS, 0), SECONDS_END - 1)
  view.setUint32(offset, biased >>> 0, true)
  view.setUint32(offset + 4, ((nanoseconds << 2) | Math.floor(biased / 2 ** 32)) >>> 0, true)
}

function readTime(view: DataView, offset: number): Timestamp {
  const high = view.getUint32(offset + 4, true)
  const biased = view.getUint32(offset, true) + (high & 3) * 2 ** 32
  return { seconds: biased - SECONDS_BIAS, nanoseconds: high >>> 2 }
}

/** Size and mtime, which change when a write extends a file, share a granule; ctime is in the next one. */
export function writeInode(view: DataView, offset: number, inode: Readonly<InodeRecord>): void {
  view.setUint32(offset, inode.mode, true)
  view.setUint32(offset + 4, inode.links, true)
  view.setUint32(offset + 8, inode.uid, true)
  view.setUint32(offset + 12, inode.gid, true)
  writeU64(view, offset + 16, inode.size)
  writeTime(view, offset + 24, inode.mtime)
  writeTime(view, offset + 32, inode.ctime)
  writeTime(view, offset + 40, inode.atime)
  view.setUint32(offset + 48, inode.rdev, true)
  view.setUint32(offset + 52, inode.generation, true)
}

/** The record of a free number contains only its generation. */
export function writeFreeInode(view: DataView, offset: number, generation: number): void {
  for (let at = 0; at < INODE_BYTES; at += 4) view.setUint32(offset + at, 0, true)
  view.setUint32(offset + 52, generation, true)
}

/** The only field of a free number. */
export const readGeneration = (view: DataView, offset: number): number => view.getUint32(offset + 52, true)

export const readInode = (view: DataView, offset: number): InodeRecord => ({
  mode: view.getUint32(offset, true),
  links: view.getUint32(offset + 4, true),
  uid: view.getUint32(offset + 8, true),
  gid: view.getUint32(offset + 12, true),
  size: readU64(view, offset + 16),
  mtime: readTime(view, offset + 24),
  ctime: readTime(view, offset + 32),
  atime: readTime(view, offset + 40),
  rdev: view.getUint32(offset + 48, true),
  generation: readGeneration(view, offset),
})

// ---------------------------------------------------------------- extents

export const EXTENT_BYTES = GRANULE_BYTES

export interface ExtentRecord {
  /** The inode number of a file or a table; 0 if the slot is free. */
  readonly owner: number
  /** The position in the file, in chunks. */
  readonly logical: number
  /** The position on the device, in chunks. */
  readonly physical: number
  readonly count: number
  /** 0, or the blocks of a patch (`Patch` in extent-map.ts), which always has one chunk. */
  readonly blocks: number
}

/** A count with this bit is that of a patch, and its other bits are the blocks. */
const PATCH = 2 ** 31

export function writeExtent(view: DataView, offset: number, extent: ExtentRecord): void {
  view.setUint32(offset, extent.owner, true)
  view.setUint32(offset + 4, extent.logical, true)
  view.setUint32(offset + 8, extent.physical, true)
  view.setUint32(offset + 12, extent.blocks === 0 ? extent.count : PATCH + extent.blocks, true)
}

export const FREE_EXTENT: ExtentRecord = { owner: 0, logical: 0, physical: 0, count: 0, blocks: 0 }

export function readExtent(view: DataView, offset: number): ExtentRecord {
  const count = view.getUint32(offset + 12, true)
  const isPatch = count >= PATCH
  return {
    owner: view.getUint32(offset, true),
    logical: view.getUint32(offset + 4, true),
    physical: view.getUint32(offset + 8, true),
    count: isPatch ? 1 : count,
    blocks: isPatch ? count - PATCH : 0,
  }
}

// ---------------------------------------------------------------- names

/** An entry of a directory, or the target of a symbolic link (then `parent` and `child` are both the link). */
export interface NameRecord {
  /** 0 if the granule is free. */
  readonly parent: number
  readonly child: number
  /** The position in the directory, in order of creation: 48 bits. */
  readonly sequence: number
  /** latin1 */
  readonly name: string
}

/** A header of one granule, then the name. */
export const nameGranules = (nameBytes: number): number => 1 + Math.ceil(nameBytes / GRANULE_BYTES)

export function writeName(bytes: Uint8Array, view: DataView, offset: number, record: NameRecord): void {
  const { name, sequence } = record
  view.setUint32(offset, record.parent, true)
  view.setUint32(offset + 4, record.child, true)
  view.setUint32(offset + 8, sequence >>> 0, true)
  view.setUint16(offset + 12, Math.floor(sequence / 2 ** 32), true)
  view.setUint16(offset + 14, name.length, true)
  const from = offset + GRANULE_BYTES
  bytes.fill(0, from + name.length, offset + nameGranules(name.length) * GRANULE_BYTES)
  for (let i = 0; i < name.length; i++) bytes[from + i] = name.charCodeAt(i)
}

/** The size of the record at `offset` in granules; 1 for a free granule. */
export function granulesAt(view: DataView, offset: number): number {
  return view.getUint32(offset, true) === 0 ? 1 : nameGranules(view.getUint16(offset + 14, true))
}

/** @throws FsError EIO when the record does not fit into the block */
export function readName(bytes: Uint8Array, view: DataView, offset: number): NameRecord {
  const length = view.getUint16(offset + 14, true)
  const from = offset + GRANULE_BYTES
  if (from + length > bytes.length)
    throw new FsError('EIO', `the name at offset ${offset} has ${length} bytes, which is more than its block`)
  const name = Buffer.from(bytes.buffer, bytes.byteOffset + from, length).toString('latin1')
  return {
    parent: view.getUint32(offset, true),
    child: view.getUint32(offset + 4, true),
    sequence: view.getUint32(offset + 8, true) + view.getUint16(offset + 12, true) * 2 ** 32,
    name,
  }
}
