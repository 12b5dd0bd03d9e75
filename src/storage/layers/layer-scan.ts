/**
 * Reads the groups of a layer in order, in large pieces. Hot path of merges, which spend half of their time on the checksums of
 * groups.
 */
import { CONTROL_BLOCK } from '../../protocol/lsn.ts'
import type { Chain } from './chain.ts'
import { entryLength } from './entry.ts'
import { BLOCK_END, GROUP_HEADER_BYTES } from './layer-file.ts'
import type { LayerIndex } from './layer-index.ts'
import type { LayerReader } from './layer-reader.ts'
import { type LayerWriter, SLICE_BYTES } from './layer-writer.ts'

export class LayerScan {
  readonly index: LayerIndex
  /** The block of the next group; `BLOCK_END` if there is none. */
  block: number
  /** Bytes read from the disk. Callers set it to 0. */
  bytesRead = 0
  readonly #reader: LayerReader
  readonly #end: number
  /** Is used for each piece, unless the caller keeps entries: new buffers cause full garbage collections. */
  #buffer: Uint8Array | undefined
  #g: number
  #piece: Uint8Array = new Uint8Array(0)
  #view = new DataView(this.#piece.buffer)
  /** The piece contains the groups [#pieceFrom, #pieceTo). */
  #pieceFrom = 0
  #pieceTo = 0

  /** Reads the blocks [from, to). */
  constructor(reader: LayerReader, from: number, to: number) {
    this.#reader = reader
    this.index = reader.index
    this.#g = this.index.lowerBound(from)
    this.#end = this.index.lowerBound(to)
    this.block = this.#g < this.#end ? this.index.block.at(this.#g) : BLOCK_END
  }

  /** The size of the groups from the next one up to block `to`. */
  bytesTo(to: number): number {
    return this.index.offset.at(Math.min(this.index.lowerBound(to), this.#end)) - this.index.offset.at(this.#g)
  }

  /** Copies the groups of the next block without decoding them. @throws VolumeError `Corrupt` */
  copyBlock(writer: LayerWriter): void {
    const { block, index } = this
    while (this.block === block) {
      const g = this.#g
      const group = this.#group()
      if (block === CONTROL_BLOCK) this.#entries(group, (bytes, view, at) => writer.append(block, bytes, view, at))
      else
        writer.appendGroup(block, group, index.firstLsn.at(g), index.crc.at(g), index.deltas.at(g), index.flags.at(g))
    }
  }

  /** Appends the entries of the next block one by one. @throws VolumeError `Corrupt` */
  appendBlock(writer: LayerWriter): void {
    const { block } = this
    while (this.block === block) {
      this.#entries(this.#group(), (bytes, view, at) => writer.append(block, bytes, view, at))
    }
  }

  /** Pushes the entries of the next block to `chain`, oldest first. @throws VolumeError `Corrupt` */
  pushBlock(chain: Chain): void {
    const { block } = this
    while (this.block === block) this.#entries(this.#group(true), (bytes, view, at) => chain.push(bytes, view, at))
  }

  #entries(group: Uint8Array, each: (bytes: Uint8Array, view: DataView, at: number) => void): void {
    const base = group.byteOffset - this.#piece.byteOffset
    const end = base + group.length
    for (let at = base + GROUP_HEADER_BYTES; at < end; at += entryLength(this.#view, at))
      each(this.#piece, this.#view, at)
  }

  /** Checks the next group and advances. */
  #group(isKept = false): Uint8Array {
    const g = this.#g
    const { offset, block } = this.index
    if (g >= this.#pieceTo || g < this.#pieceFrom) this.#read(g, isKept)
    const base = offset.at(this.#pieceFrom)
    const group = this.#piece.subarray(offset.at(g) - base, offset.at(g + 1) - base)
    this.#reader.check(g, group)
    this.#g++
    this.block = this.#g < this.#end ? block.at(this.#g) : BLOCK_END
    return group
  }

  #read(from: number, isKept: boolean): void {
    const { offset } = this.index
    let to = from + 1
    while (to < this.#end && offset.at(to + 1) - offset.at(from) <= SLICE_BYTES) to++
    const isReused = !isKept && offset.at(to) - offset.at(from) <= SLICE_BYTES
    if (isReused && to < this.#end) this.#buffer ??= new Uint8Array(SLICE_BYTES)
    this.#piece = this.#reader.readGroups(from, to, isReused ? this.#buffer : undefined)
    this.#view = new DataView(this.#piece.buffer, this.#piece.byteOffset, this.#piece.byteLength)
    this.#pieceFrom = from
    this.#pieceTo = to
    this.bytesRead += this.#piece.length
  }
}
