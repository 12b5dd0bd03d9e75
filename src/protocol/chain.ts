/**
 * Tracks up to which LSN a segment's log has no gaps.
 *
 * Each record links to the previous record of its protection group. SCL is the end of the unbroken chain. Records that
 * arrive early wait for their predecessor (SIGMOD 2018, section 2.3).
 */
import { invariant } from './errors.ts'
import { type Lsn, maxLsn, minLsn } from './lsn.ts'

export interface Linked {
  readonly lsn: Lsn
  readonly prevGroup: Lsn
}

export type Offer = 'chained' | 'waiting' | 'known'

export class Chain<T extends Linked> {
  #scl: Lsn
  /** The highest LSN received, chained or not. There is a gap when it is above SCL. */
  #highest: Lsn
  readonly #waiting = new Map<Lsn, T>()

  constructor(scl: Lsn) {
    this.#scl = scl
    this.#highest = scl
  }

  /** Segment complete LSN, inclusive. */
  get scl(): Lsn {
    return this.#scl
  }

  get highest(): Lsn {
    return this.#highest
  }

  get waiting(): number {
    return this.#waiting.size
  }

  /** The last missing record before the first one that waits; undefined without a gap. */
  get gapEnd(): Lsn | undefined {
    return this.#waiting.size === 0 ? undefined : this.#waiting.keys().reduce((a, b) => minLsn(a, b))
  }

  waitingRecords(): Iterable<T> {
    return this.#waiting.values()
  }

  /** Whether a record is in the chain or waits for its predecessor. */
  has(record: Linked): boolean {
    return record.lsn <= this.#scl || this.#waiting.get(record.prevGroup)?.lsn === record.lsn
  }

  /**
   * Adds a record. `chain` is called for it and for all records that waited for it, in LSN order.
   * @throws VolumeError `Invariant` when two different records have the same predecessor
   */
  offer(record: T, chain: (record: T) => void): Offer {
    if (record.lsn <= this.#scl) return 'known'
    if (record.prevGroup !== this.#scl) {
      invariant(
        record.prevGroup > this.#scl,
        () => `record ${record.lsn} follows ${record.prevGroup}, inside the chain that ends at ${this.#scl}`,
      )
      const other = this.#waiting.get(record.prevGroup)
      if (other !== undefined) {
        invariant(
          other.lsn === record.lsn,
          () => `records ${other.lsn} and ${record.lsn} both follow ${record.prevGroup}`,
        )
        return 'known'
      }
      this.#waiting.set(record.prevGroup, record)
      this.#highest = maxLsn(this.#highest, record.lsn)
      return 'waiting'
    }
    for (let next: T | undefined = record; next !== undefined; next = this.#waiting.get(this.#scl)) {
      if (next !== record) this.#waiting.delete(next.prevGroup)
      this.#scl = next.lsn
      chain(next)
    }
    this.#highest = maxLsn(this.#highest, this.#scl)
    return 'chained'
  }

  /**
   * Continues from another `scl` (after a truncation or a copy of layers). `keeps` selects the waiting records to keep.
   */
  restart(scl: Lsn, keeps: (record: T) => boolean, chain: (record: T) => void): void {
    const waiting = [...this.#waiting.values()].filter(keeps)
    this.#waiting.clear()
    this.#scl = scl
    this.#highest = scl
    for (const record of waiting.sort((a, b) => a.lsn - b.lsn)) {
      if (record.lsn > this.#scl && record.prevGroup >= this.#scl) this.offer(record, chain)
    }
  }
}
