/**
 * A file, directory or link in memory: about 300 bytes, plus its extents and directory entries (`directory.ts`).
 *
 * States: linked -> orphan (no name left, but open; its record has no links) -> freed. A freed number is used again with
 * the next generation.
 */

import type { Eventual } from '../interface/eventual.ts'
import { type Attributes, FileType, type Ino, type Timestamp } from '../interface/file-operations.ts'
import type { Directory } from './directory.ts'
import { ExtentMap } from './extent-map.ts'
import { CHUNK_BYTES, type InodeRecord } from './layout.ts'

const SECTOR_BYTES = 512

export interface SymlinkTarget {
  readonly name: string
  /** The position of the target's record in the name table. */
  readonly at: number
}

/** A part of a file that is being read from front to back: see `content/read-ahead.ts`. */
export interface SequentialScan {
  /** The block after the last one read. */
  nextBlock: number
  /** The block after the last one requested ahead. */
  aheadEnd: number
  /** Blocks read in a row. */
  runBlocks: number
}

export class Inode implements InodeRecord {
  readonly number: number
  readonly generation: number
  mode: number
  links: number
  uid: number
  gid: number
  size: number
  mtime: Timestamp
  ctime: Timestamp
  atime: Timestamp
  rdev: number
  /** Seconds of the mtime in the stored record. The mtime here may be newer: see `FileContent`. */
  storedSeconds: number
  readonly extents = new ExtentMap()
  /** Only of directories. */
  directory: Directory | undefined
  /** Only of symbolic links. */
  target: SymlinkTarget | undefined
  openCount = 0
  isFreed = false
  /** Incremented by every change of the content, so that a read that had to wait can tell whether to start again. */
  version = 0
  /** A hint that the file has only zeros from this offset on, because `fallocate` has extended it. */
  unwrittenFrom = Number.POSITIVE_INFINITY
  readonly scans: SequentialScan[] = []
  /** Settles after the last queued operation on the content; undefined when none is queued. */
  #queueTail: Promise<void> | undefined

  constructor(number: number, record: InodeRecord) {
    this.number = number
    this.generation = record.generation
    this.mode = record.mode
    this.links = record.links
    this.uid = record.uid
    this.gid = record.gid
    this.size = record.size
    this.mtime = record.mtime
    this.ctime = record.ctime
    this.atime = record.atime
    this.rdev = record.rdev
    this.storedSeconds = record.mtime.seconds
  }

  get type(): number {
    return this.mode & FileType.MASK
  }

  get isDirectory(): boolean {
    return this.type === FileType.DIRECTORY
  }

  get isRegular(): boolean {
    return this.type === FileType.REGULAR
  }

  /** Whether operations on the content are queued. */
  get isBusy(): boolean {
    return this.#queueTail !== undefined
  }

  /**
   * Runs an operation on the content after those that are still waiting: what a write has read of a partly overwritten
   * block must still be there when it writes. When none is waiting it runs at once.
   */
  runInOrder<T>(operation: () => Eventual<T>): Eventual<T> {
    const result = this.#queueTail === undefined ? operation() : this.#queueTail.then(operation)
    if (!(result instanceof Promise)) return result
    const leaveQueue = (): void => {
      if (this.#queueTail === tail) this.#queueTail = undefined
    }
    const tail: Promise<void> = result.then(leaveQueue, leaveQueue)
    this.#queueTail = tail
    return result
  }

  /** The fields that a transaction restores when it is rolled back. */
  snapshot(): Omit<InodeRecord, 'generation'> & { storedSeconds: number } {
    const { mode, links, uid, gid, size, mtime, ctime, atime, rdev, storedSeconds } = this
    return { mode, links, uid, gid, size, mtime, ctime, atime, rdev, storedSeconds }
  }

  /** Allocated space below the end of the file. */
  usedBytes(blockBytes: number): number {
    return Math.min(this.extents.chunks * CHUNK_BYTES, Math.ceil(this.size / blockBytes) * blockBytes)
  }

  attributes(blockBytes: number): Attributes {
    const { mode, links, uid, gid, size, mtime, ctime, atime, rdev, generation } = this
    const blocks = this.usedBytes(blockBytes) / SECTOR_BYTES
    return { ino: this.number as Ino, generation, mode, links, uid, gid, size, blocks, rdev, atime, mtime, ctime }
  }
}
