/** A POSIX file system on a block device. `file-operations.ts` describes the operations, README.md the format in blocks. */

import type { BlockRun } from './content/file-blocks.ts'
import { FileContent } from './content/file-content.ts'
import { FileCopy } from './content/file-copy.ts'
import type { BlockDevice } from './interface/block-device.ts'
import { andThen, type Eventual } from './interface/eventual.ts'
import {
  type AllocateMode,
  type AttributeChange,
  type Attributes,
  type ByteName,
  type DirectoryEntry,
  type FileOperations,
  FileType,
  type Ino,
  NAME_BYTES_MAX,
  type Owner,
  type RenameMode,
  type Statistics,
  type Timestamp,
} from './interface/file-operations.ts'
import { FsError, throwMissing } from './interface/fs-error.ts'
import { formatDevice, readMetadata } from './metadata/attach.ts'
import { checkMetadata } from './metadata/check.ts'
import type { Inode } from './metadata/inode.ts'
import { INODES_MAX } from './metadata/inode-table.ts'
import { CAPACITY_CHUNKS_MAX, CHUNK_BYTES } from './metadata/layout.ts'
import type { Metadata } from './metadata/metadata.ts'
import { Namespace } from './namespace.ts'

export interface FileSystemOptions {
  /** The clock for timestamps. */
  now(): Timestamp
}

export interface FormatOptions extends FileSystemOptions {
  /** @defaultValue 128 TiB */
  readonly capacityBytes?: number
  /** The permissions of the root directory. @defaultValue 0o755 */
  readonly mode?: number
  /** The owner of the root directory. @defaultValue 0, 0 */
  readonly owner?: Owner
}

export interface Examination {
  /** The number of inodes, including directories, links and orphans. */
  readonly files: number
  /** One sentence for each problem. */
  readonly problems: readonly string[]
}

const PERMISSIONS = 0o7777
/** The file types of `mknod`: directories and symbolic links have operations of their own. */
const NODE_TYPES: readonly number[] = [
  FileType.REGULAR,
  FileType.FIFO,
  FileType.SOCKET,
  FileType.CHARACTER,
  FileType.BLOCK,
]

export interface AttachOptions extends FileSystemOptions {
  /** Orphans that programs still have open. They are kept, and opened once each. @defaultValue none */
  readonly stillOpen?: readonly Ino[]
}

export class FileSystem implements FileOperations {
  readonly #metadata: Metadata
  readonly #content: FileContent
  readonly #copy: FileCopy
  readonly #namespace: Namespace

  private constructor(metadata: Metadata) {
    this.#metadata = metadata
    this.#content = new FileContent(metadata)
    this.#copy = new FileCopy(metadata, this.#content)
    this.#namespace = new Namespace(metadata, this.#content.removal)
  }

  /**
   * Creates an empty file system on a device of zeros.
   * @throws FsError EEXIST if the device is not empty, EINVAL for an unsupported size
   */
  static format(device: BlockDevice, options: FormatOptions): Promise<void> {
    const defaults = { capacityBytes: CAPACITY_CHUNKS_MAX * CHUNK_BYTES, mode: 0o755, owner: { uid: 0, gid: 0 } }
    return formatDevice(device, { ...defaults, ...options })
  }

