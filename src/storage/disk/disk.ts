/**
 * The disk of a storage node. All calls but `tryRead` block: a node is one thread with one disk, so no other code runs during a write.
 * The real disk is `real-disk.ts`; the disk of the simulator tears, loses, misdirects and corrupts writes.
 *
 * Paths are relative to the node's own folder, with `/` between parts.
 */
export interface Disk {
  /** Names in a folder, sorted; empty when the folder does not exist. */
  list(folder: string): string[]
  /** Creates a folder and its parents, unless it exists; durable after `syncFolder` of the parent. */
  makeFolder(folder: string): void
  /** Creates or truncates a file, and opens it for reading and writing. */
  create(path: string): DiskFile
  /** Opens an existing file. Throws `NotFound`. */
  open(path: string): DiskFile
  exists(path: string): boolean
  /** Atomic, replaces; durable after `syncFolder`. */
  rename(from: string, to: string): void
  /** Removes a file, if it exists. Open files stay readable, as in POSIX. */
  remove(path: string): void
  /** Removes a folder with its content. */
  removeFolder(folder: string): void
  /** Makes creations, renames and removals in the folder durable. */
  syncFolder(folder: string): void
  /** Free space in bytes. */
  freeBytes(): number
}

/** @see DiskFile.tryRead */
export const tryRead = (file: DiskFile, offset: number, length: number, into: Uint8Array): Uint8Array | undefined =>
  file.tryRead === undefined ? file.read(offset, length, into) : file.tryRead(offset, length, into)

/** An open file. Offsets and lengths in bytes. */
export interface DiskFile {
  readonly path: string
  size(): number
  /**
   * Reads exactly `length` bytes; throws `Corrupt` when the file is shorter. The caller owns the result.
   * @param into memory of the caller, at least as long, that may be used for the result: allocating memory for each read can
   *   take longer than reading
   */
  read(offset: number, length: number, into?: Uint8Array): Uint8Array
  /**
   * Reads like `read`, unless it would have to wait for the disk. Absent on disks that never make a read wait.
   * @returns undefined if the disk has started to load the bytes, for a later attempt
   */
  tryRead?(offset: number, length: number, into: Uint8Array): Uint8Array | undefined
  /** Writes to the cache: a crash before `sync` may lose or tear the write. Throws `DiskFull`. */
  write(offset: number, bytes: Uint8Array): void
  /**
   * Writes to stable storage: durable when this returns. Offset and length must be multiples of 4,096, and the bytes must be in
   * memory from `alignedBuffer`: the write uses O_DIRECT | O_DSYNC where the system supports it.
   */
  writeDurable(offset: number, bytes: Uint8Array): void
  /** Extends the file to `length` bytes with allocated zeros, so that `writeDurable` there cannot run out of space. Throws `DiskFull`. */
  allocate(length: number): void
  /**
   * Allocates blocks for the existing content of the file, as `allocate` does, and keeps the bytes: a copied file may have
   * holes, or share its blocks with the original. Throws `DiskFull`.
   */
  reallocate(): void
  sync(): void
  close(): void
}
