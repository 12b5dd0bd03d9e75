/** Evaluates the alarms of all accounts once a minute, when the metrics of the minute before are complete. */

import type { AccountDatabase } from '../../records/database/account-database.ts'
import { messageOf } from '../../system/user-error.ts'
import { METRICS_NAMESPACE, type MetricHistory, MINUTE_MS, STATISTICS } from '../metrics/metric-history.ts'
import { type DataPoint, evaluateAlarm, evaluationRange } from './alarm-evaluation.ts'
import { type Alarm, alarms, changeAlarmState } from './alarm-records.ts'

interface AlarmAccount {
  readonly plane: { readonly account: string; readonly database: AccountDatabase; transaction(body: () => void): void }
  readonly metrics: MetricHistory
}

export interface EvaluationTimes {
  readonly nowMs: number
  /** When the region started. Metrics from before are lost. */
  readonly startedMs: number
}

/** Periods slide, as on AWS: the last one ends with the last complete minute. */
function dataPoints(
  { definition, definedMs }: Alarm,
  metrics: MetricHistory,
  { nowMs, startedMs }: EvaluationTimes,
): DataPoint[] {
  const { namespace, unit, statistic, periodSeconds } = definition
  const periodMs = periodSeconds * 1000
  const count = evaluationRange(definition)
  const toMs = nowMs - (nowMs % MINUTE_MS)
  const fromMs = toMs - count * periodMs
  const series = namespace === METRICS_NAMESPACE ? metrics.find(definition) : undefined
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

export function evaluateAlarms({ plane, metrics }: AlarmAccount, times: EvaluationTimes): void {
  const changes = alarms(plane.database).flatMap((alarm) => {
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
      changeAlarmState(plane.database, alarm, { state, reason, reasonData: JSON.stringify(data), sinceMs: times.nowMs })
    }
  })
}

/** Timers may fire a little early, when the minute has not ended yet. */
const DELAY_MS = 500

/** @returns a function that stops it */
export function startAlarmMonitor(
  accounts: { all(): Iterable<AlarmAccount> },
  log: (line: string) => void,
): () => void {
  const startedMs = Date.now()
  const schedule = (): NodeJS.Timeout => setTimeout(evaluate, MINUTE_MS - (Date.now() % MINUTE_MS) + DELAY_MS).unref()
  function evaluate(): void {
    timer = schedule()
    for (const account of accounts.all())
      try {
        evaluateAlarms(account, { nowMs: Date.now(), startedMs })
      } catch (error) {
        log(`the alarms of account ${account.plane.account} were not updated: ${messageOf(error)}`)
      }
  }
  let timer = schedule()
  return () => clearTimeout(timer)
}
