/** Changes the names of the columns in the beginning of a server's answer. Everything else is passed on as it is. */
import { packet } from '../sql/packets.ts'
import { ERROR, OK } from './client-protocol.ts'

const HEADER_BYTES = 4
/** A definition begins with the catalog. Schema, table and original table follow, each with its length in a byte, and then the name. */
const CATALOG = Buffer.from('\x03def', 'latin1')
const TEXTS_BEFORE_NAME = 4

export class ColumnRenamer {
  readonly #rename: (name: string) => string
  #held: Buffer = Buffer.alloc(0)
  /** Definitions that are still to come; undefined before their number is known. */
  #left: number | undefined

  /** @param rename for names of less than 251 bytes, in results of less than 251 columns */
  constructor(rename: (name: string) => string) {
    this.#rename = rename
  }

  get isDone(): boolean {
    return this.#left === 0
  }

  /** @returns the bytes for the client */
  push(chunk: Buffer): Buffer {
    let bytes = Buffer.concat([this.#held, chunk])
    const passed: Buffer[] = []
    while (!this.isDone && bytes.length >= HEADER_BYTES) {
      const end = HEADER_BYTES + bytes.readUIntLE(0, 3)
      if (bytes.length < end) break
      passed.push(packet(bytes[3]!, this.#change(bytes.subarray(HEADER_BYTES, end))))
      bytes = bytes.subarray(end)
    }
    this.#held = bytes
    return Buffer.concat(this.isDone ? [...passed, bytes] : passed)
  }

  #change(payload: Buffer): Buffer {
    if (this.#left === undefined) {
      this.#left = payload[0] === ERROR || payload[0] === OK ? 0 : (payload[0] ?? 0)
      return payload
    }
    // A client can ask for results without definitions.
    const isDefinition = payload.subarray(0, CATALOG.length).equals(CATALOG)
    this.#left = isDefinition ? this.#left - 1 : 0
    if (!isDefinition) return payload
    let start = 0
    for (let i = 0; i < TEXTS_BEFORE_NAME; i++) start += 1 + (payload[start] ?? 0)
    const end = start + 1 + (payload[start] ?? 0)
    const name = Buffer.from(this.#rename(payload.toString('latin1', start + 1, end)), 'latin1')
    return Buffer.concat([payload.subarray(0, start), Buffer.of(name.length), name, payload.subarray(end)])
  }
}
