/** A backup store in a folder: on another disk, or on a network file system with hard links. */
import { randomBytes } from 'node:crypto'
import type { Stats } from 'node:fs'
import { link, mkdir, open, readdir, readFile, rename, rm, stat, statfs } from 'node:fs/promises'
import { dirname, join, relative } from 'node:path'
import { sizeText } from '../../system/text/size-text.ts'
import { messageOf } from '../../system/user-error.ts'
import type { ObjectStore } from './object-store.ts'
import { emptyStoreError, StoreError, type StoreErrorCode } from './store-error.ts'

const CODES: Readonly<Record<string, StoreErrorCode>> = {
  EACCES: 'Forbidden',
  EPERM: 'Forbidden',
  EROFS: 'Forbidden',
  ENOSPC: 'Full',
  EDQUOT: 'Full',
}

const codeOf = (error: unknown): string | undefined => (error as NodeJS.ErrnoException).code

/** @returns undefined when the file does not exist. Other errors say nothing about that, and are thrown */
const unlessMissing = <T>(work: Promise<T>): Promise<T | undefined> =>
  work.catch((error: unknown) => {
    if (codeOf(error) !== 'ENOENT') throw error
    return undefined
  })

async function syncFolder(path: string): Promise<void> {
  const folder = await open(path, 'r')
  try {
    await folder.sync()
  } finally {
    await folder.close()
  }
}

export interface FolderStoreOptions {
  /** Objects are not created when less than this would remain free. */
  readonly freeBytesMin?: number
  /** Whether the folder itself is created. A folder that a user has chosen may be the mount point of a disk that is missing. */
  readonly isCreated?: boolean
}

export class FolderStore implements ObjectStore {
  readonly location: string
  readonly #freeBytesMin: number
  readonly #isCreated: boolean
  /** A folder in the store that was seen to exist. Folders are never deleted, so its absence means that the store is away. */
  #knownFolder: string | undefined

  /** @param location an absolute path */
  constructor(location: string, { freeBytesMin = 0, isCreated = false }: FolderStoreOptions = {}) {
    this.location = location
    this.#freeBytesMin = freeBytesMin
    this.#isCreated = isCreated
  }

  async #run<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work()
    } catch (error) {
      if (error instanceof StoreError) throw error
      const code = CODES[codeOf(error) ?? ''] ?? 'Unavailable'
      throw new StoreError(code, `backup store ${this.location}: ${messageOf(error)}`, { cause: error })
    }
  }

  #noteFolderOf(key: string): void {
    if (key.includes('/')) this.#knownFolder ??= key.slice(0, key.indexOf('/'))
  }

  /**
   * A disk that is not mounted leaves an empty folder, in which every object seems to be missing, and new ones would be lost.
   * @param needsObjects whether a store that was never seen with objects must have some
   */
  async #checkPresent(needsObjects = false): Promise<void> {
    if (this.#isCreated) return
    const names = await unlessMissing(readdir(this.location))
    if (names === undefined)
      throw new StoreError('BadLocation', `the backup store ${this.location} does not exist: create the directory`)
    const isEmpty =
      this.#knownFolder === undefined ? needsObjects && names.length === 0 : !names.includes(this.#knownFolder)
    if (isEmpty) throw emptyStoreError(this.location)
  }

  /** Creates a folder durably. */
  async #makeFolder(path: string): Promise<void> {
    await this.#checkPresent()
    const first = await mkdir(path, { recursive: true, mode: 0o700 })
    if (first === undefined) return
    for (let parent = dirname(path); parent.length >= dirname(first).length; parent = dirname(parent)) {
      await syncFolder(parent)
      if (parent === dirname(parent)) return
    }
  }

  async #checkSpace(bytes: number): Promise<void> {
    if (this.#freeBytesMin === 0) return
    const { bavail, bsize } = await statfs(this.location)
    if (bavail * bsize - bytes >= this.#freeBytesMin) return
    throw new StoreError(
      'Full',
      `backup store ${this.location}: its disk has less than ${sizeText(this.#freeBytesMin)} free, which databases may need`,
    )
  }

  create(key: string, content: Uint8Array): Promise<'created' | 'exists'> {
    return this.#write(key, content, async (partial, path) =>
      (await this.#link(partial, path)) ? 'created' : 'exists',
    )
  }

  replace(key: string, content: Uint8Array): Promise<void> {
    return this.#write(key, content, rename)
  }

  /** @param publish gives the complete file its name */
  #write<T>(key: string, content: Uint8Array, publish: (partial: string, path: string) => Promise<T>): Promise<T> {
    return this.#run(async () => {
      const path = join(this.location, key)
      await this.#makeFolder(dirname(path))
      await this.#checkSpace(content.length)
      // Nothing refers to a file that a crash leaves behind. One with content is deleted with other unused objects.
      const partial = `${path}-${randomBytes(6).toString('hex')}`
      try {
        const file = await open(partial, 'wx', 0o600)
        try {
          await file.writeFile(content)
          await file.sync()
        } finally {
          await file.close()
        }
        const result = await publish(partial, path)
        await syncFolder(dirname(path))
        this.#noteFolderOf(key)
        return result
      } finally {
        await rm(partial, { force: true })
      }
    })
  }

  /** @returns false when `path` exists */
  async #link(partial: string, path: string): Promise<boolean> {
    try {
      await link(partial, path)
      return true
    } catch (error) {
      if (codeOf(error) !== 'EEXIST') throw error
      // A network file system may report this for a link that it has made, when its first answer was lost.
      const [ours, existing]: Stats[] = await Promise.all([stat(partial), stat(path)])
      return ours?.ino === existing?.ino
    }
  }

  read(key: string): Promise<Uint8Array> {
    return this.#run(async () => {
      const content = await unlessMissing(readFile(join(this.location, key)))
      if (content === undefined) {
        await this.#checkPresent(true)
        throw new StoreError('NotFound', `backup store ${this.location}: no such file: ${key}`)
      }
      this.#noteFolderOf(key)
      return content
    })
  }

  async *list(prefix: string): AsyncIterable<string> {
    const folder = prefix.slice(0, prefix.lastIndexOf('/') + 1)
    const path = join(this.location, folder)
    const entries = await this.#run(async () => {
      if ((await unlessMissing(stat(path))) === undefined) {
        await this.#checkPresent()
        return []
      }
      this.#noteFolderOf(folder)
      return readdir(path, { recursive: true, withFileTypes: true })
    })
    for (const entry of entries) {
      const key = relative(this.location, join(entry.parentPath, entry.name))
      if (entry.isFile() && key.startsWith(prefix)) yield key
    }
  }

  delete(keys: readonly string[]): Promise<void> {
    return this.#run(async () => {
      const paths = keys.map((key) => join(this.location, key))
      for (const path of paths) await rm(path, { force: true })
      for (const folder of new Set(paths.map(dirname))) await unlessMissing(syncFolder(folder))
      await this.#checkPresent()
    })
  }
}
