/**
 * The interface of a file system, as a kernel uses it: operations on inode numbers.
 *
 * An operation returns its result, or a promise if it has to wait: for a block that is not in the device's cache, for space
 * in the log, or for a quorum. It only throws, or rejects with, `FsError`. Paths, permission checks, locks and attribute
 * caches are the kernel's business (`default_permissions`).
 *
 * An operation that changes something is one mini-transaction: at any LSN it is visible as a whole or not at all. It is
 * durable when a later `fsync` has resolved.
 */
import type { Eventual } from './eventual.ts'

declare const brand: unique symbol

/** An inode number, also the kernel's node id: 1 is the root. A safe integer, which may be above 2^32. */
export type Ino = number & { readonly [brand]: 'Ino' }

export const ino = (n: number): Ino => n as Ino
export const ROOT_INO: Ino = ino(1)

/**
 * A file name or the target of a symbolic link. Each character stands for a byte (latin1), as in `buffer.latin1Slice()`.
 */
export type ByteName = string

/** Time since 1970. Stored with nanoseconds, from the year 1901 to 2446. */
export interface Timestamp {
  readonly seconds: number
  readonly nanoseconds: number
}

/** The file type bits of a mode (`S_IFMT`). */
export const FileType = {
  MASK: 0o170000,
  FIFO: 0o010000,
  CHARACTER: 0o020000,
  DIRECTORY: 0o040000,
  BLOCK: 0o060000,
  REGULAR: 0o100000,
  SYMLINK: 0o120000,
  SOCKET: 0o140000,
} as const

export interface Attributes {
  readonly ino: Ino
  /** Changes when the inode number is reused. */
  readonly generation: number
  /** Type and permission bits. */
  readonly mode: number
  readonly links: number
  readonly uid: number
  readonly gid: number
  readonly size: number
  /** Allocated space below the end of the file, in units of 512 bytes. */
  readonly blocks: number
  readonly rdev: number
  readonly atime: Timestamp
  readonly mtime: Timestamp
  readonly ctime: Timestamp
}

/** The attributes that `setattr` changes. The file system itself sets `ctime`. */
export interface AttributeChange {
  /** Permission bits; the file type cannot change. */
  readonly mode?: number
  readonly uid?: number
  readonly gid?: number
  readonly size?: number
  readonly atime?: Timestamp | 'now'
  readonly mtime?: Timestamp | 'now'
}

/** The owner of a new file. The caller has to apply the rule of set-group-ID directories. */
export interface Owner {
  readonly uid: number
  readonly gid: number
}

export interface DirectoryEntry {
  readonly name: ByteName
  readonly ino: Ino
  /** Only the bits of `FileType.MASK`. */
  readonly type: number
  /** Pass it as `after` to continue behind this entry. It does not change while the entry exists, not even by a restart. */
  readonly cookie: number
}

/** The cookie after `.` and `..`, which come first in every directory. */
export const DOTS = 2

/** `renameat2`: without a flag, RENAME_NOREPLACE, RENAME_EXCHANGE. */
export type RenameMode = 'replace' | 'noreplace' | 'exchange'

/** `fallocate`: mode 0, KEEP_SIZE, PUNCH_HOLE | KEEP_SIZE, ZERO_RANGE, ZERO_RANGE | KEEP_SIZE. */
export type AllocateMode = 'allocate' | 'allocate-keep-size' | 'punch-hole' | 'zero-range' | 'zero-range-keep-size'

export interface Statistics {
  readonly blockBytes: number
  readonly blocks: number
  readonly blocksFree: number
  readonly files: number
  readonly filesFree: number
  readonly nameBytesMax: number
}

/** A name has 1 to 255 bytes, none of them `/` or 0. */
export const NAME_BYTES_MAX = 255
/** A symbolic link's target has 1 to 4,095 bytes. */
export const TARGET_BYTES_MAX = 4095
/** The maximum of one `write`, which is one mini-transaction. */
export const WRITE_BYTES_MAX = 1024 * 1024
/** Hard links per file. */
export const LINKS_MAX = 65_000
/** 128 TiB. */
export const FILE_BYTES_MAX = 2 ** 47

export interface FileOperations {
  /** Operations that would change something fail with EROFS. */
  readonly readOnly: boolean

  /** Also `.` and `..`. @throws FsError ENOENT, ENOTDIR, ENAMETOOLONG */
  lookup(parent: Ino, name: ByteName): Attributes
  /** Returns undefined where `lookup` throws for a missing name. An engine looks twice for each file that it creates. */
  find(parent: Ino, name: ByteName): Attributes | undefined
  /** @throws FsError ENOENT if the inode does not exist (any more); so does every operation */
  getattr(target: Ino): Attributes
  /**
   * Changes attributes and the size. Truncated space is freed, and a file is extended by a hole.
   * @throws FsError EISDIR, EINVAL for the size of anything but a regular file; EFBIG
   */
  setattr(target: Ino, change: AttributeChange): Eventual<Attributes>

