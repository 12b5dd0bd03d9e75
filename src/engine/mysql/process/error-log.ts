/** Why a server ended, from its error log. */
import { lastLines } from '../../logs/log-tail.ts'

/** `2026-12-20T07:40:13.201190Z 1 [ERROR] [MY-013577] [InnoDB] Text`. MySQL 5.7 has no number and no subsystem. */
const ERROR_LINE = /^(\S+Z) \d+ \[ERROR\] (?:\[MY-\d+\] \[\w+\] )?(.*)/
const SIGNAL_LINE = /^(\S+?)Z? UTC - (mysqld got signal \d+)/
/** Errors of events and of replicated statements quote users' text, and never stop the server. */
const OF_STATEMENTS = /^(?:Event Scheduler:|(?:Replica|Slave)(?::| SQL| I\/O)|Error running query)/
/** MySQL 5.7 logs these when it repairs its grant tables after a crash. */
const OF_REPAIRS = /is marked as crashed and should be repaired$|^\d+ clients? (?:is|are) using or ha/
/** A server starts without its list of cached pages. */
const OF_WARM_UP = /^(?:InnoDB: )?Cannot open '.*\/ib_buffer_pool' for reading/
/** A server that has run this long after an error has exited for another reason. It may shut down or dump core first. */
const CAUSE_AGE_MS_MAX = 300_000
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
    const isHarmless = [OF_STATEMENTS, OF_REPAIRS, OF_WARM_UP].some((pattern) => pattern.test(text))
    return time.slice(0, since.length - 1) >= since.slice(0, -1) && !isHarmless ? [text] : []
  })
  const error = errors.find((text) => !GENERIC.test(text)) ?? errors[0]
  if (error !== undefined) return error
  const [, time = '', signal] = SIGNAL_LINE.exec(lines.findLast((line) => SIGNAL_LINE.test(line)) ?? '') ?? []
  // The time has whole seconds, and no date in early releases of 8.0.
  return Date.parse(`${time}.999Z`) < sinceMs ? undefined : signal
}

/** A line that the dynamic loader, `setpriv` or mysqld prints before there are log lines. */
const EARLY_LINE = /^(?:setpriv|.*mysqld|.*ld-linux[^:]*): (.*)/

/** @param startupLog what the server wrote before it opened its error log */
export async function endReason(errorLog: string, startupLog: string, sinceMs: number): Promise<string | undefined> {
  const early = await lastLines(startupLog)
  const recentMs = Math.max(sinceMs, Date.now() - CAUSE_AGE_MS_MAX)
  const reason = findReason(await lastLines(errorLog), recentMs) ?? findReason(early, sinceMs)
  return reason ?? EARLY_LINE.exec(early.findLast((line) => EARLY_LINE.test(line)) ?? '')?.[1]
}
