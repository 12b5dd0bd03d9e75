/**
 * A folder in files that this process serves itself: it must not use its own mount, so it changes the file system directly. The kernel
 * must not cache what is in the folder (`has`).
 */
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { LogFolder } from '../../engine/interface/file-rules.ts'
import {
  DOTS,
  type FileOperations,
  type Ino,
  type Owner,
  ROOT_INO,
  WRITE_BYTES_MAX,
} from '../../filesystem/interface/file-operations.ts'

const FOLDER_MODE = 0o700
const FILE_MODE = 0o600
/** The name of a file that is not complete. */
const UNFINISHED = '.new'

export class ServedLogFolder implements LogFolder {
  readonly #files: FileOperations
  readonly #folder: Ino
  readonly #owner: Owner
  /** The folder, and the files that were created in it. The engine may have moved them. */
  readonly #inodes: Set<Ino>

  private constructor(files: FileOperations, folder: Ino, owner: Owner) {
    this.#files = files
    this.#folder = folder
    this.#owner = owner
    this.#inodes = new Set([folder, ...this.#entries().map(({ ino }) => ino)])
  }

  /** Opens the folder in the root directory. Creates it before the kernel can look for it. */
  static async open(files: FileOperations, name: string, owner: Owner): Promise<ServedLogFolder> {
    const { ino } = files.find(ROOT_INO, name) ?? (await files.mkdir(ROOT_INO, name, FOLDER_MODE, owner))
    return new ServedLogFolder(files, ino, owner)
  }

  #entries() {
    return this.#files.readdir(this.#folder, DOTS, Number.MAX_SAFE_INTEGER)
  }

  /** Whether the inode is the folder, or was created by this process. */
  has(inode: Ino): boolean {
    return this.#inodes.has(inode)
  }

  async names(): Promise<readonly string[]> {
    return this.#entries().map(({ name }) => name)
  }

  async write(name: string, content: Uint8Array): Promise<void> {
    await this.remove(UNFINISHED)
    const { ino } = await this.#files.create(this.#folder, UNFINISHED, FILE_MODE, this.#owner)
    this.#inodes.add(ino)
    try {
      for (let at = 0; at < content.length; at += WRITE_BYTES_MAX) {
        await this.#files.write(ino, at, content.subarray(at, at + WRITE_BYTES_MAX))
        // The engine's requests have their turn.
        await nextTurn()
      }
    } finally {
      await this.#files.release(ino)
    }
    const before = this.#find(name)
    await this.#files.rename(this.#folder, UNFINISHED, this.#folder, name)
    if (before !== undefined) this.#inodes.delete(before)
  }

  #find(name: string): Ino | undefined {
    return this.#entries().find((entry) => entry.name === name)?.ino
  }

  async remove(name: string): Promise<void> {
    const found = this.#find(name)
    if (found === undefined) return
    await this.#files.unlink(this.#folder, name)
    this.#inodes.delete(found)
  }
}
