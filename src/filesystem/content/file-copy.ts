/**
 * Copies ranges of files. Whole chunks are not copied but shared, which takes only metadata (`copy-on-write.ts`). Content is copied
 * only where the range does not start with a chunk in both files, or ends inside a chunk that has more content.
 */
import { andThen, type Eventual } from '../interface/eventual.ts'
import { WRITE_BYTES_MAX } from '../interface/file-operations.ts'
import { FsError } from '../interface/fs-error.ts'
import type { Inode } from '../metadata/inode.ts'
import { CHUNK_BYTES } from '../metadata/layout.ts'
import type { Metadata } from '../metadata/metadata.ts'
import type { Transaction } from '../metadata/transaction.ts'
import { checkAlive, checkRange, checkRegular, type FileContent } from './file-content.ts'
import { sharedStepChunks } from './file-removal.ts'

export interface CopiedRange {
  readonly source: Inode
  readonly offset: number
  readonly target: Inode
  /** The offset in the target. */
  readonly at: number
  readonly length: number
}

export class FileCopy {
  readonly #metadata: Metadata
  readonly #content: FileContent

  constructor(metadata: Metadata, content: FileContent) {
    this.#metadata = metadata
    this.#content = content
  }

  /** @returns the number of copied bytes: at least one, unless the source ends before the range */
  copy(range: CopiedRange): Eventual<number> {
    const { source, offset, target, at } = range
    for (const file of [source, target]) checkRegular(file)
    const length = Math.min(range.length, source.size - offset)
    checkRange(offset, Math.max(length, 0))
    checkRange(at, Math.max(length, 0))
    if (source === target && Math.abs(offset - at) < length)
      throw new FsError('EINVAL', `the ranges in inode ${source.number} overlap`)
    if (length <= 0) return 0
    const shared = target.runInOrder(() =>
      this.#metadata.transact((transaction) => this.#share(transaction, { ...range, length })),
    )
    return andThen(shared, (bytes) => (bytes > 0 ? bytes : this.#copyContent({ ...range, length })))
  }

  /** @returns the number of bytes that the files share now; 0 if nothing can be shared */
  #share(transaction: Transaction, { source, offset, target, at, length }: CopiedRange): number {
    for (const file of [source, target]) checkAlive(file)
    if (offset % CHUNK_BYTES !== 0 || at % CHUNK_BYTES !== 0) return 0
    const end = Math.min(offset + length, source.size)
    // In a chunk that is shared, both files end at the same block.
    const isWhole = end === source.size && at + end - offset >= target.size
    const wanted = (isWhole ? Math.ceil : Math.floor)((end - offset) / CHUNK_BYTES)
    const from = offset / CHUNK_BYTES
    const count = Math.min(wanted, sharedStepChunks(this.#metadata.blockBytes))
    if (count <= 0) return 0
    const { extents } = this.#metadata
    const bytes = Math.min(count * CHUNK_BYTES, end - offset)
    const to = at / CHUNK_BYTES
    this.#metadata.allowSharing(transaction)
    this.#content.removal.freeChunks(transaction, target, to, to + count)
    extents.share(transaction, { from, count }, source, target, to)
    this.#content.updateInode(transaction, target, at + bytes)
    return bytes
  }

  /** Copies at most what one write can contain, and not more than necessary before a chunk that can be shared. */
  #copyContent({ source, offset, target, at, length }: CopiedRange): Eventual<number> {
    const isAligned = offset % CHUNK_BYTES === at % CHUNK_BYTES
    const bytes = Math.min(length, isAligned ? CHUNK_BYTES - (offset % CHUNK_BYTES) : WRITE_BYTES_MAX)
    const buffer = new Uint8Array(bytes)
    return andThen(this.#content.read(source, offset, buffer), (count) =>
      count === 0 ? 0 : this.#content.write(target, at, buffer.subarray(0, count)),
    )
  }
}