  /**
   * Reads all metadata into memory, and removes orphans, except those in `stillOpen`.
   * @throws FsError EINVAL if the device has no file system of a supported format, EIO
   */
  static async attach(device: BlockDevice, { now, stillOpen = [] }: AttachOptions): Promise<FileSystem> {
    const system = new FileSystem(await readMetadata(device, now))
    if (!device.readOnly) {
      const open = new Set<number>(stillOpen)
      const orphans = [...system.#metadata.inodes.all()].filter(({ links }) => links === 0)
      for (const orphan of orphans) {
        if (open.has(orphan.number)) orphan.openCount++
        else await system.#content.removal.removeOrphan(orphan)
      }
    }
    return system
  }

  /** The blocks of the device that contain the file, or a range of its bytes. Other files may have the same ones. */
  blocksOf(target: Ino, offset = 0, length = Number.POSITIVE_INFINITY): Iterable<BlockRun> {
    const { blockBytes } = this.#metadata
    const [first, end] = [Math.floor(offset / blockBytes), Math.ceil((offset + length) / blockBytes)]
    return this.#content.blocks.runs(this.#metadata.inode(target), first, end)
  }

  /** Files without a name that are open. */
  get openOrphans(): readonly Ino[] {
    return [...this.#metadata.inodes.all()]
      .filter(({ links, openCount: opens }) => links === 0 && opens > 0)
      .map(({ number }) => number as Ino)
  }

  /**
   * Checks a file system without attaching it, even one that is too damaged to be attached. Changes nothing.
   * @throws FsError EINVAL if the device has no file system of a supported format, EIO if blocks cannot be read
   */
  static async examine(device: BlockDevice): Promise<Examination> {
    const inconsistencies: string[] = []
    const now = (): Timestamp => ({ seconds: 0, nanoseconds: 0 })
    const metadata = await readMetadata(device, now, (problem) => inconsistencies.push(problem))
    return { files: metadata.inodes.size, problems: [...inconsistencies, ...checkMetadata(metadata)] }
  }

  get readOnly(): boolean {
    return this.#metadata.device.readOnly
  }

  #attributes(inode: Inode): Attributes {
    return inode.attributes(this.#metadata.blockBytes)
  }

  // -------------------------------------------------------------- attributes

  lookup(parent: Ino, name: ByteName): Attributes {
    return this.find(parent, name) ?? throwMissing(name)
  }

  find(parent: Ino, name: ByteName): Attributes | undefined {
    const inode = this.#namespace.find(parent, name)
    return inode && this.#attributes(inode)
  }

  getattr(target: Ino): Attributes {
    return this.#attributes(this.#metadata.inode(target))
  }

  setattr(target: Ino, change: AttributeChange): Eventual<Attributes> {
    const inode = this.#metadata.inode(target)
    const apply = (): void => this.#applyChange(inode, change)
    this.#checkWritable()
    const changed =
      change.size !== undefined
        ? this.#content.resize(inode, change.size, apply)
        : this.#metadata.transact((transaction) => {
            if (inode.isFreed) throw new FsError('ENOENT', `inode ${target} was removed`)
            this.#metadata.inodes.willChange(transaction, inode)
            apply()
          })
    return andThen(changed, () => this.#attributes(inode))
  }

  #applyChange(inode: Inode, { mode, uid, gid, atime, mtime }: AttributeChange): void {
    const now = this.#metadata.now()
    if (mode !== undefined) inode.mode = (inode.mode & ~PERMISSIONS) | (mode & PERMISSIONS)
    if (uid !== undefined) inode.uid = uid
    if (gid !== undefined) inode.gid = gid
    if (atime !== undefined) inode.atime = atime === 'now' ? now : atime
    if (mtime !== undefined) inode.mtime = mtime === 'now' ? now : mtime
    inode.ctime = now
  }

