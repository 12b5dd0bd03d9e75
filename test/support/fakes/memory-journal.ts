/** A journal in memory, which checks that its callers keep the rules of the interface. */
import assert from 'node:assert/strict'
import type { Journal, Position } from '../../../src/dsql/interface/journal.ts'

export class MemoryJournal implements Journal {
  trimmed: Position = 0
  readonly #entries: Uint8Array[] = []

  get end(): Position {
    return this.#entries.length
  }

  async append(entries: readonly Uint8Array[]): Promise<void> {
    await new Promise(setImmediate)
    this.#entries.push(...entries)
  }

  #upTo(bytesMax: number, entries: readonly Uint8Array[]): Uint8Array[] {
    let bytes = 0
    return entries.filter(({ length }) => {
      bytes += length
      return bytes <= bytesMax
    })
  }

  async read(after: Position, bytesMax: number): Promise<Uint8Array[]> {
    assert(after >= this.trimmed && after < this.end, `the journal has no entry ${after + 1}`)
    return this.#upTo(Math.max(bytesMax, this.#entries[after]?.length ?? 0), this.#entries.slice(after))
  }

  async readLast(bytesMax: number): Promise<Uint8Array[]> {
    return this.#upTo(bytesMax, this.#entries.slice(this.trimmed).reverse()).reverse()
  }

  async trim(upTo: Position): Promise<void> {
    assert(upTo <= this.end)
    this.trimmed = Math.max(this.trimmed, upTo)
  }

  close(): void {}
}
