/**
 * Compression of record payloads. Hot path: the writer compresses once, and nodes decompress when they assemble a
 * block. In between, in messages, logs, memtables and layers, payloads stay compressed, which saves all six copies most
 * of the work. The reasons are in docs/spec/volume.md, "Record format".
 *
 * A compressed payload, little endian, padded to a multiple of four bytes like all payloads:
 *
 *      0 u32 bits 0..23 length of the payload, 24..25 padding in bytes, 31 set when sequences were delta-encoded before
 *            compression (`sequence-encoding.ts`)
 *      4 a zstd frame, then the padding
 */
import { VolumeError } from './errors.ts'
import { type Effort, openZstd } from './real-zstd.ts'
import { PAYLOAD_BYTES_MAX } from './record.ts'
import { decodeSequences, encodeSequences, hasSequences } from './sequence-encoding.ts'

const HEADER_BYTES = 4

/** Bits of the header's last byte. */
const PADDING_MASK = 3
const SEQUENCES_ENCODED = 0x80

/** A payload that compression shortens by less than an eighth stays uncompressed, because that is faster to read. */
const COMPRESSED_SHARE_MAX = 0.875

/** Compressing smaller payloads costs more than six copies save: 2 to 3 us for 1 KiB, 8 to 30 us for a block. */
export const COMPRESS_BYTES_MIN = 1024

const zstd = openZstd(PAYLOAD_BYTES_MAX)

/** A copy of the payload, aligned to four bytes so that it can be read as words. */
const words = new Int32Array(PAYLOAD_BYTES_MAX / 4)
const bytes = new Uint8Array(words.buffer)

/**
 * Writes the compressed payload to `into`, which may contain the payload itself.
 * @returns the compressed length, or -1 when compression saves too little; then nothing was written
 */
export function compress(payload: Uint8Array, into: Uint8Array, effort: Effort = 'repetitions'): number {
  const frameBytesMax = Math.floor(payload.length * COMPRESSED_SHARE_MAX) - HEADER_BYTES
  if (frameBytesMax <= 0) return -1
  bytes.set(payload)
  const count = payload.length >> 2
  const isEncoded = hasSequences(words, count)
  if (isEncoded) encodeSequences(words, count)
  const frameBytes = zstd.compress(
    bytes.subarray(0, payload.length),
    into.subarray(HEADER_BYTES, HEADER_BYTES + frameBytesMax),
    effort,
  )
  if (frameBytes < 0) return -1
  const length = (HEADER_BYTES + frameBytes + 3) & ~3
  const padding = length - HEADER_BYTES - frameBytes
  into.fill(0, length - padding, length)
  into[0] = payload.length
  into[1] = payload.length >>> 8
  into[2] = payload.length >>> 16
  into[3] = padding | (isEncoded ? SEQUENCES_ENCODED : 0)
  return length
}

/** A Huffman code saves the copies more than it costs the writer if more than this share of a payload remains. */
const CODED_SHARE_MIN = 0.125

/** Compresses a series of payloads, each with the effort that suited the one before. */
export class Compressor {
  #effort: Effort = 'repetitions'

  /** @see compress */
  compress(payload: Uint8Array, into: Uint8Array): number {
    const length = compress(payload, into, this.#effort)
    this.#effort = length < 0 || length > payload.length * CODED_SHARE_MIN ? 'frequencies' : 'repetitions'
    return length
  }
}

/** @returns the payload, valid until the next call. @throws VolumeError `Corrupt` */
export function decompress(compressed: Uint8Array): Uint8Array {
  const length = compressed[0]! | (compressed[1]! << 8) | (compressed[2]! << 16)
  const flags = compressed[3]!
  const end = compressed.length - (flags & PADDING_MASK)
  const payload =
    end > HEADER_BYTES && length <= PAYLOAD_BYTES_MAX && (flags & ~(PADDING_MASK | SEQUENCES_ENCODED)) === 0
      ? zstd.decompress(compressed.subarray(HEADER_BYTES, end), length)
      : undefined
  if (payload?.length !== length) {
    throw new VolumeError(
      'Corrupt',
      `a compressed payload of ${compressed.length} bytes does not decompress to ${length}`,
    )
  }
  if ((flags & SEQUENCES_ENCODED) === 0) return payload
  bytes.set(payload)
  decodeSequences(words, length >> 2)
  return bytes.subarray(0, length)
}
