/**
 * The pages of one file that a promoted reader has in its overlay, and that the volume may lack. A minute of writes can leave
 * 100,000 of them, so clients do not wait for the copy. To the volume they are like dirty buffers, until the first checkpoint.
 *
 * Clients do not wait for the list of these pages either: a page that the engine uses is checked by its content.
 */
import type { PromotionPlan } from '../../../engine/interface/promotion-plan.ts'
import type { Eventual } from '../../../filesystem/interface/eventual.ts'
import type { FileOperations } from '../../../filesystem/interface/file-operations.ts'
import { readBytes } from '../../../filesystem/read-bytes.ts'
import { SerialQueue } from '../../../system/time/serial-queue.ts'
import { forEachAtOnce } from './at-once.ts'
import type { Pair } from './node-map.ts'

export interface PagedFile {
  readonly reader: FileOperations
  readonly volume: FileOperations
  readonly pair: Pair
  readonly path: string
  readonly pageBytes: number
  readonly plan: Pick<PromotionPlan, 'changedPages' | 'mayReplace' | 'replaces'>
  /** Whether the reader's overlay has the page. */
  isWritten(offset: number): boolean
}

export class DeferredPages {
  /** The number of changed pages in the overlay, which `storeAll` determines. */
  count = 0
  readonly #file: PagedFile
  /** The operations that store pages, or have stored them, by offset. */
  readonly #stores = new Map<number, Promise<unknown> | 'done'>()
  /** The size of the reader's file; 0 once the volume has all pages. */
  #end: number
  readonly #writes = new SerialQueue()
  readonly #completions = new SerialQueue()

  private constructor(file: PagedFile) {
    this.#file = file
    this.#end = file.reader.getattr(file.pair.reader.ino).size
  }

  /** The volume's file stays open until it has all pages, so that its inode number is not reused. It must not be empty. */
  static async open(file: PagedFile): Promise<DeferredPages> {
    await file.volume.open(file.pair.volume.ino)
    return new DeferredPages(file)
  }

  #isDeferred(offset: number): boolean {
    return offset < this.#end && this.#stores.get(offset) !== 'done' && this.#file.isWritten(offset)
  }

  /** Stores the pages in a range. A read of the volume's file must wait for this. */
  store(from: number, length: number): Eventual<void> {
    const { pageBytes } = this.#file
    const offsets: number[] = []
    for (let at = from - (from % pageBytes); at < from + length; at += pageBytes)
      if (this.#isDeferred(at)) offsets.push(at)
    return offsets.length === 0 ? undefined : this.#storeEach(offsets)
  }

  /** Stores all pages. A change of the file other than a write must wait for this. @param from the first offset that changes */
  storeAll(from = 0): Eventual<void> {
    if (from >= this.#end) return undefined
    const { volume, pair, path, pageBytes, plan, isWritten } = this.#file
    return this.#completions.run(async () => {
      if (this.#end === 0) return
      const changed = (await plan.changedPages(path, this.#end)).map((page) => page * pageBytes)
      const offsets = changed.filter((offset) => offset < this.#end && isWritten(offset)).sort((a, b) => a - b)
      await this.#storeEach(offsets)
      this.count = offsets.length
      this.#end = 0
      await volume.release(pair.volume.ino)
    })
  }

  /** Runs the engine's writes in their order. Its version of a page is the newest, and saves the copy. */
  write(offset: number, length: number, write: () => Eventual<number>): Promise<number> {
    const { pageBytes } = this.#file
    return this.#writes.run(async () => {
      const isPage = length === pageBytes && offset % pageBytes === 0
      if (isPage && this.#isDeferred(offset) && !this.#stores.has(offset))
        return this.#storeBy(offset, async () => write())
      await this.store(offset, length)
      return write()
    })
  }

  #storeEach(offsets: readonly number[]): Promise<void> {
    return forEachAtOnce(offsets, async (offset) => {
      if (this.#isDeferred(offset)) await (this.#stores.get(offset) ?? this.#storeBy(offset, () => this.#copy(offset)))
    })
  }

  #storeBy<T>(offset: number, operation: () => Promise<T>): Promise<T> {
    const stored = operation().then(
      (result) => {
        this.#stores.set(offset, 'done')
        return result
      },
      (error: unknown) => {
        this.#stores.delete(offset)
        throw error
      },
    )
    this.#stores.set(offset, stored)
    return stored
  }

  /** A page of the volume never becomes older: another reader may have skipped the records that it already contained. */
  async #copy(offset: number): Promise<void> {
    const { reader, volume, pair, pageBytes, plan } = this.#file
    const page = await readBytes(reader, pair.reader.ino, offset, pageBytes)
    if (!plan.mayReplace(page)) return
    const stored = await readBytes(volume, pair.volume.ino, offset, pageBytes)
    // `storeAll` does not wait for pages that the log does not name, and writes no longer wait after it.
    if (offset < this.#end && plan.replaces(page, stored)) await volume.write(pair.volume.ino, offset, page)
  }
}
