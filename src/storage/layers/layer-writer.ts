/**
 * Writes a layer file. Hot path of flushes and merges: entries are copied to a buffer, which is written in slices of at most about
 * 256 KiB, so that generators can yield in between.
 *
 * The file has a temporary name until it is complete and on stable storage.
 */

import { invariant } from '../../protocol/errors.ts'
import { lsn } from '../../protocol/lsn.ts'
import { crc32 } from '../../protocol/real-crc32.ts'
import { controlWallClockMs, RecordKind } from '../../protocol/record.ts'
import type { Disk, DiskFile } from '../disk/disk.ts'
import {
  applyEntry,
  copyAsImage,
  ENTRY_HEAD_BYTES_MAX,
  entryKind,
  entryLength,
  entryLsn,
  entryPayloadStart,
  entryVisibleFrom,
  IMAGE,
  isBase,
  writeImage,
} from './entry.ts'
import {
  BLOCK_END,
  encodeLayerFooter,
  encodeLayerHeader,
  GROUP_BASED,
  GROUP_ENDS_IN_ZEROS,
  GROUP_HEADER_BYTES,
  indexBytes,
  LAYER_FOOTER_BYTES,
  LAYER_HEADER_BYTES,
  type LayerKind,
  type SegmentIdentity,
} from './layer-file.ts'
import type { LayerRef } from './layer-ref.ts'
import { clipTrims, RANGE_TRIM_BYTES, type RangeTrim, writeRangeTrim } from './range-trims.ts'

/** The default size of the data in a layer file. A merge writes one file at a time, so it needs little free space. */
export const LAYER_TARGET_BYTES = 64 << 20
/** The maximum size of a write, which takes about a millisecond on the measured disks. */
export const SLICE_BYTES = 256 << 10
/**
 * The target size of a group, which a read loads from the disk. Larger histories of a block are divided into several groups. It is
 * at least two blocks, so that a group can contain more than one image.
 */
const GROUP_BYTES = 32 << 10
/** The file is synced after this many bytes. Otherwise, the last sync would block the node while it writes the whole file. */
const SYNC_BYTES = 4 << 20

/** The suffix of incomplete files. Those that exist at start were left by a crash. */
const LAYER_TEMPORARY = '.tmp'
export const LAYER_FILE_PREFIX = 'layer-'
const layerFileName = (id: number): string => `${LAYER_FILE_PREFIX}${String(id).padStart(8, '0')}`

export interface LayerHead {
  readonly id: number
  readonly kind: LayerKind
  readonly level: number
  readonly lo: number
  readonly hi: number
}

/** The columns of the index, which double in size when they are full. */
class Columns {
  groups = 0
  zeros = 0
  firstLsn = new Float64Array(256)
  block = new Uint32Array(256)
  offset = new Uint32Array(256)
  crc = new Uint32Array(256)
  deltas = new Uint8Array(256)
  flags = new Uint8Array(256)

  push(block: number, firstLsn: number, offset: number, crc: number, deltas: number, flags: number): void {
    const g = this.groups++
    if (g === this.block.length) this.#grow()
    this.block[g] = block
    this.firstLsn[g] = firstLsn
    this.offset[g] = offset
    this.crc[g] = crc
    this.deltas[g] = deltas
    this.flags[g] = flags
    if (flags & GROUP_ENDS_IN_ZEROS) this.zeros++
  }

  #grow(): void {
    const size = this.block.length * 2
    const wide = (from: Uint32Array): Uint32Array<ArrayBuffer> => {
      const to = new Uint32Array(size)
      to.set(from)
      return to
    }
    const narrow = (from: Uint8Array): Uint8Array<ArrayBuffer> => {
      const to = new Uint8Array(size)
      to.set(from)
      return to
    }
    const first = new Float64Array(size)
    first.set(this.firstLsn)
    this.firstLsn = first
    this.block = wide(this.block)
    this.offset = wide(this.offset)
    this.crc = wide(this.crc)
    this.deltas = narrow(this.deltas)
    this.flags = narrow(this.flags)
  }

  /** Writes the index without the range trims. @param end offset of the end of the groups @returns the length */
  encode(into: Uint8Array, end: number): number {
    const n = this.groups
    let at = 0
    for (const column of [this.firstLsn.subarray(0, n), this.block.subarray(0, n), this.offset.subarray(0, n)]) {
      into.set(new Uint8Array(column.buffer, 0, column.byteLength), at)
      at += column.byteLength
    }
    new DataView(into.buffer, into.byteOffset).setUint32(at, end, true)
    at += 4
    into.set(new Uint8Array(this.crc.buffer, 0, n * 4), at)
    at += n * 4
    into.set(this.deltas.subarray(0, n), at)
    at += n
    into.set(this.flags.subarray(0, n), at)
    return at + n
  }
}

