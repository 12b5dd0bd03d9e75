/**
 * A simulated backup store, with the faults of real ones: requests take time, are refused while the store is busy, and take effect
 * although their answer is lost. A request that was sent takes effect also when its process has crashed since.
 */
import { createHash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import type { Seal } from '../src/backup/repository/object-seal.ts'
import type { ObjectStore } from '../src/backup/stores/object-store.ts'
import { StoreError } from '../src/backup/stores/store-error.ts'
import type { SimClient } from './client.ts'
import type { Random } from './random.ts'

export interface BackupFaults {
  readonly delayUsMax: number
  /** Share of requests that are refused, without an effect. */
  readonly busyChance: number
  /** Share of requests whose answer is lost. */
  readonly lostReplyChance: number
  /** Share of requests that take a hundred times as long. */
  readonly slowChance: number
}

export const CALM_STORE: BackupFaults = { delayUsMax: 200, busyChance: 0, lostReplyChance: 0, slowChance: 0 }

const SLOW_FACTOR = 100

export interface BackupStoreOptions {
  readonly objects: Map<string, Uint8Array>
  readonly client: SimClient
  readonly random: Random
  readonly faults: () => BackupFaults
  /** Runs after a time, whatever happens to the client. */
  readonly after: (us: number, action: () => void) => void
  readonly count: (what: string) => void
}

export class SimBackupStore implements ObjectStore {
  readonly location = 'the simulated store'
  readonly #options: BackupStoreOptions

  constructor(options: BackupStoreOptions) {
    this.#options = options
  }

  #request<T>(effect: (objects: Map<string, Uint8Array>) => T): Promise<T> {
    const { objects, client, random, faults, after, count } = this.#options
    // Remaining code of a crashed process has no effects.
    if (client.state === 'down') return new Promise(() => {})
    const { delayUsMax, busyChance, lostReplyChance, slowChance } = faults()
    const delay = (): number => (random.below(delayUsMax) + 1) * (random.chance(slowChance) ? SLOW_FACTOR : 1)
    return new Promise((resolve, reject) => {
      const refuse = (what: string): void => {
        count(`backup store: ${what}`)
        client.after(delay(), () => reject(new StoreError('Unavailable', what)))
      }
      if (random.chance(busyChance)) return refuse('busy')
      after(delay(), () => {
        let answer: () => void
        try {
          const result = effect(objects)
          answer = () => resolve(result)
        } catch (error) {
          answer = () => reject(error)
        }
        if (random.chance(lostReplyChance)) refuse('answer lost')
        else client.after(delay(), answer)
      })
    })
  }

  create(key: string, content: Uint8Array): Promise<'created' | 'exists'> {
    return this.#request((objects) => {
      if (objects.has(key)) return 'exists'
      objects.set(key, content)
      return 'created'
    })
  }

  replace(key: string, content: Uint8Array): Promise<void> {
    return this.#request((objects) => void objects.set(key, content))
  }

  read(key: string): Promise<Uint8Array> {
    return this.#request((objects) => {
      const content = objects.get(key)
      if (content === undefined) throw new StoreError('NotFound', `there is no ${key}`)
      return content
    })
  }

  async *list(folder: string): AsyncIterable<string> {
    yield* await this.#request((objects) => [...objects.keys()].filter((key) => key.startsWith(folder)))
  }

  delete(keys: readonly string[]): Promise<void> {
    return this.#request((objects) => {
      for (const key of keys) objects.delete(key)
    })
  }
}

const CRC_BYTES = 4

/** Detects damaged and exchanged objects, as the real one does, without threads and random numbers. */
export const SIM_SEAL: Seal = {
  idOf: (content) => createHash('sha1').update(content).digest('hex'),
  seal: async (name, content) => {
    const sealed = Buffer.alloc(CRC_BYTES + content.length)
    sealed.writeUInt32LE(crc32(content, crc32(name)))
    sealed.set(content, CRC_BYTES)
    return sealed
  },
  open: async (name, sealed) => {
    const content = sealed.subarray(CRC_BYTES)
    if (Buffer.from(sealed).readUInt32LE() !== crc32(content, crc32(name)))
      throw new StoreError('Corrupt', `${name} is damaged`)
    return new Uint8Array(content)
  },
}
