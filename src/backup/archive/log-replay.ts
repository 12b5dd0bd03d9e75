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
  /** Loads blocks that are about to be overwritten, so that their changes become deltas. */
  loadForDeltas?(first: BlockNumber, count: number): Promise<void> | undefined
}

/** Changed blocks in memory. */
const CHANGED_BYTES_MAX = 64 << 20
/** Larger transactions would delay other volumes on the same nodes. */
const TRANSACTION_BYTES = 1 << 20

export class LogReplay {
  readonly #target: ReplayTarget
  readonly #changed = new Map<number, Uint8Array>()
  #trims: { readonly first: number; readonly count: number }[] = []

  constructor(target: ReplayTarget) {
    this.#target = target
  }

  /** @param records in the order of their LSNs, after those of earlier calls */
  async apply(records: readonly RedoRecord[]): Promise<void> {
    const { blocksPerGroup, blockBytes } = this.#target
    const changes = records.filter(({ kind }) => kind !== RecordKind.CONTROL && kind !== RecordKind.TRIM)
    this.#target.fetchAhead?.(new Set(changes.map(({ group, block }) => group * blocksPerGroup + block)))
    for (const record of records) {
      if (record.kind === RecordKind.CONTROL) continue
      const block = record.group * blocksPerGroup + record.block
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
    const perTransaction = Math.max(1, Math.floor(TRANSACTION_BYTES / this.#target.blockBytes))
    const changes = [...this.#changed]
      .sort(([a], [b]) => a - b)
      .map(([block, bytes]) => ({ block: blockNumber(block), bytes }))
    for (let i = 0; i < changes.length; i += perTransaction) {
      const transaction = changes.slice(i, i + perTransaction)
      await Promise.all(transaction.map(({ block }) => this.#target.loadForDeltas?.(block, 1)))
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
