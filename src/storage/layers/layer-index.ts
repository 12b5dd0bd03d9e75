/**
 * The index of a layer: columns with one value for each group, in the order of the file. Hot path (`npm run bench -- volume`).
 *
 * Only its root stays in memory: the checksum of each piece of a column, the first block of each piece, and the range trims. Pieces
 * are read on demand into the node's cache. So a miss costs a few small reads of the index, however large the data is.
 * The file has no root: it is computed at the first use, from the whole index.
 */
import { invariant, VolumeError } from '../../protocol/errors.ts'
import { crc32 } from '../../protocol/real-crc32.ts'
import type { Cached, ClockCache, LayerCache } from './layer-cache.ts'
import { indexBytes, type LayerFooter } from './layer-file.ts'
import { RANGE_TRIM_BYTES, readRangeTrim, TrimIndex } from './range-trims.ts'

/** Reads a part of the index from the file. @throws LayerDamage unless it has this checksum */
export type ReadPiece = (offset: number, length: number, checksum: number) => Uint8Array

type Values = Float64Array | Uint32Array | Uint8Array
interface ValuesType {
  readonly BYTES_PER_ELEMENT: number
  new (buffer: ArrayBufferLike, byteOffset: number, length: number): Values
}

/** The memory of a piece besides its values: itself, its typed array and buffer, and its entry in the cache. */
const PIECE_OVERHEAD_BYTES = 300

function valuesOf(type: ValuesType, bytes: Uint8Array): Values {
  const aligned = bytes.byteOffset % type.BYTES_PER_ELEMENT === 0 ? bytes : new Uint8Array(bytes)
  return new type(aligned.buffer, aligned.byteOffset, aligned.length / type.BYTES_PER_ELEMENT)
}

class Piece implements Cached {
  touched = true
  readonly values: Values
  readonly weight: number
  readonly evict: () => void

  constructor(values: Values, evict: () => void) {
    this.values = values
    this.weight = values.byteLength + PIECE_OVERHEAD_BYTES
    this.evict = evict
  }
}

/** The piece size, cache and file that the columns of an index share. */
interface Source {
  readonly bits: number
  readonly cache: ClockCache
  readonly read: ReadPiece
}

class Column {
  readonly #source: Source
  readonly #type: ValuesType
  readonly #offset: number
  readonly #bytes: number
  readonly #checksums: number[] = []
  readonly #pieces: (Piece | undefined)[]

  /** @param bytes the whole column, verified; it is not kept @param offset its place in the file */
  constructor(source: Source, type: ValuesType, bytes: Uint8Array, offset: number) {
    this.#source = source
    this.#type = type
    this.#offset = offset
    this.#bytes = bytes.length
    const pieceBytes = type.BYTES_PER_ELEMENT << source.bits
    for (let at = 0; at < bytes.length; at += pieceBytes)
      this.#checksums.push(crc32(bytes.subarray(at, at + pieceBytes)))
    this.#pieces = this.#checksums.map(() => undefined)
  }

  /** The value of group g. @throws LayerDamage */
  at(g: number): number {
    const { bits } = this.#source
    const p = g >>> bits
    const piece = this.#pieces[p] ?? this.#load(p)
    piece.touched = true
    return piece.values[g - (p << bits)]!
  }

  #load(p: number): Piece {
    const { bits, cache, read } = this.#source
    const checksum = this.#checksums[p]
    invariant(checksum !== undefined, 'a group that is not in the index')
    const pieceBytes = this.#type.BYTES_PER_ELEMENT << bits
    const from = p * pieceBytes
    const bytes = read(this.#offset + from, Math.min(pieceBytes, this.#bytes - from), checksum)
    const piece = new Piece(valuesOf(this.#type, bytes), () => {
      this.#pieces[p] = undefined
    })
    cache.add(piece)
    this.#pieces[p] = piece
    return piece
  }

  evict(): void {
    for (const piece of this.#pieces) if (piece !== undefined) this.#source.cache.remove(piece)
  }
}

/** The sorted column of blocks. A piece with consecutive blocks, as in images and after bulk loads, is computed instead of read. */
class BlockColumn extends Column {
  readonly #bits: number
  readonly #groups: number
  /** The first block of each piece. */
  readonly #firsts: number[] = []
  readonly #isConsecutive: boolean[] = []

