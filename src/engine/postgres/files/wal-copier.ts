/**
 * Copies WAL files out of the volume for a reader whose writer does not send them: because the writer is gone, or no longer
 * has what the reader needs. The volume has the WAL of every commit that was acknowledged.
 *
 * Each file is copied once, except the last one, which is copied again whenever the volume has changed.
 */
import type { DataFile, DataFiles, LogCopier, LogFolder } from '../../interface/file-rules.ts'
import { WAL_FOLDER } from './data-directory-names.ts'
import { walFileOf } from './wal-position.ts'

const HISTORY = /^[0-9A-F]{8}\.history$/
const READ_BYTES = 1 << 20

/** Where a reader finds the copies, in `EnginePaths.temporary`. */
export const WAL_COPIES = 'wal'

async function contentOf(file: DataFile): Promise<Buffer> {
  const content = Buffer.alloc(file.bytes)
  for (let at = 0; at < content.length; ) {
    const count = await file.read(at, content.subarray(at, at + READ_BYTES))
    if (count === 0) return content.subarray(0, at)
    at += count
  }
  return content
}

export class WalCopier implements LogCopier {
  readonly #folder: LogFolder
  /** Names of copies that need not be made again. */
  readonly #complete = new Set<string>()

  constructor(folder: LogFolder) {
    this.#folder = folder
  }

  async copy(files: DataFiles, from: string): Promise<string | undefined> {
    const names = files.names(WAL_FOLDER) ?? []
    const walFiles = names.flatMap((name) => walFileOf(name) ?? []).sort()
    const newest = walFiles.at(-1) ?? ''
    await this.#removeBefore(from)
    for (const name of names) {
      const walFile = walFileOf(name)
      const isWanted = walFile === undefined ? HISTORY.test(name) : walFile >= from
      const file = isWanted && !this.#complete.has(name) ? files.file(`${WAL_FOLDER}/${name}`) : undefined
      if (file === undefined) continue
      // PostgreSQL may be reading an earlier copy of the last one.
      await this.#folder.write(name, await contentOf(file))
      // Only the last file grows.
      if (walFile === undefined || walFile < newest) this.#complete.add(name)
    }
    return walFiles[0]
  }

  /** Removes what has been replayed. */
  async #removeBefore(from: string): Promise<void> {
    for (const name of await this.#folder.names()) {
      const walFile = walFileOf(name)
      if (walFile === undefined || walFile >= from) continue
      this.#complete.delete(name)
      await this.#folder.remove(name)
    }
  }

  async clear(): Promise<void> {
    this.#complete.clear()
    for (const name of await this.#folder.names()) await this.#folder.remove(name)
  }
}
