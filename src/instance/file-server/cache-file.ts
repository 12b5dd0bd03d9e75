/**
 * The file of a `DiskCache`, and its share of the local disk. It is created with the first write. It keeps its name, because a
 * killed process would otherwise have to free gigabytes before it exits; the agent or the next file server deletes it.
 */
import { randomBytes } from 'node:crypto'
import { read } from 'node:fs'
import { type FileHandle, open, readdir, rm, statfs } from 'node:fs/promises'
import { dirname } from 'node:path'
import { DEFAULT_NODE_OPTIONS } from '../../storage/context/node-options.ts'
import { expectRandomReads, readCached } from '../../storage/disk/real-cached-read.ts'
import { BLOCK_KEY_BYTES, BlockCipher } from '../../system/crypto/block-cipher.ts'
import { diskCacheBytes } from '../../system/process/disk-cache-size.ts'
import type { CacheFile } from '../../volume/writing/disk-cache.ts'
import { diskCacheFile } from '../resources/instance-folder.ts'
import type { OverlayDisk } from './overlay-limit.ts'
import type { ServedVolume } from './served-files.ts'

/** The cache is gone well before storage is `low`. */
const FREE_BYTES_MIN = 1.5 * DEFAULT_NODE_OPTIONS.lowBytes
const SHARE = 0.25
const CHECK_MS = 2000
/** A file there would take memory. */
const TMPFS_MAGIC = 0x01_02_19_94

async function measureDisk(folder: string): Promise<Omit<OverlayDisk, 'usedBytes'>> {
  const { bavail, bsize, type } = await statfs(folder)
  return { freeBytes: type === TMPFS_MAGIC ? 0 : bavail * bsize, instances: (await readdir(dirname(folder))).length }
}

export class LocalCacheFile implements CacheFile {
  readonly cipher = new BlockCipher(randomBytes(BLOCK_KEY_BYTES))
  readonly #measureDisk: () => ReturnType<typeof measureDisk>
  readonly #path: string
  readonly #configuredBytes: number
  readonly #onError: (what: string, error: unknown) => void
  readonly #removed: Promise<void>
  #opening: Promise<FileHandle> | undefined
  #file: FileHandle | undefined
  readonly #timer = setInterval(() => void this.#checkSpace(), CHECK_MS).unref()
  #bytesMax = 0
  #isClosed = false
  #hasFailed = false

  constructor(
    { folder, cacheBytes, onError }: Pick<ServedVolume, 'folder' | 'cacheBytes' | 'onError'>,
    measure = measureDisk,
  ) {
    this.#measureDisk = () => measure(folder)
    this.#path = diskCacheFile(folder)
    this.#configuredBytes = diskCacheBytes(cacheBytes)
    this.#onError = onError
    this.#removed = this.#remove()
    void this.#checkSpace()
  }

  get bytesMax(): number {
    return this.#isClosed ? 0 : this.#bytesMax
  }

  read(offset: number, into: Uint8Array, done: (isRead: boolean) => void): void {
    const file = this.#file
    if (file === undefined || this.#isClosed) done(false)
    else if (readCached(file.fd, offset, into) === 'read') done(true)
    else read(file.fd, into, 0, into.length, offset, (_error, count) => done(count === into.length))
  }

  async write(offset: number, bytes: Uint8Array): Promise<boolean> {
    if (offset + bytes.length > this.bytesMax) return false
    try {
      this.#opening ??= this.#create()
      return (await (await this.#opening).write(bytes, 0, bytes.length, offset)).bytesWritten === bytes.length
    } catch (error) {
      if (this.#file === undefined) this.#opening = undefined
      this.#fail(error)
      return false
    }
  }

  async close(): Promise<void> {
    if (this.#isClosed) return
    this.#isClosed = true
    clearInterval(this.#timer)
    const file = await this.#opening?.catch(() => undefined)
    if (file === undefined) return
    // In a promotion, the name may have passed to the other cache.
    if ((await file.stat()).nlink > 0) await this.#remove()
    await file.close()
  }

  async #create(): Promise<FileHandle> {
    await this.#removed
    // During a promotion, reader and writer each have a cache. The older file stays usable without its name.
    await this.#remove()
    this.#file = await open(this.#path, 'wx+', 0o600)
    expectRandomReads(this.#file.fd)
    return this.#file
  }

  #remove(): Promise<void> {
    return rm(this.#path, { force: true }).catch((error: unknown) => this.#fail(error))
  }

  async #checkSpace(): Promise<void> {
    try {
      const { freeBytes, instances } = await this.#measureDisk()
      const usedBytes = (await this.#file?.stat())?.size ?? 0
      const sharedBytes = Math.max(freeBytes + usedBytes - FREE_BYTES_MIN, 0) * SHARE
      this.#bytesMax = Math.min(Math.floor(sharedBytes / instances), this.#configuredBytes)
      if (usedBytes > this.#bytesMax) await this.#file?.truncate(this.#bytesMax)
    } catch (error) {
      this.#fail(error)
    }
  }

  /** Suspends the cache until the next check. */
  #fail(error: unknown): void {
    if (!this.#hasFailed && !this.#isClosed) this.#onError('the disk cache has failed; blocks come from storage', error)
    this.#hasFailed = true
    this.#bytesMax = 0
  }
}
