/**
 * Calls the zstd library that is part of Node directly, with contexts that are reused. For a block of 8 KiB,
 * compression takes 8 us and decompression 5 us. `node:zlib` creates a context and several buffers for each call, and
 * takes 38 to 56 us and 46 us. It is the fallback for builds of Node that do not export the library's functions.
 *
 * This is allowed in the pure protocol module because the result depends on the input alone.
 */
import { constants, zstdCompressSync, zstdDecompressSync } from 'node:zlib'
import { loadFfi } from '../system/ffi.ts'

/** Compression uses only repetitions, or also the frequencies of bytes, for a Huffman code. */
export type Effort = 'repetitions' | 'frequencies'

export interface Zstd {
  /** Writes a zstd frame. @returns its length, or -1 when it does not fit */
  compress(bytes: Uint8Array, into: Uint8Array, effort: Effort): number
  /**
   * @returns the content, valid until the next call; undefined when the frame is invalid or holds more than `lengthMax`
   */
  decompress(frame: Uint8Array, lengthMax: number): Uint8Array | undefined
}

const { ZSTD_c_compressionLevel: LEVEL, ZSTD_c_hashLog: HASH_BITS, ZSTD_c_minMatch: MATCH_BYTES_MIN } = constants
/** `ZSTD_c_literalCompressionMode`, which `node:zlib` does not offer. Negative levels have no Huffman code without it. */
const CODES_LITERALS = 1002

/** The measurements are in docs/spec/volume.md, "Compression". */
const PARAMETERS: Readonly<Record<Effort, Readonly<Record<number, number>>>> = {
  repetitions: { [LEVEL]: -1 },
  // Short repetitions are mostly chance in such data, and take long to find.
  frequencies: { [LEVEL]: -2, [CODES_LITERALS]: 1, [HASH_BITS]: 10, [MATCH_BYTES_MIN]: 7 },
}

/** Data is copied through buffers at fixed addresses: that is faster than passing typed arrays to a native function. */
function nativeZstd(bytesMax: number): Zstd {
  const ffi = loadFfi()
  const { functions } = ffi.dlopen(null, {
    ZSTD_createCCtx: { return: 'pointer', arguments: [] },
    ZSTD_createDCtx: { return: 'pointer', arguments: [] },
    // These return size_t. Lengths here need less than 31 bits, so errors are negative as i32.
    ZSTD_CCtx_setParameter: { return: 'i32', arguments: ['pointer', 'i32', 'i32'] },
    ZSTD_compress2: { return: 'i32', arguments: ['pointer', 'pointer', 'u64', 'pointer', 'u64'] },
    ZSTD_decompressDCtx: { return: 'i32', arguments: ['pointer', 'pointer', 'u64', 'pointer', 'u64'] },
  })
  const [from, to] = [new ArrayBuffer(bytesMax), new ArrayBuffer(bytesMax)]
  const [fromBytes, toBytes] = [new Uint8Array(from), new Uint8Array(to)]
  const [fromAddress, toAddress] = [ffi.getRawPointer(from), ffi.getRawPointer(to)]
  const createContext = (effort: Effort) => {
    const context = functions.ZSTD_createCCtx()
    for (const [name, value] of Object.entries(PARAMETERS[effort]))
      functions.ZSTD_CCtx_setParameter(context, Number(name), value)
    return context
  }
  const compression = { repetitions: createContext('repetitions'), frequencies: createContext('frequencies') }
  const decompression = functions.ZSTD_createDCtx()
  return {
    compress(bytes, into, effort) {
      fromBytes.set(bytes)
      const [capacity, size] = [BigInt(into.length), BigInt(bytes.length)]
      const length = functions.ZSTD_compress2(compression[effort], toAddress, capacity, fromAddress, size)
      if (length < 0) return -1
      into.set(toBytes.subarray(0, length))
      return length
    },
    decompress(frame, lengthMax) {
      if (frame.length > bytesMax || lengthMax > bytesMax) return undefined
      fromBytes.set(frame)
      const size = BigInt(frame.length)
      const length = functions.ZSTD_decompressDCtx(decompression, toAddress, BigInt(lengthMax), fromAddress, size)
      return length < 0 ? undefined : toBytes.subarray(0, length)
    },
  }
}

export const zlibZstd: Zstd = {
  compress(bytes, into, effort) {
    const frame = zstdCompressSync(bytes, { params: { [LEVEL]: effort === 'repetitions' ? -1 : 1 } })
    if (frame.length > into.length) return -1
    into.set(frame)
    return frame.length
  },
  decompress(frame, lengthMax) {
    try {
      return zstdDecompressSync(frame, { maxOutputLength: Math.max(1, lengthMax) })
    } catch {
      return undefined
    }
  },
}

/** @param bytesMax the maximum size of contents and frames */
export function openZstd(bytesMax: number): Zstd {
  try {
    return nativeZstd(bytesMax)
  } catch {
    return zlibZstd
  }
}
