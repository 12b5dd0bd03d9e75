/** When managed secrets are rotated. */
import { SecretError } from './secret-error.ts'

const HOUR_MS = 3_600_000
const UNIT_MS: Readonly<Record<string, number>> = { hour: HOUR_MS, day: 24 * HOUR_MS }
/** AWS's limits. */
const PERIOD_MS = { min: 4 * HOUR_MS, max: 1000 * 24 * HOUR_MS }

/** AWS's default. */
export const DEFAULT_SCHEDULE = 'rate(7 days)'

/** @param schedule `rate(7 days)`, `rate(12 hours)` @throws SecretError `InvalidParameterException` */
export function periodMs(schedule: string): number {
  const [, count = '', unit = ''] = /^rate\((\d{1,5}) (hour|day)s?\)$/.exec(schedule.trim()) ?? []
  const ms = Number(count) * (UNIT_MS[unit] ?? Number.NaN)
  if (!(ms >= PERIOD_MS.min && ms <= PERIOD_MS.max))
    throw new SecretError(
      'InvalidParameterException',
      `The schedule ${schedule.slice(0, 100)} is not supported: use rate(N days) or rate(N hours), from 4 hours to 1000 days.`,
    )
  return ms
}

/** @returns days, if the schedule is a whole number of them */
export function periodDays(schedule: string): number | undefined {
  const days = periodMs(schedule) / (24 * HOUR_MS)
  return Number.isInteger(days) ? days : undefined
}
