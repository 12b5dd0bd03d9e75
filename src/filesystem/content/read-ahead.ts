/**
 * Reads ahead for sequential scans. A block from storage costs a round trip to another process, and PostgreSQL up to 17
 * waits for each read of a scan (at most 16 blocks) before it sends the next one.
 *
 * Several scans may read different parts of a file at once (parallel workers), and a scan may skip blocks (`ANALYZE`).
 */
import type { Inode } from '../metadata/inode.ts'
import type { FileBlocks } from './file-blocks.ts'

/** Scans tracked per file, and as many reads that may start one: random reads must not displace a scan. */
const SCANS_MAX = 4
/** Blocks that a scan may skip. */
const GAP_BLOCKS_MAX = 4
/** Blocks read in a row before it counts as a scan: index lookups now and then hit neighbouring blocks. */
const RUN_BLOCKS_MIN = 8
/** Four reads of PostgreSQL. */
const AHEAD_BLOCKS = 64

/** Forgets the least recently continued scan if there are too many, and otherwise such a shorter run. */
function forgetOne(scans: Inode['scans']): void {
  let count = 0
  for (const { runBlocks } of scans) if (runBlocks >= RUN_BLOCKS_MIN) count++
  const oldest = scans.findIndex(({ runBlocks }) => runBlocks >= RUN_BLOCKS_MIN === count > SCANS_MAX)
  scans.splice(oldest, 1)
}

export class ReadAhead {
  readonly #blocks: FileBlocks

  constructor(blocks: FileBlocks) {
    this.#blocks = blocks
  }

  /** Notes a read of the blocks [first, end). Call it for each read. */
  onRead(inode: Inode, first: number, end: number): void {
    const scan = inode.scans.find(({ nextBlock }) => first >= nextBlock && first - nextBlock <= GAP_BLOCKS_MAX)
    if (scan === undefined) {
      inode.scans.push({ nextBlock: end, aheadEnd: end, runBlocks: end - first })
      if (inode.scans.length > 2 * SCANS_MAX) forgetOne(inode.scans)
      return
    }
    if (scan !== inode.scans.at(-1)) inode.scans.push(...inode.scans.splice(inode.scans.indexOf(scan), 1))
    scan.nextBlock = end
    scan.runBlocks += end - first
    const from = Math.max(scan.aheadEnd, end)
    if (scan.runBlocks < RUN_BLOCKS_MIN || from - end > AHEAD_BLOCKS / 2) return
    scan.aheadEnd = end + AHEAD_BLOCKS
    this.#blocks.prefetch(inode, from, scan.aheadEnd)
  }
}
