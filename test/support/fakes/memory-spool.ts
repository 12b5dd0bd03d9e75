import type { KeptPositions, Spool, SpoolFile } from '../../../src/link/shipping/spool.ts'

/** A spool that outlasts the shippers of a test. */
export class MemorySpool implements Spool {
  /** By the LSN before their first record. A test may delete some. */
  readonly files = new Map<number, { readonly file: SpoolFile; readonly content: Uint8Array }>()
  isFull = false
  #positions: KeptPositions = {}

  list(): readonly SpoolFile[] {
    return [...this.files.values()].map(({ file }) => file)
  }

  async read({ after }: SpoolFile): Promise<Uint8Array | undefined> {
    return this.files.get(after)?.content
  }

  async write(file: SpoolFile, content: Uint8Array): Promise<boolean> {
    if (!this.isFull) this.files.set(file.after, { file, content })
    return !this.isFull
  }

  remove({ after }: SpoolFile): void {
    this.files.delete(after)
  }

  readPositions(): KeptPositions {
    return this.#positions
  }

  writePositions(positions: KeptPositions): void {
    this.#positions = positions
  }
}
