/** The times of a cluster's history that its continuous backup can restore. Pure. */
import type { ClusterRecord, TimeRange } from '../../records/clusters/cluster-records.ts'

const DAY_MS = 86_400_000

/** The time in which a cluster has used one volume, and the backup of that volume. */
export interface VolumePeriod extends TimeRange {
  /** The parts of the backup, each without gaps, oldest first. */
  readonly chains: readonly TimeRange[]
  /** Whether the volume was not written after the last chain. It then keeps that state itself, however far it is trimmed. */
  readonly isComplete: boolean
  /** When corruption was last found in the backup. Nothing earlier can be relied on. */
  readonly damagedMs?: number | undefined
}

export interface StoredRange extends TimeRange {
  /** History can be trimmed if it starts at this time or later. It is before `fromMs` only at the start of a volume. */
  readonly trimsFromMs: number
}

/**
 * The backup of a new volume begins about a second after the volume, and later on a busy host. If that counted as a gap, no
 * cluster could be trimmed in its first retention period.
 */
export const FIRST_BASE_MS_MAX = 30_000

function rangesOf(period: VolumePeriod): StoredRange[] {
  const { chains, isComplete, damagedMs } = period
  return chains.flatMap((chain, i) => {
    if (chain.untilMs < (damagedMs ?? 0)) return []
    const fromMs = Math.max(chain.fromMs, period.fromMs, damagedMs ?? 0)
    const untilMs = isComplete && i === chains.length - 1 ? period.untilMs : Math.min(chain.untilMs, period.untilMs)
    const isStart = i === 0 && damagedMs === undefined && fromMs - period.fromMs <= FIRST_BASE_MS_MAX
    return fromMs > untilMs ? [] : { fromMs, untilMs, trimsFromMs: isStart ? period.fromMs : fromMs }
  })
}

/** @returns ranges with gaps between them, oldest first */
export function storedRanges(periods: readonly VolumePeriod[]): readonly StoredRange[] {
  const joined: StoredRange[] = []
  for (const range of periods.flatMap(rangesOf).sort((a, b) => a.fromMs - b.fromMs)) {
    const last = joined.at(-1)
    if (last === undefined || last.untilMs < range.trimsFromMs) joined.push(range)
    else joined[joined.length - 1] = { ...last, untilMs: Math.max(last.untilMs, range.untilMs) }
  }
  return joined
}

/** Returns the time up to which history that starts at `startMs` is backed up without a gap; `startMs` if none of it is. */
export const storedUntilMs = (ranges: readonly StoredRange[], startMs: number): number =>
  ranges.find(({ trimsFromMs, untilMs }) => trimsFromMs <= startMs && startMs <= untilMs)?.untilMs ?? startMs

/** Returns the range that extends history that starts at `startMs` into the past. */
export function rangeBefore(ranges: readonly StoredRange[], startMs: number): TimeRange | undefined {
  const range = ranges.find(({ fromMs, untilMs }) => fromMs < startMs && startMs <= untilMs)
  return range && { fromMs: range.fromMs, untilMs: range.untilMs }
}

/** The time from which on the volumes or the backup store have all history that has not expired. */
export function restorableSinceMs({ dataSinceMs, createdMs, pastSinceMs = 0, storedHistory }: ClusterRecord): number {
  const storedMs =
    storedHistory !== undefined && storedHistory.untilMs >= pastSinceMs ? storedHistory.fromMs : pastSinceMs
  return Math.max(dataSinceMs ?? createdMs, Math.min(pastSinceMs, storedMs))
}

/** Returns the cluster's `storedHistory` without the times that have expired. */
export function unexpiredRange({ storedHistory, settings }: ClusterRecord, nowMs: number): TimeRange | undefined {
  const expiredMs = nowMs - settings.backupRetentionDays * DAY_MS
  if (storedHistory === undefined || storedHistory.untilMs < expiredMs) return undefined
  return { ...storedHistory, fromMs: Math.max(storedHistory.fromMs, expiredMs) }
}
