/**
 * Copies of message bodies from their receipt to the next commit. Hot path: the same memory is reused. With a new buffer for
 * each frame, garbage collection takes a fifth of a node's time, measured with frames of 256 KiB
 * (`npm run bench -- volume`, streaming).
 */

const CHUNK_BYTES = 2 << 20
/** A chunk grows from this size, so that a node with little to write needs little memory. */
const CHUNK_BYTES_MIN = 32 << 10
/** Kept between commits. A larger batch gets more, which is freed afterwards. */
const CHUNKS_MAX = 4

export class Staging {
  readonly #chunks: Uint8Array[] = []
  #chunk = 0
  #used = 0

  /** @returns a copy that is valid until `clear` */
  copy(body: Uint8Array): Uint8Array {
    const copy = this.allocate(body.length)
    copy.set(body)
    return copy
  }

  /** @returns memory that is valid until `clear` */
  readonly allocate = (length: number): Uint8Array => {
    if (length > CHUNK_BYTES) return new Uint8Array(length)
    if (this.#used + length > CHUNK_BYTES) {
      this.#chunk++
      this.#used = 0
    }
    let chunk = this.#chunks[this.#chunk]
    const end = this.#used + length
    if (chunk === undefined || end > chunk.length) {
      // Earlier copies keep the smaller chunk alive.
      chunk = new Uint8Array(Math.min(CHUNK_BYTES, Math.max(CHUNK_BYTES_MIN, 2 * end)))
      this.#chunks[this.#chunk] = chunk
    }
    this.#used = end
    return chunk.subarray(end - length, end)
  }

  /** All copies may be overwritten from now on. */
  clear(): void {
    if (this.#chunks.length > CHUNKS_MAX) this.#chunks.length = CHUNKS_MAX
    this.#chunk = 0
    this.#used = 0
  }
}
