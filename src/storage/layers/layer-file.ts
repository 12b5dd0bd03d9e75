/**
 * The file format of a layer: an immutable file with versions of a segment's blocks, from records in an LSN range (lo, hi]. It is
 * sorted by block, then LSN. Little endian.
 *
 *     header, 40 bytes   magic, version, volume, group, layer, bytes of a block, crc32
 *     groups             u32 crc32 of the rest, u32 block, u32 length of the group, entries (`entry.ts`)
 *     index              columns over the groups, then range trims (`layer-index.ts`)
 *     footer, 128 bytes  the same identity, LSN range, position and crc32 of the index, crc32
 *
 * A group contains entries of one block and can be read alone. Only the first version in the first group of a block may apply to a
 * version in a layer below. The checksum of a group is in the group and in the index. A write that was lost or went to a wrong place
 * leaves a group with a valid checksum, but it does not match the one in the index. A reference to the layer (`layer-ref.ts`)
 * contains the checksum of the index, so a file that was mistaken for another one is found too.
 */
import { crc32 } from 'node:zlib'
import { VolumeError } from '../../protocol/errors.ts'
import { type GroupIndex, groupIndex, readU64, type VolumeId, volumeId, writeU64 } from '../../protocol/lsn.ts'
import { RANGE_TRIM_BYTES } from './range-trims.ts'

/** Increment this when the previous version of Borealis could not read the files. */
const LAYER_FORMAT_VERSION = 3

/** @throws VolumeError `UnsupportedFormat` */
function checkFormat(version: number): void {
  if (version === LAYER_FORMAT_VERSION) return
  throw new VolumeError('UnsupportedFormat', `layer of format ${version}; this version reads ${LAYER_FORMAT_VERSION}`)
}

export const LAYER_HEADER_BYTES = 40
export const LAYER_FOOTER_BYTES = 128
export const GROUP_HEADER_BYTES = 12

const HEADER_MAGIC = 'BOREALYR'
const FOOTER_MAGIC = 'BOREALYF'

/** One more than the highest block number, which is that of control records. */
export const BLOCK_END = 2 ** 32

/** The segment that a file belongs to, and the size of its blocks. */
export interface SegmentIdentity {
  readonly volume: VolumeId
  readonly group: GroupIndex
  readonly blockBytes: number
}

/** `image`: written by garbage collection; it does not depend on layers below. `delta`: every other layer. */
export type LayerKind = 'delta' | 'image'

export interface LayerFooter extends SegmentIdentity {
  readonly id: number
  readonly kind: LayerKind
  /** The layer contains all records with lo < LSN <= hi for the blocks [fromBlock, toBlock). */
  readonly lo: number
  readonly hi: number
  readonly fromBlock: number
  readonly toBlock: number
  readonly groups: number
  readonly trims: number
  readonly indexOffset: number
  readonly indexBytes: number
  readonly indexCrc: number
  /** The first and last time in the control entries, in ms since 1970; undefined if there are none. */
  readonly wallMs: { readonly min: number; readonly max: number } | undefined
}

function writeMagic(into: Uint8Array, at: number, magic: string): void {
  for (let i = 0; i < 8; i++) into[at + i] = magic.charCodeAt(i)
}

function hasMagic(from: Uint8Array, at: number, magic: string): boolean {
  for (let i = 0; i < 8; i++) if (from[at + i] !== magic.charCodeAt(i)) return false
  return true
}

const viewOf = (bytes: Uint8Array): DataView => new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)

export function encodeLayerHeader(segment: SegmentIdentity, id: number): Uint8Array {
  const bytes = new Uint8Array(LAYER_HEADER_BYTES)
  const view = viewOf(bytes)
  writeMagic(bytes, 0, HEADER_MAGIC)
  view.setUint32(8, LAYER_FORMAT_VERSION, true)
  view.setUint32(12, segment.volume, true)
  view.setUint32(16, segment.group, true)
  view.setUint32(20, id, true)
  view.setUint32(24, segment.blockBytes, true)
  view.setUint32(36, crc32(bytes.subarray(0, 36)), true)
  return bytes
}

