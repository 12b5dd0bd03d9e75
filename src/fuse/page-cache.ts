/**
 * When files of pages may go through the kernel's page cache, so that an engine reads pages again without the file server.
 *
 * Without `held-pages.ts`, writes are sent to the file server at once, so the cache never has the only copy of a page. But the
 * kernel copies a page into its cache first, with page faults disabled, and sends what it could copy (`fuse_fill_write_pages` in
 * fs/fuse/file.c). A page of the file is copied as a whole if each copy is from one page of memory to one page of the cache,
 * because a copy that is interrupted at its start is repeated. This requires:
 *
 * - A source that is aligned to 4 KiB: `EngineKind.files.writesAlignedPages`.
 * - Pages of memory of 4 KiB. Larger ones can contain the end of one aligned source and the start of the next.
 * - A cache that consists of single pages. Linux 7.4 uses larger units for FUSE, in which a copy can end anywhere.
 *
 * Whatever else the kernel does, `PageWrites` refuses partial pages. The kernel then discards the pages from its cache, so
 * they cannot be torn there either.
 */
import { readFileSync } from 'node:fs'
import { endianness, release } from 'node:os'

const MEMORY_PAGE_BYTES = 4096
/** The first version with large folios for FUSE. */
const LARGE_FOLIOS = [7, 4] as const

/** AT_PAGESZ in the auxiliary vector of a process (getauxval(3)), which has pairs of 64-bit numbers. */
const PAGE_SIZE_ENTRY = 6n

function memoryPageBytes(): number | undefined {
  const vector = readFileSync('/proc/self/auxv')
  for (let at = 0; at + 16 <= vector.length; at += 16) {
    if (vector.readBigUInt64LE(at) === PAGE_SIZE_ENTRY) return Number(vector.readBigUInt64LE(at + 8))
  }
  return undefined
}

/** @param kernel as `uname -r` prints it */
export function kernelCachesSinglePages(kernel: string): boolean {
  const [, major, minor] = /^(\d+)\.(\d+)/.exec(kernel) ?? []
  if (major === undefined || minor === undefined) return false
  const [firstMajor, firstMinor] = LARGE_FOLIOS
  return Number(major) < firstMajor || (Number(major) === firstMajor && Number(minor) < firstMinor)
}

/** Whether the kernel of this machine writes aligned pages from its cache as a whole. */
export const cacheKeepsPagesWhole = (): boolean =>
  endianness() === 'LE' && kernelCachesSinglePages(release()) && memoryPageBytes() === MEMORY_PAGE_BYTES
