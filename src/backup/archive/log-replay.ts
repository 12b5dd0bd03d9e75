/** Applies the log of a volume to blocks. Each block is written once for many changes. */

import { applyRecord } from '../../protocol/delta.ts'
import { type BlockNumber, blockNumber } from '../../protocol/lsn.ts'
import { controlWallClockMs, RecordKind, type RedoRecord, trimCount } from '../../protocol/record.ts'
import type { Change } from '../../volume/records/change.ts'

export interface ReplayTarget {
  readonly blockBytes: number
  readonly blocksPerGroup: number
  /** @returns an array that the caller may change */
  read(block: BlockNumber): Promise<Uint8Array>
  write(changes: readonly Change[]): Promise<unknown>
  /** Begins to fetch blocks that may be read soon, several at a time. */
  fetchAhead?(blocks: Iterable<number>): void
  /** Loads blocks that are about to be overwritten into a cache, so that their changes become deltas. */
  loadForDeltas?(first: BlockNumber, count: number): Promise<void> | undefined
}

/** Changed blocks in memory. */
const CHANGED_BYTES_MAX = 64 << 20
/** The blocks that are read or written together. Larger transactions would delay other volumes on the same nodes. */
const BATCH_BYTES = 1 << 20

const changesContent = ({ kind }: RedoRecord): boolean => kind !== RecordKind.CONTROL && kind !== RecordKind.TRIM

export class LogReplay {
  readonly #target: ReplayTarget
  readonly #batchBlocks: number
  readonly #changed = new Map<number, Uint8Array>()
  #trims: { readonly first: number; readonly count: number }[] = []

  constructor(target: ReplayTarget) {
    this.#target = target
    this.#batchBlocks = Math.max(1, Math.floor(BATCH_BYTES / target.blockBytes))
  }

  /** @param records in the order of their LSNs, after those of earlier calls */
  async apply(records: readonly RedoRecord[]): Promise<void> {
    this.#target.fetchAhead?.(new Set(records.filter(changesContent).map((record) => this.#blockOf(record))))
    for (let i = 0; i < records.length; i += this.#batchBlocks) {
      const batch = records.slice(i, i + this.#batchBlocks)
      const deltas = batch.filter((record) => changesContent(record) && record.kind !== RecordKind.FULL)
      await this.#load(deltas.map((record) => this.#blockOf(record)).filter((block) => !this.#changed.has(block)))
      await this.#applyInOrder(batch)
    }
  }

  #blockOf({ group, block }: RedoRecord): number {
    return group * this.#target.blocksPerGroup + block
  }

  /** Loads blocks concurrently, and neighbours with one request: a single block costs a node several times as much. */
  async #load(blocks: readonly number[]): Promise<void> {
    const all = new Set(blocks)
    const loads = [...all]
      .filter((block) => !all.has(block - 1))
      .map((first) => {
        let count = 1
        while (all.has(first + count)) count++
        return this.#target.loadForDeltas?.(blockNumber(first), count)
      })
    await Promise.all(loads)
  }

  async #applyInOrder(records: readonly RedoRecord[]): Promise<void> {
    const { blockBytes } = this.#target
    for (const record of records) {
      if (record.kind === RecordKind.CONTROL) continue
      const block = this.#blockOf(record)
      if (record.kind === RecordKind.TRIM) {
        this.#trim(block, trimCount(record.payload))
        continue
      }
      let bytes = this.#changed.get(block)
      if (bytes === undefined) {
        const isWhole = record.kind === RecordKind.FULL || this.#isTrimmed(block)
        bytes = isWhole ? new Uint8Array(blockBytes) : await this.#target.read(blockNumber(block))
        this.#changed.set(block, bytes)
      }
      applyRecord(record, bytes)
      if (this.#changed.size * blockBytes >= CHANGED_BYTES_MAX) await this.finish()
    }
  }

  #trim(first: number, count: number): void {
    if (count > this.#changed.size) {
      for (const block of this.#changed.keys()) if (block >= first && block < first + count) this.#changed.delete(block)
    } else for (let block = first; block < first + count; block++) this.#changed.delete(block)
    this.#trims.push({ first, count })
  }

  #isTrimmed(block: number): boolean {
    return this.#trims.some(({ first, count }) => block >= first && block < first + count)
  }

  /** Writes what has changed. */
  async finish(): Promise<void> {
    // Blocks that were written before they were trimmed are not in the list of changed ones.
    for (const { first, count } of this.#trims) await this.#target.write([{ trim: blockNumber(first), count }])
    this.#trims = []
    const changes = [...this.#changed]
      .sort(([a], [b]) => a - b)
      .map(([block, bytes]) => ({ block: blockNumber(block), bytes }))
    for (let i = 0; i < changes.length; i += this.#batchBlocks) {
      const transaction = changes.slice(i, i + this.#batchBlocks)
      await this.#load(transaction.map(({ block }) => block))
      await this.#target.write(transaction)
    }
    this.#changed.clear()
  }
}

/**
 * Selects the records up to a time, to within a second: the log contains the time once a second while the volume is written.
 * @param timeMs undefined: all records
 */
export class LogUntil {
  readonly #timeMs: number | undefined
  /** Records whose time is not known yet. */
  #pending: RedoRecord[] = []
  #isOver = false

  constructor(timeMs: number | undefined) {
    this.#timeMs = timeMs
  }

  get isOver(): boolean {
    return this.#isOver
  }

  /** @returns the records that are known to be before the time */
  take(records: readonly RedoRecord[]): readonly RedoRecord[] {
    if (this.#timeMs === undefined) return records
    const taken: RedoRecord[] = []
    for (const record of this.#isOver ? [] : records) {
      this.#pending.push(record)
      if (record.kind !== RecordKind.CONTROL) continue
      this.#isOver = controlWallClockMs(record.payload) > this.#timeMs
      if (this.#isOver) break
      for (const each of this.#pending) taken.push(each)
      this.#pending = []
    }
    return taken
  }
}
