/**
 * The second tier of a block cache: blocks that were evicted from memory, encrypted in a file on the local disk. Hot path
 * (`npm run bench -- cold` and `-- sustained`).
 *
 * - **It needs no recovery.** Its index and its key end with the process.
 * - **It never blocks the thread that commits.** The file is a ring, written in batches in the background. Blocks are not cached
 *   while the disk is behind.
 * - **Any failure is a miss.** Each block has a checksum in memory, and storage nodes have all of them.
 */
import type { BlockNumber, Lsn } from '../../protocol/lsn.ts'
import { crc32 } from '../../protocol/real-crc32.ts'
import type { BlockCipher } from '../../system/crypto/block-cipher.ts'

export interface CachedBlock {
  readonly bytes: Uint8Array
  /** The LSN of this version. */
  readonly lsn: Lsn
}

export interface CacheFile {
  readonly cipher: BlockCipher
  /** The current size limit. When it falls, the bytes beyond it are lost. */
  readonly bytesMax: number
  /** Calls back once; before it returns, if it need not wait for the disk. */
  read(offset: number, into: Uint8Array, done: (isRead: boolean) => void): void
  /** @returns whether all bytes were written */
  write(offset: number, bytes: Uint8Array): Promise<boolean>
}

export const BATCH_BLOCKS = 32
const UNWRITTEN_BATCHES_MAX = 32
/** The ring only grows while more of it is in use, so rewriting the same few blocks does not fill the disk. */
const GROWTH_USED_SHARE = 1 / 3
const SPARE_BUFFERS_MAX = 64

export class DiskCache {
  readonly #file: CacheFile
  readonly #blockBytes: number
  readonly #slots = new Map<BlockNumber, number>()
  /** The block, LSN and checksum of each slot. Arrays of numbers keep garbage collections short. */
  readonly #blocks: BlockNumber[] = []
  readonly #lsns: Lsn[] = []
  readonly #checksums: number[] = []
  /** The batch that is being filled and those that are being written, by their first slot. */
  readonly #unwritten = new Map<number, Uint8Array>()
  readonly #spareBatches: Uint8Array[] = []
  readonly #spareBlocks: Uint8Array[] = []
  #nextSlot = 0

  constructor(file: CacheFile, blockBytes: number) {
    this.#file = file
    this.#blockBytes = blockBytes
  }

  has(block: BlockNumber): boolean {
    return this.#slots.has(block)
  }

  /** Stores a block, unless it is there already. The caller has removed older versions with `supersede`. */
  put(block: BlockNumber, { bytes, lsn }: CachedBlock): void {
    if (this.has(block) || (this.#nextSlot % BATCH_BLOCKS === 0 && !this.#startBatch())) return
    const slot = this.#nextSlot++
    this.#file.cipher.encrypt(slot, bytes, this.#unwrittenBytes(slot))
    this.#slots.set(block, slot)
    this.#blocks[slot] = block
    this.#lsns[slot] = lsn
    this.#checksums[slot] = crc32(bytes)
    if (this.#nextSlot % BATCH_BLOCKS === 0) void this.#write(this.#nextSlot - BATCH_BLOCKS)
  }

  /** Removes a block, unless it has this version. */
  supersede(block: BlockNumber, lsn: Lsn): void {
    const slot = this.#slots.get(block)
    if (slot !== undefined && this.#lsns[slot] !== lsn) this.#slots.delete(block)
  }

  dropRange(first: number, end: number): void {
    if (end - first < this.#slots.size)
      for (let block = first; block < end; block++) this.#slots.delete(block as BlockNumber)
    else for (const block of this.#slots.keys()) if (block >= first && block < end) this.#slots.delete(block)
  }

  /** Reads a block that the cache `has`. `done` may be called at once; the bytes are valid during that call only. */
  read(block: BlockNumber, done: (found: CachedBlock | undefined) => void): void {
    const slot = this.#slots.get(block) as number
    const bytes = this.#spareBlocks.pop() ?? new Uint8Array(this.#blockBytes)
    const finish = (stored: Uint8Array | undefined): void => {
      const isCurrent = stored !== undefined && this.#slots.get(block) === slot && !this.#isCutOff(slot)
      const isIntact = isCurrent && crc32(this.#file.cipher.decrypt(slot, stored, bytes)) === this.#checksums[slot]
      if (!isIntact) this.#slots.delete(block)
      done(isIntact ? { bytes, lsn: this.#lsns[slot] as Lsn } : undefined)
      if (this.#spareBlocks.length < SPARE_BUFFERS_MAX) this.#spareBlocks.push(bytes)
    }
    const unwritten = this.#unwrittenBytes(slot)
    if (unwritten !== undefined) finish(unwritten)
    else this.#file.read(slot * this.#blockBytes, bytes, (isRead) => finish(isRead ? bytes : undefined))
  }

  #isCutOff(slot: number): boolean {
    return (slot + 1) * this.#blockBytes > this.#file.bytesMax
  }

  #unwrittenBytes(slot: number): Uint8Array | undefined {
    const index = slot % BATCH_BLOCKS
    return this.#unwritten.get(slot - index)?.subarray(index * this.#blockBytes, (index + 1) * this.#blockBytes)
  }

  /** @returns false if there is no room for now */
  #startBatch(): boolean {
    const size = this.#blocks.length
    const hasRoom = () => !this.#isCutOff(this.#nextSlot + BATCH_BLOCKS - 1)
    if (!hasRoom()) {
      this.#empty(this.#nextSlot, size)
      for (const column of [this.#blocks, this.#lsns, this.#checksums]) column.length = this.#nextSlot
      this.#nextSlot = 0
    } else if (this.#nextSlot === size && this.#slots.size < size * GROWTH_USED_SHARE) this.#nextSlot = 0
    const first = this.#nextSlot
    if (!hasRoom() || this.#unwritten.has(first) || this.#unwritten.size >= UNWRITTEN_BATCHES_MAX) return false
    this.#empty(first, first + BATCH_BLOCKS)
    this.#unwritten.set(first, this.#spareBatches.pop() ?? new Uint8Array(BATCH_BLOCKS * this.#blockBytes))
    return true
  }

  async #write(first: number): Promise<void> {
    const batch = this.#unwritten.get(first) as Uint8Array
    if (!(await this.#file.write(first * this.#blockBytes, batch))) this.#empty(first, first + BATCH_BLOCKS)
    this.#unwritten.delete(first)
    this.#spareBatches.push(batch)
  }

  #empty(firstSlot: number, endSlot: number): void {
    for (let slot = firstSlot; slot < endSlot; slot++) {
      const block = this.#blocks[slot]
      if (block !== undefined && this.#slots.get(block) === slot) this.#slots.delete(block)
    }
  }
}
