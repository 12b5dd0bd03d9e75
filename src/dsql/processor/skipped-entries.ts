/**
 * Decides which entries a replay must skip because it has skipped earlier ones. The user runs the skipped entries last, so only an
 * entry that does not conflict with them may be applied before. Pure.
 */
import type { Entry } from '../interface/entry.ts'

/** Bounds the memory. Skipping more than necessary loses nothing. */
const KEYS_MAX = 1_000_000

export class SkippedEntries {
  readonly #written = new Set<string>()
  readonly #shared = new Set<string>()
  #state: 'none' | 'some keys' | 'all keys' = 'none'

  add({ writeKeys, sharedKeys, changesSchema }: Entry): void {
    if (this.#state === 'all keys') return
    for (const key of writeKeys) this.#written.add(key)
    for (const key of sharedKeys) this.#shared.add(key)
    this.#state = changesSchema || this.#written.size + this.#shared.size > KEYS_MAX ? 'all keys' : 'some keys'
  }

  /** Tells whether an entry must follow a skipped one. A change of the schema conflicts with everything, in both directions. */
  precede({ writeKeys, sharedKeys, changesSchema }: Entry): boolean {
    if (this.#state !== 'some keys') return this.#state === 'all keys'
    const isWritten = (key: string): boolean => this.#written.has(key)
    return (
      changesSchema || sharedKeys.some(isWritten) || writeKeys.some((key) => isWritten(key) || this.#shared.has(key))
    )
  }
}