export class LayerWriter {
  readonly head: LayerHead
  /** Bytes that were written since the last call of `takeWritten`. */
  #written = 0
  readonly #disk: Disk
  readonly #folder: string
  readonly #segment: SegmentIdentity
  readonly #file: DiskFile
  readonly #groupBytes: number
  readonly #columns = new Columns()
  #state: 'open' | 'closed' | 'finished' | 'discarded' = 'open'
  #buffer = new Uint8Array(SLICE_BYTES)
  #view = new DataView(this.#buffer.buffer)
  /** The number of bytes in the buffer, and the offset of the buffer in the file. */
  #used = 0
  #base = 0
  #unsynced = 0
  #wallMin = Number.POSITIVE_INFINITY
  #wallMax = Number.NEGATIVE_INFINITY
  /** The open group: its block (-1: none), offset in the buffer, first LSN, deltas after its last base, and flags. */
  #block = -1
  #start = 0
  #firstLsn = 0
  #deltas = 0
  #flags = 0
  #lastBase = -1

  /** Creates the file `folder/layer-<id>.tmp`. */
  constructor(disk: Disk, folder: string, segment: SegmentIdentity, head: LayerHead) {
    this.head = head
    this.#disk = disk
    this.#folder = folder
    this.#segment = segment
    this.#groupBytes = Math.max(GROUP_BYTES, 2 * segment.blockBytes)
    this.#file = disk.create(this.#path(LAYER_TEMPORARY))
    const header = encodeLayerHeader(segment, head.id)
    this.#buffer.set(header)
    this.#used = header.length
  }

