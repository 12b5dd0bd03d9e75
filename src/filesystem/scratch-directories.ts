/**
 * Scratch directories: their content, such as temporary files and statistics of an engine, is not worth logging. They are
 * ordinary directories of the *main* file system, but their content is in a second, *scratch* file system on a local device.
 * With an empty device they are empty; with a device that was used before they have the same content again.
 *
 * A directory becomes a scratch directory by its path, when the file system is attached or the directory is created. Older
 * content in the main file system is hidden. Files cannot be linked or moved into or out of a scratch directory, and scratch
 * directories cannot be renamed (EXDEV).
 */

import { copyContent } from './copy-content.ts'
import { FileSystem } from './file-system.ts'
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
  ino,
  type Owner,
  type RenameMode,
  ROOT_INO,
  type Statistics,
  type Timestamp,
} from './interface/file-operations.ts'
import { FsError, throwMissing } from './interface/fs-error.ts'

/** Added to the inode numbers of the scratch file system; those of the main file system are below 2^32. */
const SCRATCH_INO = 2 ** 40

export interface ScratchOptions {
  now(): Timestamp
  /** Zeros, or the device of earlier scratch directories. */
  readonly device: BlockDevice
  /** Paths from the root, separated by `/`. */
  readonly directories: readonly ByteName[]
  /** Open inodes, as for `FileSystem.attach`; only those in scratch directories are used here. */
  readonly stillOpen?: readonly Ino[]
}

/** An inode number within one of the two file systems. */
interface Location {
  readonly system: FileSystem
  readonly ino: Ino
}

export class ScratchDirectories implements FileOperations {
  /** The `fsync` of the main file system: the content of scratch directories is never durable. */
  readonly fsync: FileOperations['fsync']
  readonly #main: FileSystem
  readonly #scratch: FileSystem
  readonly #paths: readonly (readonly ByteName[])[]
  /** The directory in the other file system that has the content of a scratch directory, by its inode in the main one. */
  readonly #inner = new Map<Ino, Ino>()
  /** The reverse of `#inner`. */
  readonly #outer = new Map<Ino, Ino>()

  private constructor(main: FileSystem, scratch: FileSystem, paths: readonly (readonly ByteName[])[]) {
    this.fsync = main.fsync
    this.#main = main
    this.#scratch = scratch
    this.#paths = paths
  }

  /** Adds scratch directories to a file system that was just attached. */
  static async attach(main: FileSystem, options: ScratchOptions): Promise<ScratchDirectories> {
    const { now, device, directories, stillOpen = [] } = options
    await formatIfEmpty(device, now)
    const inScratch = stillOpen.filter((each) => each >= SCRATCH_INO).map((each) => ino(each - SCRATCH_INO))
    const scratch = await FileSystem.attach(device, { now, stillOpen: inScratch })
    const paths = directories.map((path) => path.split('/').filter((name) => name !== ''))
    const attached = new ScratchDirectories(main, scratch, paths)
    for (const path of paths) {
      const found = attached.#resolve(path)
      if (found !== undefined && (found.mode & FileType.MASK) === FileType.DIRECTORY)
        await attached.#addScratchDirectory(found.ino)
    }
    return attached
  }

  get readOnly(): boolean {
    return this.#main.readOnly
  }

  /** Files without a name that are open: `stillOpen` for the next server. */
  get openOrphans(): readonly Ino[] {
    return [...this.#main.openOrphans, ...this.#scratch.openOrphans.map((each) => ino(each + SCRATCH_INO))]
  }

  // -------------------------------------------------------------- mapping of inodes

  #resolve(path: readonly ByteName[]): Attributes | undefined {
    try {
      return path.reduce((at, name) => this.#main.lookup(at.ino, name), this.#main.getattr(ROOT_INO))
    } catch (error) {
      if (error instanceof FsError) return undefined
      throw error
    }
  }

  #addScratchDirectory(directory: Ino): Eventual<void> {
    const name = String(directory)
    const inner = this.#scratch.find(ROOT_INO, name) ?? this.#scratch.mkdir(ROOT_INO, name, 0o700, { uid: 0, gid: 0 })
    return andThen(inner, (attributes) => {
      this.#inner.set(directory, attributes.ino)
      this.#outer.set(attributes.ino, directory)
    })
  }

