/**
 * The only definition of "available". The plan, the API, endpoints, the topology that SQL shows, and commands that wait for
 * an instance all use it, so that none of them counts on an instance that another one has given up. Pure.
 */

import type { ObservedInstance } from '../../host/interface/observed-instance.ts'
import type { Timeouts } from '../../instance/failure-detection/timeouts.ts'
import type { InstanceRecord } from '../../records/clusters/cluster-records.ts'

/** The control plane's knowledge of running instances at one moment. All times are of the same monotonic clock. */
export interface Observation {
  readonly nowMs: number
  /** Instances by name. In a region with several machines, those on silent machines are missing. */
  readonly seen: ReadonlyMap<string, ObservedInstance>
  /** The time since which the control plane has run without a pause. Reports that it missed before do not count as silence. */
  readonly watchingSinceMs: number
  /** The time since which a write quorum of storage has answered the control plane; null: it does not answer, or was not asked. */
  readonly storageAnswersSinceMs: number | null
  /** The limits of the region's failure detection. */
  readonly timeouts: Timeouts
}

/** How long an instance has not reported, although the control plane would have received it. */
export const silentMs = (
  { reportedAtMs }: ObservedInstance,
  { nowMs, watchingSinceMs }: Pick<Observation, 'nowMs' | 'watchingSinceMs'>,
): number => nowMs - Math.max(reportedAtMs, watchingSinceMs)

/** Whether the reports of an instance are overdue, because it or its host is stalled. */
export const isSilent = (seen: ObservedInstance, observation: Observation): boolean =>
  silentMs(seen, observation) > observation.timeouts.instanceSilentMs

/** Whether the instance's desired run accepts connections, and has said so recently. */
export function isAvailable(
  { name, run, stage }: Pick<InstanceRecord, 'name' | 'run' | 'stage'>,
  observation: Observation,
): boolean {
  const seen = observation.seen.get(name)
  return (
    stage === 'live' &&
    seen?.run === run &&
    seen.phase === 'running' &&
    seen.report?.state === 'available' &&
    !isSilent(seen, observation)
  )
}
