/** Chooses the changes of capacity for which users get an event: one for a whole rise or fall, not one for each step. Pure. */
import { type Capacity, type Cause, DOWN_PERIOD_MS } from './capacity-policy.ts'

const CAUSES: Readonly<Record<Cause, string>> = {
  processor: 'it needed more CPU time',
  memory: 'its statements needed more memory',
  cache: 'its cache was too small',
  sessions: 'it has more sessions',
  bounds: "the cluster's capacity range or its writer requires that",
  idle: 'its load has decreased',
}

/** A rise or fall has ended when the next step is overdue. */
const RISE_ENDED_MS = 2000
const FALL_ENDED_MS = 2 * DOWN_PERIOD_MS
const PAUSE_MS = 60_000

/** The capacity in the last event. */
export interface Announced {
  readonly acu: number
  readonly atMs: number
}

/** @returns the details of the event that is due; undefined if none is */
export function scalingNotice(
  last: Announced,
  { acu, cause, changedAtMs }: Capacity,
  nowMs: number,
): Readonly<Record<string, string>> | undefined {
  const hasEnded = nowMs - changedAtMs >= (cause === 'idle' ? FALL_ENDED_MS : RISE_ENDED_MS)
  if (acu === last.acu || !hasEnded || nowMs - last.atMs < PAUSE_MS) return undefined
  // The last step may have gone in the other direction than all steps together.
  const isSameDirection = cause === 'bounds' || acu < last.acu === (cause === 'idle')
  const reason = isSameDirection ? CAUSES[cause] : 'its load has changed'
  return { from: `${last.acu}`, to: `${acu}`, reason }
}
