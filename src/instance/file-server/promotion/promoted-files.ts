/** The volume's files under the node numbers that the kernel has learned from a reader, which was promoted in place. */
import { copyContent } from '../../../filesystem/copy-content.ts'
import { andThen, type Eventual } from '../../../filesystem/interface/eventual.ts'
import type {
  AllocateMode,
  AttributeChange,
  Attributes,
  ByteName,
  DirectoryEntry,
  FileOperations,
  Ino,
  Owner,
  RenameMode,
  Statistics,
} from '../../../filesystem/interface/file-operations.ts'
import { FILE_BYTES_MAX } from '../../../filesystem/interface/file-operations.ts'
import { throwMissing } from '../../../filesystem/interface/fs-error.ts'
import type { FirstCheckpoint } from './first-checkpoint.ts'
import type { NodeMap } from './node-map.ts'

export class PromotedFiles implements FileOperations {
  readonly readOnly = false
  readonly fsync: FileOperations['fsync']
  /** Set from the switch of the mount to the end of that checkpoint. */
  firstCheckpoint: FirstCheckpoint | undefined
  readonly #volume: FileOperations
  readonly #nodes: NodeMap

  constructor(volume: FileOperations, nodes: NodeMap) {
    this.fsync = volume.fsync
    this.#volume = volume
    this.#nodes = nodes
  }

