/**
 * Blocks of a log file that are reserved (fallocate(2)), but were never written.
 *
 * The first write to such a block changes metadata, so its sync takes longer and cannot be shared. That matters only for small
 * writes. So zeros are written ahead of a series of small writes, and large ones go to the blocks as they are: filling whole
 * files would double what a bulk load writes to the logs of new nodes.
 */
import { readSync, writeSync } from 'node:fs'
import { constants } from 'node:os'
import { errno, errorName, libc } from '../../system/libc.ts'
import { alignedBuffer } from './aligned.ts'
import { type Range, unwrittenRanges } from './real-file-blocks.ts'

/** Writing this many bytes takes about as long as a sync of metadata. */
const SMALL_BYTES_MAX = 64 << 10
/** A bulk load has a few small writes between its large ones. */
const SMALL_WRITES_MIN = 8
/** Filled at a time, which delays one commit by a few milliseconds. */
const FILL_BYTES = 1 << 20
let buffer: Uint8Array | undefined

/** Extends a file with reserved blocks. @returns false where the file system cannot @throws errors like those of `node:fs` */
export function reserve(fd: number, from: number, end: number): boolean {
  while (end > from && libc.fallocate(fd, 0, BigInt(from), BigInt(end - from)) !== 0) {
    const why = errno()
    if (why === constants.errno.EINTR) continue
    const code = errorName(why)
    if (code !== 'ENOSPC' && code !== 'EDQUOT' && code !== 'EIO') return false
    throw Object.assign(new Error(`fallocate: ${code}`), { code })
  }
  return true
}

export class ReservedBlocks {
  readonly #fd: number
  /** The ranges that were unwritten when the file was opened, or last filled. */
  #ranges: readonly Range[]
  #smallWrites = 0

  /** @param fd for direct writes */
  constructor(fd: number) {
    this.#fd = fd
    this.#ranges = unwrittenRanges(fd)
  }

  /** Whether a write there may be the first one. */
  overlap(offset: number, length: number): boolean {
    return this.#ranges.some(({ from, end }) => from < offset + length && offset < end)
  }

  /** Counts a write that is about to happen. @returns whether to `fill` before it */
  noteWrite(offset: number, length: number): boolean {
    this.#smallWrites = length <= SMALL_BYTES_MAX ? this.#smallWrites + 1 : 0
    return this.#smallWrites >= SMALL_WRITES_MIN && this.overlap(offset, length)
  }

  /** Writes the reserved blocks that follow `offset`. No other write of the file may be pending, and it must be synced afterwards. */
  fill(offset: number): void {
    buffer ??= alignedBuffer(FILL_BYTES)
    for (const range of unwrittenRanges(this.#fd)) {
      const from = Math.max(range.from, offset)
      const length = Math.min(range.end, offset + FILL_BYTES) - from
      // The bytes are read instead of assumed to be zeros, so that a wrong map of extents cannot destroy log.
      if (length > 0) writeSync(this.#fd, buffer, 0, readSync(this.#fd, buffer, 0, length, from), from)
    }
    this.#ranges = unwrittenRanges(this.#fd)
    // Filling has no effect on this file system.
    if (this.overlap(offset, 1)) this.#ranges = []
  }
}
