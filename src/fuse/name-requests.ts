/** Requests that create, rename and remove names. */
import { constants } from 'node:os'
import { andThen, type Eventual } from '../filesystem/interface/eventual.ts'
import {
  type Attributes,
  type ByteName,
  type FileOperations,
  FileType,
  type Ino,
  type Owner,
  type RenameMode,
} from '../filesystem/interface/file-operations.ts'
import type { FileOwners } from './file-owners.ts'
import type { InheritedFiles } from './inherited-files.ts'
import { S_ISGID, UNIQUE_RESEND_HIGH } from './kernel-abi.ts'
import type { Request } from './request.ts'
import { RequestRefused, renameMode } from './request-values.ts'
import { repeatCreation, repeatRemoval, repeatRename } from './resent-requests.ts'

/** The offsets of names in the bodies of requests. */
const NAME_AT = { mknod: 16, mkdir: 8, create: 16, link: 8, rename: 8, rename2: 16 } as const

const typeOf = (mode: number): number => mode & FileType.MASK

const isResent = (request: Request): boolean => request.uniqueHigh >= UNIQUE_RESEND_HIGH

export class NameRequests {
  readonly #files: FileOperations
  /** undefined for the first server of a mount. */
  readonly #inherited: InheritedFiles | undefined
  readonly #owners: FileOwners

  constructor(files: FileOperations, inherited: InheritedFiles | undefined, owners: FileOwners) {
    this.#files = files
    this.#owners = owners
    this.#inherited = inherited
  }

  /** New files in a set-group-ID directory get its group, and new directories also the bit. */
  #owner(parent: Ino, { uid, gid }: Request): Owner & { readonly inheritsGroup: boolean } {
    const directory = this.#files.getattr(parent)
    const inheritsGroup = (directory.mode & S_ISGID) !== 0
    const { uid: users, gid: groups } = this.#owners
    return { uid: users.toStored(uid), gid: inheritsGroup ? directory.gid : groups.toStored(gid), inheritsGroup }
  }

  #make(
    request: Request,
    name: ByteName,
    isExpected: (found: Attributes) => boolean,
    make: () => Eventual<Attributes>,
  ): Eventual<Attributes> {
    return isResent(request) ? repeatCreation(this.#files, make, request.node, name, isExpected) : make()
  }

  /** Creates and opens a file. */
  create(request: Request): Eventual<Attributes> {
    const { node, createMode } = request
    const name = request.name(NAME_AT.create)
    const owner = this.#owner(node, request)
    if (!isResent(request)) return this.#files.create(node, name, createMode & 0o7777, owner)
    // A file that an earlier server created is not open in this one.
    let isCreated = false
    const created = this.#make(
      request,
      name,
      ({ mode }) => typeOf(mode) === FileType.REGULAR,
      () =>
        andThen(this.#files.create(node, name, createMode & 0o7777, owner), (attributes) => {
          isCreated = true
          return attributes
        }),
    )
    return andThen(created, (attributes) =>
      isCreated ? attributes : andThen(this.#files.open(attributes.ino), () => attributes),
    )
  }

  mknod(request: Request): Eventual<Attributes> {
    const { node, mode, device } = request
    const name = request.name(NAME_AT.mknod)
    const owner = this.#owner(node, request)
    return this.#make(
      request,
      name,
      (found) => typeOf(found.mode) === typeOf(mode) && found.rdev === device,
      () => this.#files.mknod(node, name, mode, owner, device),
    )
  }

  mkdir(request: Request): Eventual<Attributes> {
    const { node, mode } = request
    const name = request.name(NAME_AT.mkdir)
    const owner = this.#owner(node, request)
    return this.#make(
      request,
      name,
      (found) => typeOf(found.mode) === FileType.DIRECTORY,
      () => this.#files.mkdir(node, name, (mode & 0o7777) | (owner.inheritsGroup ? S_ISGID : 0), owner),
    )
  }

  symlink(request: Request): Eventual<Attributes> {
    const { node } = request
    const [name, target] = request.names(0)
    const owner = this.#owner(node, request)
    return this.#make(
      request,
      name,
      (found) => typeOf(found.mode) === FileType.SYMLINK && this.#files.readlink(found.ino) === target,
      () => this.#files.symlink(node, name, target, owner),
    )
  }

  link(request: Request): Eventual<Attributes> {
    const { node, linkedNode } = request
    const name = request.name(NAME_AT.link)
    return this.#make(
      request,
      name,
      (found) => found.ino === linkedNode,
      () => this.#files.link(linkedNode, node, name),
    )
  }

  unlink(request: Request): Eventual<void> {
    const { node } = request
    const name = request.name(0)
    return this.#remove(request, name, () => this.#files.unlink(node, name))
  }

  rmdir(request: Request): Eventual<void> {
    const { node } = request
    const name = request.name(0)
    return this.#remove(request, name, () => this.#files.rmdir(node, name))
  }

  #remove(request: Request, name: ByteName, remove: () => Eventual<void>): Eventual<void> {
    if (this.#inherited === undefined) return remove()
    const isRepeated = isResent(request)
    return andThen(this.#inherited.pinBeforeRemoval(request.node, name), () =>
      isRepeated ? repeatRemoval(remove) : remove(),
    )
  }

  rename(request: Request): Eventual<void> {
    return this.#rename(request, 'replace', NAME_AT.rename)
  }

  rename2(request: Request): Eventual<void> {
    return this.#rename(request, renameMode(request.renameFlags), NAME_AT.rename2)
  }

  #rename(request: Request, mode: RenameMode, namesAt: number): Eventual<void> {
    const { node, newParent } = request
    const [name, newName] = request.names(namesAt)
    const rename = () => this.#files.rename(node, name, newParent, newName, mode)
    if (this.#inherited === undefined) return rename()
    const isRepeated = isResent(request)
    // The names do not show whether the two files were exchanged before.
    if (isRepeated && mode === 'exchange')
      throw new RequestRefused(constants.errno.EIO, 'an exchange cannot be repeated: it may have been carried out')
    const pinned = mode === 'replace' ? this.#inherited.pinBeforeRemoval(newParent, newName) : undefined
    return andThen(pinned, () => (isRepeated ? repeatRename(this.#files, rename, newParent, newName) : rename()))
  }
}
