/**
 * Frees the space of files. Freed chunks are trimmed in the same mini-transaction, and one mini-transaction frees a
 * limited number. A large file without a name is therefore removed in steps: it is an orphan until the last step frees
 * its inode. After a crash, attaching the file system removes the orphans that are left.
 */
import { TRANSACTION_BYTES_MAX } from '../../volume/records/change.ts'
import { type Eventual, untilDone } from '../interface/eventual.ts'
import { GROWTH_CHUNKS_MAX } from '../metadata/extent-table.ts'
import type { Inode } from '../metadata/inode.ts'
import { CHUNK_BYTES } from '../metadata/layout.ts'
import type { Metadata } from '../metadata/metadata.ts'
import type { Transaction } from '../metadata/transaction.ts'

/** Chunks that one step frees, 1 GiB: a local overlay has an entry for every trimmed block. */
const STEP_CHUNKS_MAX = GROWTH_CHUNKS_MAX
/**
 * Changes for each chunk that may be shared or have patches: neighbours are freed or kept separately, and each of up to eight
 * patches has a record and is trimmed.
 */
const SHARED_CHANGES_MAX = 32

/** Chunks that one step frees, shares or replaces while files share chunks: 4 MiB. */
export const sharedStepChunks = (blockBytes: number): number =>
  Math.floor(TRANSACTION_BYTES_MAX / blockBytes / SHARED_CHANGES_MAX)

/** Extents that one step frees or adds: each may need a trim and a block of the extent table. */
export const stepExtentsMax = (blockBytes: number): number => Math.floor(TRANSACTION_BYTES_MAX / blockBytes / 2) - 16

export class FileRemoval {
  readonly #metadata: Metadata
  readonly #extentsMax: number

  constructor(metadata: Metadata) {
    this.#metadata = metadata
    this.#extentsMax = stepExtentsMax(metadata.blockBytes)
  }

  #stepChunks(inode: Inode): number {
    const { extents, blockBytes } = this.#metadata
    const isPlain = extents.shared.additional === 0 && inode.extents.patches === undefined
    return isPlain ? STEP_CHUNKS_MAX : sharedStepChunks(blockBytes)
  }

  /** The first chunk that one step can free, together with all that follow; at least `keep`. */
  #stepStart(inode: Inode, keep: number): number {
    const { extents } = inode
    let from = Number.POSITIVE_INFINITY
    let chunksLeft = this.#stepChunks(inode)
    for (let i = extents.length - 1; i >= Math.max(0, extents.length - this.#extentsMax); i--) {
      const { logical, count } = extents.at(i) ?? { logical: 0, count: 0 }
      const end = logical + count
      if (end <= keep) return keep
      const first = Math.max(logical, keep, end - chunksLeft)
      chunksLeft -= end - first
      from = first
      if (first > logical) return first
    }
    return extents.length <= this.#extentsMax ? keep : from
  }

  /** Whether one step can free all chunks from `keep` on. */
  fitsInOneStep(inode: Inode, keep: number): boolean {
    return this.#stepStart(inode, keep) <= keep
  }

  /** The end of a step that starts at chunk `from`; at most `to`. */
  stepEnd(inode: Inode, from: number, to: number): number {
    const { extents } = inode
    let chunksLeft = this.#stepChunks(inode)
    const start = extents.indexFrom(from)
    for (let i = start; i < extents.length; i++) {
      const { logical, count } = extents.at(i) ?? { logical: 0, count: 0 }
      const first = Math.max(logical, from)
      if (first >= to) return to
      if (i - start === this.#extentsMax) return first
      if (Math.min(logical + count, to) - first > chunksLeft) return first + chunksLeft
      chunksLeft -= logical + count - first
    }
    return to
  }

  /** Frees and trims the chunks [from, to), which become a hole. To be called before the size is changed. */
  freeChunks(transaction: Transaction, inode: Inode, from: number, to: number): void {
    const { extents, blocksPerChunk, blockBytes } = this.#metadata
    // Below a patch, the chunk may have content behind the end of the file.
    const unit = inode.extents.patches === undefined ? blockBytes : CHUNK_BYTES
    const endBlock = Math.ceil(inode.size / unit) * (unit / blockBytes)
    extents.free(transaction, inode, from, to, (logical, physical, count) => {
      const blocks = Math.min(count * blocksPerChunk, endBlock - logical * blocksPerChunk)
      transaction.trim(physical * blocksPerChunk, blocks)
    })
  }

  /** Truncates a file by as much as one step can free, to no less than `keep` chunks. */
  truncateOneStep(transaction: Transaction, inode: Inode, keep: number): void {
    const from = this.#stepStart(inode, keep)
    this.freeChunks(transaction, inode, from, Number.POSITIVE_INFINITY)
    this.#metadata.inodes.willChange(transaction, inode)
    inode.size = Math.min(inode.size, from * CHUNK_BYTES)
    transaction.onCommit(() => {
      inode.version++
    })
  }

  /**
   * Removes one of the names of a file. A small file without a name that is not open is removed in the same step.
   * @returns whether `removeOrphan` has to be called
   */
  unlink(transaction: Transaction, inode: Inode): boolean {
    const { inodes } = this.#metadata
    inodes.willChange(transaction, inode)
    inode.links -= inode.isDirectory ? inode.links : 1
    inode.ctime = this.#metadata.now()
    if (inode.links > 0 || inode.openCount > 0 || inode.isBusy) return inode.links === 0
    if (!this.fitsInOneStep(inode, 0)) return true
    this.#remove(transaction, inode)
    return false
  }

  #remove(transaction: Transaction, inode: Inode): void {
    this.freeChunks(transaction, inode, 0, Number.POSITIVE_INFINITY)
    if (inode.target !== undefined) this.#metadata.names.remove(transaction, inode.target.at)
    this.#metadata.inodes.free(transaction, inode)
    transaction.onCommit(() => {
      inode.version++
    })
  }

  /** Removes an orphan in steps, unless it is open. */
  removeOrphan(inode: Inode): Eventual<void> {
    return inode.runInOrder(() =>
      untilDone(() => {
        if (inode.isFreed || inode.links > 0 || inode.openCount > 0) return true
        return this.#metadata.transact((transaction) => {
          const isLast = this.fitsInOneStep(inode, 0)
          if (isLast) this.#remove(transaction, inode)
          else this.truncateOneStep(transaction, inode, 0)
          return isLast
        })
      }),
    )
  }
}
