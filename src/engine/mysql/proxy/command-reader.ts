/**
 * Finds statements for the proxy in what a client sends. Hot path: everything else is passed on in the pieces in which it arrived.
 * Measured in `bench/mysql-proxy.ts`.
 *
 * A command begins with a packet of number 0 when the server has answered the last one. Data of `LOAD DATA LOCAL` and of large
 * statements are no commands, although the numbers of their packets start again at 0.
 */
import { COMMAND } from './client-protocol.ts'

const HEADER_BYTES = 4
/** Longer statements are passed on without being read, which takes some milliseconds for each ten kibibytes. */
const STATEMENT_BYTES_MAX = 1 << 18

const hasNoAnswer = (command: number): boolean =>
  command === COMMAND.closeStatement || command === COMMAND.sendLongData || command === COMMAND.quit

export interface ReadCommands {
  /** The bytes for the server. */
  readonly passed: Buffer
  /** The packet, without its header, that is for the proxy. */
  readonly taken?: Buffer
  /** The bytes that came after it. */
  readonly rest?: Buffer
}

export class CommandReader {
  readonly #isForProxy: (query: Buffer) => boolean
  /** The beginning of a packet that may be for the proxy. */
  #held: Buffer = Buffer.alloc(0)
  /** Bytes of the current packet that are still to be passed on. */
  #passing = 0
  #isCommandExpected = false

  /** @param isForProxy gets each packet that runs or prepares a statement, without its header */
  constructor(isForProxy: (query: Buffer) => boolean) {
    this.#isForProxy = isForProxy
  }

  /** Call this when the server has sent something. */
  answered(): void {
    this.#isCommandExpected = true
  }

  /** Call this when the server gets another command instead of one that was taken. */
  replaced(): void {
    this.#isCommandExpected = false
  }

  read(chunk: Buffer): ReadCommands {
    const bytes = this.#held.length === 0 ? chunk : Buffer.concat([this.#held, chunk])
    let at = 0
    while (at < bytes.length) {
      const left = bytes.length - at
      if (this.#passing > 0) {
        const passed = Math.min(this.#passing, left)
        this.#passing -= passed
        at += passed
        continue
      }
      if (left < HEADER_BYTES) break
      const length = bytes.readUIntLE(at, 3)
      if (bytes[at + 3] === 0 && this.#isCommandExpected && length > 0) {
        if (left === HEADER_BYTES) break
        const command = bytes[at + HEADER_BYTES]!
        if ((command === COMMAND.query || command === COMMAND.prepare) && length <= STATEMENT_BYTES_MAX) {
          const end = at + HEADER_BYTES + length
          if (bytes.length < end) break
          const packet = bytes.subarray(at + HEADER_BYTES, end)
          if (this.#isForProxy(packet)) {
            this.#held = Buffer.alloc(0)
            return { passed: bytes.subarray(0, at), taken: packet, rest: bytes.subarray(end) }
          }
        }
        this.#isCommandExpected = hasNoAnswer(command)
      }
      this.#passing = HEADER_BYTES + length
    }
    this.#held = bytes.subarray(at)
    return { passed: bytes.subarray(0, at) }
  }
}
