/**
 * Exports to a folder. Each table is written in a hidden folder, which is renamed when it is complete. The folder
 * may belong to another user, who can change it during the export, so no link in any path is followed.
 */

import { type FileHandle, open, rm, statfs, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { Readable } from 'node:stream'
import { StoreError, type StoreErrorCode } from '../backup/stores/store-error.ts'
import {
  type ConfinedPath,
  fromRoot,
  makeFolders,
  moveEntry,
  removeEntry,
  syncFolder,
  withFolder,
} from '../system/files/confined-files.ts'
import { createOwned } from '../system/files/owned-files.ts'
import { sizeText } from '../system/text/size-text.ts'
import { messageOf } from '../system/user-error.ts'
import type { ExportTarget } from './export-target.ts'
import { UNFINISHED } from './layout.ts'

const WORK = '.work'

const CODES: Readonly<Record<string, StoreErrorCode>> = {
  EACCES: 'Forbidden',
  EPERM: 'Forbidden',
  EROFS: 'Forbidden',
  // A link, or a file in place of a folder.
  ENOTDIR: 'Forbidden',
  ENOSPC: 'Full',
  EDQUOT: 'Full',
}

/** The umask applies. */
const FILE_MODE = 0o666

export class FolderTarget implements ExportTarget {
  readonly #root: string
  readonly #freeBytesMin: number
  #workFolder: FileHandle | undefined

  /** @param root the folder of the export @param freeBytesMin what must remain free on its disk */
  constructor(root: string, freeBytesMin: number) {
    this.#root = root
    this.#freeBytesMin = freeBytesMin
  }

  async #run<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work()
    } catch (error) {
      if (error instanceof StoreError) throw error
      const code = CODES[(error as NodeJS.ErrnoException).code ?? ''] ?? 'Unavailable'
      throw new StoreError(code, `${this.#root}: ${messageOf(error)}`, { cause: error })
    }
  }

  #path(...paths: readonly string[]): ConfinedPath {
    return fromRoot(join(this.#root, ...paths))
  }

  /**
   * Creates a folder on the disk of the export for programs that follow links, which only this user can enter.
   * @returns a path that leads there while this object exists; undefined if the file system does not keep owner and mode
   */
  openWorkFolder(): Promise<string | undefined> {
    return this.#run(async () => {
      const path = this.#path(UNFINISHED, WORK)
      await makeFolders(this.#path(UNFINISHED))
      await removeEntry(path)
      this.#workFolder = await withFolder(path, (folder) => open(folder), 0o700)
      const { uid, mode } = await this.#workFolder.stat()
      const isPrivate = uid === process.getuid?.() && (mode & 0o077) === 0
      // Not `/proc/self`, as child processes use the path too.
      return isPrivate ? `/proc/${process.pid}/fd/${this.#workFolder.fd}` : undefined
    })
  }

  /** Stores a file durably among the unfinished ones. */
  async #write(path: string, content: string | Readable): Promise<void> {
    await makeFolders(this.#path(UNFINISHED, dirname(path)))
    await using file = await createOwned(this.#path(UNFINISHED, path), undefined, FILE_MODE)
    await writeFile(file, content)
    await file.sync()
  }

  clear(folder: string): Promise<void> {
    return this.#run(async () => {
      await removeEntry(this.#path(UNFINISHED, folder))
      await removeEntry(this.#path(folder))
    })
  }

  add(folder: string, name: string, localFile: string): Promise<void> {
    return this.#run(async () => {
      await this.#checkSpace()
      await using local = await open(localFile)
      await this.#write(join(folder, name), local.createReadStream({ autoClose: false, highWaterMark: 1 << 20 }))
      await rm(localFile)
    })
  }

  async #checkSpace(): Promise<void> {
    const { bavail, bsize } = await withFolder(this.#path(), (folder) => statfs(folder))
    if (bavail * bsize < this.#freeBytesMin)
      throw new StoreError(
        'Full',
        `${this.#root}: its disk has less than ${sizeText(this.#freeBytesMin)} free, which databases may need`,
      )
  }

  publish(folder: string, markers: readonly string[]): Promise<void> {
    return this.#run(async () => {
      for (const marker of markers) {
        await this.#write(join(folder, marker), '')
        await syncFolder(this.#path(UNFINISHED, folder, dirname(marker)))
      }
      await this.#reveal(folder)
    })
  }

  async #reveal(path: string): Promise<void> {
    await makeFolders(this.#path(dirname(path)))
    await moveEntry(this.#path(UNFINISHED, path), this.#path(path))
    await syncFolder(this.#path(dirname(path)))
  }

  describe(name: string, content: string): Promise<void> {
    return this.#run(async () => {
      await this.#write(name, content)
      await this.#reveal(name)
    })
  }

  cleanUp(): Promise<void> {
    return this.#run(() => removeEntry(this.#path(UNFINISHED)))
  }
}
