/**
 * Lets a status omit the segments that have not changed since the caller's previous one. Reports are compared
 * when a status is requested, so no code has to announce its changes.
 */
import type { SegmentReport, StatusCursor } from '../../protocol/calls.ts'
import type { Segment } from '../segment/segment.ts'

function isSameReport(a: SegmentReport, b: SegmentReport): boolean {
  let field: keyof SegmentReport
  for (field in a) if (a[field] !== b[field]) return false
  return true
}

export class ReportChanges {
  readonly #run: number
  readonly #latest = new WeakMap<Segment, { readonly report: SegmentReport; readonly version: number }>()
  #version = 0

  /** @param run a random number, which tells the cursors of this start of the node from earlier ones */
  constructor(run: number) {
    this.#run = run
  }

  /** The cursor behind all changes that `since` has found. */
  get cursor(): StatusCursor {
    return { run: this.#run, version: this.#version }
  }

  /** The reports that have changed after a cursor; all of them without a valid one. */
  since(cursor: StatusCursor | undefined, segments: readonly Segment[]): SegmentReport[] {
    const known = cursor?.run === this.#run && typeof cursor.version === 'number' ? cursor.version : 0
    const changed: SegmentReport[] = []
    for (const segment of segments) {
      const report = segment.report()
      let latest = this.#latest.get(segment)
      if (latest === undefined || !isSameReport(latest.report, report)) {
        latest = { report, version: ++this.#version }
        this.#latest.set(segment, latest)
      }
      if (latest.version > known) changed.push(report)
    }
    return changed
  }
}
