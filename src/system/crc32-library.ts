/** Loads the native library for CRC-32. */
import { createRequire } from 'node:module'

export type Crc32 = (bytes: Uint8Array) => number

/** @returns undefined where the library has no build for the machine */
export function loadCrc32(): Crc32 | undefined {
  try {
    return createRequire(import.meta.url)('@node-rs/crc32').crc32
  } catch {
    return undefined
  }
}
