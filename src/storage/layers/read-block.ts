/**
 * Reads versions of blocks. Hot path: if the indexes are in memory, this costs a disk read for each layer with entries above the
 * last base of the block (measurements in `README.md`).
 */
import { invariant } from '../../protocol/errors.ts'
import { CONTROL_BLOCK, type Lsn, lsn } from '../../protocol/lsn.ts'
import { FLAG_COMPRESSED, FLAG_SPARSE } from '../../protocol/record.ts'
import { type BlockVersion, Chain } from './chain.ts'
import { entryFlags, entryLength, entryLsn, entryPayloadStart } from './entry.ts'
import { toLayerDamage } from './layer-damage.ts'
import type { LayerSet } from './layer-set.ts'
import type { Memtable } from './memtable.ts'

/**
 * Reads a block from a branch's parent, at `readPoint` or at the LSN where the branch starts, whichever is lower. Returns the result
 * of `readBlock` for the parent, including `collectedTo`; undefined if the block was never written.
 */
export type ParentRead = (block: number, readPoint: Lsn) => BlockVersion | undefined

/** All data of a segment's blocks. */
export interface BlockSource {
  /** Newest first. */
  readonly memtables: readonly Memtable[]
  readonly layers: LayerSet
  readonly parentRead?: ParentRead | undefined
}

export interface BlockRead extends BlockVersion {
  /** The number of layers from which data was read, without those of the parent. */
  readonly layers: number
  /** The number of applied deltas, without those of the parent. */
  readonly deltas: number
}

const ZEROS = new Uint8Array(0)
/** Blocks of a run are computed here: allocating memory for each would take several times as long. */
let computed = new Uint8Array(0)

const shared = new Chain()
let busy = false

/** Collects the entries of a version. @returns the version below them, which is only needed if they contain no base */
function collect(
  { memtables, layers, parentRead }: BlockSource,
  block: number,
  bound: Lsn,
  byLsn: boolean,
  chain: Chain,
): BlockVersion | undefined {
  for (let i = 0; i < memtables.length && !chain.based; i++) memtables[i]!.collect(block, bound, byLsn, chain)
  if (!chain.based) layers.collect(block, bound, byLsn, chain)
  return chain.based ? undefined : parentRead?.(block, bound)
}

function read(source: BlockSource, block: number, bound: Lsn, byLsn: boolean): BlockRead {
  // A read of the parent runs during that of the branch, and needs another chain.
  const chain = busy ? new Chain() : shared
  const outer = busy
  busy = true
  try {
    const below = collect(source, block, bound, byLsn, chain)
    const { setting, collectedTo } = source.layers
    const version = chain.resolve(block, setting.blockBytes, below, collectedTo)
    return { ...version, layers: chain.layers, deltas: chain.deltas }
  } catch (error) {
    throw toLayerDamage(block, error)
  } finally {
    chain.clear()
    busy = outer
  }
}

/**
 * Reads the newest version of `block` (its number in the group) that is visible at `readPoint`. The caller must check that this
 * point can be read (cutoff, completeness).
 * @param memtables newest first
 * @returns the version, whose bytes belong to the caller. They may be a part of a larger buffer, in which they start at a multiple of
 *   four. Without bytes, the block is zeros: because of the trim at `lsn`, or, if that is 0, because it was never written or its trim
 *   was collected.
 * @throws LayerDamage if data does not match its checksums, or a delta does not apply to the version below it
 */
export function readBlock(
  block: number,
  readPoint: Lsn,
  memtables: readonly Memtable[],
  layers: LayerSet,
  parentRead?: ParentRead,
): BlockRead {
  invariant(block !== CONTROL_BLOCK, 'control records are not a block')
  return read({ memtables, layers, parentRead }, block, readPoint, false)
}

/**
 * Gets the blocks of a run in order, with the flags and the payload of a FULL record. The payload is valid during the call only;
 * an empty one means zeros.
 * @returns whether to continue with the next block
 */
export type TakeBlock = (version: Lsn, flags: number, payload: Uint8Array) => boolean

/**
 * Reads the blocks [first, end) as `readBlock` does, but reads neighbouring groups of a layer from the disk together, and does not
 * decode blocks that are stored as a whole.
 * @throws LayerDamage for the first block that cannot be read, after all blocks before it were passed on
 */
export function readRun(source: BlockSource, first: number, end: number, readPoint: Lsn, take: TakeBlock): void {
  invariant(end <= CONTROL_BLOCK, 'control records are not a block')
  const { layers } = source
  const { groups } = layers.setting.cache
  const chain = new Chain()
  const outer = busy
  busy = true
  groups.startRun(end)
  try {
    for (let block = first, more = true; more && block < end; block++) {
      try {
        more = takeVersion(source, block, readPoint, chain, take)
      } catch (error) {
        throw toLayerDamage(block, error)
      }
      chain.clear()
    }
  } finally {
    groups.endRun()
    busy = outer
  }
}

function takeVersion(source: BlockSource, block: number, readPoint: Lsn, chain: Chain, take: TakeBlock): boolean {
  const { setting, collectedTo } = source.layers
  const below = collect(source, block, readPoint, false, chain)
  if (chain.isStoredWhole) {
    const [bytes, view, at] = [chain.bytes[0]!, chain.views[0]!, chain.at[0]!]
    const flags = entryFlags(view, at) & (FLAG_SPARSE | FLAG_COMPRESSED)
    const payload = bytes.subarray(entryPayloadStart(view, at), at + entryLength(view, at))
    if (flags !== 0 || payload.length === setting.blockBytes) return take(lsn(entryLsn(view, at)), flags, payload)
  }
  if (computed.length !== setting.blockBytes) computed = new Uint8Array(setting.blockBytes)
  const version = chain.resolve(block, setting.blockBytes, below, collectedTo, computed)
  return take(version.lsn, 0, version.bytes ?? ZEROS)
}

/**
 * Reads like `readBlock`, but includes all records up to the LSN `version`, even if their mini-transaction is not complete
 * there. The bytes are only valid until the next read.
 */
export function readVersion(source: BlockSource, block: number, version: Lsn): BlockRead {
  const { groups } = source.layers.setting.cache
  groups.startRun(block + 1)
  try {
    return read(source, block, version, true)
  } finally {
    groups.endRun()
  }
}
