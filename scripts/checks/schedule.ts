/** Decides when a process of test files starts. Pure. */

/** Test files that run in one process. */
export interface Job {
  readonly paths: readonly string[]
  /** The recorded duration; undefined for unit tests. */
  readonly seconds?: number
  readonly isAlone: boolean
  /** Whether it runs regardless of the deadline. */
  readonly isRequired: boolean
}

export interface Limits {
  /** The number of processes that run concurrently. */
  readonly atOnce: number
  /** Counted from the start of the whole run. */
  readonly deadlineSeconds: number
}

export interface Situation {
  readonly running: readonly Job[]
  readonly finished: readonly { readonly job: Job; readonly seconds: number }[]
  readonly elapsedSeconds: number
}

/** The duration of a file varies with the files that run beside it. */
const MARGIN = 1.5

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0)

/** How much longer than recorded the files have taken on this machine; at least 1. */
function slowdown(finished: Situation['finished']): number {
  const recorded = finished.filter(({ job }) => job.seconds !== undefined)
  if (recorded.length === 0) return 1
  return Math.max(1, sum(recorded.map(({ seconds }) => seconds)) / sum(recorded.map(({ job }) => job.seconds ?? 0)))
}

/** Decides about the first job of the queue. */
export function decide(job: Job, situation: Situation, limits: Limits): 'start' | 'wait' | 'leave-out' {
  const { running, finished, elapsedSeconds } = situation
  const endSeconds = elapsedSeconds + (job.seconds ?? 0) * slowdown(finished) * MARGIN
  if (!job.isRequired && endSeconds > limits.deadlineSeconds) return 'leave-out'
  if (running.length === 0) return 'start'
  return job.isAlone || running.some(({ isAlone }) => isAlone) || running.length >= limits.atOnce ? 'wait' : 'start'
}

/** Queues the second attempt of a job after the required ones, so that these keep the machine busy meanwhile. */
export function withRetry(queue: readonly Job[], retry: Job): Job[] {
  return [...queue.filter(({ isRequired }) => isRequired), retry, ...queue.filter(({ isRequired }) => !isRequired)]
}

/** The time that jobs take if they keep all processes busy. */
export const expectedSeconds = (jobs: readonly Pick<Job, 'seconds' | 'isAlone'>[], atOnce: number): number =>
  sum(jobs.map(({ seconds = 0, isAlone }) => (isAlone ? seconds : seconds / atOnce)))
