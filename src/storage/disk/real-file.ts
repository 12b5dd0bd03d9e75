/** An open file of a real disk: positioned reads and writes, direct durable writes, and the errors of both. */
import {
  closeSync,
  constants,
  fdatasyncSync,
  fstatSync,
  fsyncSync,
  ftruncateSync,
  openSync,
  readSync,
  writeSync,
} from 'node:fs'
import { invariant, VolumeError } from '../../protocol/errors.ts'
import { alignedBuffer, DISK_ALIGNMENT, isAligned } from './aligned.ts'
import type { DiskFile } from './disk.ts'
import { readCached } from './real-cached-read.ts'
import { FileBlocks, rangesToRewrite } from './real-file-blocks.ts'
import { ReservedBlocks, reserve } from './real-reserved-blocks.ts'
import type { SharedFlush, SharingFile } from './real-shared-flush.ts'

/** Size of one write when a file is filled with zeros: large enough to be fast, small enough not to block other work. */
const ZEROES_BYTES = 1 << 20
let zeroes: Uint8Array | undefined

const codeOf = (error: unknown): string | undefined =>
  error instanceof Error && 'code' in error && typeof error.code === 'string' ? error.code : undefined

/** Translates an error of the file system. Unexpected errors are returned unchanged, and stop the node. */
export function diskFailure(path: string, error: unknown): unknown {
  switch (codeOf(error)) {
    case 'ENOSPC':
    case 'EDQUOT':
      return new VolumeError('DiskFull', `${path}: the disk is full`, { cause: error })
    case 'ENOENT':
      return new VolumeError('NotFound', `${path} does not exist`, { cause: error })
    case 'EIO':
      return new VolumeError('Corrupt', `${path}: the disk failed`, { cause: error })
    default:
      return error
  }
}

/** Runs calls of the file system, and translates their errors. */
export function onDisk<T>(path: string, work: () => T): T {
  try {
    return work()
  } catch (error) {
    throw diskFailure(path, error)
  }
}

export class RealFile implements DiskFile, SharingFile {
  readonly path: string
  readonly #fd: number
  /** Shared by the nodes of a thread. */
  readonly #flush: SharedFlush | undefined
  /** A second descriptor for durable writes; 'none' where the file system does not support direct writes. */
  #direct: number | 'unopened' | 'none' = 'unopened'
  /** Undefined when a flush of another file does not make durable writes of this one durable. */
  #blocks: FileBlocks | undefined
  /** Undefined without direct writes. */
  #reserved: ReservedBlocks | undefined
  /**
   * The error of a failed sync, with which all later ones fail as well: an earlier write is lost, but the kernel reports that
   * only once, marks the pages clean, and lets the next sync succeed.
   */
  #syncFailure: unknown

  constructor(path: string, fd: number, flush?: SharedFlush) {
    this.path = path
    this.#fd = fd
    this.#flush = flush
  }

