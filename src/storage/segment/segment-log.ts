/**
 * The positions of one segment's records in the node's hot log, in chain order. Peers pull records by it, recovery walks them,
 * and truncations cut them. It takes about 60 bytes for each logged frame.
 */

import type { RecordSummary } from '../../protocol/call-message.ts'
import { VolumeError } from '../../protocol/errors.ts'
import { type Lsn, lsn } from '../../protocol/lsn.ts'
import { APPEND_HEADER_BYTES } from '../../protocol/message.ts'
import { decodeRecords, type RedoRecord } from '../../protocol/record.ts'
import type { LogPosition } from '../log/hot-log.ts'

/** A record that is chained or waits for the one before it, and its place in the hot log. */
export interface LoggedRecord {
  readonly lsn: Lsn
  readonly prevGroup: Lsn
  readonly record: RedoRecord
  readonly position: LogPosition
}

/** Consecutive chained records in one entry of the log. */
export interface Stretch {
  /** The record before the first. */
  readonly after: Lsn
  last: Lsn
  readonly position: LogPosition
}

/** The records of a log entry, which is the body of an APPEND as it was received. */
export const recordsOfEntry = (entry: Uint8Array): RedoRecord[] =>
  decodeRecords(entry.subarray(APPEND_HEADER_BYTES - 1))

export interface SavedLog {
  readonly from: Lsn
  /** Five numbers for each stretch. */
  readonly stretches: Float64Array
}

const STRETCH_NUMBERS = 5

export class SegmentLog {
  #stretches: Stretch[] = []
  #from: Lsn

  /** @param from the log begins behind this LSN */
  constructor(from: Lsn) {
    this.#from = from
  }

  save(): SavedLog {
    const stretches = new Float64Array(this.#stretches.length * STRETCH_NUMBERS)
    this.#stretches.forEach(({ after, last, position: { file, offset, length } }, i) => {
      stretches.set([after, last, file, offset, length], i * STRETCH_NUMBERS)
    })
    return { from: this.#from, stretches }
  }

  restore({ from, stretches }: SavedLog): void {
    this.#from = from
    this.#stretches = []
    for (let i = 0; i < stretches.length; i += STRETCH_NUMBERS) {
      const position = { file: stretches[i + 2]!, offset: stretches[i + 3]!, length: stretches[i + 4]! }
      this.#stretches.push({ after: lsn(stretches[i]!), last: lsn(stretches[i + 1]!), position })
    }
  }

  /** Chained records above this LSN can be read here. */
  get from(): Lsn {
    return this.#from
  }

  get stretches(): number {
    return this.#stretches.length
  }

  /** Adds a chained record, which is in the entry at `position`. */
  add(record: RedoRecord, position: LogPosition): void {
    const last = this.#stretches.at(-1)
    if (last !== undefined && last.position === position && last.last === record.prevGroup) last.last = record.lsn
    else this.#stretches.push({ after: record.prevGroup, last: record.lsn, position })
  }

  /** Index of the first stretch that ends above `above`. */
  #firstAbove(above: Lsn): number {
    let low = 0
    let high = this.#stretches.length
    while (low < high) {
      const middle = (low + high) >> 1
      if ((this.#stretches[middle] as Stretch).last > above) high = middle
      else low = middle + 1
    }
    return low
  }

  /**
   * Records in (above, upTo], in chain order, stopping after `bytesMax` (but never before the first).
   * @param read answers the log entry at a position; throws `Corrupt`
   * @throws VolumeError `LogCollected` when the log no longer reaches down to `above`
   */
  *records(
    above: Lsn,
    upTo: Lsn,
    bytesMax: number,
    read: (position: LogPosition) => Uint8Array,
  ): Generator<RedoRecord> {
    if (above < this.#from) throw new VolumeError('LogCollected', `the log begins behind ${this.#from}, not ${above}`)
    let bytes = 0
    let end = above
    for (let i = this.#firstAbove(above); i < this.#stretches.length; i++) {
      const stretch = this.#stretches[i] as Stretch
      for (const record of recordsOfEntry(read(stretch.position))) {
        if (record.lsn <= end || record.lsn > stretch.last || record.lsn <= stretch.after) continue
        if (record.lsn > upTo || (bytes > 0 && bytes + record.encoded.length > bytesMax)) return
        bytes += record.encoded.length
        end = record.lsn
        yield record
      }
    }
  }

  /** The entries with chained records above `above`. */
  positionsAbove(above: Lsn): LogPosition[] {
    return this.#stretches.slice(this.#firstAbove(above)).map(({ position }) => position)
  }

  summaries(above: Lsn, upTo: Lsn, read: (position: LogPosition) => Uint8Array): RecordSummary[] {
    const summaries: RecordSummary[] = []
    for (const { lsn, prevVolume, toCpl } of this.records(above, upTo, Number.MAX_SAFE_INTEGER, read)) {
      summaries.push({ lsn, prevVolume, toCpl })
    }
    return summaries
  }

  /** Drops everything above `at`; nothing if `read` throws. @returns the new end of the chain */
  truncate(at: Lsn, read: (position: LogPosition) => Uint8Array): Lsn {
    const index = this.#firstAbove(at)
    const cut = this.#stretches[index]
    if (cut === undefined) return this.end
    const records = cut.after >= at ? [] : recordsOfEntry(read(cut.position))
    this.#stretches.length = index
    let last = cut.after
    for (const record of records) {
      if (record.lsn > cut.after && record.lsn <= at) last = record.lsn
    }
    if (last > cut.after) this.#stretches.push({ after: cut.after, last, position: cut.position })
    return last
  }

  /** The last chained record, or where the log begins. */
  get end(): Lsn {
    return this.#stretches.at(-1)?.last ?? this.#from
  }

  /** Drops everything; the log begins after `from`. */
  restart(from: Lsn): void {
    this.#stretches = []
    this.#from = from
  }

  /** Where the log would begin after `dropTo`. */
  fromAfter(upTo: Lsn): Lsn {
    return this.#stretches[this.#firstAbove(upTo) - 1]?.last ?? this.#from
  }

  /** Drops records up to `upTo`: they are in layers elsewhere. */
  dropTo(upTo: Lsn): void {
    const count = this.#firstAbove(lsn(upTo))
    if (count === 0) return
    this.#from = (this.#stretches[count - 1] as Stretch).last
    this.#stretches.splice(0, count)
  }

  /** Drops records in log files before `file`, which are about to be recycled. */
  dropFiles(file: number): void {
    let count = 0
    for (let i = 0; i < this.#stretches.length; i++)
      if ((this.#stretches[i] as Stretch).position.file < file) count = i + 1
    if (count > 0) this.dropTo((this.#stretches[count - 1] as Stretch).last)
  }

  /**
   * The oldest log file that holds a record above `above`; undefined when none does.
   * @param least no file below it does
   */
  oldestFile(above: Lsn, least: number): number | undefined {
    let oldest: number | undefined
    for (let i = this.#firstAbove(above); i < this.#stretches.length && oldest !== least; i++) {
      const { file } = (this.#stretches[i] as Stretch).position
      if (oldest === undefined || file < oldest) oldest = file
    }
    return oldest
  }
}
