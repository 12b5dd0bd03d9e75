/**
 * Keeps torn pages out of the log: an engine without full-page writes or doublewrite relies on pages being written
 * completely or not at all.
 *
 * With direct I/O, a write(2) of whole pages arrives in one request, unless its source touches more than 256 pages of memory
 * (1 MiB, or less if the source is not aligned). Then the kernel splits it at that limit, possibly inside a page. Such a
 * request is *shortened* to its last whole page: the kernel returns a short write, and the engine continues with the start of
 * the next page, as POSIX requires. A write that cannot be shortened to whole pages is refused.
 *
 * Writes through the page cache are split in other places, and cannot be shortened: `split-writes.ts` joins them.
 *
 * Hot path: called once per write.
 */
import type { FileOperations, Ino } from '../filesystem/interface/file-operations.ts'
import { FsError } from '../filesystem/interface/fs-error.ts'

export interface WriteCounts {
  writes: number
  bytes: number
  /** Writes by size: index `n` counts writes of more than 2^(n-1) and up to 2^n bytes; index 20 is 1 MiB. Only copies are longer. */
  readonly bySize: Uint32Array
  /** Writes that start and end at a multiple of 512, 4 KiB, 8 KiB or 16 KiB; each is counted for the largest. */
  readonly byAlignment: Uint32Array
  /** Writes from the page cache: by memory mapping, or without direct I/O. */
  fromCache: number
  /** Writes to files with pages. */
  toPages: number
  /** Writes to files with pages that contained a partial page. */
  fragments: number
  shortened: number
  refused: number
}

/** Ascending. Index 0 of the counter is for writes that are not even aligned to 512 bytes. */
const ALIGNMENTS = [512, 4096, 8192, 16_384] as const

export class PageWrites {
  readonly counts: WriteCounts = {
    writes: 0,
    bytes: 0,
    bySize: new Uint32Array(32),
    byAlignment: new Uint32Array(ALIGNMENTS.length + 1),
    fromCache: 0,
    toPages: 0,
    fragments: 0,
    shortened: 0,
    refused: 0,
  }
  readonly #files: FileOperations

  constructor(files: FileOperations) {
    this.#files = files
  }

  /** The number of bytes that may be written: all, only the whole pages, or 0 to refuse the write. */
  allowedBytes(file: Ino, offset: number, length: number, fromCache: boolean): number {
    this.#count(offset, length, fromCache)
    const pageBytes = this.#files.pageBytesOf?.(file)
    if (pageBytes === undefined) return length
    this.counts.toPages++
    if (length === 0 || (offset % pageBytes === 0 && length % pageBytes === 0)) return length
    this.counts.fragments++
    const whole = length - (length % pageBytes)
    // The kernel treats a short write from its page cache as an error: refusing it gives that error a reason.
    if (whole === 0 || offset % pageBytes !== 0 || fromCache) {
      this.counts.refused++
      return 0
    }
    this.counts.shortened++
    return whole
  }

  /** The error for a write of which `allowedBytes` permits nothing. */
  refusal(file: Ino, offset: number, length: number): FsError {
    return new FsError('EIO', `inode ${file}: ${length} bytes at ${offset} are not whole pages`)
  }

  /** Counts a write that goes through `SplitWrites`. */
  countSplit(offset: number, length: number): void {
    this.#count(offset, length, false)
    this.counts.toPages++
    this.counts.fragments++
  }

  #count(offset: number, length: number, fromCache: boolean): void {
    const { counts } = this
    counts.writes++
    counts.bytes += length
    if (fromCache) counts.fromCache++
    counts.bySize[length <= 1 ? 0 : 32 - Math.clz32(length - 1)]! += 1
    let alignment = 0
    while (
      alignment < ALIGNMENTS.length &&
      offset % ALIGNMENTS[alignment]! === 0 &&
      length % ALIGNMENTS[alignment]! === 0
    ) {
      alignment++
    }
    counts.byAlignment[alignment]! += 1
  }
}
