/**
 * Collects parts of buffers, so that they leave with one system call.
 *
 * Hot path of `npm run bench -- pool`.
 */
import type { Channel } from '../../../ipc/channel.ts'

/** More than one read, with the messages that the pool adds. */
const SCRATCH = Buffer.alloc(1 << 17)

export class Outbox {
  #parts: { readonly bytes: Buffer; readonly start: number; end: number }[] = []

  get isEmpty(): boolean {
    return this.#parts.length === 0
  }

  /** The bytes must stay valid until the next `flush` or `clear`. */
  add(bytes: Buffer, start = 0, end = bytes.length): void {
    const last = this.#parts.at(-1)
    if (last?.bytes === bytes && last.end === start) last.end = end
    else this.#parts.push({ bytes, start, end })
  }

  /** Adds a short message that usually follows the last part in its buffer, and then needs no copy. */
  addExpected(message: Buffer): void {
    const last = this.#parts.at(-1)
    let at = 0
    while (at < message.length && last?.bytes[last.end + at] === message[at]) at++
    if (last !== undefined && at === message.length) last.end += at
    else this.add(message)
  }

  /** Copies the parts, so that they outlast their buffers. @returns false if they are longer than `bytesMax` */
  keep(bytesMax: number): boolean {
    if (this.#parts.reduce((sum, { start, end }) => sum + end - start, 0) > bytesMax) return false
    const bytes = Buffer.concat(this.#parts.map((part) => part.bytes.subarray(part.start, part.end)))
    this.#parts = [{ bytes, start: 0, end: bytes.length }]
    return true
  }

  clear(): void {
    this.#parts = []
  }

  flush(channel: Channel): void {
    const parts = this.#parts
    if (parts.length === 0) return
    this.clear()
    let length = 0
    for (const { bytes, start, end } of parts) {
      if (parts.length > 1 && length + end - start <= SCRATCH.length) length += bytes.copy(SCRATCH, length, start, end)
      else {
        channel.write(SCRATCH, 0, length)
        channel.write(bytes, start, end)
        length = 0
      }
    }
    channel.write(SCRATCH, 0, length)
  }
}
