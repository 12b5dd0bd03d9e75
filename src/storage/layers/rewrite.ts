/** The steps that merges and garbage collection share: both read several layers block by block, and write one. Hot path. */
import { BLOCK_END } from './layer-file.ts'
import type { LayerEdit, LayerRef } from './layer-ref.ts'
import { LayerScan } from './layer-scan.ts'
import type { LayerSet } from './layer-set.ts'
import { type LayerWriter, SLICE_BYTES } from './layer-writer.ts'
import { clipTrims, joinTrims, type RangeTrim } from './range-trims.ts'

/** The edit that replaces the inputs by `add` in the blocks [fromBlock, toBlock). */
export function replaceInputs(
  inputs: readonly LayerRef[],
  fromBlock: number,
  toBlock: number,
  add: readonly LayerRef[],
): LayerEdit {
  const ids = new Set(inputs.filter((ref) => ref.fromBlock < toBlock && ref.toBlock > fromBlock).map((ref) => ref.id))
  return { add, hide: Array.from(ids, (id) => ({ id, fromBlock, toBlock })) }
}

/** The visible parts of the inputs' range trims in the blocks [from, to). */
export function visibleTrims(layers: LayerSet, inputs: readonly LayerRef[], from: number, to: number): RangeTrim[] {
  const trims = inputs
    .filter((ref) => ref.trims > 0)
    .flatMap((ref) => clipTrims(layers.reader(ref).index.trims.trims, ref.fromBlock, ref.toBlock))
  return clipTrims(joinTrims(trims), from, to)
}

/** Opens a scan of each input for the blocks [from, to). Yields after each, as it may read the input's index. */
export function* openScans(
  layers: LayerSet,
  inputs: readonly LayerRef[],
  from: number,
  to: number,
): Generator<void, LayerScan[]> {
  const scans: LayerScan[] = []
  for (const ref of inputs) {
    scans.push(new LayerScan(layers.reader(ref), Math.max(ref.fromBlock, from), Math.min(ref.toBlock, to)))
    yield
  }
  return scans
}

/**
 * Moves the versions of a block from the scans to the writer.
 * @param first the index of the first scan that is at `block`
 * @param second the lowest block of the other scans
 * @returns false to end the file before this block
 */
type WriteBlock = (block: number, first: number, second: number) => boolean

/**
 * Calls `writeBlock` for each block of the scans in ascending order, until the file has `targetBytes`. Yields after about a
 * millisecond of work.
 * @returns the first block that was not written; undefined if the scans have ended
 */
export function* rewriteBlocks(
  scans: readonly LayerScan[],
  writer: LayerWriter,
  targetBytes: number,
  writeBlock: WriteBlock,
): Generator<void, number | undefined> {
  let work = 0
  for (;;) {
    let block = BLOCK_END
    let second = BLOCK_END
    let first = 0
    for (let i = 0; i < scans.length; i++) {
      const next = scans[i]!.block
      if (next < block) {
        second = block
        block = next
        first = i
      } else if (next < second) second = next
    }
    if (block === BLOCK_END) return undefined
    if (writer.bytes >= targetBytes || !writeBlock(block, first, second)) return block
    work += writer.takeWritten()
    for (const scan of scans) {
      work += scan.bytesRead
      scan.bytesRead = 0
    }
    if (work >= SLICE_BYTES) {
      work = 0
      yield
    }
  }
}
