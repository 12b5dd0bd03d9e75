/** Merges adjacent delta layers into fewer files with the same entries. Hot path: it mostly copies whole groups. */
import type { LayerEdit, LayerRef } from './layer-ref.ts'
import type { LayerSet } from './layer-set.ts'
import { LAYER_TARGET_BYTES, LayerWriter } from './layer-writer.ts'
import type { MergePlan } from './merge-plan.ts'
import type { RangeTrim } from './range-trims.ts'
import { openScans, replaceInputs, rewriteBlocks, visibleTrims } from './rewrite.ts'

/** A part of an input that overlaps with no other is reused without a copy if it is at least half of its file and a quarter of the target size. */
const MOVE_SHARE_OF_FILE = 2
const MOVE_SHARE_OF_TARGET = 4

/**
 * Runs a job: writes one file for the plan's blocks, or for the first of them if they need several files. If only one input has data
 * for a large range of blocks, the new layer refers to that part of its file, and nothing is written. Yields after about a
 * millisecond of work. Ending it early removes the file.
 * @returns the edit to install
 * @throws VolumeError `Corrupt`, `DiskFull`
 */
export function* merge(layers: LayerSet, plan: MergePlan): Generator<void, LayerEdit> {
  const { inputs, fromBlock, toBlock, lo, hi, level } = plan
  const { disk, folder } = layers.setting
  const targetBytes = layers.setting.layerBytes ?? LAYER_TARGET_BYTES
  const trims = visibleTrims(layers, inputs, fromBlock, toBlock)
  const scans = yield* openScans(layers, inputs, fromBlock, toBlock)
  const writer = new LayerWriter(disk, folder, layers.setting, { id: layers.takeId(), kind: 'delta', level, lo, hi })
  let done = false
  try {
    let alone = -1
    let moved: LayerRef | undefined
    const stop = yield* rewriteBlocks(scans, writer, targetBytes, (block, first, second) => {
      if (second === block) {
        alone = -1
        for (const scan of scans) if (scan.block === block) scan.appendBlock(writer)
        return true
      }
      if (alone !== first) {
        const ref = inputs[first]!
        const reach = moveReach(ref, block, Math.min(second, ref.toBlock, toBlock), trims)
        const bytes = reach > block ? scans[first]!.bytesTo(reach) : 0
        if (bytes * MOVE_SHARE_OF_FILE >= ref.fileBytes && bytes * MOVE_SHARE_OF_TARGET >= targetBytes) {
          if (writer.groups > 0) return false
          if (!trims.some((t) => t.first < reach)) {
            moved = { ...ref, lo, hi, level, fromBlock: Math.max(ref.fromBlock, fromBlock), toBlock: reach, bytes }
            return false
          }
        }
      }
      alone = first
      scans[first]!.copyBlock(writer)
      return true
    })
    if (moved !== undefined) return replaceInputs(inputs, fromBlock, moved.toBlock, [moved])
    const end = stop ?? toBlock
    if (writer.groups === 0 && trims.length === 0) return replaceInputs(inputs, fromBlock, end, [])
    const ref = yield* writer.finish(trims, fromBlock, end)
    done = true
    return replaceInputs(inputs, fromBlock, end, [ref])
  } finally {
    if (!done) writer.discard()
  }
}

/** The end of the range from `block` on that can be reused without a copy. It must not contain the start of a range trim. */
function moveReach(ref: LayerRef, block: number, to: number, trims: readonly RangeTrim[]): number {
  let reach = to
  for (const trim of trims) if (trim.end > block) reach = Math.min(reach, trim.first)
  return ref.fromBlock <= block ? reach : block
}
