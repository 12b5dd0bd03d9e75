/**
 * Recognises events that two managers have both collected: a new manager exports again what it has not copied from the previous
 * one, whose events may arrive later. Only events where the origin of a stream changes are looked up.
 */
import type { DatabaseSync } from 'node:sqlite'
import { statement } from '../../system/files/sqlite-statements.ts'

/** The place from which an event was collected. */
export interface EventSource {
  /** Identifies a log file, or another series of entries. */
  readonly file: string
  /** The position behind the entry. */
  readonly end: number
}

interface ComparedEvent {
  readonly timeMs: number
  /** Empty if it is encrypted. */
  readonly message: string
  /** Missing for a refused login, and in events of earlier versions. */
  readonly source?: EventSource | undefined
}

export class DuplicateEvents {
  /** The origin of the last events of each stream, and the latest time that it had before these. */
  readonly #overlaps = new Map<number, { readonly origin: number | null; readonly untilMs: number }>()

  /** Returns a test for the events that are added now. @param origin null: this database */
  finder(database: DatabaseSync, stream: number, origin: number | null): (event: ComparedEvent) => boolean {
    let overlap = this.#overlaps.get(stream)
    if (overlap?.origin !== origin) {
      const last = statement(database, 'SELECT max(time_ms) AS ms FROM log_event WHERE log_stream = ?').get(stream)
      overlap = { origin, untilMs: Number(last?.ms ?? -1) }
      this.#overlaps.set(stream, overlap)
    }
    const { untilMs } = overlap
    const sql = 'SELECT origin, message, file, file_end FROM log_event WHERE log_stream = ? AND time_ms = ?'
    const marksAt = (timeMs: number): ReadonlySet<string> => {
      const marks = new Set<string>()
      for (const row of statement(database, sql).iterate(stream, timeMs)) {
        if (row.file !== null) marks.add(`at ${row.file} ${row.file_end}`)
        if (row.origin !== origin && row.message !== '')
          marks.add(`${row.file === null ? 'bare' : 'text'} ${row.message}`)
      }
      return marks
    }
    const marksByTime = new Map<number, ReadonlySet<string>>()
    return ({ timeMs, message, source }) => {
      if (timeMs > untilMs) return false
      const marks = marksByTime.getOrInsertComputed(timeMs, marksAt)
      // Equal texts are different events if both have a source.
      return marks.has(`bare ${message}`) || marks.has(source ? `at ${source.file} ${source.end}` : `text ${message}`)
    }
  }
}
