/** A parsed copy of all cells with a prefix. A refresh only reads and parses the cells that have changed. */
import type { Registry } from './registry.ts'

export interface CellCacheDependencies {
  readonly registry: Registry
  /** Calls back in a later task of the event loop. */
  defer(callback: () => void): void
}

/** Lets other tasks run. Awaiting the registry does not, as that of one machine answers at once. */
export const nextTask = (dependencies: Pick<CellCacheDependencies, 'defer'>): Promise<void> =>
  new Promise((resolve) => dependencies.defer(resolve))

export class CellCache<T> {
  readonly #dependencies: CellCacheDependencies
  readonly #prefix: string
  readonly #parse: (value: string, version: number) => T
  readonly #records = new Map<string, T>()
  /** All changes up to this version are in `#records`, except for deletions. */
  #version = 0
  /** The result of the last read; undefined after a change. */
  #result: ReadonlyMap<string, T> | undefined
  #running: Promise<unknown> = Promise.resolve()
  #waiting: Promise<ReadonlyMap<string, T>> | undefined

  constructor(dependencies: CellCacheDependencies, prefix: string, parse: (value: string, version: number) => T) {
    this.#dependencies = dependencies
    this.#prefix = prefix
    this.#parse = parse
  }

  /**
   * Returns the records, ordered by key, as they all were at one moment after this call began. Without changes it returns the
   * same map again, after one request.
   * @throws VolumeError errors of the registry and of `parse`
   */
  read(): Promise<ReadonlyMap<string, T>> {
    // A refresh that has begun may miss what the caller has just changed, so callers share the next one.
    if (this.#waiting !== undefined) return this.#waiting
    const waiting = this.#running.then(() => {
      this.#waiting = undefined
      return this.#refresh()
    })
    this.#waiting = waiting
    this.#running = waiting.catch(() => {})
    return waiting
  }

  async #refresh(): Promise<ReadonlyMap<string, T>> {
    const { registry } = this.#dependencies
    for (;;) {
      const { cells, hasMore, count } = await registry.changes(this.#prefix, this.#version)
      for (const { key, value, version } of cells) {
        this.#records.set(key, this.#parse(value, version))
        this.#version = version
        this.#result = undefined
      }
      // After the last page, every existing cell is here. Any further ones were deleted.
      if (!hasMore && count === this.#records.size) break
      if (!hasMore) this.#keepOnly(new Set(await registry.list(this.#prefix)), count)
      await nextTask(this.#dependencies)
    }
    this.#result ??= new Map([...this.#records].sort(([a], [b]) => (a < b ? -1 : 1)))
    return this.#result
  }

  #keepOnly(keys: ReadonlySet<string>, count: number): void {
    // Cells are missing if the registry was replaced by one with lower versions.
    if (count > this.#records.size) this.#version = 0
    for (const key of this.#records.keys()) if (!keys.has(key)) this.#records.delete(key)
    this.#result = undefined
  }
}
