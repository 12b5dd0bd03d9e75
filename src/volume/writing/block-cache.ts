/**
 * Caches the last version of blocks that the writer wrote or read. Deltas are calculated against it. Hot path.
 *
 * - **Eviction** is second chance: a block that was used since its last inspection stays. A block whose last record is
 *   not durable always stays, because no storage node could return it (SIGMOD 2017, section 4.2.3).
 * - **Random inspection order.** In order of insertion, repeated scans of a table slightly larger than the cache would
 *   never hit; with random order half of the reads do. Bulk loads read what they wrote two or three times.
 * - **Slots in an array.** Finding the oldest key of a large `Map` skips over all deleted entries (48 us with 20,000
 *   blocks).
 * - **Sequential blocks use a part** of the cache, if the program's kernel keeps them as well: each block of a scan or a long
 *   write replaces the oldest one that was not used otherwise. Filling memory for the first time costs more than the rest of a
 *   read or write (27 to 36 us for a block of 8 KiB on a virtual machine).
 * - **Evicted blocks go to the local disk** (`disk-cache.ts`), except for sequential ones that leave their part.
 * - **Blocks in slabs**, so that the garbage collector sees a few hundred objects instead of a million.
 */
import { type BlockNumber, type Lsn, ZERO_LSN } from '../../protocol/lsn.ts'
import { type CachedBlock, type CacheFile, DiskCache } from './disk-cache.ts'

interface Slot {
  readonly bytes: Uint8Array
  /** Undefined when the slot is free. */
  block: BlockNumber | undefined
  lsn: Lsn
  /** Whether the block was used since eviction last inspected it. */
  used: boolean
}

/** Large enough for the C library to ask for pages of 2 MiB (docs/decisions/0033-huge-pages.md). */
const SLAB_BYTES = 8 << 20

interface SequentialBlock {
  readonly block: BlockNumber
  readonly slot: Slot
  readonly lsn: Lsn
}

/** Slots inspected for one insertion, at most. */
const EVICTION_LOOKS_MAX = 64

export class BlockCache {
  readonly disk: DiskCache | undefined
  readonly #blockBytes: number
  readonly #slabBlocks: number
  #blocksMax: number
  readonly #blocks = new Map<BlockNumber, Slot>()
  readonly #slots: Slot[] = []
  #free: Slot[] = []
  readonly #sequentialMax: number
  /** The last sequential blocks, a ring. */
  readonly #sequential: SequentialBlock[] = []
  #sequentialAt = 0
  #preloads = 0
  /** State of the random numbers for eviction. The start is fixed, so that runs can be reproduced. */
  #seed = 1

  /**
   * @param bytesMax the size, which is exceeded only by blocks that are not durable
   * @param scanBytesMax the part that sequential blocks use
   */
  constructor(blockBytes: number, bytesMax: number, scanBytesMax = Number.POSITIVE_INFINITY, file?: CacheFile) {
    this.disk = file && new DiskCache(file, blockBytes)
    this.#sequentialMax = Math.max(1, Math.floor(scanBytesMax / blockBytes))
    this.#blockBytes = blockBytes
    this.#blocksMax = Math.max(1, Math.floor(bytesMax / blockBytes))
    this.#slabBlocks = Math.max(1, Math.min(Math.floor(SLAB_BYTES / blockBytes), this.#blocksMax))
  }

