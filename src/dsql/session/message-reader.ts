/** Splits a stream of PostgreSQL's protocol into messages: a type, a length that includes itself, and a body. */

export const HEADER_BYTES = 5

export class MessageTooLong extends Error {}

export class MessageReader {
  /** The limit for a body. It may change between messages. */
  bytesMax: number
  #chunks: Buffer[] = []
  #bufferedBytes = 0
  /** The bytes that the next message needs at least. A long message is copied once, when it is complete. */
  #neededBytes = HEADER_BYTES

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax
  }

  push(chunk: Buffer): void {
    this.#chunks.push(chunk)
    this.#bufferedBytes += chunk.length
  }

  /** Returns the next complete message, with its header. @throws MessageTooLong, also for an impossible length */
  next(): Buffer | undefined {
    if (this.#bufferedBytes < this.#neededBytes) return undefined
    if (this.#chunks.length > 1) this.#chunks = [Buffer.concat(this.#chunks)]
    const bytes = this.#chunks[0]!
    const length = bytes.readUInt32BE(1) + 1
    if (length < HEADER_BYTES || length - HEADER_BYTES > this.bytesMax) throw new MessageTooLong()
    if (length > bytes.length) {
      this.#neededBytes = length
      return undefined
    }
    this.#chunks = length === bytes.length ? [] : [bytes.subarray(length)]
    this.#bufferedBytes -= length
    this.#neededBytes = HEADER_BYTES
    return bytes.subarray(0, length)
  }
}
