/**
 * Chooses the region for the next garbage collection.
 *
 * Garbage is every version except for the newest ones at the cutoff and at each pin, and those that are only visible after the
 * cutoff. A region is a range of blocks with the same bottom layer. It is collected when its garbage is half as large as what has
 * to be rewritten (the live data, and newer history in the same layers), or when a quarter of its image was trimmed. So about
 * two bytes are written for each byte that is removed.
 */
import { invariant } from '../../protocol/errors.ts'
import type { Lsn } from '../../protocol/lsn.ts'
import { BLOCK_END, GROUP_ENDS_IN_ZEROS } from './layer-file.ts'
import type { LayerIndex } from './layer-index.ts'
import type { LayerRef } from './layer-ref.ts'
import type { LayerSet } from './layer-set.ts'
import { TrimIndex } from './range-trims.ts'
import { visibleTrims } from './rewrite.ts'

/** The history that may be collected. It must be durable before it is used, and is never withdrawn. */
export interface Grant {
  /** Lower read points are no longer used, except for the pins. */
  readonly cutoff: Lsn
  /** The pinned LSNs, in any order. Pins at or above the cutoff have no effect. */
  readonly pins: readonly Lsn[]
}

export interface CollectPlan {
  /** All layers of these blocks up to the LSN `hi`, oldest first. */
  readonly inputs: readonly LayerRef[]
  readonly fromBlock: number
  readonly toBlock: number
  readonly lo: number
  readonly hi: number
  readonly grant: Grant
}

/** Garbage is collected when it is at least half as large as the data that is rewritten. */
const GARBAGE_SHARE = 2
/** Or when a quarter of the image was trimmed. */
const TRIMMED_SHARE = 4
/** A neighbouring region with less than an eighth of a file is always included, so that there are few files. */
const SMALL_SHARE = 8

interface Region {
  readonly from: number
  to: number
  readonly lo: number
  readonly hi: number
  readonly bottom: LayerRef
  readonly refs: Set<LayerRef>
}

/** Adjacent slices with the same bottom layer and the same highest LSN to collect. */
function regions(layers: LayerSet, cutoff: number): Region[] {
  const found: Region[] = []
  for (const { from, to, stack } of layers.slices()) {
    let depth = 0
    while (depth < stack.length && isWorthCollecting(stack[stack.length - 1 - depth]!, depth, cutoff)) depth++
    if (depth === 0) continue
    const taken = stack.slice(stack.length - depth)
    const bottom = taken[taken.length - 1]!
    const { hi } = taken[0]!
    const last = found.at(-1)
    if (last?.bottom.id === bottom.id && last.hi === hi && last.to === from) {
      last.to = to
      for (const ref of taken) last.refs.add(ref)
    } else {
      found.push({ from, to, lo: bottom.lo, hi, bottom, refs: new Set(taken) })
    }
  }
  return found
}

/** A layer that contains the cutoff is collected if most of its records are below it; an old image always is. */
function isWorthCollecting(ref: LayerRef, depth: number, cutoff: number): boolean {
  if (ref.lo >= cutoff) return false
  return ref.hi <= cutoff || (depth === 0 && ref.kind === 'image') || collectableShare(ref, cutoff) >= 0.5
}

/** The estimated share of a layer's records at or below the cutoff, assuming an even distribution. */
function collectableShare(ref: LayerRef, cutoff: number): number {
  const from = Math.max(ref.lo, ref.collectedTo)
  if (ref.hi <= from) return 0
  return Math.min(1, Math.max(0, (cutoff - from) / (ref.hi - from)))
}

/** The size of a layer's versions that were not yet expired when it was written. */
const historyBytesOf = (ref: LayerRef): number =>
  Math.max(0, ref.bytes - ref.liveBytes - ref.pinned.reduce((sum, [, n]) => sum + n, 0))

/** The estimated size of a layer's history below the cutoff, and of the versions that it keeps for removed pins. */
function expiredBytesOf(ref: LayerRef, { cutoff, pins }: Grant): number {
  const unpinned = ref.pinned.reduce((sum, [at, n]) => (pins.includes(at as Lsn) ? sum : sum + n), 0)
  return historyBytesOf(ref) * collectableShare(ref, cutoff) + unpinned
}

/** The estimated size of the expired history that a collection could process now. Reads no files. */
export function expiredBytes(layers: LayerSet, grant: Grant): number {
  const refs = new Set(regions(layers, grant.cutoff).flatMap((region) => [...region.refs]))
  return Math.round(refs.values().reduce((sum, ref) => sum + expiredBytesOf(ref, grant), 0))
}

interface Assessment {
  readonly live: number
  readonly due: boolean
}

const NOT_DUE: Assessment = { live: 0, due: false }

