/**
 * Instances whose starts fail repeatedly. They are retried with growing pauses, and keep one status until a start succeeds. Only
 * errors count, as they need the user. A start that was too slow, or has lost its host or its lease, is merely interrupted.
 */
import type { ObservedInstance } from '../../host/interface/observed-instance.ts'
import type { InstanceRecord } from '../../records/clusters/cluster-records.ts'

/** The number of failed starts above which an instance has failed for its users, and commands no longer wait for it. */
export const START_FAILURES_MAX = 3

/** Counts the runs since one was available, including the current one, but not those that were interrupted. */
export const countedStarts = ({ run, availableRun, interruptedStarts = 0 }: InstanceRecord): number =>
  run - availableRun - interruptedStarts

/** Whether the current run follows one that did not come up, and not a change by the user. */
const isRetry = ({ reason }: InstanceRecord): boolean => reason === 'failed' || reason === 'rebuilt'

/** Also true during the next attempt, so that the status does not change back and forth. */
export const failsToStart = (instance: InstanceRecord): boolean =>
  isRetry(instance) && countedStarts(instance) > START_FAILURES_MAX

const INTERRUPTED_STARTS_MAX = 4

/** Whether commands, upgrades and moves should stop waiting for an instance. Its starts continue, and it may not be `failed`. */
export const isStuck = (instance: InstanceRecord): boolean =>
  failsToStart(instance) || (isRetry(instance) && (instance.interruptedStarts ?? 0) > INTERRUPTED_STARTS_MAX)

/** The kernel kills an instance whose lease has ended, which leaves no report. The signal of an adopted one is not known. */
const KILLED = /SIGKILL$|^it ended$/

/** Whether an instance has ended for a reason that passes. */
export const wasInterrupted = ({ report, reason }: ObservedInstance): boolean =>
  report?.state === 'failed' ? report.isTransient === true : report?.state === 'fenced' || KILLED.test(reason ?? '')

/** Call it before the current run is replaced. It does not count as a failed start then. */
export const interrupt = (instance: InstanceRecord): InstanceRecord =>
  instance.run === instance.availableRun
    ? instance
    : { ...instance, interruptedStarts: (instance.interruptedStarts ?? 0) + 1 }

export const failedStatus = ({ refusedParameters = [] }: InstanceRecord): 'failed' | 'incompatible-parameters' =>
  refusedParameters.length > 0 ? 'incompatible-parameters' : 'failed'
