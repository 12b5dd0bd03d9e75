/** Judges the measurements of an endurance run. Pure. */
import { median } from '../../../bench/volume/samples.ts'
import { type History, ledgerProblems } from './ledger.ts'

/** A shorter wait for a response is latency, not downtime. */
const OUTAGE_MS_MIN = 1000
/** The log has a timestamp for each second. */
const RESTORE_RESOLUTION_MS = 1000
/** The downtime that an availability of 99.99 % allows in 30 days. */
export const MONTHLY_BUDGET_MS = 259_200
const THIRD_SAMPLES_MIN = 3

/** The sum of a client's outages in a period. @param responsesMs the times of its successful requests, ascending */
export function downtimeMs(responsesMs: readonly number[], fromMs: number, toMs: number): number {
  const times = [fromMs, ...responsesMs.filter((ms) => ms > fromMs && ms < toMs), toMs]
  const gaps = times.slice(1).map((ms, i) => ms - times[i]!)
  return gaps.filter((gap) => gap >= OUTAGE_MS_MIN).reduce((sum, gap) => sum + gap, 0)
}

/** How many outages of this length 99.99 % allows in a month. One that was too short to count is taken as a second. */
export const outagesPerMonth = (outageMs: number): number =>
  Math.floor(MONTHLY_BUDGET_MS / Math.max(outageMs, OUTAGE_MS_MIN))

/** The medians of the three thirds of a series. They ignore spikes, and the sawtooth of garbage collection. */
export function thirds(values: readonly number[]): [number, number, number] {
  const part = (i: number): number => median(values.slice((values.length * i) / 3, (values.length * (i + 1)) / 3))
  return [part(0), part(1), part(2)]
}

/**
 * Checks that a series has levelled off. In its first third, caches and history may still fill.
 * @param growthMax the share by which the last third may exceed the second
 */
export function growthProblems(name: string, values: readonly number[], growthMax: number): string[] {
  if (values.length < 3 * THIRD_SAMPLES_MIN) return [`${name}: only ${values.length} samples`]
  const [, middle, last] = thirds(values)
  return last <= middle * (1 + growthMax) ? [] : [`${name} still grows: from ${middle} to ${last}`]
}

/** Checks that a restore has a prefix of the ledger that ends at its time. @param ids one for each restored row */
export function restoreProblems(history: History, ids: readonly number[], atMs: number): string[] {
  const present = new Set(ids)
  const late = history.writes.filter(({ id, sentMs = 0 }) => present.has(id) && sentMs > atMs + RESTORE_RESOLUTION_MS)
  return [
    ...ledgerProblems(history, ids, { completeUntilMs: atMs - RESTORE_RESOLUTION_MS }),
    ...late.map(({ id }) => `too new: entry ${id} was sent after the restored time`),
  ]
}
