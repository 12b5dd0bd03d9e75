/** Checksums of a segment's blocks at a read point, to compare copies (`volume check`). */
import { crc32 } from 'node:zlib'
import { CONTROL_BLOCK, type Lsn } from '../../protocol/lsn.ts'
import type { LayerRef } from './layer-ref.ts'
import type { BlockSource } from './read-block.ts'
import { readBlock } from './read-block.ts'

export interface BlockDigest {
  readonly block: number
  readonly lsn: Lsn
  /** crc32 of the whole block. */
  readonly crc: number
}

export interface LsnRange {
  readonly after: Lsn
  readonly upTo: Lsn
}

/** Whether a layer may contain entries in a range. */
export const reachesInto = (ref: LayerRef, { after, upTo }: LsnRange): boolean => ref.lo < upTo && ref.hi > after

/**
 * The numbers of the blocks in [from, to) that have entries in memtables or layers at any LSN, ascending. Blocks that only the
 * parent has are not included. Reads indexes, but no data.
 * @param within omits layers without entries in this range
 */
export function blocksOf(
  source: Pick<BlockSource, 'layers' | 'memtables'>,
  from: number,
  to: number,
  within?: LsnRange,
): Uint32Array {
  const found = new Set<number>()
  for (const ref of source.layers.refs) {
    if (within !== undefined && !reachesInto(ref, within)) continue
    const start = Math.max(from, ref.fromBlock)
    const end = Math.min(to, ref.toBlock)
    if (start >= end) continue
    const { index } = source.layers.reader(ref)
    for (let g = index.lowerBound(start); g < index.groups && index.block.at(g) < end; g++) found.add(index.block.at(g))
  }
  for (const memtable of source.memtables) {
    for (const block of memtable.blockNumbers()) if (block >= from && block < to) found.add(block)
  }
  found.delete(CONTROL_BLOCK)
  return Uint32Array.from(found).sort()
}

/** No block from this number on has entries in memtables or layers. Reads nothing. */
export function blocksEnd({ layers, memtables }: Pick<BlockSource, 'layers' | 'memtables'>): number {
  let end = layers.refs.reduce((highest, { toBlock }) => Math.max(highest, toBlock), 0)
  for (const memtable of memtables)
    for (const block of memtable.blockNumbers()) if (block !== CONTROL_BLOCK) end = Math.max(end, block + 1)
  return end
}

/**
 * Yields a digest for each block in [from, to) that has content at `readPoint`, ascending. Blocks that were trimmed or never
 * written are omitted, because equal copies may differ in whether a trim was collected. A block that was written with zeros has a
 * digest: callers that compare contents must treat it as equal to an omitted one.
 *
 * The fields of `source` are read at each step. If flushes can happen between steps, they must be getters, so that a memtable is
 * not read together with the layer that was written from it. Then flushes and compactions do not change the result while
 * `readPoint` is retained. A step costs a read for each block that it examines.
 * @param parentBlocks for a branch: the numbers of the blocks that its ancestors may have (`blocksOf`)
 * @throws VolumeError `Corrupt`
 */
export function* digest(
  source: BlockSource,
  readPoint: Lsn,
  from: number,
  to: number,
  parentBlocks: Iterable<number> = [],
): Generator<BlockDigest, void> {
  const own = blocksOf(source, from, to)
  const inherited = [...parentBlocks].filter((block) => block >= from && block < to)
  const blocks = inherited.length === 0 ? own : Uint32Array.from(new Set([...own, ...inherited])).sort()
  for (const block of blocks) {
    const { lsn, bytes } = readBlock(block, readPoint, source.memtables, source.layers, source.parentRead)
    if (bytes !== undefined) yield { block, lsn, crc: crc32(bytes) }
  }
}
