/** Finds the reason why an engine ended in its log files, and deletes old ones. */

import { join } from 'node:path'
import { below, listNames } from '../../../system/files/confined-files.ts'
import { deleteExpiredLogs } from '../../logs/log-expiry.ts'
import { lastLines } from '../../logs/log-tail.ts'

/** The engine's messages before its log collector runs. Emptied at each start. */
export const startupLog = (folder: string): string => join(folder, 'startup.log')

export const LOG_FILE = /^postgresql\.log\./

async function newestLog(folder: string): Promise<string | undefined> {
  const names = await listNames(below(folder)).catch(() => [])
  // Sorted by name, they are sorted by time.
  const name = names
    .filter((each) => LOG_FILE.test(each) && !/\.(?:csv|json)$/.test(each))
    .sort()
    .at(-1)
  return name === undefined ? undefined : join(folder, name)
}

/** The first line of an entry. The names in its prefix cannot contain `:[` (`logged-names.ts`), and further lines begin with a tab. */
const ENTRY = /^\d{4}-.*?:\[(\d+)\]:\w{5}:(\w+): {2}(.*)/s
/** The postmaster's message about the startup process, or another one without which it cannot run. */
const FAILED_CHILD = /^[\w ]+ process \(PID (\d+)\) exited with/

/** Users can log any text, also from background workers, but neither with the severity `PANIC` nor as the postmaster. */
export function findReason(lines: readonly string[], postmasterPid: number): string | undefined {
  const entries = lines.flatMap((line) => {
    const [, pid, severity, message] = ENTRY.exec(line) ?? []
    return message === undefined ? [] : [{ pid: Number(pid), severity, message: message.trim() }]
  })
  const own = entries.filter(({ pid }) => pid === postmasterPid)
  const essential = [postmasterPid, ...own.map(({ message }) => Number(FAILED_CHILD.exec(message)?.[1]))]
  const reason =
    entries.findLast(({ severity }) => severity === 'PANIC') ??
    own.findLast(({ severity, message }) => severity === 'LOG' && message.includes(' was terminated by signal ')) ??
    entries.findLast(({ severity, pid }) => severity === 'FATAL' && essential.includes(pid))
  return reason?.message
}

/** Patterns for the startup log, to which no session writes. */
const STARTUP = [
  // For an invalid configuration, the last line does not contain the reason.
  /\bLOG: +((?:invalid value for parameter|unrecognized configuration parameter|parameter "[^"]+" requires) .*)/,
  /\bLOG: +(.* is outside the valid range for parameter .*)/,
  /\b(?:PANIC|FATAL): +(.*)/,
  /error while loading shared libraries: (.*)/,
  /^(?:setpriv|postgres): (.*)/,
]

/** The last message that matches the first pattern with a match, without the prefix of its line. */
function findStartupReason(lines: readonly string[]): string | undefined {
  for (const pattern of STARTUP) {
    const message = pattern.exec(lines.findLast((line) => pattern.test(line)) ?? '')?.[1]
    if (message !== undefined) return message.trim()
  }
  return undefined
}

/** Lines since a time. Lines without a timestamp belong to the previous one. */
export function linesSince(lines: readonly string[], sinceMs: number): readonly string[] {
  const since = new Date(sinceMs).toISOString().replace('T', ' ').slice(0, -1)
  const first = lines.findIndex((line) => /^\d{4}-/.test(line) && line.slice(0, since.length) >= since)
  return first < 0 ? [] : lines.slice(first)
}

/** The reason why the engine that started at `sinceMs` has ended; undefined if the log does not contain it. */
export async function lastLogMessage(
  folder: string,
  sinceMs: number,
  postmasterPid: number,
): Promise<string | undefined> {
  const newest = await newestLog(folder)
  const collected = newest === undefined ? [] : linesSince(await lastLines(newest), sinceMs)
  const reason = findReason(collected, postmasterPid)
  if (reason !== undefined) return reason
  // A message may continue on the next lines.
  const lines = (await lastLines(startupLog(folder)))
    .join('\n')
    .replaceAll(/\n(?!\d{4}-|\w+: )/g, ' ')
    .split('\n')
  return findStartupReason(lines)
}

/** Called at each start, and by the supervisor while the engine runs. */
export const pruneLogs = (folder: string, nowMs: number): Promise<void> => deleteExpiredLogs(folder, LOG_FILE, nowMs)