/** Estimates the live data and the garbage of a region. Reads indexes, but no data. */
function* assess(layers: LayerSet, region: Region, grant: Grant, minBytes: number): Generator<void, Assessment> {
  const { from, to } = region
  let history = 0
  let retained = 0
  let imageLive = 0
  let marked = false
  for (const ref of region.refs) {
    const bytes = layers.bytesIn(ref, from, to)
    const share = ref.bytes === 0 ? 0 : bytes / ref.bytes
    marked ||= ref.kind === 'delta' && (ref.trims > 0 || ref.zeros > 0)
    history += expiredBytesOf(ref, grant) * share
    retained += historyBytesOf(ref) * (1 - collectableShare(ref, grant.cutoff)) * share
    imageLive += ref.liveBytes * share
  }
  // Blocks need not be counted if nothing was trimmed: then the live data is at least the image.
  if (!marked && history < minBytes) return NOT_DUE
  if (!marked && history * GARBAGE_SHARE < imageLive + retained) return NOT_DUE
  const blocks = yield* countBlocks(layers, region, grant.cutoff)
  const { blockBytes } = layers.setting
  const each = blocks.image > 0 && imageLive > 0 ? Math.min(blockBytes, imageLive / blocks.image) : blockBytes
  const live = blocks.live * each
  const garbage = Math.max(0, history + imageLive - live)
  const trimmed = blocks.imageDead * each
  const due =
    Math.max(garbage, trimmed) >= minBytes &&
    (garbage * GARBAGE_SHARE >= live + retained || (imageLive > 0 && trimmed * TRIMMED_SHARE >= imageLive))
  return { live, due }
}

interface Cursor {
  readonly index: LayerIndex
  readonly image: boolean
  readonly settled: boolean
  g: number
  readonly end: number
}

interface BlockCount {
  live: number
  image: number
  imageDead: number
}

/** Blocks counted between two yields. */
const BLOCKS_PER_SLICE = 8192

/** Counts the blocks of a region from the indexes: those with data, those in the image, and those in the image that are zeros now. */
function* countBlocks(layers: LayerSet, region: Region, cutoff: number): Generator<void, BlockCount> {
  const refs = [...region.refs].sort((a, b) => a.lo - b.lo)
  const trims = new TrimIndex(visibleTrims(layers, refs, region.from, region.to))
  const cursors = refs.map((ref): Cursor => {
    const { index } = layers.reader(ref)
    return {
      index,
      image: ref.kind === 'image',
      settled: ref.hi <= cutoff,
      g: index.lowerBound(Math.max(region.from, ref.fromBlock)),
      end: index.lowerBound(Math.min(region.to, ref.toBlock)),
    }
  })
  const count: BlockCount = { live: 0, image: 0, imageDead: 0 }
  for (let counted = 1; ; counted++) {
    if (counted % BLOCKS_PER_SLICE === 0) yield
    let block = BLOCK_END
    for (const c of cursors) if (c.g < c.end && c.index.block.at(c.g) < block) block = c.index.block.at(c.g)
    if (block === BLOCK_END) return count
    let image = false
    let dead = false
    for (const c of cursors) {
      if (c.g === c.end || c.index.block.at(c.g) !== block) continue
      while (c.g < c.end && c.index.block.at(c.g) === block) c.g++
      image ||= c.image
      dead = c.settled && (c.index.flags.at(c.g - 1) & GROUP_ENDS_IN_ZEROS) !== 0
      dead ||= trims.length > 0 && trims.newest(block, cutoff, false) > c.index.firstLsn.at(c.g - 1)
    }
    if (!dead) count.live++
    if (image) count.image++
    if (image && dead) count.imageDead++
  }
}

/**
 * Finds a region whose collection is due. Starts at the block `start` and continues with the first one after the last. Yields
 * between regions. Flushes may add layers meanwhile, which the next search covers.
 * @param minBytes regions with less garbage are skipped
 */
export function* planCollect(
  layers: LayerSet,
  grant: Grant,
  start: number,
  targetBytes: number,
  minBytes: number,
): Generator<void, CollectPlan | undefined> {
  const all = regions(layers, grant.cutoff)
  const first = Math.max(
    0,
    all.findIndex((region) => region.to > start),
  )
  for (let i = 0; i < all.length; i++) {
    const at = (first + i) % all.length
    const worth = yield* assess(layers, all[at]!, grant, minBytes)
    if (worth.due) return yield* extend(layers, all, at, worth, grant, targetBytes, minBytes)
    yield
  }
  return undefined
}

/** Includes following regions while the output may fit into one file. */
function* extend(
  layers: LayerSet,
  all: readonly Region[],
  at: number,
  worth: Assessment,
  grant: Grant,
  targetBytes: number,
  minBytes: number,
): Generator<void, CollectPlan> {
  const { from, hi } = all[at]!
  const inputs = new Set(all[at]!.refs)
  let { to, lo } = all[at]!
  let { live } = worth
  for (let i = at + 1; i < all.length && live < targetBytes; i++) {
    const next = all[i]!
    if (next.from !== to || next.hi !== hi) break
    const more = yield* assess(layers, next, grant, minBytes)
    if (!more.due && layers.bytesIn(next.bottom, next.from, next.to) * SMALL_SHARE >= targetBytes) break
    live += more.live
    to = next.to
    lo = Math.min(lo, next.lo)
    for (const ref of next.refs) inputs.add(ref)
  }
  invariant(lo < hi, 'a region without records')
  return {
    inputs: [...inputs].sort((a, b) => a.lo - b.lo),
    fromBlock: from,
    toBlock: to,
    lo,
    hi,
    grant,
  }
}
