/**
 * Keeps files that may have been opened under an earlier server. The new server does not know which files are open, and its
 * file system counts only its own opens.
 *
 * So before the last name of a file is removed, the file is *pinned*: opened once more. The pin is released when the kernel
 * forgets the inode, which it does when the inode has no name, handle or mapping left. Files that had lost their names under
 * the earlier server are pinned from the start. A handle is the generation of the server that opened the file, which
 * distinguishes releases of earlier handles.
 */

import { andThen, type Eventual } from '../filesystem/interface/eventual.ts'
import {
  type Attributes,
  type ByteName,
  type FileOperations,
  FileType,
  type Ino,
} from '../filesystem/interface/file-operations.ts'

export class InheritedFiles {
  readonly #files: FileOperations
  readonly #pinned: Set<Ino>

  /** @param pinned files without a name, each of which was opened once */
  constructor(files: FileOperations, pinned: Iterable<Ino>) {
    this.#files = files
    this.#pinned = new Set(pinned)
  }

  /** Keeps an inherited file alive. Call it before a name is removed or replaced by another file. */
  pinBeforeRemoval(parent: Ino, name: ByteName): Eventual<void> {
    const found = this.#find(parent, name)
    if (found === undefined || this.#pinned.has(found.ino)) return
    // The server does not open the others: devices and pipes are opened in the kernel, links not at all.
    const type = found.mode & FileType.MASK
    if (type !== FileType.REGULAR && type !== FileType.DIRECTORY) return
    if (found.links > (type === FileType.DIRECTORY ? 2 : 1)) return
    return andThen(this.#files.open(found.ino), () => {
      this.#pinned.add(found.ino)
    })
  }

  #find(parent: Ino, name: ByteName): Attributes | undefined {
    try {
      return this.#files.lookup(parent, name)
    } catch {
      // The operation itself reports the error.
      return undefined
    }
  }

  /** Releases an inode that the kernel has forgotten. */
  forget(file: Ino): Eventual<void> {
    if (!this.#pinned.delete(file)) return
    // A file that has a name again, or whose removal failed, is only closed.
    return this.#files.release(file)
  }
}