  #isScratchPath(parent: Ino, name: ByteName): boolean {
    return this.#paths.some((path) => path.at(-1) === name && this.#resolve(path.slice(0, -1))?.ino === parent)
  }

  /** Where an inode is. */
  #locate(target: Ino): Location {
    if (target >= SCRATCH_INO) return { system: this.#scratch, ino: ino(target - SCRATCH_INO) }
    return { system: this.#main, ino: target }
  }

  /** Where the entries of a directory are. */
  #locateEntries(directory: Ino): Location {
    const inner = this.#inner.get(directory)
    return inner === undefined ? this.#locate(directory) : { system: this.#scratch, ino: inner }
  }

  #toOuter(system: FileSystem, attributes: Attributes): Attributes {
    if (system === this.#main) return attributes
    const outer = this.#outer.get(attributes.ino)
    if (outer !== undefined) return this.#main.getattr(outer)
    return { ...attributes, ino: ino(attributes.ino + SCRATCH_INO) }
  }

  // -------------------------------------------------------------- attributes

  lookup(parent: Ino, name: ByteName): Attributes {
    return this.find(parent, name) ?? throwMissing(name)
  }

  find(parent: Ino, name: ByteName): Attributes | undefined {
    if (this.#inner.has(parent) && (name === '.' || name === '..')) return this.#main.lookup(parent, name)
    const { system, ino: at } = this.#locateEntries(parent)
    const found = system.find(at, name)
    return found && this.#toOuter(system, found)
  }

  getattr(target: Ino): Attributes {
    const { system, ino: at } = this.#locate(target)
    return this.#toOuter(system, system.getattr(at))
  }

  setattr(target: Ino, change: AttributeChange): Eventual<Attributes> {
    const { system, ino: at } = this.#locate(target)
    return andThen(system.setattr(at, change), (attributes) => this.#toOuter(system, attributes))
  }

  // -------------------------------------------------------------- names

  #create(parent: Ino, make: (system: FileSystem, at: Ino) => Eventual<Attributes>): Eventual<Attributes> {
    const { system, ino: at } = this.#locateEntries(parent)
    return andThen(make(system, at), (attributes) => this.#toOuter(system, attributes))
  }

  create(parent: Ino, name: ByteName, mode: number, owner: Owner): Eventual<Attributes> {
    return this.#create(parent, (system, at) => system.create(at, name, mode, owner))
  }

  mknod(parent: Ino, name: ByteName, mode: number, owner: Owner, rdev = 0): Eventual<Attributes> {
    return this.#create(parent, (system, at) => system.mknod(at, name, mode, owner, rdev))
  }

  mkdir(parent: Ino, name: ByteName, mode: number, owner: Owner): Eventual<Attributes> {
    const made = this.#create(parent, (system, at) => system.mkdir(at, name, mode, owner))
    return andThen(made, (attributes) => {
      if (attributes.ino >= SCRATCH_INO || !this.#isScratchPath(parent, name)) return attributes
      return andThen(this.#addScratchDirectory(attributes.ino), () => attributes)
    })
  }

  symlink(parent: Ino, name: ByteName, target: ByteName, owner: Owner): Eventual<Attributes> {
    return this.#create(parent, (system, at) => system.symlink(at, name, target, owner))
  }

  link(target: Ino, newParent: Ino, newName: ByteName): Eventual<Attributes> {
    const file = this.#locate(target)
    return this.#create(newParent, (system, at) => {
      if (system !== file.system)
        throw new FsError('EXDEV', 'files cannot be linked into or out of a scratch directory')
      return system.link(file.ino, at, newName)
    })
  }

  unlink(parent: Ino, name: ByteName): Eventual<void> {
    const { system, ino: at } = this.#locateEntries(parent)
    return system.unlink(at, name)
  }

  rmdir(parent: Ino, name: ByteName): Eventual<void> {
    const { system, ino: at } = this.#locateEntries(parent)
    const target = system === this.#main ? this.#main.lookup(at, name).ino : undefined
    const inner = target === undefined ? undefined : this.#inner.get(target)
    if (target === undefined || inner === undefined) return system.rmdir(at, name)
    if (this.#scratch.readdir(inner, 2, 1).length > 0) throw new FsError('ENOTEMPTY', `${name} is not empty`)
    return andThen(system.rmdir(at, name), () => {
      this.#inner.delete(target)
      this.#outer.delete(inner)
      return this.#scratch.rmdir(ROOT_INO, String(target))
    })
  }

  rename(parent: Ino, name: ByteName, newParent: Ino, newName: ByteName, mode: RenameMode = 'replace'): Eventual<void> {
    const from = this.#locateEntries(parent)
    const to = this.#locateEntries(newParent)
    if (from.system !== to.system)
      throw new FsError('EXDEV', 'files cannot be moved into or out of a scratch directory')
    if (from.system === this.#main) {
      const isFixed = (at: Ino, which: ByteName): boolean => {
        const found = this.#main.find(at, which)
        return this.#isScratchPath(at, which) || (found !== undefined && this.#inner.has(found.ino))
      }
      if (isFixed(from.ino, name) || isFixed(to.ino, newName))
        throw new FsError('EXDEV', 'scratch directories cannot be renamed')
    }
    return from.system.rename(from.ino, name, to.ino, newName, mode)
  }

  readlink(target: Ino): ByteName {
    const { system, ino: at } = this.#locate(target)
    return system.readlink(at)
  }

  // -------------------------------------------------------------- content

  open(target: Ino, truncate = false): Eventual<void> {
    const { system, ino: at } = this.#locate(target)
    return system.open(at, truncate)
  }

  release(target: Ino): Eventual<void> {
    const { system, ino: at } = this.#locate(target)
    return system.release(at)
  }

  read(target: Ino, offset: number, into: Uint8Array): Eventual<number> {
    const { system, ino: at } = this.#locate(target)
    return system.read(at, offset, into)
  }

  write(target: Ino, offset: number, bytes: Uint8Array, onAccepted?: () => void, isUpdate?: boolean): Eventual<number> {
    const { system, ino: at } = this.#locate(target)
    return system.write(at, offset, bytes, onAccepted, isUpdate)
  }

  copyRange(source: Ino, offset: number, target: Ino, targetOffset: number, length: number): Eventual<number> {
    const [from, to] = [this.#locate(source), this.#locate(target)]
    if (from.system === to.system) return to.system.copyRange(from.ino, offset, to.ino, targetOffset, length)
    return copyContent(from.system, to.system, { source: from.ino, offset, target: to.ino, targetOffset, length })
  }

  fallocate(target: Ino, mode: AllocateMode, offset: number, length: number): Eventual<void> {
    const { system, ino: at } = this.#locate(target)
    return system.fallocate(at, mode, offset, length)
  }

  // -------------------------------------------------------------- directories and the whole file system

  readdir(target: Ino, after: number, count: number): readonly DirectoryEntry[] {
    const { system, ino: at } = this.#locateEntries(target)
    const entries = system.readdir(at, after, count)
    if (system === this.#main) return entries
    return entries.map((entry) => ({ ...entry, ino: this.#entryIno(target, entry) }))
  }

  #entryIno(directory: Ino, { name, ino: inner }: DirectoryEntry): Ino {
    if (this.#inner.has(directory) && name === '..') return this.#main.lookup(directory, '..').ino
    return this.#outer.get(inner) ?? ino(inner + SCRATCH_INO)
  }

  statfs(): Statistics {
    return this.#main.statfs()
  }
}

async function formatIfEmpty(device: BlockDevice, now: () => Timestamp): Promise<void> {
  try {
    await FileSystem.format(device, { now })
  } catch (error) {
    if (!(error instanceof FsError) || error.code !== 'EEXIST') throw error
  }
}
