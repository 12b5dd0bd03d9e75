/** Reads and condenses the history of an instance, with its key. */
import { nextSlice } from '../../system/time/time-slices.ts'
import { decodeBlock, encodeBlock } from './block-format.ts'
import type { BlockHeader, BlockStore } from './block-store.ts'
import { floorTo, LoadBlock, type Slot, TIERS, type TierIndex } from './load-block.ts'

/** Unix seconds; `to` is not included. */
export interface TimeRange {
  readonly from: number
  readonly to: number
}

/** The last samples of a block may be written or copied this late. */
const LATE_SECONDS = 120

/** The part of a block that a query reads. */
interface BlockPart extends TimeRange {
  readonly header: BlockHeader
}

export class LoadHistory {
  readonly store: BlockStore
  readonly #key: Uint8Array | null

  /** @param key null: the cluster is not encrypted */
  constructor(store: BlockStore, key: Uint8Array | null) {
    this.store = store
    this.#key = key
  }

  /** @returns undefined also for a block that is damaged: its time counts as not sampled */
  read(tier: TierIndex, start: number): LoadBlock | undefined {
    const stored = this.store.get(tier, start)
    return stored && decodeBlock(stored, this.#key)
  }

  write(block: LoadBlock): void {
    this.store.put(encodeBlock(block, this.#key))
  }

  /** Adds up the seconds of each hour that has ended, and the minutes of each day. */
  async condense(now: number): Promise<void> {
    for (const tier of [1, 2] as const) {
      for (const { start, sampledSeconds } of this.store.incomplete(tier, now - LATE_SECONDS)) {
        const block = new LoadBlock(tier, start)
        for (const finer of this.#finerBlocks(tier, start)) {
          await nextSlice()
          const read = this.read(finer.tier, finer.start)
          if (read !== undefined) block.addBlock(read)
        }
        // Damaged blocks count, so that this is not repeated.
        this.store.put({ ...encodeBlock(block, this.#key), sampledSeconds })
      }
    }
  }

  #finerBlocks(tier: 1 | 2, start: number): readonly BlockHeader[] {
    return this.store.list((tier - 1) as TierIndex, start, start + TIERS[tier].blockSeconds)
  }

  /** Covers a range with the coarsest blocks that can answer. */
  *#partsOf(tier: TierIndex, { from, to }: TimeRange, period: number | null): Generator<BlockPart> {
    if (from >= to) return
    const { slotSeconds, blockSeconds } = TIERS[tier]
    const finer = (range: TimeRange): Iterable<BlockPart> =>
      tier === 0 ? [] : this.#partsOf((tier - 1) as TierIndex, range, period)
    let next = from
    for (const header of slotSeconds > (period ?? slotSeconds) ? [] : this.store.list(tier, from, to)) {
      const part = { header, from: Math.max(from, header.start), to: Math.min(to, header.start + blockSeconds) }
      const isAligned = part.from % slotSeconds === 0 && part.to % slotSeconds === 0
      if (!isAligned && this.#hasFinerBlocks(header)) continue
      yield* finer({ from: next, to: part.from })
      yield { ...part, from: floorTo(part.from, slotSeconds) }
      next = part.to
    }
    yield* finer({ from: next, to })
  }

  #hasFinerBlocks({ tier, start, sampledSeconds }: BlockHeader): boolean {
    const finer = tier === 0 ? [] : this.#finerBlocks(tier, start)
    return finer.reduce((sum, each) => sum + each.sampledSeconds, 0) >= sampledSeconds
  }

  /**
   * Visits the slots of a range. Other work of the thread continues between blocks.
   * @param period the longest slot that is of use, of which the ends of the range are multiples. null: any, and where the finer
   *   tiers are gone, the range is widened to whole slots
   */
  async forEachSlot(
    range: TimeRange,
    period: number | null,
    visit: (start: number, slot: Slot) => void,
  ): Promise<void> {
    for (const { header, from, to } of [...this.#partsOf(2, range, period)]) {
      await nextSlice()
      for (const [start, slot] of this.read(header.tier, header.start)?.slots ?? [])
        if (start >= from && start < to) visit(start, slot)
    }
  }

  /** Searches the blocks from the newest to the oldest. */
  async findLatest<T>(find: (block: LoadBlock) => T | undefined): Promise<T | undefined> {
    const always = { from: 0, to: floorTo(Number.MAX_SAFE_INTEGER, TIERS[2].blockSeconds) }
    for (const { header } of [...this.#partsOf(2, always, null)].reverse()) {
      await nextSlice()
      const block = this.read(header.tier, header.start)
      const found = block && find(block)
      if (found !== undefined) return found
    }
    return undefined
  }

  /** Returns the start of the oldest slot of a tier. */
  oldestSlot(tier: TierIndex): number | undefined {
    const start = this.store.oldest(tier)
    const starts = [...((start === undefined ? undefined : this.read(tier, start))?.slots.keys() ?? [])]
    return starts.length === 0 ? start : Math.min(...starts)
  }
}
