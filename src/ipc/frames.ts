/** Reads messages of known length from a stream. */
import type { Duplex } from 'node:stream'

/** Splits a stream into length-prefixed frames. A frame that arrives in many chunks is copied once, when it is complete. */
export class FrameReader {
  readonly #prefixBytes: number
  readonly #sizeOf: (start: Buffer) => number
  #chunks: Buffer[] = []
  #bufferedBytes = 0
  #neededBytes: number

  /** @param sizeOf returns the size of a whole frame from its first `prefixBytes`, and throws if that exceeds its limit */
  constructor(prefixBytes: number, sizeOf: (start: Buffer) => number) {
    this.#prefixBytes = prefixBytes
    this.#sizeOf = sizeOf
    this.#neededBytes = prefixBytes
  }

  add(chunk: Buffer): void {
    this.#chunks.push(chunk)
    this.#bufferedBytes += chunk.length
  }

  /** Returns the next complete frame, with its prefix. @throws RangeError if a frame is shorter than its prefix */
  next(): Buffer | undefined {
    if (this.#bufferedBytes < this.#neededBytes) return undefined
    const bytes = this.#chunks.length === 1 ? (this.#chunks[0] as Buffer) : Buffer.concat(this.#chunks)
    const size = this.#sizeOf(bytes)
    if (size < this.#prefixBytes) throw new RangeError(`a frame cannot have ${size} bytes`)
    if (size > bytes.length) {
      this.#chunks = [bytes]
      this.#neededBytes = size
      return undefined
    }
    this.#chunks = size === bytes.length ? [] : [bytes.subarray(size)]
    this.#bufferedBytes -= size
    this.#neededBytes = this.#prefixBytes
    return bytes.subarray(0, size)
  }

  /** Adds a chunk, and returns all frames that it completes. */
  push(chunk: Buffer): Buffer[] {
    this.add(chunk)
    const frames: Buffer[] = []
    for (let frame = this.next(); frame !== undefined; frame = this.next()) frames.push(frame)
    return frames
  }
}

/**
 * Reads an exact number of bytes, and leaves what follows in the stream's buffer, where TLS finds it.
 * @throws Error when the connection ends before
 */
export function readBytes(stream: Duplex, length: number): Promise<Buffer> {
  const { promise, resolve, reject } = Promise.withResolvers<Buffer>()
  const events = ['readable', 'end', 'error', 'close']
  const isDone = (): boolean => {
    const bytes: Buffer | null = length === 0 ? Buffer.alloc(0) : stream.read(length)
    if (bytes?.length === length) resolve(bytes)
    else if (bytes === null && !stream.readableEnded && !stream.destroyed) return false
    else reject(stream.errored ?? new Error('the connection was closed'))
    return true
  }
  const onEvent = (): void => {
    if (isDone()) for (const event of events) stream.off(event, onEvent)
  }
  // One listener for the whole wait: each new one gets `readable` at once while bytes are buffered, which starves the event loop.
  if (!isDone()) for (const event of events) stream.on(event, onEvent)
  return promise
}
