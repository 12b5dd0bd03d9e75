import { randomBytes } from 'node:crypto'
import { KeyError } from '../../../src/records/sealing/key-error.ts'
import type { RootKey } from '../../../src/services/keys/root-key.ts'

/** A root key that tests can take away. */
export class MemoryRootKey implements RootKey {
  #key: Buffer | undefined = randomBytes(32)

  async read(): Promise<Buffer> {
    if (this.#key === undefined) throw new KeyError('KeyUnavailableException', 'The root key cannot be read.')
    return Buffer.from(this.#key)
  }

  create(): void {}

  /** @returns a function that returns it */
  remove(): () => void {
    const key = this.#key
    this.#key = undefined
    return () => {
      this.#key = key
    }
  }
}
