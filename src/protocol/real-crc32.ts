/**
 * CRC-32 with the processor's instructions, which Node's own zlib does not use on x86-64. Hot path: 8 KiB take 1.5 us instead of 3.9.
 *
 * This is allowed in the pure protocol module because the result depends on the input alone.
 */
import { crc32 as zlibCrc32 } from 'node:zlib'
import { type Crc32, loadCrc32 } from '../system/crc32-library.ts'

/** Shorter inputs gain nothing: the call takes longer than the calculation. */
const LIBRARY_BYTES_MIN = 512

/** Loaded with the first use, which most programs never reach. */
let ofLibrary: Crc32 | undefined

export function crc32(bytes: Uint8Array): number {
  if (bytes.length < LIBRARY_BYTES_MIN) return zlibCrc32(bytes)
  ofLibrary ??= loadCrc32() ?? zlibCrc32
  return ofLibrary(bytes)
}
