/**
 * Caches blocks of a reader's view, which stays at one LSN, so its blocks never change. The engine reads most blocks twice:
 * when it prefetches for its replication log, and when it replays that log.
 */
import { type Eventual, whenSettled } from '../../filesystem/interface/eventual.ts'
import { type BlockNumber, blockNumber, ZERO_LSN } from '../../protocol/lsn.ts'
import type { TakeBlock } from '../../volume/reading/read-blocks.ts'
import { BlockCache } from '../../volume/writing/block-cache.ts'
import { SCAN_BLOCKS_MIN } from '../../volume/writing/block-reads.ts'
import type { CacheFile } from '../../volume/writing/disk-cache.ts'

interface Waiter {
  readonly take: (bytes: Uint8Array) => void
  readonly reject: (error: unknown) => void
}

/**
 * Passes neighbouring blocks on, in order, from a source that never changes. Rejects for the first one that cannot be read.
 */
export type ReadBlocks = (first: BlockNumber, count: number, take: TakeBlock) => Promise<void>

export class ReadCache {
  readonly #blocks: BlockCache
  readonly #read: ReadBlocks
  /** Blocks that are being read, and their waiters. */
  readonly #pending = new Map<BlockNumber, Waiter[]>()

  /** @param scanBytesMax the part of the cache that scans use */
  constructor(blockBytes: number, bytesMax: number, read: ReadBlocks, scanBytesMax?: number, file?: CacheFile) {
    this.#blocks = new BlockCache(blockBytes, bytesMax, scanBytesMax, file)
    this.#read = read
  }

  /** `take` must not change the block, nor keep it after the call. @returns its result */
  read<T>(block: BlockNumber, take: (bytes: Uint8Array) => T): Eventual<T> {
    const kept = this.#blocks.get(block)
    if (kept !== undefined) return take(kept.bytes)
    return new Promise((resolve, reject) => {
      const waiter: Waiter = { take: (bytes) => resolve(take(bytes)), reject }
      const waiters = this.#pending.get(block)
      if (waiters !== undefined) waiters.push(waiter)
      else {
        this.#pending.set(block, [waiter])
        if (!this.#loadFromDisk(block, 1)) this.#fetch(block, 1)
      }
    })
  }

  /** Reads neighbouring blocks like `read`, in any order. */
  readRun(first: BlockNumber, count: number, take: TakeBlock): Eventual<void> {
    // Blocks that are missing are requested together, and found as pending below.
    this.prefetch(first, count)
    const waits: Promise<void>[] = []
    for (let i = 0; i < count; i++) {
      const done = this.read(blockNumber(first + i), (bytes) => take(bytes, i))
      if (done instanceof Promise) waits.push(done)
    }
    return whenSettled(waits)
  }

  /** Reads blocks that will probably be needed soon. Errors are ignored; `read` will report them. */
  prefetch(first: BlockNumber, count: number): void {
    let missing = 0
    for (let i = 0; i <= count; i++) {
      const block = blockNumber(first + i)
      const isNew = i < count && this.#blocks.get(block) === undefined && !this.#pending.has(block)
      if (isNew) this.#pending.set(block, [])
      if (isNew && !this.#loadFromDisk(block, count)) missing++
      else if (missing > 0) {
        this.#fetch(blockNumber(block - missing), missing)
        missing = 0
      }
    }
  }

  /** Changes the maximum size of the cache. */
  limit(bytesMax: number): void {
    this.#blocks.limit(bytesMax, ZERO_LSN)
  }

  /** @see BlockCache.preload */
  preload(read: () => Promise<void>): Promise<void> {
    return this.#blocks.preload(read)
  }

  /** @param count the number of blocks that were requested together */
  #arrive(block: BlockNumber, bytes: Uint8Array, count: number): void {
    const waiters = this.#pending.get(block) ?? []
    this.#pending.delete(block)
    // With these LSNs the block counts as durable, so it can be evicted at any time.
    if (count < SCAN_BLOCKS_MIN) this.#blocks.put(block, bytes, ZERO_LSN, ZERO_LSN)
    else this.#blocks.putSequential(block, bytes, ZERO_LSN, ZERO_LSN)
    for (const { take } of waiters) take(bytes)
  }

  /** Reads a pending block. @returns false if the disk does not have it */
  #loadFromDisk(block: BlockNumber, count: number): boolean {
    const { disk } = this.#blocks
    if (!disk?.has(block)) return false
    disk.read(block, (found) => (found === undefined ? this.#fetch(block, 1) : this.#arrive(block, found.bytes, count)))
    return true
  }

  /** Reads pending blocks from storage. */
  #fetch(first: BlockNumber, count: number): void {
    let done = 0
    const arrive: TakeBlock = (bytes, index) => {
      done = index + 1
      this.#arrive(blockNumber(first + index), bytes, count)
    }
    this.#read(first, count, arrive).catch((error: unknown) => {
      if (count === 1) {
        const waiters = this.#pending.get(first) ?? []
        this.#pending.delete(first)
        for (const { reject } of waiters) reject(error)
        return
      }
      // The error may be caused by a single block.
      for (let i = done; i < count; i++) this.#fetch(blockNumber(first + i), 1)
    })
  }
}