  #inode(node: Ino): Ino {
    return this.#nodes.inodeOf(node) ?? throwMissing(`the reader's inode ${node}`)
  }

  #changedInode(node: Ino): Ino {
    const inode = this.#inode(node)
    this.firstCheckpoint?.checkChange(inode)
    return inode
  }

  #show(attributes: Attributes): Attributes {
    const shown = this.#nodes.show(attributes)
    if (!this.firstCheckpoint?.isDeferred(shown.ino)) return shown
    const { size, blocks } = this.firstCheckpoint.reader.getattr(shown.ino)
    return { ...shown, size, blocks }
  }

  #made(made: Eventual<Attributes>): Eventual<Attributes> {
    return andThen(made, (attributes) => this.#show(attributes))
  }

  /** @param from the first offset that may change */
  #changeContent<T>(node: Ino, from: number, change: (files: FileOperations, file: Ino) => Eventual<T>): Eventual<T> {
    if (this.firstCheckpoint?.isDeferred(node)) return this.firstCheckpoint.use(node, change)
    return andThen(this.firstCheckpoint?.pagesOf(node)?.storeAll(from), () =>
      change(this.#volume, this.#changedInode(node)),
    )
  }

  // -------------------------------------------------------------- attributes and names

  lookup(parent: Ino, name: ByteName): Attributes {
    return this.find(parent, name) ?? throwMissing(name)
  }

  find(parent: Ino, name: ByteName): Attributes | undefined {
    const found = this.#volume.find(this.#inode(parent), name)
    return found && this.#show(found)
  }

  getattr(target: Ino): Attributes {
    const reader = this.#nodes.inodeOf(target) === undefined ? this.firstCheckpoint?.reader : undefined
    return reader?.getattr(target) ?? this.#show(this.#volume.getattr(this.#inode(target)))
  }

  setattr(target: Ino, change: AttributeChange): Eventual<Attributes> {
    const changed = this.#changeContent(target, change.size ?? FILE_BYTES_MAX, (files, file) =>
      files.setattr(file, change),
    )
    return andThen(changed, () => this.getattr(target))
  }

  create(parent: Ino, name: ByteName, mode: number, owner: Owner): Eventual<Attributes> {
    return this.#made(this.#volume.create(this.#inode(parent), name, mode, owner))
  }

  mknod(parent: Ino, name: ByteName, mode: number, owner: Owner, rdev?: number): Eventual<Attributes> {
    return this.#made(this.#volume.mknod(this.#inode(parent), name, mode, owner, rdev))
  }

  mkdir(parent: Ino, name: ByteName, mode: number, owner: Owner): Eventual<Attributes> {
    return this.#made(this.#volume.mkdir(this.#inode(parent), name, mode, owner))
  }

  symlink(parent: Ino, name: ByteName, target: ByteName, owner: Owner): Eventual<Attributes> {
    return this.#made(this.#volume.symlink(this.#inode(parent), name, target, owner))
  }

  link(target: Ino, newParent: Ino, newName: ByteName): Eventual<Attributes> {
    return this.#made(this.#volume.link(this.#inode(target), this.#inode(newParent), newName))
  }

  /** @returns the volume's inode of the folder */
  #beforeRemoval(parent: Ino, name: ByteName): Ino {
    const folder = this.#inode(parent)
    this.firstCheckpoint?.checkChange(this.#volume.find(folder, name)?.ino)
    return folder
  }

  unlink(parent: Ino, name: ByteName): Eventual<void> {
    return this.#volume.unlink(this.#beforeRemoval(parent, name), name)
  }

  rmdir(parent: Ino, name: ByteName): Eventual<void> {
    return this.#volume.rmdir(this.#inode(parent), name)
  }

  rename(parent: Ino, name: ByteName, newParent: Ino, newName: ByteName, mode?: RenameMode): Eventual<void> {
    const [from, to] = [this.#beforeRemoval(parent, name), this.#beforeRemoval(newParent, newName)]
    return this.#volume.rename(from, name, to, newName, mode)
  }

  readlink(target: Ino): ByteName {
    const reader = this.#nodes.inodeOf(target) === undefined ? this.firstCheckpoint?.reader : undefined
    return reader?.readlink(target) ?? this.#volume.readlink(this.#inode(target))
  }

  readdir(target: Ino, after: number, count: number): readonly DirectoryEntry[] {
    const entries = this.#volume.readdir(this.#inode(target), after, count)
    return entries.map((entry) => ({ ...entry, ino: this.#nodes.nodeOf(entry.ino) }))
  }

  statfs(): Statistics {
    return this.#volume.statfs()
  }

  // -------------------------------------------------------------- content

  open(target: Ino, truncate = false): Eventual<void> {
    const truncated = truncate ? this.setattr(target, { size: 0 }) : undefined
    return andThen(truncated, () => this.#volume.open(this.#inode(target)))
  }

  release(target: Ino): Eventual<void> {
    return this.#volume.release(this.#inode(target))
  }

  /** Hot path. */
  read(target: Ino, offset: number, into: Uint8Array): Eventual<number> {
    if (this.firstCheckpoint?.isDeferred(target))
      return this.firstCheckpoint.use(target, (files, file) => files.read(file, offset, into))
    const stored = this.firstCheckpoint?.pagesOf(target)?.store(offset, into.length)
    return andThen(stored, () => this.#volume.read(this.#inode(target), offset, into))
  }

  /** Hot path. */
  write(target: Ino, offset: number, bytes: Uint8Array, onAccepted?: () => void, isUpdate?: boolean): Eventual<number> {
    if (this.firstCheckpoint?.isDeferred(target)) return this.firstCheckpoint.write(target, offset, bytes)
    const pages = this.firstCheckpoint?.pagesOf(target)
    if (pages === undefined) return this.#volume.write(this.#changedInode(target), offset, bytes, onAccepted, isUpdate)
    // A write that fails leaves its page deferred, so it must not have been acknowledged.
    return pages.write(offset, bytes.length, () =>
      this.#volume.write(this.#changedInode(target), offset, bytes, undefined, isUpdate),
    )
  }

  copyRange(source: Ino, offset: number, target: Ino, targetOffset: number, length: number): Eventual<number> {
    if (this.firstCheckpoint !== undefined)
      return copyContent(this, this, { source, offset, target, targetOffset, length })
    return this.#volume.copyRange(this.#inode(source), offset, this.#inode(target), targetOffset, length)
  }

  fallocate(target: Ino, mode: AllocateMode, offset: number, length: number): Eventual<void> {
    return this.#changeContent(target, offset, (files, file) => files.fallocate(file, mode, offset, length))
  }
}
