/** Passes rows from a connection to a slower reader, in chunks. The connection is paused while enough rows wait. */
import type { CsvRows } from '../interface/table-reader.ts'

const CHUNK_BYTES = 1 << 20
const CHUNKS_MAX = 4

export interface PausableSource {
  pause(): void
  resume(): void
}

export class RowChunks implements AsyncIterable<CsvRows> {
  readonly #source: PausableSource
  readonly #ready: CsvRows[] = []
  #chunk = Buffer.allocUnsafeSlow(CHUNK_BYTES)
  #bytes = 0
  #longestRowBytes = 0
  #state: 'open' | 'ended' | { readonly error: Error } = 'open'
  #wake = (): void => {}

  constructor(source: PausableSource) {
    this.#source = source
  }

  /** @param row is copied, because connections use their memory again */
  push(row: Buffer): void {
    if (this.#bytes + row.length > this.#chunk.length) this.#flush()
    if (row.length > this.#chunk.length) this.#add({ bytes: Buffer.from(row), longestRowBytes: row.length })
    else {
      this.#bytes += row.copy(this.#chunk, this.#bytes)
      this.#longestRowBytes = Math.max(this.#longestRowBytes, row.length)
    }
  }

  #flush(): void {
    if (this.#bytes === 0) return
    this.#add({ bytes: this.#chunk.subarray(0, this.#bytes), longestRowBytes: this.#longestRowBytes })
    this.#chunk = Buffer.allocUnsafeSlow(CHUNK_BYTES)
    this.#bytes = 0
    this.#longestRowBytes = 0
  }

  #add(rows: CsvRows): void {
    this.#ready.push(rows)
    if (this.#ready.length >= CHUNKS_MAX) this.#source.pause()
    this.#wake()
  }

  end(): void {
    this.#flush()
    if (this.#state === 'open') this.#state = 'ended'
    this.#wake()
  }

  fail(error: Error): void {
    if (this.#state === 'open') this.#state = { error }
    this.#wake()
  }

  async *[Symbol.asyncIterator](): AsyncIterator<CsvRows> {
    for (;;) {
      if (typeof this.#state === 'object') throw this.#state.error
      const chunk = this.#ready.shift()
      if (chunk !== undefined) {
        if (this.#ready.length < CHUNKS_MAX) this.#source.resume()
        yield chunk
      } else if (this.#state === 'ended') return
      else
        await new Promise<void>((resolve) => {
          this.#wake = resolve
        })
    }
  }
}
