/** The fields of the messages of PostgreSQL's protocol. */
import type { TextRow } from '../interface/transaction.ts'

export class MessageReader {
  readonly #bytes: Buffer
  #at: number

  constructor(bytes: Buffer, at: number) {
    this.#bytes = bytes
    this.#at = at
  }

  #advance(bytes: number): number {
    this.#at += bytes
    return this.#at - bytes
  }

  skip(bytes: number): this {
    this.#advance(bytes)
    return this
  }

  letter(): string {
    return String.fromCharCode(this.#bytes.readUInt8(this.#advance(1)))
  }

  int16(): number {
    return this.#bytes.readInt16BE(this.#advance(2))
  }

  int32(): number {
    return this.#bytes.readInt32BE(this.#advance(4))
  }

  oid(): number {
    return this.int32() >>> 0
  }

  /** Reads a string that ends with a zero. */
  text(): string {
    const end = this.#bytes.indexOf(0, this.#at)
    if (end < 0) throw new RangeError('a string of PostgreSQL has no end')
    return this.#bytes.toString('utf8', this.#advance(end + 1 - this.#at), end)
  }

  /** Reads a value behind its length. */
  value(): string | null {
    const length = this.int32()
    return length < 0 ? null : this.#bytes.toString('utf8', this.#advance(length), this.#at)
  }
}

/** Writes several messages into one buffer. */
export class MessageWriter {
  #bytes = Buffer.allocUnsafe(512)
  #at = 0
  /** The place for the length of the message that is being written. */
  #lengthAt: number | undefined

  #reserve(bytes: number): Buffer {
    if (this.#at + bytes > this.#bytes.length) {
      const larger = Buffer.allocUnsafe(2 * this.#at + bytes)
      this.#bytes.copy(larger, 0, 0, this.#at)
      this.#bytes = larger
    }
    return this.#bytes
  }

  #endMessage(): void {
    if (this.#lengthAt !== undefined) this.#bytes.writeInt32BE(this.#at - this.#lengthAt, this.#lengthAt)
  }

  #string(text: string, length = Buffer.byteLength(text)): this {
    this.#at += this.#reserve(length).write(text, this.#at, length)
    return this
  }

  /** Begins a message. The start-up message has no type. */
  begin(type: string): this {
    this.#endMessage()
    this.#lengthAt = this.#string(type).#at
    return this.int32(0)
  }

  int16(number: number): this {
    this.#at = this.#reserve(2).writeInt16BE(number, this.#at)
    return this
  }

  int32(number: number): this {
    this.#at = this.#reserve(4).writeInt32BE(number, this.#at)
    return this
  }

  text(text: string): this {
    return this.#string(`${text}\0`)
  }

  bytes(bytes: Uint8Array): this {
    this.#reserve(bytes.length).set(bytes, this.#at)
    this.#at += bytes.length
    return this
  }

  /** Writes a Parse message that leaves the types of the parameters to the server. */
  parse(name: string, sql: string): this {
    return this.begin('P').text(name).text(sql).int16(0)
  }

  /** Writes the messages Bind and Execute. */
  execute(name: string, parameters: TextRow): this {
    this.begin('B').text('').text(name).int16(0).int16(parameters.length)
    for (const value of parameters) {
      const length = value === null ? -1 : Buffer.byteLength(value)
      this.int32(length)
      if (value !== null) this.#string(value, length)
    }
    return this.int16(0).begin('E').text('').int32(0)
  }

  finish(): Buffer {
    this.#endMessage()
    return this.#bytes.subarray(0, this.#at)
  }
}
