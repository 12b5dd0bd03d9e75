/** Deletes old log files of an engine. */
import { below, listNames, removeEntry, statEntry } from '../../system/files/confined-files.ts'

/** RDS's default for `rds.log_retention_period`. */
export const KEEP_LOGS_MS = 3 * 86_400_000
/** The limit for all log files of an instance. */
const LOGS_BYTES_MAX = 1 << 30

interface LogFile {
  readonly name: string
  readonly bytes: number
  readonly writtenMs: number
}

/** Log files that are older than RDS keeps them, and the oldest ones above the size limit; never the newest. */
export function expiredLogs(files: readonly LogFile[], nowMs: number): readonly string[] {
  const newestFirst = [...files].sort((a, b) => b.writtenMs - a.writtenMs)
  let bytes = 0
  return newestFirst.flatMap((file, index) => {
    bytes += file.bytes
    const isExpired = nowMs - file.writtenMs >= KEEP_LOGS_MS || bytes > LOGS_BYTES_MAX
    return index > 0 && isExpired ? [file.name] : []
  })
}

/** @param names the files that may be deleted */
export async function deleteExpiredLogs(folder: string, names: RegExp, nowMs: number): Promise<void> {
  const files: LogFile[] = []
  for (const name of await listNames(below(folder)).catch(() => [])) {
    const found = names.test(name) ? await statEntry(below(folder, name)).catch(() => undefined) : undefined
    if (found !== undefined) files.push({ name, bytes: found.size, writtenMs: found.mtimeMs })
  }
  for (const name of expiredLogs(files, nowMs)) await removeEntry(below(folder, name))
}
