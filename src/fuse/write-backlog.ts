/**
 * Keeps reads going while written-back pages cannot be stored, as without a write quorum.
 *
 * Write-back and read-ahead share the kernel's background requests, so waiting write-backs block every uncached read
 * (`fuse_block_alloc` in fs/fuse/dev.c), and close(2) waits for those of its file (`fuse_flush` in fs/fuse/file.c). When no
 * write completes, the backlog therefore first makes the kernel write through (`write-limit.ts`), which blocks the writing
 * processes. Then it takes the pages that the kernel still has, and serves reads from them until they are stored.
 *
 * Hot path: a write is only copied during a stall.
 */
import { totalmem } from 'node:os'
import { andThen, type Eventual } from '../filesystem/interface/eventual.ts'
import type { FileOperations, Ino } from '../filesystem/interface/file-operations.ts'
import { LIMITED_VALID_SECONDS } from './write-limit.ts'

/** A volume that only throttles its writer completes writes far more often. */
export const STALLED_AFTER_MS = 1000
/** Twice the dirty pages that a FUSE mount may have by default: 1 % of the kernel's limit, which is 20 % of the memory. */
const BUFFERED_BYTES_MAX = Math.max(256 << 20, totalmem() / 250)

interface WaitingWrite {
  readonly offset: number
  /** Part of a request until the write is buffered, then a copy. */
  bytes: Uint8Array
  readonly stored: Promise<void>
  /** Lets the request be answered. Undefined once the write is buffered. */
  accept: (() => void) | undefined
}

export interface BacklogTarget {
  readonly read: FileOperations['read']
  /** Writes to one file complete in their order. */
  write(file: Ino, offset: number, bytes: Uint8Array): Eventual<void>
}

export class WriteBacklog {
  readonly #target: BacklogTarget
  readonly #bufferedBytesMax: number
  /** Oldest first. A file without waiting writes has no entry. */
  readonly #waiting = new Map<Ino, WaitingWrite[]>()
  #state: 'flowing' | 'stalled' | 'buffering' = 'flowing'
  #timer: NodeJS.Timeout | undefined
  #bufferedBytes = 0

  constructor(target: BacklogTarget, bufferedBytesMax = BUFFERED_BYTES_MAX) {
    this.#target = target
    this.#bufferedBytesMax = bufferedBytesMax
  }

  /** Whether the kernel should stop accepting writes. */
  get isStalled(): boolean {
    return this.#state !== 'flowing'
  }

  /**
   * Resolves when reads see the bytes. If it returns a promise, the bytes must not change until `whenStored`.
   */
  write(file: Ino, offset: number, data: Uint8Array): Eventual<void> {
    const isBuffered = this.#state === 'buffering' && this.#bufferedBytes + data.length <= this.#bufferedBytesMax
    const bytes = isBuffered ? new Uint8Array(data) : data
    const written = this.#target.write(file, offset, bytes)
    if (!(written instanceof Promise)) return undefined
    const accepted = Promise.withResolvers<void>()
    const stored = written.finally(() => this.#remove(file, write))
    const write: WaitingWrite = { offset, bytes, stored, accept: isBuffered ? undefined : accepted.resolve }
    if (this.#waiting.size === 0) this.#watchForStall()
    this.#waiting.getOrInsertComputed(file, () => []).push(write)
    if (!isBuffered) return Promise.race([stored, accepted.promise])
    this.#bufferedBytes += bytes.length
    return undefined
  }

  #remove(file: Ino, write: WaitingWrite): void {
    if (write.accept === undefined) this.#bufferedBytes -= write.bytes.length
    const writes = this.#waiting.get(file)
    const index = writes?.indexOf(write) ?? -1
    if (index >= 0) writes?.splice(index, 1)
    if (writes?.length === 0) this.#waiting.delete(file)
    if (this.#waiting.size === 0) {
      clearTimeout(this.#timer)
      this.#state = 'flowing'
    } else if (this.#state !== 'buffering') this.#watchForStall()
  }

  #watchForStall(): void {
    this.#state = 'flowing'
    clearTimeout(this.#timer)
    this.#timer = setTimeout(() => {
      this.#state = 'stalled'
      // Until the kernel has seen the limit, it would accept a new page for each one that it gets rid of.
      this.#timer = setTimeout(() => this.#startBuffering(), LIMITED_VALID_SECONDS * 1000).unref()
    }, STALLED_AFTER_MS).unref()
  }

  #startBuffering(): void {
    this.#state = 'buffering'
    for (const write of [...this.#waiting.values()].flat()) {
      write.bytes = new Uint8Array(write.bytes)
      this.#bufferedBytes += write.bytes.length
      write.accept?.()
      write.accept = undefined
    }
  }

  #buffered(file: Ino): WaitingWrite[] {
    return this.#waiting.get(file)?.filter(({ accept }) => accept === undefined) ?? []
  }

  read(file: Ino, offset: number, into: Uint8Array): Eventual<number> {
    if (this.#state !== 'buffering') return this.#target.read(file, offset, into)
    const end = offset + into.length
    const size = this.sizeOf(file)
    const writes = this.#buffered(file).filter((each) => each.offset < end && each.offset + each.bytes.length > offset)
    return andThen(this.#target.read(file, offset, into), (count) => {
      into.fill(0, count)
      for (const { offset: at, bytes } of writes)
        into.set(bytes.subarray(Math.max(0, offset - at), end - at), Math.max(0, at - offset))
      return Math.max(count, Math.min(into.length, size - offset))
    })
  }

  /** The end of the last buffered write, or 0. The kernel asks for the size again if it has evicted the inode. */
  sizeOf(file: Ino): number {
    if (this.#state !== 'buffering') return 0
    return this.#buffered(file).reduce((size, { offset, bytes }) => Math.max(size, offset + bytes.length), 0)
  }

  /** Waits for the earlier writes to a file. */
  whenStored(file: Ino): Eventual<void> {
    return this.#waiting.get(file)?.at(-1)?.stored
  }

  async whenAllStored(): Promise<void> {
    await Promise.all([...this.#waiting.keys()].map((file) => this.whenStored(file)))
  }

  /** Forgets the writes to a removed file whose inode number is used again. They fail with ENOENT. */
  forget(file: Ino): void {
    this.#waiting.delete(file)
  }
}
