/** Why a server ended, from its error log. */
import { lastLines } from '../../logs/log-tail.ts'

/** `2026-12-20T07:40:13.201190Z 1 [ERROR] [MY-013577] [InnoDB] Text` */
const ERROR_LINE = /^(\S+Z) \d+ \[ERROR\] \[MY-\d+\] \[\w+\] (.*)/
const SIGNAL_LINE = /mysqld got (signal \d+|exception .*?)\b/
/** Generic errors, which follow the one that says why. */
const GENERIC =
  /^(?:Aborting|Failed to initialize DD Storage Engine|Data Dictionary initialization failed|Plugin initialization aborted)/

/**
 * The first error since a time: those after it are mostly consequences.
 * @param lines of an error log, or of what a server says before it opens its log
 */
export function findReason(lines: readonly string[], sinceMs: number): string | undefined {
  const since = new Date(sinceMs).toISOString()
  const errors = lines.flatMap((line) => {
    const [, time = '', text = ''] = ERROR_LINE.exec(line) ?? []
    return time.slice(0, since.length - 1) >= since.slice(0, -1) ? [text] : []
  })
  const error = errors.find((text) => !GENERIC.test(text)) ?? errors[0]
  if (error !== undefined) return error
  return SIGNAL_LINE.exec(lines.findLast((line) => SIGNAL_LINE.test(line)) ?? '')?.[0]
}

/** A line that the dynamic loader, `setpriv` or mysqld prints before there are log lines. */
const EARLY_LINE = /^(?:setpriv|.*mysqld|.*ld-linux[^:]*): (.*)/

/** @param startupLog what the server wrote before it opened its error log */
export async function endReason(errorLog: string, startupLog: string, sinceMs: number): Promise<string | undefined> {
  const early = await lastLines(startupLog)
  const reason = findReason(await lastLines(errorLog), sinceMs) ?? findReason(early, sinceMs)
  return reason ?? EARLY_LINE.exec(early.findLast((line) => EARLY_LINE.test(line)) ?? '')?.[1]
}