  /** Checked first, so that nothing is read for a change that is refused. @throws FsError EROFS */
  #checkWritable(): void {
    if (this.readOnly) throw new FsError('EROFS', 'the file system is read-only')
  }

  // -------------------------------------------------------------- names

  create(parent: Ino, name: ByteName, mode: number, owner: Owner): Eventual<Attributes> {
    const created = this.#namespace.create(parent, name, { mode: FileType.REGULAR | (mode & PERMISSIONS), owner })
    return andThen(created, (inode) => {
      inode.openCount++
      return this.#attributes(inode)
    })
  }

  mknod(parent: Ino, name: ByteName, mode: number, owner: Owner, rdev = 0): Eventual<Attributes> {
    if (!NODE_TYPES.includes(mode & FileType.MASK))
      throw new FsError('EINVAL', `mknod cannot create a file of mode ${mode.toString(8)}`)
    const file = { mode: mode & (FileType.MASK | PERMISSIONS), owner, rdev }
    return andThen(this.#namespace.create(parent, name, file), (inode) => this.#attributes(inode))
  }

  mkdir(parent: Ino, name: ByteName, mode: number, owner: Owner): Eventual<Attributes> {
    return andThen(this.#namespace.mkdir(parent, name, mode, owner), (inode) => this.#attributes(inode))
  }

  symlink(parent: Ino, name: ByteName, target: ByteName, owner: Owner): Eventual<Attributes> {
    return andThen(this.#namespace.symlink(parent, name, target, owner), (inode) => this.#attributes(inode))
  }

  link(target: Ino, newParent: Ino, newName: ByteName): Eventual<Attributes> {
    return andThen(this.#namespace.link(target, newParent, newName), (inode) => this.#attributes(inode))
  }

  unlink(parent: Ino, name: ByteName): Eventual<void> {
    return this.#namespace.unlink(parent, name)
  }

  rmdir(parent: Ino, name: ByteName): Eventual<void> {
    return this.#namespace.rmdir(parent, name)
  }

  rename(parent: Ino, name: ByteName, newParent: Ino, newName: ByteName, mode: RenameMode = 'replace'): Eventual<void> {
    return this.#namespace.rename(parent, name, newParent, newName, mode)
  }

  readlink(target: Ino): ByteName {
    const inode = this.#metadata.inode(target)
    if (inode.target === undefined) throw new FsError('EINVAL', `inode ${target} is not a symbolic link`)
    return inode.target.name
  }

  // -------------------------------------------------------------- content

  open(target: Ino, truncate = false): Eventual<void> {
    const inode = this.#metadata.inode(target)
    if (inode.target !== undefined) throw new FsError('ELOOP', `inode ${target} is a symbolic link`)
    if (!truncate) {
      inode.openCount++
      return undefined
    }
    // Counted first, so that the file is not removed while the truncation waits.
    const closeAgain = (error: unknown): never => {
      inode.openCount--
      throw error
    }
    inode.openCount++
    try {
      this.#checkWritable()
      const truncated = this.#content.resize(inode, 0, () => undefined)
      return truncated instanceof Promise ? truncated.catch(closeAgain) : truncated
    } catch (error) {
      return closeAgain(error)
    }
  }

  release(target: Ino): Eventual<void> {
    const inode = this.#metadata.inode(target)
    if (inode.openCount === 0) throw new FsError('EINVAL', `inode ${target} is not open`)
    inode.openCount--
    if (inode.openCount === 0 && inode.links === 0) return this.#content.removal.removeOrphan(inode)
    return undefined
  }

  read(target: Ino, offset: number, into: Uint8Array): Eventual<number> {
    return this.#content.read(this.#metadata.inode(target), offset, into)
  }

  write(target: Ino, offset: number, bytes: Uint8Array, onAccepted?: () => void, isUpdate?: boolean): Eventual<number> {
    this.#checkWritable()
    return this.#content.write(this.#metadata.inode(target), offset, bytes, onAccepted, isUpdate)
  }

  copyRange(source: Ino, offset: number, target: Ino, targetOffset: number, length: number): Eventual<number> {
    this.#checkWritable()
    const [from, to] = [this.#metadata.inode(source), this.#metadata.inode(target)]
    return this.#copy.copy({ source: from, offset, target: to, at: targetOffset, length })
  }

  fallocate(target: Ino, mode: AllocateMode, offset: number, length: number): Eventual<void> {
    this.#checkWritable()
    return this.#content.allocate(this.#metadata.inode(target), mode, offset, length)
  }

  readonly fsync = (): Promise<void> => this.#metadata.sync()

  // -------------------------------------------------------------- directories and the whole file system

  readdir(target: Ino, after: number, count: number): readonly DirectoryEntry[] {
    const { inode, directory } = this.#namespace.folder(target)
    const dots: readonly DirectoryEntry[] = [
      { name: '.', ino: target, type: FileType.DIRECTORY, cookie: 1 },
      { name: '..', ino: directory.parent as Ino, type: FileType.DIRECTORY, cookie: 2 },
    ]
    const entries = inode.links === 0 ? [] : dots.slice(after, after + count)
    for (const { name, child, sequence } of directory.entriesAfter(after, count - entries.length)) {
      entries.push({ name, ino: child as Ino, type: this.#metadata.inode(child).type, cookie: sequence })
    }
    return entries
  }

  statfs(): Statistics {
    const { blockBytes, blocksPerChunk, superblock, freeSpace: space, inodes } = this.#metadata
    return {
      blockBytes,
      blocks: superblock.capacityChunks * blocksPerChunk,
      blocksFree: space.free * blocksPerChunk,
      files: INODES_MAX,
      filesFree: INODES_MAX - inodes.size,
      nameBytesMax: NAME_BYTES_MAX,
    }
  }

  /**
   * The sizes of the metadata and of each file. Their sum is the size of the data: unlike `statfs`, it does not include space that
   * is allocated behind the end of files, which costs nothing in a volume. Content that files share is counted for each of them.
   */
  *usedBytes(): Iterable<number> {
    const { blockBytes, inodes, tables } = this.#metadata
    yield tables.reduce((sum, { blocks }) => sum + blocks.length, 1) * blockBytes
    for (const inode of inodes.all()) yield inode.usedBytes(blockBytes)
  }

  /**
   * Checks all metadata, in memory and in blocks.
   * @returns one sentence for each problem
   */
  check(): string[] {
    return checkMetadata(this.#metadata)
  }
}
