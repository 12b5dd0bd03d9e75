/**
 * Copies the blocks that a branch's segment reads from its ancestor into image layers of its own, below everything that the
 * branch wrote. Detaching a branch does this on each full member. It runs in slices, and starts again after a crash.
 */
import { VolumeError } from '../../protocol/errors.ts'
import { minLsn } from '../../protocol/lsn.ts'
import type { LayerRef } from '../layers/layer-ref.ts'
import { LAYER_TARGET_BYTES, LayerWriter } from '../layers/layer-writer.ts'
import type { Segment } from './segment.ts'

/** Blocks that are looked up between two yields, at about 2 us for an empty one. */
const BLOCKS_PER_SLICE = 256

/** The number behind the highest block that has an entry in a segment. */
function endOfBlocks({ memory, layers, volume }: Segment): number {
  const { blocksPerGroup } = volume.state
  let end = 0
  for (const memtable of memory.memtables)
    for (const block of memtable.blockNumbers()) if (block < blocksPerGroup) end = Math.max(end, block + 1)
  for (const ref of layers.refs) {
    const { index } = layers.reader(ref)
    const last = index.lowerBound(blocksPerGroup) - 1
    if (last >= 0) end = Math.max(end, index.block.at(last) + 1)
  }
  return end
}

/**
 * Finds a block from which on the ancestors have only zeros. Looking up the rest of a group takes a second for each ancestor,
 * and no memtable of the node is flushed meanwhile.
 * @returns the size of the group if an ancestor is missing, incomplete or damaged: reading it then shows whether that matters
 */
function endOfInherited(segment: Segment, ancestors: readonly Segment[]): number {
  const { base, blocksPerGroup } = segment.volume.state
  let { below } = segment
  let readPoint = base
  let end = 0
  try {
    for (const ancestor of ancestors) {
      readPoint = minLsn(readPoint, below?.lsn ?? readPoint)
      ancestor.checkReadable(readPoint, null)
      end = Math.max(end, endOfBlocks(ancestor))
      below = ancestor.below
    }
  } catch (error) {
    if (!(error instanceof VolumeError) || error.family === 'invariant') throw error
  }
  return below === null ? end : blocksPerGroup
}

/**
 * @param ancestors the segments that it reads from, nearest first, as far as they are on this node
 * @throws VolumeError `ReadPointAhead` when the ancestor is not complete here yet, `DiskFull`, `Corrupt`
 */
export function* materialise(segment: Segment, ancestors: readonly Segment[]): Generator<void, void> {
  const { below, layers, volume } = segment
  if (below === null) return
  const { base, blocksPerGroup } = volume.state
  // Version 0.1.0 wrote the layers first, and may have crashed then.
  if (layers.refs.some(({ hi }) => hi <= base)) {
    segment.markDetached()
    return
  }
  const { disk, folder, layerBytes } = layers.setting
  const end = endOfInherited(segment, ancestors)
  const add: LayerRef[] = []
  const written: LayerWriter[] = []
  const begin = (): LayerWriter =>
    new LayerWriter(disk, folder, layers.setting, { id: layers.takeId(), kind: 'image', level: 0, lo: 0, hi: base })
  let writer = begin()
  let fromBlock = 0
  let done = false
  const finish = function* (toBlock: number): Generator<void, void> {
    const ref = yield* writer.finish([], fromBlock, toBlock)
    add.push({ ...ref, collectedTo: base, liveBytes: ref.bytes })
    written.push(writer)
  }
  try {
    for (let block = 0; block < end; block++) {
      if (writer.bytes >= (layerBytes ?? LAYER_TARGET_BYTES)) {
        writer.endBlock()
        yield* finish(block)
        writer = begin()
        fromBlock = block
      }
      const version = segment.readBelow(block, base)
      // Trimmed blocks are left out, as if their trims had been collected.
      if (version?.bytes !== undefined) writer.appendImage(block, version.lsn, 0, version.bytes)
      if (block % BLOCKS_PER_SLICE === 0) yield
    }
    if (writer.groups > 0) {
      writer.endBlock()
      yield* finish(blocksPerGroup)
    } else {
      writer.discard()
    }
    done = true
  } finally {
    if (!done) for (const each of [...written, writer]) each.discard()
  }
  segment.markDetached(add)
}
