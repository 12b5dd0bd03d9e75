/** Compares two data directories of PostgreSQL, except for what it changes without WAL (as `wal_consistency_checking` does). */
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'

const PAGE_BYTES = 8192
const HEADER_BYTES = 24
/** `PD_ALL_VISIBLE`; the other flags are hints. */
const ALL_VISIBLE = 4
/** The flags of a tuple about the outcome of its transactions, and `HEAP_COMBOCID`. */
const TUPLE_HINTS = 0x0f20
const FROZEN = 0x0300
const BTREE_SPECIAL_BYTES = 16
/** `BTP_HAS_GARBAGE`, `BTP_SPLIT_END` */
const BTREE_HINTS = 0x60

function masked(original: Buffer, isMap: boolean): Buffer {
  const page = Buffer.from(original)
  if (isMap) return page.subarray(HEADER_BYTES)
  const [lower, upper, special] = [page.readUInt16LE(12), page.readUInt16LE(14), page.readUInt16LE(16)]
  page.writeUInt16LE(page.readUInt16LE(10) & ALL_VISIBLE, 10)
  // The LSN and the checksum, the hint for pruning, and free space.
  page.fill(0, 0, 10).fill(0, 20, HEADER_BYTES).fill(0, lower, upper)
  // A sequence has the last logged value, or the last used one.
  if (special === PAGE_BYTES - 8) return page.subarray(special)
  const isHeap = special === PAGE_BYTES
  const isBtree = special === PAGE_BYTES - BTREE_SPECIAL_BYTES
  if (isBtree) page.writeUInt32LE(page.readUInt16LE(special + 12) & ~BTREE_HINTS, special + 12)
  for (let at = HEADER_BYTES; at < lower; at += 4) {
    const item = page.readUInt32LE(at)
    const [offset, length] = [item & 0x7fff, item >>> 17]
    // Scans mark items of indexes as dead.
    if (isBtree) page.writeUInt32LE((item & ~0x18000) >>> 0, at)
    if (!isHeap || length === 0) continue
    const flags = page.readUInt16LE(offset + 20)
    page.writeUInt16LE((flags & ~TUPLE_HINTS) | ((flags & FROZEN) === FROZEN ? FROZEN : 0), offset + 20)
    // The command id, and the padding.
    page.fill(0, offset + 8, offset + 12).fill(0, offset + length, offset + ((length + 7) & ~7))
  }
  return page
}

/** The free space map is not logged. */
const isCompared = (name: string): boolean => /^\d+(_vm|_init)?(\.\d+)?$/.test(name)

const FIRST_USER_OID = 16_384
const lsnOf = (page: Buffer): number => page.readUInt32LE(0) * 2 ** 32 + page.readUInt32LE(4)
const upperOf = (page: Buffer): number => page.readUInt16LE(14)

/** Whether a page has gained free space after the shared WAL. */
const isPrunedSince = (page: Buffer, other: Buffer, sharedLsn: number): boolean =>
  lsnOf(page) > sharedLsn && upperOf(page) > upperOf(other)

/**
 * @param folder `base/5`
 * @param sharedLsn the end of the WAL that both have. Any session may prune a catalog later.
 * @returns the number of compared pages, and those that differ. A missing page counts as an empty one.
 */
export async function comparePages(first: string, second: string, folder: string, sharedLsn: number) {
  const names = await Promise.all([first, second].map((data) => readdir(join(data, folder))))
  const differences: string[] = []
  let pages = 0
  for (const name of new Set(names.flat().filter(isCompared))) {
    const files = await Promise.all(
      [first, second].map((data) => readFile(join(data, folder, name)).catch(() => Buffer.alloc(0))),
    )
    for (let at = 0; files.some((file) => at < file.length); at += PAGE_BYTES, pages++) {
      const both = files.map((file) => Buffer.concat([file.subarray(at)], PAGE_BYTES))
      if (Number(name) < FIRST_USER_OID && both.some((page, i) => isPrunedSince(page, both[1 - i]!, sharedLsn)))
        continue
      const [a, b] = both.map((page) => masked(page, name.includes('_vm')))
      if (!a!.equals(b!))
        differences.push(`${name}, page ${at / PAGE_BYTES}, from byte ${a!.findIndex((byte, i) => byte !== b![i])}`)
    }
  }
  return { pages, differences }
}
