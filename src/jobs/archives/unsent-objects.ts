/**
 * Objects that wait in the home until the backup store has them. So a store that does not answer delays no commit and loses no
 * history, until they take too much space.
 */
import { statSync } from 'node:fs'
import { join } from 'node:path'
import type { SealedObject } from '../../backup/repository/repository.ts'
import { FolderStore } from '../../backup/stores/folder-store.ts'
import { StoreError } from '../../backup/stores/store-error.ts'
import { sizeText } from '../../system/size-text.ts'

/** The log of an hour at 1 MiB a second. */
const BYTES_MAX = 4 * 2 ** 30

export class UnsentObjects {
  readonly store: FolderStore
  readonly #bytesMax: number
  /** Sizes by key, oldest first. */
  readonly #sizes = new Map<string, number>()
  #bytes = 0

  private constructor(store: FolderStore, bytesMax: number) {
    this.store = store
    this.#bytesMax = bytesMax
  }

  /** @param freeBytesMin space on the disk that is left for databases */
  static async open(folder: string, freeBytesMin: number, bytesMax = BYTES_MAX): Promise<UnsentObjects> {
    const objects = new UnsentObjects(new FolderStore(folder, { isCreated: true, freeBytesMin }), bytesMax)
    const found: { readonly key: string; readonly bytes: number; readonly createdMs: number }[] = []
    for await (const key of objects.store.list('archives/')) {
      const { size, mtimeMs } = statSync(join(folder, key))
      found.push({ key, bytes: size, createdMs: mtimeMs })
    }
    for (const { key, bytes } of found.sort((a, b) => a.createdMs - b.createdMs)) objects.#count(key, bytes)
    return objects
  }

  #count(key: string, bytes: number): void {
    this.#sizes.set(key, bytes)
    this.#bytes += bytes
  }

  /** The oldest one. */
  get next(): string | undefined {
    return this.#sizes.keys().next().value
  }

  /** @throws StoreError `Full` */
  async add({ key, bytes }: SealedObject): Promise<void> {
    if (this.#bytes + bytes.length > this.#bytesMax)
      throw new StoreError('Full', `${sizeText(this.#bytes)} of log wait for the backup store`)
    await this.store.create(key, bytes)
    this.#count(key, bytes.length)
  }

  /** @throws StoreError */
  async remove(key: string): Promise<void> {
    await this.store.delete([key])
    this.#bytes -= this.#sizes.get(key) ?? 0
    this.#sizes.delete(key)
  }
}
