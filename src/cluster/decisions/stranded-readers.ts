/**
 * Readers that can never catch up: the writer's history does not contain what they have replayed, or the log that they need
 * is no longer kept. Such a reader would show the same old data for ever. The engine reports this only in its log file; here
 * it shows as a reader that repeatedly loses its connection, and whose replication position stays different from the
 * writer's. Pure: the caller keeps the state between two observations.
 */
import type { InstanceReport } from '../../instance/messages/instance-report.ts'

/** Longer than queries can delay the replay (`max_standby_archive_delay`), and than a search for log in the volume takes. */
export const STRANDED_MS_MAX = 20_000
/** A reader that cannot replay the log ends the connection at once. After this time with one, something else delays it. */
export const STREAM_MS_MAX = 5000

/** A reader whose position differs from the writer's and does not change, and which has no connection or lost it recently. */
export interface StalledReader {
  readonly position: string | null
  readonly sinceMs: number
  readonly disconnectedAtMs: number
}

/** @param writer the report of the writer that the reader follows; undefined: it is not available */
export function stalledReader(
  before: StalledReader | undefined,
  reader: InstanceReport,
  writer: InstanceReport | undefined,
  nowMs: number,
): StalledReader | undefined {
  const { position } = reader
  if (writer?.position == null || position === writer.position || reader.storage === 'waiting') return undefined
  const isSame = before?.position === position && nowMs - before.disconnectedAtMs <= STREAM_MS_MAX
  if (reader.streaming !== false) return isSame ? before : undefined
  return { position, sinceMs: isSame ? before.sinceMs : nowMs, disconnectedAtMs: nowMs }
}

export const isStranded = ({ sinceMs }: StalledReader, watchingSinceMs: number, nowMs: number): boolean =>
  nowMs - Math.max(sinceMs, watchingSinceMs) > STRANDED_MS_MAX

/** A reader of an earlier version has only a password, and writers now require a certificate: it must be restarted. */
export const versionProblem = (
  reader: InstanceReport | null,
  writer: InstanceReport | null | undefined,
): string | undefined =>
  writer?.replication === 'certificate' && reader?.replication === null && reader.streaming === false
    ? 'its version cannot follow the version of its writer'
    : undefined