  /** Creates a regular file and opens it: call `release`. @param mode permission bits @throws FsError EEXIST, ENOSPC ... */
  create(parent: Ino, name: ByteName, mode: number, owner: Owner): Eventual<Attributes>
  /** Creates a regular file, fifo, socket or device without opening it. @param mode type and permission bits */
  mknod(parent: Ino, name: ByteName, mode: number, owner: Owner, rdev?: number): Eventual<Attributes>
  mkdir(parent: Ino, name: ByteName, mode: number, owner: Owner): Eventual<Attributes>
  symlink(parent: Ino, name: ByteName, target: ByteName, owner: Owner): Eventual<Attributes>
  /** @throws FsError EPERM for a directory, EMLINK, EXDEV */
  link(target: Ino, newParent: Ino, newName: ByteName): Eventual<Attributes>
  /** The file is removed when it has no name left and is not open. @throws FsError EISDIR */
  unlink(parent: Ino, name: ByteName): Eventual<void>
  /** @throws FsError ENOTEMPTY, ENOTDIR, EINVAL for `.` */
  rmdir(parent: Ino, name: ByteName): Eventual<void>
  /**
   * @throws FsError EINVAL if a directory would be moved into itself; ENOTEMPTY, EISDIR, ENOTDIR if the existing file
   * cannot be replaced; EEXIST for `noreplace`; EXDEV
   */
  rename(parent: Ino, name: ByteName, newParent: Ino, newName: ByteName, mode?: RenameMode): Eventual<void>
  /** @throws FsError EINVAL if it is not a symbolic link */
  readlink(target: Ino): ByteName

  /** Opens a file or directory. Each `open` needs a `release`. @param truncate as O_TRUNC */
  open(target: Ino, truncate?: boolean): Eventual<void>
  release(target: Ino): Eventual<void>

  /**
   * Reads into `into`, which may be written to until the operation is done, even if it fails.
   * @returns the number of bytes; less than the length of `into` only at the end of the file
   */
  read(target: Ino, offset: number, into: Uint8Array): Eventual<number>
  /**
   * Writes `bytes`, at most `WRITE_BYTES_MAX`, as one mini-transaction. The caller may reuse the array when the operation is
   * done.
   * @param onAccepted called at most once, during the operation, when it cannot be refused any more: the caller may already report
   * success, while most of the work is still to be done. An error after that means that the file system has failed
   * @param isUpdate a hint that the bytes resemble those that they replace, which are therefore worth reading for a delta
   * @returns the number of bytes
   */
  write(target: Ino, offset: number, bytes: Uint8Array, onAccepted?: () => void, isUpdate?: boolean): Eventual<number>
  /**
   * Copies bytes from one file to another, or within a file, as `write` would.
   * @returns the number of bytes: possibly fewer than `length`, and 0 only at the end of the source. If both offsets are multiples of
   * a power of two up to 64 KiB, so is the result, unless it is `length` or reaches the end of the source
   * @throws FsError EINVAL if the ranges overlap, as for `write` otherwise
   */
  copyRange(source: Ino, offset: number, target: Ino, targetOffset: number, length: number): Eventual<number>
  /** @throws FsError ENOSPC, EFBIG, EINVAL for a length of 0, EISDIR */
  fallocate(target: Ino, mode: AllocateMode, offset: number, length: number): Eventual<void>
  /**
   * Also fdatasync, fsyncdir and syncfs. Resolves when all earlier operations, on any file, are durable. A function without
   * `this`, so that file systems on top of another one hand on its `fsync` instead of calling it.
   */
  readonly fsync: () => Eventual<void>
  /**
   * Whether an fsync of this file or directory has to wait until all earlier changes are durable. Otherwise it only guarantees
   * the order of changes, which the files keep anyway. Without this method every fsync waits.
   */
  syncIsDurable?(target: Ino): boolean
  /** Whether each write to this file is answered as if it had been opened with O_DSYNC. Without this method none is. */
  writeIsDurable?(file: Ino): boolean
  /** The page size of a file that is only written in whole pages; undefined for other files. */
  pageBytesOf?(file: Ino): number | undefined

  /**
   * Entries in the order of creation, after `.` and `..`. An entry that exists all the time is listed exactly once.
   * @param after the cookie of the last entry seen; 0 to start
   * @param count the maximum; fewer entries are returned only at the end
   */
  readdir(target: Ino, after: number, count: number): readonly DirectoryEntry[]
  statfs(): Statistics
}
