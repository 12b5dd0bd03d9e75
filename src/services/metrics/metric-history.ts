/** The metrics of the last day, in memory, with a resolution of one minute. They are lost when the region restarts. */
import type { MetricUnit } from '../../engine/interface/engine-activity.ts'

/** Identifies one line in a chart. */
export interface MetricSeries {
  /** CloudWatch's name of the metric. */
  readonly metric: string
  readonly unit: MetricUnit
  /** `{ DBInstanceIdentifier: 'demo-1' }` */
  readonly dimensions: Readonly<Record<string, string>>
}

export interface Statistics {
  /** The start of the period. */
  readonly atMs: number
  readonly count: number
  readonly sum: number
  readonly least: number
  readonly most: number
}

export const METRICS_NAMESPACE = 'AWS/RDS'

export const STATISTICS = {
  Average: ({ sum, count }: Statistics) => sum / count,
  Sum: ({ sum }: Statistics) => sum,
  Minimum: ({ least }: Statistics) => least,
  Maximum: ({ most }: Statistics) => most,
  SampleCount: ({ count }: Statistics) => count,
} as const

export type StatisticName = keyof typeof STATISTICS
export const STATISTIC_NAMES = Object.keys(STATISTICS) as readonly StatisticName[]

export const MINUTE_MS = 60_000
const KEPT_MINUTES = 24 * 60

interface Kept {
  readonly series: MetricSeries
  /** Oldest first. */
  readonly minutes: Statistics[]
}

const keyOf = ({ metric, dimensions }: Omit<MetricSeries, 'unit'>): string =>
  JSON.stringify([metric, Object.entries(dimensions).sort(([a], [b]) => (a < b ? -1 : 1))])

const merged = (a: Statistics, b: Omit<Statistics, 'atMs'>): Statistics => ({
  atMs: a.atMs,
  count: a.count + b.count,
  sum: a.sum + b.sum,
  least: Math.min(a.least, b.least),
  most: Math.max(a.most, b.most),
})

export class MetricHistory {
  readonly #kept = new Map<string, Kept>()

  record(atMs: number, series: MetricSeries, value: number): void {
    const key = keyOf(series)
    const kept = this.#kept.get(key) ?? { series, minutes: [] }
    this.#kept.set(key, kept)
    const minuteMs = atMs - (atMs % MINUTE_MS)
    const one = { atMs: minuteMs, count: 1, sum: value, least: value, most: value }
    const last = kept.minutes.at(-1)
    if (last !== undefined && last.atMs >= minuteMs) kept.minutes[kept.minutes.length - 1] = merged(last, one)
    else kept.minutes.push(one)
    if (kept.minutes.length > KEPT_MINUTES) kept.minutes.shift()
  }

  /** Deletes series without recent values, such as those of deleted instances. */
  deleteBefore(sinceMs: number): void {
    for (const [key, { minutes }] of this.#kept)
      if ((minutes.at(-1)?.atMs ?? 0) < sinceMs - MINUTE_MS) this.#kept.delete(key)
  }

  /** Series with values since then. Older ones are deleted. */
  series(sinceMs: number): readonly MetricSeries[] {
    this.deleteBefore(sinceMs)
    return [...this.#kept.values()].map(({ series }) => series)
  }

  /** @returns the series that has exactly these dimensions */
  find(wanted: Omit<MetricSeries, 'unit'>): MetricSeries | undefined {
    return this.#kept.get(keyOf(wanted))?.series
  }

  /**
   * Oldest first, without empty periods.
   * @param periodMs whole minutes; periods start at its multiples after `originMs`
   */
  statistics(
    series: MetricSeries,
    fromMs: number,
    toMs: number,
    periodMs: number,
    originMs = 0,
  ): readonly Statistics[] {
    const periods = new Map<number, Statistics>()
    for (const minute of this.#kept.get(keyOf(series))?.minutes ?? []) {
      if (minute.atMs < fromMs || minute.atMs >= toMs) continue
      const atMs = minute.atMs - ((minute.atMs - originMs) % periodMs)
      const period = periods.get(atMs)
      periods.set(atMs, period === undefined ? { ...minute, atMs } : merged(period, minute))
    }
    return [...periods.values()]
  }
}

export const DAY_MS = KEPT_MINUTES * MINUTE_MS
