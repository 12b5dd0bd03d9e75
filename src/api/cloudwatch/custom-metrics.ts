/** `PutMetricData`. A request is recorded as a whole, or not at all. */
import { type MetricDatum, type PutMetricDataInput, StandardUnit } from '@aws-sdk/client-cloudwatch'
import { DAY_MS, groupKey } from '../../services/metrics/metric-history.ts'
import { COUNT_MAX, type Totals } from '../../services/metrics/minute-store.ts'
import { invalidCombination, invalidValue, missingParameter, refuse } from '../errors/api-error.ts'
import { oneOf, parseDimensions, parseName } from './alarm-definition.ts'
import type { MetricsCall } from './metric-operations.ts'

/** A metric takes up to 140 KB in the database of metrics. */
export const CUSTOM_METRICS_MAX = 2000
/** The limit for all dimensions of a metric together, as they are in memory. */
const DIMENSION_CHARS_MAX = 4096
/** AWS's limits. */
const DATA_MAX = 1000
const VALUES_MAX = 150
const MAGNITUDE_MAX = 2 ** 360
const FUTURE_MS_MAX = 2 * 3_600_000

function parseValue(member: string, value = Number.NaN): number {
  if (!(Math.abs(value) <= MAGNITUDE_MAX)) throw invalidValue(`${member} must be a number from -2^360 to 2^360.`)
  return value
}

function parseCount(member: string, count = Number.NaN): number {
  if (!Number.isInteger(count) || count < 1 || count > COUNT_MAX)
    throw invalidValue(`${member} must be a whole number from 1 to ${COUNT_MAX}.`)
  return count
}

function parseTotals({ Value, Values = [], Counts = [], StatisticValues: set }: MetricDatum, member: string): Totals {
  if ([Value !== undefined, Values.length > 0, set !== undefined].filter(Boolean).length !== 1)
    throw invalidCombination(`${member} must have exactly one of Value, Values and StatisticValues.`)
  if (Counts.length > 0 && Counts.length !== Values.length)
    throw invalidCombination(`${member}.Counts must have as many elements as Values.`)
  if (set !== undefined) {
    const [least, most] = [parseValue(`${member}.Minimum`, set.Minimum), parseValue(`${member}.Maximum`, set.Maximum)]
    if (least > most) throw invalidCombination(`${member}.Minimum must not be greater than Maximum.`)
    const count = parseCount(`${member}.SampleCount`, set.SampleCount)
    return { count, sum: parseValue(`${member}.Sum`, set.Sum), least, most }
  }
  if (Values.length > VALUES_MAX) throw invalidValue(`${member}.Values can have at most ${VALUES_MAX} elements.`)
  const values = (Value === undefined ? Values : [Value]).map((each) => parseValue(`${member}.Value`, each))
  const counts = values.map((_, i) => parseCount(`${member}.Counts`, Counts[i] ?? 1))
  return {
    count: counts.reduce((sum, count) => sum + count),
    sum: values.reduce((sum, value, i) => sum + value * (counts[i] as number), 0),
    least: Math.min(...values),
    most: Math.max(...values),
  }
}

function parseDatum(datum: MetricDatum, member: string, namespace: string, nowMs: number) {
  const atMs = datum.Timestamp?.getTime() ?? nowMs
  if (!(atMs > nowMs - DAY_MS && atMs <= nowMs + FUTURE_MS_MAX))
    throw invalidValue(`${member}.Timestamp must be in the last 24 hours, for which metrics are kept, or the next two.`)
  if (![undefined, 1, 60].includes(datum.StorageResolution))
    throw invalidValue(`${member}.StorageResolution must be 1 or 60.`)
  const dimensions = parseDimensions(datum.Dimensions)
  if (Object.entries(dimensions).flat().join('').length > DIMENSION_CHARS_MAX)
    throw invalidValue(`${member}.Dimensions can have at most ${DIMENSION_CHARS_MAX} characters in all.`)
  const metric = parseName(`${member}.MetricName`, datum.MetricName)
  const unit = oneOf(`${member}.Unit`, datum.Unit ?? 'None', Object.values(StandardUnit))
  return { atMs, series: { namespace, metric, dimensions, unit }, totals: parseTotals(datum, member) }
}

export function putMetricData(input: PutMetricDataInput, { metrics, nowMs }: MetricsCall): undefined {
  const { MetricData: given = [], EntityMetricData: entities = [] } = input
  const namespace = parseName('Namespace', input.Namespace)
  if (namespace.startsWith('AWS/')) throw invalidValue('Namespaces that start with AWS/ are reserved.')
  if (entities.length > 0) throw invalidValue('EntityMetricData is not supported in this region: use MetricData.')
  if (given.length === 0) throw missingParameter('MetricData')
  if (given.length > DATA_MAX) throw invalidValue(`MetricData can have at most ${DATA_MAX} elements.`)
  const data = given.map((datum, i) => parseDatum(datum, `MetricData.member.${i + 1}`, namespace, nowMs))
  metrics.deleteBefore(nowMs - DAY_MS)
  const newUnits = new Map<string, StandardUnit>()
  for (const { series } of data) {
    const unit = metrics.find(series)?.unit ?? newUnits.getOrInsert(groupKey(series), series.unit)
    if (unit !== series.unit)
      throw invalidValue(`The metric ${series.metric} has the unit ${unit}, not ${series.unit}.`)
  }
  if (newUnits.size > 0 && metrics.countCustom() + newUnits.size > CUSTOM_METRICS_MAX)
    refuse(
      'LimitExceeded',
      `An account can have ${CUSTOM_METRICS_MAX} custom metrics. One ends a day after its last value.`,
    )
  for (const { atMs, series, totals } of data) metrics.publish(atMs, series, totals)
}
