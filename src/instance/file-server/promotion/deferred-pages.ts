/**
 * The pages of one file that a promoted reader has in its overlay, and that the volume may lack. A minute of writes can leave
 * 100,000 of them, so clients do not wait for the copy. To the volume they are like dirty buffers, until the first checkpoint.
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
  readonly pageBytes: number
  readonly plan: Pick<PromotionPlan, 'mayReplace' | 'replaces'>
}

export class DeferredPages {
  readonly #file: PagedFile
  /** Each page's offset, with the operation that is storing it. */
  readonly #pages: Map<number, Promise<unknown> | undefined>
  readonly #end: number
  readonly #writes = new SerialQueue()

  private constructor(file: PagedFile, offsets: readonly number[]) {
    this.#file = file
    this.#end = file.reader.getattr(file.pair.reader.ino).size
    this.#pages = new Map(offsets.map((offset) => [offset, undefined]))
  }

  /** The volume's file stays open until it has all pages, so that its inode number is not reused. @param offsets at least one */
  static async open(file: PagedFile, offsets: readonly number[]): Promise<DeferredPages> {
    await file.volume.open(file.pair.volume.ino)
    return new DeferredPages(file, offsets)
  }

  get count(): number {
    return this.#pages.size
  }

  /** Stores the pages in a range. Every other use of the volume's file must wait for this. */
  store(from = 0, length = Number.POSITIVE_INFINITY): Eventual<void> {
    const { pageBytes } = this.#file
    const offsets: number[] = []
    const end = this.count === 0 ? 0 : Math.min(from + length, this.#end)
    for (let at = from - (from % pageBytes); at < end; at += pageBytes) if (this.#pages.has(at)) offsets.push(at)
    if (offsets.length === 0) return undefined
    return forEachAtOnce(offsets, async (offset) => {
      if (this.#pages.has(offset)) await (this.#pages.get(offset) ?? this.#storeBy(offset, () => this.#copy(offset)))
    })
  }

  /** Runs the engine's writes in their order. Its version of a page is the newest, and saves the copy. */
  write(offset: number, length: number, write: () => Eventual<number>): Promise<number> {
    return this.#writes.run(async () => {
      const isWaitingPage =
        length === this.#file.pageBytes && this.#pages.has(offset) && this.#pages.get(offset) === undefined
      if (isWaitingPage) return this.#storeBy(offset, async () => write())
      await this.store(offset, length)
      return write()
    })
  }

  #storeBy<T>(offset: number, operation: () => Promise<T>): Promise<T> {
    const { volume, pair } = this.#file
    const stored = operation().then(
      async (result) => {
        this.#pages.delete(offset)
        if (this.count === 0) await volume.release(pair.volume.ino)
        return result
      },
      (error: unknown) => {
        this.#pages.set(offset, undefined)
        throw error
      },
    )
    this.#pages.set(offset, stored)
    return stored
  }

  /** A page of the volume never becomes older: another reader may have skipped the records that it already contained. */
  async #copy(offset: number): Promise<void> {
    const { reader, volume, pair, pageBytes, plan } = this.#file
    const page = await readBytes(reader, pair.reader.ino, offset, pageBytes)
    if (plan.mayReplace(page) && plan.replaces(page, await readBytes(volume, pair.volume.ino, offset, pageBytes)))
      await volume.write(pair.volume.ino, offset, page)
  }
}
