/** How files of pages use the kernel's page cache, from which an engine reads pages again without the file server. */
import { readFileSync } from 'node:fs'
import { endianness } from 'node:os'

/**
 * - `off`: direct I/O.
 * - `write-through`: writes reach the server before they return (`split-writes.ts`). This works with any kernel.
 * - `write-back`: the kernel sends them later (`held-pages.ts`), if it offers that when the files are mounted (`init.ts`).
 */
export const PAGE_CACHE_MODES = ['off', 'write-through', 'write-back'] as const
export type PageCacheMode = (typeof PAGE_CACHE_MODES)[number]

/** AT_PAGESZ in the auxiliary vector of a process (getauxval(3)), which has pairs of 64-bit numbers. */
const PAGE_SIZE_ENTRY = 6n

function memoryPageBytes(): number | undefined {
  const vector = readFileSync('/proc/self/auxv')
  for (let at = 0; at + 16 <= vector.length; at += 16) {
    if (vector.readBigUInt64LE(at) === PAGE_SIZE_ENTRY) return Number(vector.readBigUInt64LE(at + 8))
  }
  return undefined
}

/** Whether memory pages are small: with larger ones, each write would send its neighbours. Page checksums are verified as little endian. */
export const suitsWriteBack = (): boolean => endianness() === 'LE' && memoryPageBytes() === 4096
