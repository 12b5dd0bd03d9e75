/** Splits a stream into frames that begin with their length. A frame that arrives in many chunks is copied once. */
export class FrameReader {
  readonly #prefixBytes: number
  readonly #sizeOf: (start: Buffer) => number
  #chunks: Buffer[] = []
  #bufferedBytes = 0
  #neededBytes: number

  /** @param sizeOf returns the size of a whole frame from its first `prefixBytes` */
  constructor(prefixBytes: number, sizeOf: (start: Buffer) => number) {
    this.#prefixBytes = prefixBytes
    this.#sizeOf = sizeOf
    this.#neededBytes = prefixBytes
  }

  /** Returns the frames that the chunk completes. */
  push(chunk: Buffer): Buffer[] {
    this.#chunks.push(chunk)
    this.#bufferedBytes += chunk.length
    if (this.#bufferedBytes < this.#neededBytes) return []
    let rest = this.#chunks.length === 1 ? chunk : Buffer.concat(this.#chunks)
    const frames: Buffer[] = []
    for (;;) {
      this.#neededBytes = rest.length < this.#prefixBytes ? this.#prefixBytes : this.#sizeOf(rest)
      if (rest.length < this.#neededBytes) break
      frames.push(rest.subarray(0, this.#neededBytes))
      rest = rest.subarray(this.#neededBytes)
    }
    this.#chunks = rest.length === 0 ? [] : [rest]
    this.#bufferedBytes = rest.length
    return frames
  }
}