/** @throws VolumeError `Corrupt` if it is not the header of this layer, `UnsupportedFormat` if it has another format */
export function checkLayerHeader(bytes: Uint8Array, segment: SegmentIdentity, id: number): void {
  const view = viewOf(bytes)
  if (!hasMagic(bytes, 0, HEADER_MAGIC)) throw new VolumeError('Corrupt', 'no layer header')
  if (view.getUint32(36, true) !== crc32(bytes.subarray(0, 36))) {
    throw new VolumeError('Corrupt', 'layer header does not match its checksum')
  }
  checkFormat(view.getUint32(8, true))
  if (
    view.getUint32(12, true) !== segment.volume ||
    view.getUint32(16, true) !== segment.group ||
    view.getUint32(20, true) !== id ||
    view.getUint32(24, true) !== segment.blockBytes
  ) {
    throw new VolumeError('Corrupt', 'header of another layer')
  }
}

export function encodeLayerFooter(footer: LayerFooter): Uint8Array {
  const bytes = new Uint8Array(LAYER_FOOTER_BYTES)
  const view = viewOf(bytes)
  writeMagic(bytes, 0, FOOTER_MAGIC)
  view.setUint32(8, LAYER_FORMAT_VERSION, true)
  view.setUint32(12, footer.volume, true)
  view.setUint32(16, footer.group, true)
  view.setUint32(20, footer.id, true)
  view.setUint32(24, footer.kind === 'image' ? 1 : 0, true)
  view.setUint32(28, footer.blockBytes, true)
  writeU64(view, 32, footer.lo)
  writeU64(view, 40, footer.hi)
  view.setUint32(48, footer.groups, true)
  view.setUint32(52, footer.trims, true)
  writeU64(view, 56, footer.indexOffset)
  view.setUint32(64, footer.indexBytes, true)
  view.setUint32(68, footer.indexCrc, true)
  view.setFloat64(72, footer.wallMs?.min ?? Number.NaN, true)
  view.setFloat64(80, footer.wallMs?.max ?? Number.NaN, true)
  view.setUint32(88, footer.fromBlock, true)
  writeU64(view, 92, footer.toBlock)
  view.setUint32(124, crc32(bytes.subarray(0, 124)), true)
  return bytes
}

/** @throws VolumeError `Corrupt` if it is not a valid footer, `UnsupportedFormat` if it has another format */
export function decodeLayerFooter(bytes: Uint8Array): LayerFooter {
  const view = viewOf(bytes)
  if (!hasMagic(bytes, 0, FOOTER_MAGIC)) throw new VolumeError('Corrupt', 'no layer footer')
  if (view.getUint32(124, true) !== crc32(bytes.subarray(0, 124))) {
    throw new VolumeError('Corrupt', 'layer footer does not match its checksum')
  }
  checkFormat(view.getUint32(8, true))
  const min = view.getFloat64(72, true)
  return {
    volume: volumeId(view.getUint32(12, true)),
    group: groupIndex(view.getUint32(16, true)),
    id: view.getUint32(20, true),
    kind: view.getUint32(24, true) === 1 ? 'image' : 'delta',
    blockBytes: view.getUint32(28, true),
    lo: readU64(view, 32),
    hi: readU64(view, 40),
    groups: view.getUint32(48, true),
    trims: view.getUint32(52, true),
    indexOffset: readU64(view, 56),
    indexBytes: view.getUint32(64, true),
    indexCrc: view.getUint32(68, true),
    wallMs: Number.isNaN(min) ? undefined : { min, max: view.getFloat64(80, true) },
    fromBlock: view.getUint32(88, true),
    toBlock: readU64(view, 92),
  }
}

/** Flag of a group that contains a base. */
export const GROUP_BASED = 1
/** Flag of a group whose last version is zeros. */
export const GROUP_ENDS_IN_ZEROS = 2

/** The size of a layer's index. The columns are f64, u32, u32, u32, u8, u8, in this order. */
export const indexBytes = (groups: number, trims: number): number => groups * 22 + 4 + trims * RANGE_TRIM_BYTES
