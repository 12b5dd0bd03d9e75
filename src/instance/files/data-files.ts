/** Reads files of the data directory from the volume, for the rules of its engine. */
import { posix } from 'node:path'
import type { DataFile, DataFiles } from '../../engine/interface/file-rules.ts'
import { type FileOperations, FileType, type Ino, ROOT_INO } from '../../filesystem/interface/file-operations.ts'
import { FsError } from '../../filesystem/interface/fs-error.ts'
import { DATA_FOLDER } from '../resources/instance-folder.ts'

export class VolumeDataFiles implements DataFiles {
  readonly #files: FileOperations

  constructor(files: FileOperations) {
    this.#files = files
  }

  /** Does not follow links. */
  #find(path: string): { readonly ino: Ino; readonly type: number } | undefined {
    try {
      let found = this.#files.getattr(ROOT_INO)
      for (const name of posix.join(DATA_FOLDER, path).split('/')) found = this.#files.lookup(found.ino, name)
      return { ino: found.ino, type: found.mode & FileType.MASK }
    } catch (error) {
      if (error instanceof FsError && (error.code === 'ENOENT' || error.code === 'ENOTDIR')) return undefined
      throw error
    }
  }

  file(path: string): DataFile | undefined {
    const found = this.#find(path)
    if (found?.type !== FileType.REGULAR) return undefined
    return {
      bytes: this.#files.getattr(found.ino).size,
      read: (offset, into) => this.#files.read(found.ino, offset, into),
    }
  }

  names(folder: string): readonly string[] | undefined {
    const found = this.#find(folder)
    if (found?.type !== FileType.DIRECTORY) return undefined
    return this.#files.readdir(found.ino, 0, Number.MAX_SAFE_INTEGER).map(({ name }) => name)
  }
}