  #path(suffix: string): string {
    return `${this.#folder}/${layerFileName(this.head.id)}${suffix}`
  }

  /** The current size of the file, without its index. */
  get bytes(): number {
    return this.#base + this.#used
  }
  /** The number of groups, including the open one. */
  get groups(): number {
    return this.#columns.groups + (this.#block < 0 ? 0 : 1)
  }
  /** Returns the number of bytes that were written to the disk since the last call. */
  takeWritten(): number {
    const written = this.#written
    this.#written = 0
    return written
  }

  /**
   * Copies an entry. Entries must be sorted by block, then LSN.
   * @returns its length
   */
  append(block: number, bytes: Uint8Array, view: DataView, at: number): number {
    const length = entryLength(view, at)
    const kind = entryKind(view, at)
    if (block !== this.#block) {
      this.endBlock()
      this.#beginGroup(block)
    } else if (isBase(kind) && this.#endsAtBase) this.#nextGroup(block)
    else if (this.#used - this.#start + length > this.#groupBytes) {
      if (isBase(kind) || kind === RecordKind.CONTROL) this.#nextGroup(block)
      else if (this.#flags & GROUP_BASED && this.#used - this.#start > this.#groupBytes) this.#splitByImage(block)
    }
    this.#reserve(length)
    this.#buffer.set(bytes.subarray(at, at + length), this.#used)
    this.#updateGroup(kind, entryLsn(view, at))
    if (kind === RecordKind.CONTROL) {
      const wallMs = controlWallClockMs(bytes.subarray(entryPayloadStart(view, at), at + length))
      this.#wallMin = Math.min(this.#wallMin, wallMs)
      this.#wallMax = Math.max(this.#wallMax, wallMs)
    }
    this.#used += length
    return length
  }

  /** Appends an image. `content` must start at a multiple of four bytes. @returns its length */
  appendImage(block: number, version: number, toCpl: number, content: Uint8Array): number {
    this.#beginImage(block, ENTRY_HEAD_BYTES_MAX + content.length)
    return this.#endImage(version, writeImage(this.#buffer, this.#view, this.#used, lsn(version), toCpl, content))
  }

  #beginImage(block: number, room: number): void {
    if (block !== this.#block) {
      this.endBlock()
      this.#beginGroup(block)
    } else if (this.#endsAtBase || this.#used - this.#start + room > this.#groupBytes) this.#nextGroup(block)
    this.#reserve(room)
  }

  #endImage(version: number, end: number): number {
    this.#updateGroup(IMAGE, version)
    const length = end - this.#used
    this.#used = end
    return length
  }

  /** Appends a FULL entry as an image. @returns its length */
  appendAsImage(block: number, bytes: Uint8Array, view: DataView, at: number): number {
    const room = entryLength(view, at) + ENTRY_HEAD_BYTES_MAX
    this.#beginImage(block, room)
    const end = copyAsImage(this.#buffer, this.#view, this.#used, bytes, view, at)
    return this.#endImage(entryLsn(view, at), end)
  }

  /** Copies a group of another layer. Not for control entries, whose times have to be read. */
  appendGroup(block: number, bytes: Uint8Array, firstLsn: number, crc: number, deltas: number, flags: number): void {
    this.endBlock()
    this.#reserve(bytes.length)
    this.#columns.push(block, firstLsn, this.#base + this.#used, crc, deltas, flags)
    this.#buffer.set(bytes, this.#used)
    this.#used += bytes.length
    this.#drainWhenFull()
  }

  #beginGroup(block: number): void {
    invariant(this.#state === 'open', 'layer is finished')
    this.#block = block
    this.#reserve(GROUP_HEADER_BYTES)
    this.#start = this.#used
    this.#used += GROUP_HEADER_BYTES
    this.#firstLsn = -1
    this.#deltas = 0
    this.#flags = 0
    this.#lastBase = -1
  }

  /** Whether the next run of deltas would probably overflow the group, which costs an additional image. */
  get #endsAtBase(): boolean {
    return this.#deltas > 0 && this.#used - this.#start > this.#groupBytes / 3
  }

  #nextGroup(block: number): void {
    this.endBlock()
    this.#beginGroup(block)
  }

  /** Starts a new group with an image of the newest version, because the open group is large and the next entry is a delta. */
  #splitByImage(block: number): void {
    const content = new Uint8Array(this.#segment.blockBytes)
    let at = this.#lastBase
    let last = at
    for (; at < this.#used; at += entryLength(this.#view, at)) {
      applyEntry(this.#buffer, this.#view, at, content)
      last = at
    }
    const version = entryLsn(this.#view, last)
    const toCpl = entryVisibleFrom(this.#view, last) - version
    this.#nextGroup(block)
    this.appendImage(block, version, toCpl, content)
  }

  /** Updates the index data of the open group for an entry at the end of the buffer. */
  #updateGroup(kind: number, at: number): void {
    if (this.#firstLsn < 0) this.#firstLsn = at
    if (kind === RecordKind.DELTA) this.#deltas++
    else if (kind !== RecordKind.CONTROL) {
      this.#deltas = 0
      this.#lastBase = this.#used
      this.#flags = kind === RecordKind.TRIM ? GROUP_BASED | GROUP_ENDS_IN_ZEROS : GROUP_BASED
    }
    if (kind === RecordKind.DELTA) this.#flags &= ~GROUP_ENDS_IN_ZEROS
  }

  /** Closes the open group. */
  endBlock(): void {
    if (this.#block < 0) return
    const { deltas, flags } = { deltas: Math.min(this.#deltas, 255), flags: this.#flags }
    this.#view.setUint32(this.#start + 4, this.#block, true)
    this.#view.setUint32(this.#start + 8, this.#used - this.#start, true)
    const crc = crc32(this.#buffer.subarray(this.#start + 4, this.#used))
    this.#view.setUint32(this.#start, crc, true)
    this.#columns.push(this.#block, this.#firstLsn, this.#base + this.#start, crc, deltas, flags)
    this.#block = -1
    this.#drainWhenFull()
  }

  #reserve(bytes: number): void {
    if (this.#used + bytes <= this.#buffer.length) return
    if (this.#block < 0 || this.#start > 0) this.#drain(this.#block < 0 ? this.#used : this.#start)
    if (this.#used + bytes <= this.#buffer.length) return
    const grown = new Uint8Array(Math.max(this.#buffer.length * 2, this.#used + bytes))
    grown.set(this.#buffer.subarray(0, this.#used))
    this.#buffer = grown
    this.#view = new DataView(grown.buffer)
  }

  #drainWhenFull(): void {
    if (this.#used >= SLICE_BYTES - GROUP_BYTES) this.#drain(this.#used)
  }

  /** Writes the first `bytes` of the buffer to the file. */
  #drain(bytes: number): void {
    invariant(this.#base + bytes < BLOCK_END, 'layer file of more than 4 GiB')
    this.#write(this.#buffer.subarray(0, bytes))
    this.#buffer.copyWithin(0, bytes, this.#used)
    this.#used -= bytes
    this.#start -= bytes
    this.#lastBase -= bytes
  }

  #write(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length; at += SLICE_BYTES) {
      const slice = bytes.subarray(at, at + SLICE_BYTES)
      this.#file.write(this.#base, slice)
      this.#base += slice.length
    }
    this.#written += bytes.length
    this.#unsynced += bytes.length
    if (this.#unsynced >= SYNC_BYTES) {
      this.#file.sync()
      this.#unsynced = 0
    }
  }

  /**
   * Writes index and footer, syncs the file, gives it its final name and syncs the folder. Yields between slices.
   * @param trims range trims in (lo, hi]; those outside of the blocks are omitted
   * @param fromBlock the layer contains all entries of the blocks [fromBlock, toBlock) in (lo, hi]
   */
  *finish(trims: readonly RangeTrim[], fromBlock: number, toBlock: number): Generator<void, LayerRef> {
    this.endBlock()
    this.#drain(this.#used)
    const end = this.#base
    const own = clipTrims(trims, fromBlock, toBlock)
    const index = new Uint8Array(indexBytes(this.#columns.groups, own.length))
    let at = this.#columns.encode(index, end)
    const view = new DataView(index.buffer)
    for (const trim of own) {
      writeRangeTrim(view, at, trim)
      at += RANGE_TRIM_BYTES
    }
    const indexCrc = crc32(index)
    for (let from = 0; from < index.length; from += SLICE_BYTES) {
      this.#write(index.subarray(from, from + SLICE_BYTES))
      yield
    }
    const hasWall = this.#wallMin <= this.#wallMax
    const footer = encodeLayerFooter({
      volume: this.#segment.volume,
      group: this.#segment.group,
      blockBytes: this.#segment.blockBytes,
      id: this.head.id,
      kind: this.head.kind,
      lo: this.head.lo,
      hi: this.head.hi,
      fromBlock,
      toBlock,
      groups: this.#columns.groups,
      trims: own.length,
      indexOffset: end,
      indexBytes: index.length,
      indexCrc,
      wallMs: hasWall ? { min: this.#wallMin, max: this.#wallMax } : undefined,
    })
    this.#write(footer)
    this.#file.sync()
    this.#file.close()
    this.#state = 'closed'
    this.#disk.rename(this.#path(LAYER_TEMPORARY), this.#path(''))
    this.#disk.syncFolder(this.#folder)
    this.#state = 'finished'
    return {
      id: this.head.id,
      file: layerFileName(this.head.id),
      kind: this.head.kind,
      level: this.head.level,
      lo: this.head.lo,
      hi: this.head.hi,
      fromBlock,
      toBlock,
      bytes: end - LAYER_HEADER_BYTES,
      fileBytes: end + index.length + LAYER_FOOTER_BYTES,
      indexCrc,
      trims: own.length,
      zeros: this.#columns.zeros,
      wallMs: hasWall ? [this.#wallMin, this.#wallMax] : null,
      collectedTo: 0,
      liveBytes: 0,
      pinned: [],
    }
  }

  /** Removes the file, whether or not it is complete. */
  discard(): void {
    if (this.#state === 'discarded') return
    const suffix = this.#state === 'finished' ? '' : LAYER_TEMPORARY
    if (this.#state === 'open') this.#file.close()
    this.#state = 'discarded'
    this.#disk.remove(this.#path(suffix))
  }
}
