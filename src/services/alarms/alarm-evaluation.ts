/**
 * Decides the state of an alarm from its data points, by the rules in CloudWatch's user guide ("How alarm state is evaluated when
 * data is missing"). Pure.
 */
export const ALARM_STATES = ['OK', 'ALARM', 'INSUFFICIENT_DATA'] as const
export type AlarmState = (typeof ALARM_STATES)[number]

export const MISSING_DATA_TREATMENTS = ['missing', 'ignore', 'breaching', 'notBreaching'] as const

const COMPARISONS = {
  GreaterThanOrEqualToThreshold: { words: 'greater than or equal to', holds: (a: number, b: number) => a >= b },
  GreaterThanThreshold: { words: 'greater than', holds: (a: number, b: number) => a > b },
  LessThanThreshold: { words: 'less than', holds: (a: number, b: number) => a < b },
  LessThanOrEqualToThreshold: { words: 'less than or equal to', holds: (a: number, b: number) => a <= b },
} as const

type Comparison = keyof typeof COMPARISONS
export const COMPARISON_OPERATORS = Object.keys(COMPARISONS) as readonly Comparison[]

export interface AlarmCondition {
  readonly comparison: Comparison
  readonly threshold: number
  readonly evaluationPeriods: number
  /** The breaching data points among `evaluationPeriods` that raise the alarm; undefined: all. */
  readonly datapointsToAlarm?: number | undefined
  /** undefined: `missing`. */
  readonly treatMissingData?: (typeof MISSING_DATA_TREATMENTS)[number] | undefined
}

/** The statistic of one period. `lost`: it may have had a value before the region restarted. */
export type DataPoint = number | 'missing' | 'lost'

export interface Verdict {
  readonly state: AlarmState
  readonly reason: string
  /** The values that have decided, oldest first. */
  readonly values: readonly number[]
}

/** Earlier periods replace missing ones. AWS does not publish how many; its examples have two. */
export const evaluationRange = ({ evaluationPeriods }: AlarmCondition): number => evaluationPeriods + 2

/** A reason has at most 1023 characters. */
const SHOWN_VALUES_MAX = 10

/** @returns undefined: the alarm keeps its state */
function stateOf(condition: AlarmCondition, breaches: readonly (boolean | undefined)[]): AlarmState | undefined {
  const { evaluationPeriods: periods, datapointsToAlarm: needed = periods, treatMissingData = 'missing' } = condition
  const real = breaches.filter((each) => each !== undefined).slice(-periods)
  const filled = treatMissingData === 'breaching' ? periods - real.length : 0
  if (real.filter(Boolean).length + filled >= needed) return 'ALARM'
  if (real.includes(false) || treatMissingData === 'notBreaching') return 'OK'
  if (treatMissingData === 'ignore') return undefined
  if (real.length === 0) return 'INSUFFICIENT_DATA'
  // Too few data points, all of them breaching: they count once they are so old that later ones could have ended the breach.
  return breaches.length - breaches.indexOf(true) >= needed ? 'ALARM' : undefined
}

function reasonFor(condition: AlarmCondition, values: readonly number[], breaching: number): string {
  const { comparison, threshold, evaluationPeriods: periods, datapointsToAlarm: needed = periods } = condition
  const missing = periods - values.length
  const treated = `${missing} of ${periods} datapoints were missing, and were treated as [${condition.treatMissingData ?? 'missing'}].`
  if (values.length === 0) return treated
  const shown = [...(values.length > SHOWN_VALUES_MAX ? ['...'] : []), ...values.slice(-SHOWN_VALUES_MAX)].join(', ')
  const compared = `${breaching} out of the last ${values.length} datapoints [${shown}] were ${COMPARISONS[comparison].words} the threshold (${threshold}); ALARM needs ${needed}.`
  return missing === 0 ? compared : `${compared} ${treated}`
}

/**
 * @param points those of the evaluation range, oldest first
 * @returns undefined if the alarm keeps its state, also while lost data points could have decided otherwise
 */
export function evaluateAlarm(condition: AlarmCondition, points: readonly DataPoint[]): Verdict | undefined {
  const { comparison, threshold, evaluationPeriods } = condition
  const breaches = (value: number): boolean => COMPARISONS[comparison].holds(value, threshold)
  const assuming = (lost: boolean): AlarmState | undefined =>
    stateOf(
      condition,
      points.map((point) => (point === 'lost' ? lost : point === 'missing' ? undefined : breaches(point))),
    )
  const state = assuming(true)
  if (state === undefined || state !== assuming(false)) return undefined
  const values = points.filter((point) => typeof point === 'number').slice(-evaluationPeriods)
  const title = state === 'INSUFFICIENT_DATA' ? 'Insufficient Data' : 'Threshold Crossed'
  return { state, values, reason: `${title}: ${reasonFor(condition, values, values.filter(breaches).length)}` }
}
