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

/** Returns the tuples of a masked page by their line pointers. */
function tuplesOf(page: Buffer): Map<number, Buffer> {
  const tuples = new Map<number, Buffer>()
  for (let at = HEADER_BYTES; at < page.readUInt16LE(12); at += 4) {
    const item = page.readUInt32LE(at)
    const [offset, length] = [item & 0x7fff, item >>> 17]
    if (length > 0) tuples.set(at, page.subarray(offset, offset + length))
  }
  return tuples
}

const XMAX_LOCK_ONLY = 0x80
const isDeleted = (tuple: Buffer): boolean =>
  tuple.readUInt32LE(4) !== 0 && (tuple.readUInt16LE(20) & XMAX_LOCK_ONLY) === 0

/**
 * Whether two heap pages have the same tuples, apart from deleted ones that a server has removed after the shared WAL. Even a login
 * reads catalogs, and so prunes their full pages (`heap_page_prune_opt`).
 */
function differOnlyByPruning(pages: readonly Buffer[], sharedLsn: number): boolean {
  if (pages.some((page) => page.readUInt16LE(16) !== PAGE_BYTES || page.readUInt16LE(10) & ALL_VISIBLE)) return false
  const tuples = pages.map((page) => tuplesOf(masked(page, false)))
  const isKeptOrPruned = (side: number, at: number, tuple: Buffer): boolean =>
    tuples[side]!.get(at)?.equals(tuple) ?? (isDeleted(tuple) && lsnOf(pages[side]!) > sharedLsn)
  return (
    tuples[0]!.size !== tuples[1]!.size &&
    tuples.every((own, side) => [...own].every(([at, tuple]) => isKeptOrPruned(1 - side, at, tuple)))
  )
}

/**
 * @param folder `base/5`
 * @param sharedLsn the end of the WAL that both have.
 * @returns the numbers of compared and of pruned pages, and those that differ. A missing page counts as an empty one.
 */
export async function comparePages(first: string, second: string, folder: string, sharedLsn: number) {
  const names = await Promise.all([first, second].map((data) => readdir(join(data, folder))))
  const differences: string[] = []
  let [pages, pruned] = [0, 0]
  for (const name of new Set(names.flat().filter(isCompared))) {
    const files = await Promise.all(
      [first, second].map((data) => readFile(join(data, folder, name)).catch(() => Buffer.alloc(0))),
    )
    for (let at = 0; files.some((file) => at < file.length); at += PAGE_BYTES, pages++) {
      const both = files.map((file) => Buffer.concat([file.subarray(at)], PAGE_BYTES))
      const [a, b] = both.map((page) => masked(page, name.includes('_vm')))
      if (a!.equals(b!)) continue
      if (Number(name) < FIRST_USER_OID && differOnlyByPruning(both, sharedLsn)) pruned++
      else differences.push(`${name}, page ${at / PAGE_BYTES}, from byte ${a!.findIndex((byte, i) => byte !== b![i])}`)
    }
  }
  return { pages, pruned, differences }
}
