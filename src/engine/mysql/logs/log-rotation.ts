/** Renames the log files of a server each hour, as RDS does, and deletes old ones. */

import { below, moveEntry, statEntry } from '../../../system/files/confined-files.ts'
import { deleteExpiredLogs } from '../../logs/log-expiry.ts'
import { repeat } from '../../supervision/repeat.ts'
import { withSession } from '../sql/session.ts'
import { CURRENT_LOGS, EARLIER_LOG } from './log-files.ts'

/** A file may have messages of the first minute of the next hour. */
const CHECK_MS = 60_000
const STATEMENT_MS_MAX = 10_000

/** `LOCAL`: not in the binary log. */
export const REOPEN_LOGS = 'FLUSH LOCAL ERROR LOGS, SLOW LOGS, GENERAL LOGS'

/** `2026-12-20.09`, in UTC */
export const hourOf = (ms: number): string => new Date(ms).toISOString().slice(0, 13).replace('T', '.')

interface WrittenFile {
  readonly name: string
  readonly bytes: number
  readonly writtenMs: number
}

/**
 * @param checkedMs when the files were last checked; undefined: not since the server started
 * @returns new names by current names
 */
export function dueRenames(
  files: readonly WrittenFile[],
  checkedMs: number | undefined,
  nowMs: number,
): ReadonlyMap<string, string> {
  const due = files.flatMap(({ name, bytes, writtenMs }) => {
    const hour = hourOf(Math.min(writtenMs, checkedMs ?? writtenMs))
    return bytes > 0 && hour < hourOf(nowMs) ? [[name, `${name}.${hour}`] as const] : []
  })
  return new Map(due)
}

async function writtenFiles(folder: string): Promise<readonly WrittenFile[]> {
  const files = CURRENT_LOGS.map(async (name) => {
    const found = await statEntry(below(folder, name)).catch(() => undefined)
    return found === undefined ? [] : [{ name, bytes: found.size, writtenMs: found.mtimeMs }]
  })
  return (await Promise.all(files)).flat()
}

/** @param reopen makes the server create its files again */
export async function rotateLogs(
  folder: string,
  reopen: () => Promise<unknown>,
  checkedMs: number | undefined,
  nowMs: number,
): Promise<void> {
  const renames = dueRenames(await writtenFiles(folder), checkedMs, nowMs)
  for (const [name, next] of renames) await moveEntry(below(folder, name), below(folder, next))
  if (renames.size > 0) await reopen()
  await deleteExpiredLogs(folder, EARLIER_LOG, nowMs)
}

export class LogRotation {
  readonly #end = new AbortController()

  /** @param onError logs an error; the next check tries again */
  constructor(logFolder: string, runFolder: string, onError: (what: string, error: unknown) => void) {
    const reopen = () => withSession(runFolder, STATEMENT_MS_MAX, (query) => query(REOPEN_LOGS))
    let checkedMs: number | undefined
    void repeat(this.#end.signal, CHECK_MS, async () => {
      const nowMs = Date.now()
      await rotateLogs(logFolder, reopen, checkedMs, nowMs).catch((error: unknown) => onError('its log files', error))
      checkedMs = nowMs
    })
  }

  stop(): void {
    this.#end.abort()
  }
}
