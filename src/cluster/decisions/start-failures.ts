/** Instances whose starts fail repeatedly. They are retried with growing pauses, and keep one status until a start succeeds. */
import type { InstanceRecord } from '../../records/clusters/cluster-records.ts'

/** The number of failed starts above which an instance has failed for its users, and commands no longer wait for it. */
export const START_FAILURES_MAX = 3

/** Also true during the next attempt, so that the status does not change back and forth. */
export const failsToStart = ({ run, availableRun, reason }: InstanceRecord): boolean =>
  (reason === 'failed' || reason === 'rebuilt') && run - availableRun > START_FAILURES_MAX

export const failedStatus = ({ refusedParameters = [] }: InstanceRecord): 'failed' | 'incompatible-parameters' =>
  refusedParameters.length > 0 ? 'incompatible-parameters' : 'failed'
