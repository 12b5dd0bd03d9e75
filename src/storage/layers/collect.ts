/** Garbage collection: replaces old versions of blocks by images. */
import { Chain } from './chain.ts'
import type { CollectPlan } from './collect-plan.ts'
import { entryLength } from './entry.ts'
import { BlockFolder, insertTrims } from './fold-block.ts'
import type { LayerEdit } from './layer-ref.ts'
import type { LayerSet } from './layer-set.ts'
import { LAYER_TARGET_BYTES, LayerWriter } from './layer-writer.ts'
import type { RangeTrim } from './range-trims.ts'
import type { ParentRead } from './read-block.ts'
import { openScans, replaceInputs, rewriteBlocks, visibleTrims } from './rewrite.ts'

/** A job ends when it has read this many files' worth, so that it frees space early and merges get their turn. */
const INPUT_FILES_MAX = 8

/**
 * Runs a job: writes one image layer for the plan's blocks, or for the first of them if they need several files. For each block it
 * keeps all versions that are not visible at the cutoff. The newest versions at the cutoff and at each pin are written as images.
 * Yields after about a millisecond of work. Ending it early removes the file.
 * @param parentRead for a branch: versions of zeros are kept, as they hide blocks of the parent
 * @returns the edit to install, and the size of the entries that it replaces
 * @throws VolumeError `Corrupt`, `DiskFull`, and errors of `parentRead`
 */
export function* collect(
  layers: LayerSet,
  plan: CollectPlan,
  parentRead?: ParentRead,
): Generator<void, LayerEdit & { readonly inputBytes: number }> {
  const { inputs, fromBlock, toBlock, lo, hi, grant } = plan
  const { cutoff } = grant
  const { disk, blockBytes } = layers.setting
  const targetBytes = layers.setting.layerBytes ?? LAYER_TARGET_BYTES
  const points: number[] = [...new Set(grant.pins.filter((pin) => pin < cutoff))].sort((a, b) => a - b)
  points.push(cutoff)

  const trims = visibleTrims(layers, inputs, fromBlock, toBlock)
  const settled = trims.filter((t) => t.lsn + t.toCpl <= cutoff)
  const kept = trims.filter((t) => t.lsn + t.toCpl > cutoff)
  if (parentRead !== undefined) kept.push(...withoutCovered(settled, points))

  const scans = yield* openScans(layers, inputs, fromBlock, toBlock)
  const writer = new LayerWriter(disk, layers.setting.folder, layers.setting, {
    id: layers.takeId(),
    kind: 'image',
    level: 0,
    lo,
    hi,
  })
  const fold = new BlockFolder(writer, blockBytes, points, parentRead, layers.collectedTo)
  const versions = new Chain()
  let inputBytes = 0
  let done = false
  try {
    const stop = yield* rewriteBlocks(scans, writer, targetBytes, (block) => {
      if (inputBytes >= INPUT_FILES_MAX * targetBytes) return false
      versions.clear()
      for (const scan of scans) if (scan.block === block) scan.pushBlock(versions)
      for (let i = 0; i < versions.length; i++) inputBytes += entryLength(versions.views[i]!, versions.at[i]!)
      if (trims.length > 0) {
        const covering = trims.filter((t) => t.first <= block && t.end > block)
        if (covering.length > 0) insertTrims(versions, covering)
      }
      fold.fold(block, versions)
      return true
    })
    const end = stop ?? toBlock
    const empty = writer.groups === 0 && !kept.some((t) => t.first < end)
    if (empty) return { ...replaceInputs(inputs, fromBlock, end, []), collectedTo: cutoff, inputBytes }
    const ref = yield* writer.finish(kept, fromBlock, end)
    done = true
    const image = { ...ref, collectedTo: cutoff, liveBytes: fold.liveBytes, pinned: [...fold.pinned] }
    return { ...replaceInputs(inputs, fromBlock, end, [image]), collectedTo: cutoff, inputBytes }
  } finally {
    if (!done) writer.discard()
  }
}

/** Removes range trims that a later one covers at every read point that stays readable. */
function withoutCovered(trims: readonly RangeTrim[], points: readonly number[]): RangeTrim[] {
  const newestFirst = trims.toSorted((a, b) => b.lsn - a.lsn)
  const kept: RangeTrim[] = []
  for (const trim of newestFirst) {
    const point = points.find((p) => p >= trim.lsn + trim.toCpl)!
    const covered = kept.some((t) => t.first <= trim.first && t.end >= trim.end && t.lsn + t.toCpl <= point)
    if (!covered) kept.push(trim)
  }
  return kept
}
