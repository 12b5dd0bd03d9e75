/** A backup store in memory, with the failures of real ones. */
import type { ObjectStore } from '../../../src/backup/stores/object-store.ts'
import { StoreError } from '../../../src/backup/stores/store-error.ts'

export class MemoryStore implements ObjectStore {
  readonly location = 'memory'
  readonly objects = new Map<string, Uint8Array>()
  /** Whether the next request fails: before it takes effect, or after that. */
  fault: () => 'before' | 'after' | undefined = () => undefined

  #request<T>(effect: () => T): T {
    const fault = this.fault()
    if (fault === 'before') throw new StoreError('Unavailable', 'no answer')
    const result = effect()
    if (fault === 'after') throw new StoreError('Unavailable', 'the answer was lost')
    return result
  }

  async create(key: string, content: Uint8Array): Promise<'created' | 'exists'> {
    return this.#request(() => {
      if (this.objects.has(key)) return 'exists'
      this.objects.set(key, new Uint8Array(content))
      return 'created'
    })
  }

  async replace(key: string, content: Uint8Array): Promise<void> {
    this.#request(() => this.objects.set(key, new Uint8Array(content)))
  }

  async read(key: string): Promise<Uint8Array> {
    return this.#request(() => {
      const content = this.objects.get(key)
      if (content === undefined) throw new StoreError('NotFound', `there is no ${key}`)
      return content
    })
  }

  async *list(folder: string): AsyncIterable<string> {
    yield* this.#request(() => [...this.objects.keys()].filter((key) => key.startsWith(folder)))
  }

  async delete(keys: readonly string[]): Promise<void> {
    this.#request(() => {
      for (const key of keys) this.objects.delete(key)
    })
  }
}
