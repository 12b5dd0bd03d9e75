/**
 * PAGES, the answer to a READ of one block or several neighbouring ones. Hot path.
 *
 * Blocks that a node stores as a whole are sent as they are stored, usually compressed. So the node does not decompress
 * them, and less is copied between the processes. Little endian:
 *
 *      0 u8  type
 *      1 u32 crc32 of the rest
 *      5 u32 request
 *      9 for each block: u64 version, u32 bits 0..23 length of the content, 24..31 flags as in a FULL record; the content.
 *        A block of zeros has no content.
 */

import { decompress } from './compression.ts'
import { applyRanges } from './delta.ts'
import { VolumeError } from './errors.ts'
import { type Lsn, lsn, readU64, writeU64 } from './lsn.ts'
import { MessageType, type Page } from './message.ts'
import { crc32 } from './real-crc32.ts'
import { FLAG_COMPRESSED, FLAG_SPARSE, PAYLOAD_BYTES_MAX } from './record.ts'

const HEADER_BYTES = 9
const REQUEST_AT = 5
const BLOCK_HEADER_BYTES = 12
const LENGTH_MASK = 0xff_ffff

/** The maximum number of blocks in one answer. More would delay appends, which the same thread of a node handles. */
export const READ_BLOCKS_MAX = 32
/** The maximum size of an answer: 32 blocks of 8 KiB that cannot be compressed. */
const PAGES_BYTES_MAX = HEADER_BYTES + READ_BLOCKS_MAX * (BLOCK_HEADER_BYTES + 8192)

/** Encodes one answer after another, in the same memory. */
export class PagesEncoder {
  readonly #bytes = new Uint8Array(Math.max(PAGES_BYTES_MAX, HEADER_BYTES + BLOCK_HEADER_BYTES + PAYLOAD_BYTES_MAX))
  readonly #view = new DataView(this.#bytes.buffer)
  #end = HEADER_BYTES

  get isEmpty(): boolean {
    return this.#end === HEADER_BYTES
  }

  start(): void {
    this.#end = HEADER_BYTES
  }

  /** Adds the next block, with the flags and payload of a FULL record. @returns false if it does not fit; the first one does */
  add(version: Lsn, flags: number, content: Uint8Array): boolean {
    const at = this.#end
    const end = at + BLOCK_HEADER_BYTES + content.length
    if (end > this.#bytes.length) return false
    writeU64(this.#view, at, version)
    this.#view.setUint32(at + 8, (content.length | (flags << 24)) >>> 0, true)
    this.#bytes.set(content, at + BLOCK_HEADER_BYTES)
    this.#end = end
    return true
  }

  /** @returns the message, valid until the next `start` */
  finish(request: number): Uint8Array {
    this.#bytes[0] = MessageType.PAGES
    this.#view.setUint32(REQUEST_AT, request, true)
    this.#view.setUint32(1, crc32(this.#bytes.subarray(REQUEST_AT, this.#end)), true)
    return this.#bytes.subarray(0, this.#end)
  }
}

/** Neighbouring blocks, at least one, from one answer. Valid until the next message is received. */
export interface BlockRun {
  readonly request: number
  readonly count: number
  /**
   * Calls `take` for each block in order. The bytes are valid during the call only; none mean a block of zeros.
   * @throws VolumeError `Corrupt` when a block cannot be decoded
   */
  forEach(blockBytes: number, take: (version: Lsn, bytes: Uint8Array, index: number) => void): void
}

function checkLength(bytes: Uint8Array, blockBytes: number): Uint8Array {
  if (bytes.length === blockBytes) return bytes
  throw new VolumeError('Corrupt', `a node sent ${bytes.length} bytes for a block of ${blockBytes}`)
}

/** The block of a PAGE without an error. */
export const runOfPage = ({ request, version, bytes }: Page): BlockRun => ({
  request,
  count: 1,
  forEach: (blockBytes, take) => take(version, bytes.length === 0 ? bytes : checkLength(bytes, blockBytes), 0),
})

/** The last decoded sparse block. */
let sparse = new Uint8Array(0)

/** @returns the block, valid until the next call */
function decodeContent(flags: number, content: Uint8Array, blockBytes: number): Uint8Array {
  if (content.length === 0) return content
  const payload = flags & FLAG_COMPRESSED ? decompress(content) : content
  if ((flags & FLAG_SPARSE) === 0) return checkLength(payload, blockBytes)
  if (sparse.length === blockBytes) sparse.fill(0)
  else sparse = new Uint8Array(blockBytes)
  applyRanges(payload, sparse)
  return sparse
}

/**
 * Decodes the body (without the type byte) of PAGES; the result is a view of it.
 * @throws VolumeError `BadRequest`, `Corrupt` when the message is damaged
 */
export function decodePages(body: Uint8Array): BlockRun {
  const first = HEADER_BYTES - 1
  if (body.length < first) throw new VolumeError('BadRequest', `PAGES has ${body.length} bytes; ${first} are required`)
  const view = new DataView(body.buffer, body.byteOffset, body.byteLength)
  if (crc32(body.subarray(REQUEST_AT - 1)) !== view.getUint32(0, true)) {
    throw new VolumeError('Corrupt', 'pages were damaged in transit')
  }
  let count = 0
  for (let at = first; at < body.length; count++) {
    const start = at + BLOCK_HEADER_BYTES
    at = start > body.length ? start : start + (view.getUint32(at + 8, true) & LENGTH_MASK)
    if (at > body.length) throw new VolumeError('BadRequest', 'the last page is incomplete')
  }
  if (count === 0) throw new VolumeError('BadRequest', 'PAGES without a page')
  return {
    request: view.getUint32(REQUEST_AT - 1, true),
    count,
    forEach: (blockBytes, take) => {
      let at = first
      for (let index = 0; index < count; index++) {
        const word = view.getUint32(at + 8, true)
        const start = at + BLOCK_HEADER_BYTES
        const end = start + (word & LENGTH_MASK)
        take(lsn(readU64(view, at)), decodeContent(word >>> 24, body.subarray(start, end), blockBytes), index)
        at = end
      }
    },
  }
}
