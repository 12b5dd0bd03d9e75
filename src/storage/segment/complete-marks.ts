/**
 * The LSN up to which all segments of a volume on this node are complete. An idle segment learns that only from announcements,
 * which are not logged. After a restart its peers prove it again, but a forced recovery has no peers (docs/spec/volume.md).
 */
import { VolumeError } from '../../protocol/errors.ts'
import { type Lsn, maxLsn, minLsn, type VolumeId, ZERO_LSN } from '../../protocol/lsn.ts'
import type { Disk } from '../disk/disk.ts'
import { readState, writeState } from '../disk/durable-state.ts'
import type { SegmentTable } from './segment-table.ts'

const FOLDER = 'node'
const NAME = 'complete'

type Marks = readonly (readonly [VolumeId, Lsn])[]

export class CompleteMarks {
  readonly #disk: Disk
  readonly #table: SegmentTable
  #marks: ReadonlyMap<VolumeId, Lsn> | undefined

  constructor(disk: Disk, table: SegmentTable) {
    this.#disk = disk
    this.#table = table
  }

  /** Damaged marks count as none. */
  get #stored(): ReadonlyMap<VolumeId, Lsn> {
    if (this.#marks !== undefined) return this.#marks
    const read = readState(this.#disk, FOLDER, NAME)
    this.#marks = new Map(read.status === 'present' ? (read.value as Marks) : [])
    return this.#marks
  }

  of(volume: VolumeId): Lsn {
    return this.#stored.get(volume) ?? ZERO_LSN
  }

  /** A volume with one segment needs no mark: its SCL says as much. */
  #current(): Marks {
    const table = this.#table
    const marks = new Map([...this.#stored].filter(([volume]) => table.stateOf(volume) !== undefined))
    for (const [volume, { durable }] of table.volumes) {
      if (table.countOf(volume) < 2) continue
      // No segment is complete above the durable LSN, so an idle volume needs no look at its segments.
      if (marks.get(volume) === durable) continue
      const completeTo = table.of(volume).map((segment) => segment.completeTo)
      marks.set(volume, maxLsn(this.of(volume), completeTo.reduce(minLsn)))
    }
    return [...marks]
  }

  /** Writes the marks if they have changed. On a disk that is full or fails, the earlier ones remain valid. */
  save(): void {
    try {
      const marks = this.#current()
      if (marks.length === this.#stored.size && marks.every(([volume, at]) => this.#stored.get(volume) === at)) return
      writeState(this.#disk, FOLDER, NAME, marks)
      this.#marks = new Map(marks)
    } catch (error) {
      if (!(error instanceof VolumeError) || error.family === 'invariant') throw error
    }
  }
}
