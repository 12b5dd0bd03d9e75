/**
 * Follows the answers of a server, to find where each ends and whether it is an error (MySQL Internals, "Command Phase"). Rows are
 * passed on in the pieces in which they arrive. Pure.
 */
import { END, PACKET_BYTES_MAX } from '../sql/packets.ts'
import { CAPABILITY, ERROR, OK } from './client-protocol.ts'

const HEADER_BYTES = 4
/** Enough for the status in an OK packet, after two numbers of up to 9 bytes. */
const PEEK_BYTES = 21
const LOCAL_FILE = 0xfb
const STATUS = { inTransaction: 0x1, moreResults: 0x8, cursorExists: 0x40 } as const

/** The form of an answer. `login`: questions, until OK or an error. `rows`: packets until EOF. `single`: one packet. */
export type AnswerKind = 'results' | 'prepared' | 'login' | 'rows' | 'single'

type Expected =
  | { readonly is: 'nothing' | 'columns' | AnswerKind }
  /** Definitions of the parameters and columns of a prepared statement. */
  | { readonly is: 'definitions'; readonly left: number; readonly statement: number }

export type AnswerEnd =
  /** The packet is not passed on. */
  | { readonly is: 'error'; readonly sequence: number; readonly payload: Buffer }
  | { readonly is: 'done'; readonly inTransaction?: boolean; readonly statement?: number }

export interface ReadAnswer {
  /** The bytes for the client. */
  readonly passed: Buffer
  /** Set if these complete the answer. Call `read` again for what follows. */
  readonly end?: AnswerEnd
}

const numberBytes = (first = 0): number => (first < 0xfb ? 1 : first === 0xfc ? 3 : first === 0xfd ? 4 : 9)

function statusOfOk(payload: Buffer): number {
  const second = 1 + numberBytes(payload[1])
  return payload.readUInt16LE(second + numberBytes(payload[second]))
}

export class AnswerReader {
  /** Whether the server waits for the packets of a file. The caller clears it when they are sent. */
  wantsFile = false
  readonly #hasEof: boolean
  #expected: Expected = { is: 'nothing' }
  #held: Buffer = Buffer.alloc(0)
  /** Bytes of the current packet that are still to be passed on. */
  #passing = 0
  /** Whether the next packet continues one of the greatest size. */
  #isContinued = false
  /** Known from the beginning of the last packet, and reported with its end. */
  #end: AnswerEnd | undefined

  constructor(capabilities: number) {
    this.#hasEof = (capabilities & CAPABILITY.deprecateEof) === 0
  }

  expect(kind: AnswerKind): void {
    this.#expected = { is: kind }
  }

  read(chunk: Buffer): ReadAnswer {
    const bytes = this.#held.length === 0 ? chunk : Buffer.concat([this.#held, chunk])
    const result = (at: number, restAt: number, end?: AnswerEnd): ReadAnswer => {
      this.#held = bytes.subarray(restAt)
      return { passed: bytes.subarray(0, at), ...(end && { end }) }
    }
    for (let at = 0; ; ) {
      const passed = Math.min(this.#passing, bytes.length - at)
      this.#passing -= passed
      at += passed
      if (this.#passing > 0) return result(at, at)
      const end = this.#end
      this.#end = undefined
      if (end !== undefined || bytes.length - at < HEADER_BYTES) return result(at, at, end)
      const length = bytes.readUIntLE(at, 3)
      const start = at + HEADER_BYTES
      const isOwn = !this.#isContinued && length > 0 && this.#expected.is !== 'nothing'
      const isError = isOwn && bytes[start] === ERROR
      if (isOwn && bytes.length < start + (isError ? length : Math.min(length, PEEK_BYTES))) return result(at, at)
      if (isError) {
        this.#expected = { is: 'nothing' }
        const payload = bytes.subarray(start, start + length)
        return result(at, start + length, { is: 'error', sequence: bytes[at + 3]!, payload })
      }
      if (isOwn) this.#take(bytes.subarray(start, start + length), length)
      this.#isContinued = length === PACKET_BYTES_MAX
      this.#passing = HEADER_BYTES + length
    }
  }

  #finish(end: Omit<AnswerEnd & { readonly is: 'done' }, 'is'> = {}): void {
    this.#expected = { is: 'nothing' }
    this.#end = { is: 'done', ...end }
  }

  #endResult(status: number): void {
    if (status & STATUS.moreResults) this.#expected = { is: 'results' }
    else this.#finish({ inTransaction: (status & STATUS.inTransaction) !== 0 })
  }

  /** @param payload at least its beginning */
  #take(payload: Buffer, length: number): void {
    const expected = this.#expected
    // A row can begin with the same byte, but then has at least 16 MiB.
    const isEnd = payload[0] === END && length < PACKET_BYTES_MAX
    const endStatus = (): number => (this.#hasEof ? payload.readUInt16LE(3) : statusOfOk(payload))
    switch (expected.is) {
      case 'results':
        if (payload[0] === OK) this.#endResult(statusOfOk(payload))
        else if (payload[0] === LOCAL_FILE) this.wantsFile = true
        else this.#expected = { is: this.#hasEof ? 'columns' : 'rows' }
        break
      case 'columns':
        if (!isEnd) break
        // The rows of a cursor are fetched by later commands.
        if (endStatus() & STATUS.cursorExists) this.#endResult(endStatus())
        else this.#expected = { is: 'rows' }
        break
      case 'rows':
        if (isEnd) this.#endResult(endStatus())
        break
      case 'prepared': {
        const packets = (count: number): number => (count > 0 && this.#hasEof ? count + 1 : count)
        const left = packets(payload.readUInt16LE(5)) + packets(payload.readUInt16LE(7))
        this.#expectDefinitions(left, payload.readUInt32LE(1))
        break
      }
      case 'definitions':
        this.#expectDefinitions(expected.left - 1, expected.statement)
        break
      case 'login':
        if (payload[0] === OK) this.#finish({ inTransaction: false })
        break
      default:
        this.#finish()
    }
  }

  #expectDefinitions(left: number, statement: number): void {
    if (left === 0) this.#finish({ statement })
    else this.#expected = { is: 'definitions', left, statement }
  }
}
