/** Evaluates the alarms of an account with its metrics, and records the states that change. */

import type { AccountDatabase } from '../../records/database/account-database.ts'
import type { ArnScope } from '../../records/names/arn.ts'
import { forEachInSlices } from '../../system/time/time-slices.ts'
import { type MetricHistory, MINUTE_MS, STATISTICS } from '../metrics/metric-history.ts'
import { transitionAlarm } from './alarm-actions.ts'
import { type DataPoint, evaluateAlarm, evaluationRange } from './alarm-evaluation.ts'
import { type Alarm, alarmNames, findAlarm } from './alarm-records.ts'

interface AlarmAccount {
  readonly plane: ArnScope & { readonly database: AccountDatabase; transaction(body: () => void): void }
  readonly metrics: MetricHistory
}

export interface EvaluationTimes {
  readonly nowMs: number
  /** When the region started. A gap before that may be its downtime, and is not missing data. */
  readonly startedMs: number
}

/** Periods slide, as on AWS: the last one ends with the last complete minute. */
function dataPoints(
  { definition, definedMs }: Alarm,
  metrics: MetricHistory,
  { nowMs, startedMs }: EvaluationTimes,
): DataPoint[] {
  const { unit, statistic, periodSeconds } = definition
  const periodMs = periodSeconds * 1000
  const count = evaluationRange(definition)
  const toMs = nowMs - (nowMs % MINUTE_MS)
  const fromMs = toMs - count * periodMs
  const series = metrics.find(definition)
  const isMeasured = series !== undefined && (unit === undefined || unit === series.unit)
  const measured = isMeasured ? metrics.statistics(series, fromMs, toMs, periodMs, fromMs) : []
  const values = new Map(measured.map((period) => [period.atMs, STATISTICS[statistic](period)]))
  return Array.from({ length: count }, (_, i) => {
    const atMs = fromMs + i * periodMs
    // A new alarm has no state to keep.
    return values.get(atMs) ?? (atMs < startedMs && definedMs < startedMs ? 'lost' : 'missing')
  })
}

/** `StateReasonData` has at most 4000 characters. */
const VALUES_MAX = 100

function evaluateBatch({ plane, metrics }: AlarmAccount, names: readonly string[], times: EvaluationTimes): void {
  const changes = names.flatMap((name) => {
    const alarm = findAlarm(plane.database, name)
    if (alarm === undefined) return []
    const verdict = evaluateAlarm(alarm.definition, dataPoints(alarm, metrics, times))
    return verdict === undefined || verdict.state === alarm.status.state ? [] : [{ alarm, ...verdict }]
  })
  if (changes.length === 0) return
  plane.transaction(() => {
    for (const { alarm, state, reason, values } of changes) {
      const { statistic, periodSeconds: period, threshold } = alarm.definition
      const queryDate = new Date(times.nowMs).toISOString()
      const data = {
        version: '1.0',
        queryDate,
        statistic,
        period,
        recentDatapoints: values.slice(-VALUES_MAX),
        threshold,
      }
      transitionAlarm(plane, alarm, { state, reason, reasonData: JSON.stringify(data), sinceMs: times.nowMs })
    }
  })
}

/** The changes of a batch share a transaction, as each commit waits for the disk. */
const BATCH_SIZE = 20

export async function evaluateAlarms(
  account: AlarmAccount,
  times: EvaluationTimes,
  isStopped = () => false,
): Promise<void> {
  const batches = Map.groupBy(alarmNames(account.plane.database), (_, i) => Math.floor(i / BATCH_SIZE))
  await forEachInSlices(batches.values(), (names) => (isStopped() ? undefined : evaluateBatch(account, names, times)))
}
