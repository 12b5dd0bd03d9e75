/** Splits the text of a log file into events. An entry continues on lines that do not begin with a time. Pure. */
import type { NewLogEvent } from './log-store.ts'

const NEWLINE = 0x0a
/** The longest beginning of an entry. */
const TIME_CHARS_MAX = 64

export interface LogPortion {
  readonly bytes: Uint8Array
  /** Whether the last entry is complete, because nothing follows it. Otherwise it is left for the next portion. */
  readonly isComplete: boolean
  /** The time of text that belongs to no entry, such as the rest of a long one. */
  readonly timeMs: number
}

export interface SplitEvent extends NewLogEvent {
  /** The position behind it in the portion. */
  readonly end: number
}

export interface SplitPortion {
  readonly events: readonly SplitEvent[]
  /** How much of the portion the events contain. */
  readonly length: number
}

/** @param entryTimeMs `LogExportRules.entryTimeMs` */
export function splitEntries(
  { bytes, isComplete, timeMs }: LogPortion,
  entryTimeMs: (line: string) => number | undefined,
): SplitPortion {
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  const events: SplitEvent[] = []
  let entry = { from: 0, timeMs, hasTime: false }
  const end = (to: number): void => {
    const message = text.toString('utf8', entry.from, to).trimEnd()
    if (message !== '') events.push({ timeMs: entry.timeMs, message, end: to })
  }
  let line = 0
  for (let next = text.indexOf(NEWLINE) + 1; next > 0; next = text.indexOf(NEWLINE, line) + 1) {
    const startedMs = entryTimeMs(text.toString('latin1', line, Math.min(next - 1, line + TIME_CHARS_MAX)))
    // A statement may contain a line that only looks like a time.
    if (startedMs !== undefined && Number.isSafeInteger(startedMs)) {
      // The heading of a file is not later than its first entry.
      if (!entry.hasTime) entry.timeMs = Math.min(entry.timeMs, startedMs)
      end(line)
      entry = { from: line, timeMs: startedMs, hasTime: true }
    }
    line = next
  }
  if (!isComplete) return { events, length: entry.from }
  end(line)
  return { events, length: line }
}