  size(): number {
    return onDisk(this.path, () => fstatSync(this.#fd).size)
  }

  read(offset: number, length: number, into?: Uint8Array): Uint8Array {
    this.#flush?.settle()
    // Not zeroed: either every byte is read, or this throws.
    const bytes = into?.subarray(0, length) ?? new Uint8Array(Buffer.allocUnsafeSlow(length).buffer)
    let done = 0
    while (done < length) {
      const count = this.#readSome(bytes, done, length - done, offset + done)
      if (count === 0) throw new VolumeError('Corrupt', `${this.path} ends before ${offset + length}`)
      done += count
    }
    return bytes
  }

  tryRead(offset: number, length: number, into: Uint8Array): Uint8Array | undefined {
    this.#flush?.settle()
    const bytes = into.subarray(0, length)
    const outcome = readCached(this.#fd, offset, bytes)
    if (outcome === 'refused') return this.read(offset, length, into)
    return outcome === 'read' ? bytes : undefined
  }

  write(offset: number, bytes: Uint8Array): void {
    this.#flush?.settle()
    onDisk(this.path, () => writeAll(this.#fd, offset, bytes, bytes.length))
  }

  writeDurable(offset: number, bytes: Uint8Array): void {
    invariant(
      isAligned(offset, bytes),
      () => `${this.path}: durable write of ${bytes.length} bytes at ${offset} unaligned`,
    )
    if (this.#syncFailure !== undefined) throw this.#syncFailure
    if (this.#direct === 'unopened') this.#openDirect()
    if (this.#reserved?.noteWrite(offset, bytes.length)) this.#fillReserved(this.#reserved, offset)
    if (this.#blocks !== undefined && this.#flush?.take(this, this.#direct as number, offset, bytes)) return
    this.#flush?.settle()
    this.writeAlone(offset, bytes)
  }

  #openDirect(): void {
    // The shared flush writes for several files at once.
    const flags = this.#flush === undefined ? constants.O_DSYNC : 0
    const direct = onDisk(this.path, () => openDirect(this.#fd, flags))
    this.#direct = direct
    if (direct === 'none') return
    this.#reserved = onDisk(this.path, () => new ReservedBlocks(direct))
    this.#findBlocks(direct)
  }

  #fillReserved(reserved: ReservedBlocks, offset: number): void {
    this.#flush?.settle()
    try {
      reserved.fill(offset)
    } catch (error) {
      if (codeOf(error) !== 'EINVAL') throw this.lost(error)
      // The file system refuses direct writes.
      this.#reserved = undefined
    }
    this.#findBlocks(this.#direct as number)
  }

  #findBlocks(direct: number): void {
    if (this.#flush === undefined) return
    this.#blocks = onDisk(this.path, () => FileBlocks.of(direct))
    if (this.#blocks !== undefined) this.#syncWith(fdatasyncSync)
  }

  isCoveredByOthers(offset: number, length: number): boolean {
    if (this.#reserved?.overlap(offset, length)) return false
    if (this.#blocks?.has(offset, length)) return true
    this.#blocks = undefined
    return false
  }

  flushAlone(): void {
    this.#syncWith(fdatasyncSync)
  }

  /** Writes durably without waiting for other files. */
  writeAlone(offset: number, bytes: Uint8Array): void {
    if (typeof this.#direct === 'number') {
      if (this.#writeDirect(this.#direct, offset, bytes)) {
        if (this.#flush !== undefined) this.#syncWith(fdatasyncSync)
        return
      }
      closeSync(this.#direct)
      this.#direct = 'none'
      this.#reserved = undefined
    }
    this.write(offset, bytes)
    this.#syncWith(fdatasyncSync)
  }

  allocate(length: number): void {
    this.#flush?.settle()
    const before = this.size()
    try {
      if (!reserve(this.#fd, before, length) && !fillDirectly(this.#fd, before, length)) fill(this.#fd, before, length)
    } catch (error) {
      giveBack(this.#fd, before)
      throw diskFailure(this.path, error)
    }
    this.sync()
  }

  reallocate(): void {
    this.#flush?.settle()
    const ranges = onDisk(this.path, () => rangesToRewrite(this.#fd))
    if (ranges.length === 0) return
    for (const { from, end } of ranges) {
      for (let at = from; at < end; at += ZEROES_BYTES) {
        this.write(at, this.read(at, Math.min(ZEROES_BYTES, end - at)))
      }
    }
    this.sync()
  }

  sync(): void {
    this.#flush?.settle()
    if (this.#syncFailure !== undefined) throw this.#syncFailure
    this.#syncWith(fsyncSync)
  }

  close(): void {
    this.#flush?.settle()
    if (typeof this.#direct === 'number') closeSync(this.#direct)
    closeSync(this.#fd)
  }

  #readSome(bytes: Uint8Array, at: number, length: number, offset: number): number {
    for (;;) {
      try {
        return readSync(this.#fd, bytes, at, length, offset)
      } catch (error) {
        if (codeOf(error) !== 'EINTR') throw diskFailure(this.path, error)
      }
    }
  }

  /** False when the file system refuses direct writes for this file. */
  #writeDirect(fd: number, offset: number, bytes: Uint8Array): boolean {
    try {
      writeAll(fd, offset, bytes, bytes.length)
      return true
    } catch (error) {
      if (codeOf(error) === 'EINVAL') return false
      const failure = diskFailure(this.path, error)
      // When the disk is full, the write was not accepted, so nothing is lost.
      if (!(failure instanceof VolumeError && failure.code === 'DiskFull')) this.#syncFailure = failure
      throw failure
    }
  }

  #syncWith(sync: (fd: number) => void): void {
    try {
      sync(this.#fd)
    } catch (error) {
      throw this.lost(error)
    }
  }

  /** A sync of writes to this file has failed. @returns the error to throw, now and for each later sync */
  lost(error: unknown): unknown {
    const code = codeOf(error)
    // "Disk full" on sync means that accepted bytes could not be written (network disks, quotas).
    const lost = code === 'EIO' || code === 'ENOSPC' || code === 'EDQUOT'
    this.#syncFailure = lost
      ? new VolumeError('Corrupt', `${this.path}: writes before the failed sync are lost`, { cause: error })
      : error
    return this.#syncFailure
  }
}

function fill(fd: number, from: number, end: number): void {
  zeroes ??= alignedBuffer(ZEROES_BYTES)
  for (let at = from; at < end; at += ZEROES_BYTES) writeAll(fd, at, zeroes, Math.min(ZEROES_BYTES, end - at))
}

/**
 * Writes zeros past the kernel's cache. Filling the cache would take a third of a new node's time in a bulk load, and each
 * durable write would have to remove its pages again. @returns false when that is not possible
 */
function fillDirectly(fd: number, from: number, end: number): boolean {
  const direct = from % DISK_ALIGNMENT === 0 && end % DISK_ALIGNMENT === 0 ? openDirect(fd, 0) : 'none'
  if (direct === 'none') return false
  try {
    fill(direct, from, end)
    return true
  } catch (error) {
    if (codeOf(error) === 'EINVAL') return false
    throw error
  } finally {
    closeSync(direct)
  }
}

/** Frees the space of a file that could not be allocated completely. */
function giveBack(fd: number, size: number): void {
  try {
    ftruncateSync(fd, size)
  } catch {
    // The original error is more informative.
  }
}

/** Uses the descriptor instead of the path, because the file may have been renamed. */
function openDirect(fd: number, flags: number): number | 'none' {
  try {
    return openSync(`/proc/self/fd/${fd}`, constants.O_RDWR | constants.O_DIRECT | flags)
  } catch (error) {
    if (codeOf(error) === 'EINVAL') return 'none'
    throw error
  }
}

function writeAll(fd: number, offset: number, bytes: Uint8Array, length: number): void {
  let done = 0
  while (done < length) {
    try {
      done += writeSync(fd, bytes, done, length - done, offset + done)
    } catch (error) {
      if (codeOf(error) !== 'EINTR') throw error
    }
  }
}
