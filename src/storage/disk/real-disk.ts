/**
 * A node's folder on a file system of the host.
 *
 * Hot path: `writeDurable` of 4 KiB in an allocated file is one direct write plus the disk's own flush. Measured: 86-90 us on
 * one disk, of which this code takes 2 us (measured on tmpfs); write and fdatasync take 101 us.
 */
import {
  closeSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readdirSync,
  renameSync,
  rmSync,
  statfsSync,
  statSync,
  unlinkSync,
} from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { VolumeError } from '../../protocol/errors.ts'
import { type FolderLock, lockFolder } from '../../system/files/folder-lock.ts'
import type { Disk, DiskFile } from './disk.ts'
import { diskFailure, onDisk, RealFile } from './real-file.ts'
import type { SharedFlush } from './real-shared-flush.ts'

/** Not part of the node's own data; hidden from `list`. */
const LOCK_FILE = '.lock'

export class RealDisk implements Disk {
  readonly folder: string
  readonly #lock: FolderLock
  readonly #flush: SharedFlush | undefined

  private constructor(folder: string, lock: FolderLock, flush: SharedFlush | undefined) {
    this.folder = folder
    this.#lock = lock
    this.#flush = flush?.covers(folder) ? flush : undefined
  }

  /**
   * Creates the folder unless it exists.
   * @param flush shared with the other disks of the same thread
   * @throws SystemError `AlreadyExists` while this or another process has the folder open
   */
  static open(folder: string, flush?: SharedFlush): RealDisk {
    const path = resolve(folder)
    return onDisk(path, () => {
      const firstMade = mkdirSync(path, { recursive: true, mode: 0o700 })
      if (firstMade !== undefined) {
        for (let made = path; made.length >= firstMade.length; made = dirname(made)) syncFolderAt(dirname(made))
      }
      return new RealDisk(path, lockFolder(join(path, LOCK_FILE)), flush)
    })
  }

  /** Releases the lock. Close all files first. */
  close(): void {
    this.#lock.release()
  }

  list(folder: string): string[] {
    try {
      return readdirSync(this.#at(folder))
        .filter((name) => name !== LOCK_FILE)
        .sort()
    } catch (error) {
      const failure = diskFailure(folder, error)
      if (failure instanceof VolumeError && failure.code === 'NotFound') return []
      throw failure
    }
  }

  makeFolder(folder: string): void {
    onDisk(folder, () => mkdirSync(this.#at(folder), { recursive: true, mode: 0o700 }))
  }

  create(path: string): DiskFile {
    return onDisk(path, () => new RealFile(path, openSync(this.#at(path), 'w+', 0o600), this.#flush))
  }

  open(path: string): DiskFile {
    return onDisk(path, () => new RealFile(path, openSync(this.#at(path), 'r+'), this.#flush))
  }

  exists(path: string): boolean {
    // A file that cannot be examined is not missing: a node would forget the state in it.
    return onDisk(path, () => statSync(this.#at(path), { throwIfNoEntry: false }) !== undefined)
  }

  rename(from: string, to: string): void {
    onDisk(from, () => renameSync(this.#at(from), this.#at(to)))
  }

  remove(path: string): void {
    try {
      unlinkSync(this.#at(path))
    } catch (error) {
      const failure = diskFailure(path, error)
      if (!(failure instanceof VolumeError && failure.code === 'NotFound')) throw failure
    }
  }

  removeFolder(folder: string): void {
    onDisk(folder, () => rmSync(this.#at(folder), { recursive: true, force: true }))
  }

  syncFolder(folder: string): void {
    onDisk(folder, () => syncFolderAt(this.#at(folder)))
  }

  freeBytes(): number {
    return onDisk(this.folder, () => {
      const { bavail, bsize } = statfsSync(this.folder)
      return bavail * bsize
    })
  }

  /** The real path for an operation, which must come after all earlier durable writes. */
  #at(path: string): string {
    this.#flush?.settle()
    if (path.startsWith('/') || path.split('/').includes('..')) {
      throw new VolumeError('BadRequest', `${path} is outside of the node's directory`)
    }
    return join(this.folder, path)
  }
}

function syncFolderAt(path: string): void {
  const fd = openSync(path, 'r')
  try {
    fsyncSync(fd)
  } finally {
    closeSync(fd)
  }
}