  constructor(source: Source, bytes: Uint8Array, offset: number) {
    super(source, Uint32Array, bytes, offset)
    const blocks = valuesOf(Uint32Array, bytes)
    this.#bits = source.bits
    this.#groups = blocks.length
    for (let from = 0; from < blocks.length; from += 1 << source.bits) {
      const end = Math.min(from + (1 << source.bits), blocks.length)
      let g = from + 1
      while (g < end && blocks[g] === blocks[g - 1]! + 1) g++
      this.#firsts.push(blocks[from]!)
      this.#isConsecutive.push(g === end)
    }
  }

  override at(g: number): number {
    const p = g >>> this.#bits
    return this.#isConsecutive[p] ? this.#firsts[p]! + g - (p << this.#bits) : super.at(g)
  }

  /** The first group of `block` or a higher block; the number of groups if there is none. Reads one piece at most. */
  lowerBound(block: number): number {
    const firsts = this.#firsts
    let low = 0
    let high = firsts.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (firsts[middle]! < block) low = middle + 1
      else high = middle
    }
    if (low === 0) return 0
    high = Math.min(low << this.#bits, this.#groups)
    low = ((low - 1) << this.#bits) + 1
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.at(middle) < block) low = middle + 1
      else high = middle
    }
    return low
  }
}

export class LayerIndex {
  readonly groups: number
  /** No entry has a higher LSN. */
  readonly hi: number
  /** The size of the index in the file. */
  readonly bytes: number
  /** LSN of the first entry. */
  readonly firstLsn: Column
  readonly block: BlockColumn
  /** Offsets in the file. The additional last one is the end of the groups. */
  readonly offset: Column
  readonly crc: Column
  /** The number of deltas after the last base of the group, or all deltas if it has no base. */
  readonly deltas: Column
  /** `GROUP_BASED`, `GROUP_ENDS_IN_ZEROS`. */
  readonly flags: Column
  readonly trims: TrimIndex

  /** @param bytes the whole index, verified; it is not kept */
  constructor(bytes: Uint8Array, { groups, trims, hi, indexOffset }: LayerFooter, cache: LayerCache, read: ReadPiece) {
    if (bytes.length !== indexBytes(groups, trims)) {
      throw new VolumeError('Corrupt', `index of ${bytes.length} bytes for ${groups} groups and ${trims} trims`)
    }
    const source = { bits: cache.pieceBits, cache: cache.pieces, read }
    let at = 0
    const next = (length: number): [bytes: Uint8Array, offset: number] => {
      at += length
      return [bytes.subarray(at - length, at), indexOffset + at - length]
    }
    this.groups = groups
    this.hi = hi
    this.bytes = bytes.length
    this.firstLsn = new Column(source, Float64Array, ...next(groups * 8))
    this.block = new BlockColumn(source, ...next(groups * 4))
    this.offset = new Column(source, Uint32Array, ...next(groups * 4 + 4))
    this.crc = new Column(source, Uint32Array, ...next(groups * 4))
    this.deltas = new Column(source, Uint8Array, ...next(groups))
    this.flags = new Column(source, Uint8Array, ...next(groups))
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    this.trims = new TrimIndex(Array.from({ length: trims }, (_, i) => readRangeTrim(view, at + i * RANGE_TRIM_BYTES)))
  }

  /** The first group of `block` or a higher block; `groups` if there is none. */
  lowerBound(block: number): number {
    return this.block.lowerBound(block)
  }

  /** Whether there is a group g, and it belongs to `block`. */
  isGroupOf(g: number, block: number): boolean {
    return g >= 0 && g < this.groups && this.block.at(g) === block
  }

  /** The last group of `block`; -1 if there is none. */
  lastGroupOf(block: number): number {
    const g = this.lowerBound(block + 1) - 1
    return this.isGroupOf(g, block) ? g : -1
  }

  /** The size of the groups of the blocks [from, to). */
  bytesIn(from: number, to: number): number {
    return this.offset.at(this.lowerBound(to)) - this.offset.at(this.lowerBound(from))
  }

  /** Removes its pieces from the cache. */
  evict(): void {
    for (const column of [this.firstLsn, this.block, this.offset, this.crc, this.deltas, this.flags]) column.evict()
  }
}
