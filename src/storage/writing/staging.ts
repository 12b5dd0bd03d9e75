/**
 * Copies of message bodies from their receipt to the next commit. Hot path: the same memory is reused. With a new buffer for
 * each frame, garbage collection takes a fifth of a node's time, measured with frames of 256 KiB
 * (`npm run bench -- volume`, streaming).
 */

const CHUNK_BYTES = 2 << 20
/** Kept between commits. A larger batch gets more, which is freed afterwards. */
const CHUNKS_MAX = 4

export class Staging {
  readonly #chunks: Uint8Array[] = []
  #chunk = 0
  #used = 0

  /** @returns a copy that is valid until `clear` */
  copy(body: Uint8Array): Uint8Array {
    if (body.length > CHUNK_BYTES) return body.slice()
    if (this.#used + body.length > CHUNK_BYTES) {
      this.#chunk++
      this.#used = 0
    }
    let chunk = this.#chunks[this.#chunk]
    if (chunk === undefined) {
      chunk = new Uint8Array(CHUNK_BYTES)
      this.#chunks.push(chunk)
    }
    const copy = chunk.subarray(this.#used, this.#used + body.length)
    copy.set(body)
    this.#used += body.length
    return copy
  }

  /** All copies may be overwritten from now on. */
  clear(): void {
    if (this.#chunks.length > CHUNKS_MAX) this.#chunks.length = CHUNKS_MAX
    this.#chunk = 0
    this.#used = 0
  }
}
