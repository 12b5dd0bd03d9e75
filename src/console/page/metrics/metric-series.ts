/** The definitions of charts of CloudWatch metrics, and the arithmetic of their periods and alarms. Pure. */
import { periodSeconds, type TimeRange } from '../load/time-range.ts'

export interface Metric {
  readonly namespace: string
  readonly name: string
  readonly dimensions: Readonly<Record<string, string>>
}

export interface Line extends Metric {
  readonly label: string
}

export interface Chart {
  readonly title: string
  /** Combines the samples of a period. */
  readonly statistic: 'Sum' | 'Average' | 'Minimum' | 'Maximum'
  readonly unit: 'percent' | 'bytes' | 'count' | 'rate' | 'ms'
  readonly lines: readonly Line[]
  /** The text for a chart without lines. */
  readonly none?: string
}

/** null: the period has no sample. */
export type Values = readonly (number | null)[]

/** Whole periods of CloudWatch. */
export interface Periods extends TimeRange {
  readonly periodMs: number
  readonly startsMs: readonly number[]
}

const MINUTE_MS = 60_000
/** The region keeps metrics for a day. */
const LENGTH_MS_MAX = 86_400_000
const LENGTH_MS_MIN = 3 * MINUTE_MS

export function periodsOf({ fromMs: wantedMs, toMs: endMs }: TimeRange): Periods {
  const startMs = Math.min(Math.max(wantedMs, endMs - LENGTH_MS_MAX), endMs - LENGTH_MS_MIN)
  const periodMs = Math.max(MINUTE_MS, 1000 * periodSeconds({ fromMs: startMs, toMs: endMs }, endMs))
  const [fromMs, toMs] = [Math.floor(startMs / periodMs) * periodMs, Math.ceil(endMs / periodMs) * periodMs]
  const startsMs = Array.from({ length: (toMs - fromMs) / periodMs }, (_, index) => fromMs + index * periodMs)
  return { fromMs, toMs, periodMs, startsMs }
}

/** @param points by the start of their period */
export const valuesIn = ({ startsMs }: Periods, points: ReadonlyMap<number, number>): Values =>
  startsMs.map((startMs) => points.get(startMs) ?? null)

export interface StateChange {
  readonly atMs: number
  readonly from: string
  readonly to: string
}

/**
 * Returns the times at which an alarm was in the state ALARM. The first can begin at -Infinity, and the last can end at Infinity.
 * @param changes all since some time, oldest first @param state the present one
 */
export function firingRanges(changes: readonly StateChange[], state: string): TimeRange[] {
  const states = [{ atMs: -Infinity, to: changes[0]?.from ?? state }, ...changes]
  return states.flatMap(({ atMs, to }, index) =>
    to === 'ALARM' ? { fromMs: atMs, toMs: states[index + 1]?.atMs ?? Infinity } : [],
  )
}