  /** Changes the size. Memory above it is freed as far as its blocks are durable, at or below `vdl`. */
  limit(bytesMax: number, vdl: Lsn): void {
    this.#blocksMax = Math.max(1, Math.floor(bytesMax / this.#blockBytes))
    const before = this.#slots.length
    while (this.#slots.length >= this.#blocksMax + this.#slabBlocks && this.#freeSlab(vdl));
    if (this.#slots.length === before) return
    this.#free = this.#slots.filter(({ block }) => block === undefined).reverse()
  }

  /** Frees the last slab. @returns false when it contains blocks that are not durable */
  #freeSlab(vdl: Lsn): boolean {
    const slab = this.#slots.slice(-this.#slabBlocks)
    if (slab.some(({ block, lsn }) => block !== undefined && lsn > vdl)) return false
    for (const slot of slab) this.#moveToDisk(slot)
    this.#slots.length -= slab.length
    return true
  }

  get bytes(): number {
    return this.#slots.length * this.#blockBytes
  }

  get(block: BlockNumber): CachedBlock | undefined {
    const slot = this.#blocks.get(block)
    if (slot !== undefined) slot.used = true
    return slot
  }

  /** Looks a block up for a scan, which does not need it again. */
  peek(block: BlockNumber): CachedBlock | undefined {
    return this.#blocks.get(block)
  }

  /** Runs long reads whose blocks will be needed again, unlike those of a scan. */
  async preload(read: () => Promise<void>): Promise<void> {
    this.#preloads++
    await read().finally(() => this.#preloads--)
  }

  /** Stores a block that was read or written with many others, and will probably not be needed again. */
  putSequential(block: BlockNumber, bytes: Uint8Array, lsn: Lsn, vdl: Lsn): void {
    const isLimited = this.#sequentialMax < this.#blocksMax && this.#preloads === 0
    if (isLimited) {
      const oldest = this.#sequential[this.#sequentialAt]
      const slot = oldest && this.#blocks.get(oldest.block)
      const isUnchanged = slot !== undefined && slot === oldest?.slot && slot.lsn === oldest.lsn
      if (isUnchanged && !slot.used && slot.lsn <= vdl) this.#drop(slot)
    }
    this.put(block, bytes, lsn, vdl)
    if (!isLimited) return
    const slot = this.#blocks.get(block) as Slot
    slot.used = false
    this.#sequential[this.#sequentialAt] = { block, slot, lsn }
    this.#sequentialAt = (this.#sequentialAt + 1) % this.#sequentialMax
  }

  /** Caches a copy of `bytes`. Blocks that are durable, at or below `vdl`, may be evicted for it. */
  put(block: BlockNumber, bytes: Uint8Array, lsn: Lsn, vdl: Lsn): void {
    this.disk?.supersede(block, lsn)
    let slot = this.#blocks.get(block)
    if (slot !== undefined) slot.used = true
    else {
      if (this.#blocks.size >= this.#blocksMax) this.#evict(vdl)
      if (this.#free.length === 0) this.#addSlots()
      slot = this.#free.pop() as Slot
      slot.block = block
      slot.used = false
      this.#blocks.set(block, slot)
    }
    slot.bytes.set(bytes)
    slot.lsn = lsn
  }

  /** Removes trimmed blocks. The caller keeps track of them until the trim is durable (`trimmed-ranges.ts`). */
  dropRange(first: number, end: number): void {
    this.disk?.dropRange(first, end)
    if (end - first < this.#blocks.size) {
      for (let block = first; block < end; block++) this.#drop(this.#blocks.get(block as BlockNumber))
    } else {
      for (const [block, slot] of this.#blocks) if (block >= first && block < end) this.#drop(slot)
    }
  }

  #moveToDisk(slot: Slot): void {
    if (slot.block !== undefined) this.disk?.put(slot.block, slot)
    this.#drop(slot)
  }

  #drop(slot: Slot | undefined): void {
    if (slot?.block === undefined) return
    this.#blocks.delete(slot.block)
    slot.block = undefined
    this.#free.push(slot)
  }

  /** Evicts until there is space for one more block, also after the cache has exceeded its size. */
  #evict(vdl: Lsn): void {
    for (let looks = 0; looks < EVICTION_LOOKS_MAX && this.#blocks.size >= this.#blocksMax; looks++) {
      const slot = this.#slots[this.#randomSlot()] as Slot
      if (slot.lsn <= vdl && !slot.used) this.#moveToDisk(slot)
      else slot.used = false
    }
  }

  /** The index of a random slot, by a linear congruential generator (Numerical Recipes, section 7.1). */
  #randomSlot(): number {
    this.#seed = (Math.imul(this.#seed, 1_664_525) + 1_013_904_223) >>> 0
    return Math.floor((this.#seed / 2 ** 32) * this.#slots.length)
  }

  /** Allocates a slab and adds its slots. */
  #addSlots(): void {
    const blockBytes = this.#blockBytes
    const slab = new Uint8Array(this.#slabBlocks * blockBytes)
    // From the end, so that the first slot is used first.

    for (let end = slab.length; end > 0; end -= blockBytes) {
      const slot: Slot = { bytes: slab.subarray(end - blockBytes, end), block: undefined, lsn: ZERO_LSN, used: false }
      this.#slots.push(slot)
      this.#free.push(slot)
    }
  }
}
