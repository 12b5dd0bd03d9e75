/** Runs the test files of a stage, several processes at once, and reports on them. */
import { relative } from 'node:path'
import { isAllowedSkip, LACKS_SOURCES } from './allowed-skips.ts'
import type { Progress } from './progress.ts'
import { decide, type Job, type Limits, withRetry } from './schedule.ts'
import { SHARED_PROCESS } from './shared-process.ts'
import { addTallies, type Failure, joinOutcomes, type Outcome, passedOutcome } from './tally.ts'
import { type ProcessLimits, type ProcessResult, runProcess } from './test-process.ts'

/** Processes without a recorded duration are listed if they take longer. */
const SECONDS_SHOWN = 10

/** Enough for the first errors of a file; those after them often follow from these. */
const FAILURE_CHARS_MAX = 3000

export interface RunOptions extends Limits {
  limitsOf(job: Job): ProcessLimits
  /** Whether a skip that `allowed-skips.ts` does not list is a failure. */
  readonly isStrict: boolean
  readonly progress: Progress
  /** Called when a process has run tests, and all have passed. */
  onPass?(paths: readonly string[], seconds: number): void
}

interface Attempt extends ProcessResult {
  readonly job: Job
}

const nameOf = ({ paths: [first, ...more] }: Job): string =>
  more.length === 0 ? `${first}` : `${first} and ${more.length} more, up to ${more.at(-1)}`

const keyOf = ({ paths }: Job): string => paths.join(' ')

function printDurations(attempts: readonly Attempt[]): void {
  const shown = attempts.filter(({ job, seconds }) => job.seconds !== undefined || seconds > SECONDS_SHOWN)
  for (const { job, seconds } of shown.sort((a, b) => b.seconds - a.seconds)) {
    const declared = job.seconds === undefined ? '' : `(recorded ${job.seconds} s)`.padEnd(19)
    console.log(`${seconds.toFixed(1).padStart(7)} s  ${declared}${nameOf(job)}`)
  }
}

function errorsOf({ job, report }: Attempt): string {
  const start = report.indexOf('✖ failing tests:')
  return `${nameOf(job)}\n${start < 0 ? report.slice(-FAILURE_CHARS_MAX) : report.slice(start, start + FAILURE_CHARS_MAX)}`
}

const seedIn = (report = ''): string | undefined => /\bBOREALIS_SEED=(\d+)/.exec(report)?.[1]

/** @param report has the seed, if a test has printed one */
function commandFor(paths: readonly string[], report: string): string {
  const { BOREALIS_TEST_ALL: all, BOREALIS_SEED: given, BOREALIS_SUITES: suites } = process.env
  const seed = seedIn(report) ?? given
  const program = paths.length > 1 && relative(process.cwd(), SHARED_PROCESS)
  const words = [
    suites && `BOREALIS_SUITES=${suites}`,
    all && 'BOREALIS_TEST_ALL=1',
    seed && `BOREALIS_SEED=${seed}`,
    'node_modules/.bin/node',
    program,
  ]
  return [...words.filter(Boolean), ...paths].join(' ')
}

/** Names the failed tests of each file, or else the whole process. */
function failuresOf({ job, failed, report }: Attempt): Failure[] {
  if (failed.length === 0) return [{ name: nameOf(job), command: commandFor(job.paths, report) }]
  const byCommand = Map.groupBy(failed, ({ file }) => commandFor(job.paths.includes(file) ? [file] : job.paths, report))
  return [...byCommand].map(([command, tests]) => ({ name: tests.map(({ name }) => name).join('; '), command }))
}

/** Judges the last attempt of a job. @param first the attempt before it, which has timed out */
function outcomeOf(last: Attempt, first: Attempt | undefined, isStrict: boolean): Outcome {
  const refused = isStrict ? last.skipped.filter((line) => !isAllowedSkip(line)) : []
  const notes = refused.map((line) => `failed, as scripts/checks/allowed-skips.ts does not list this skip: ${line}`)
  if (last.tally.failed > 0) notes.push(errorsOf(last))
  else if (first !== undefined) notes.push(`flaky, as it timed out and then passed alone: ${errorsOf(first)}`)
  const tally = addTallies(last.tally, { passed: 0, failed: refused.length, skipped: -refused.length })
  return { tally, notes, failures: tally.failed > 0 ? failuresOf(last) : [] }
}

/** Starts jobs in the given order. One that fails only by timeouts runs once more, alone and with the same seed. */
export async function runJobs(jobs: readonly Job[], options: RunOptions): Promise<Outcome> {
  const { progress } = options
  const outcomes: Outcome[] = []
  let queue: Job[] = []
  for (const job of jobs) {
    const tally = progress.passed(keyOf(job))
    if (tally === undefined) queue.push(job)
    else outcomes.push(passedOutcome(tally))
  }
  if (outcomes.length > 0) console.log(`${outcomes.length} of ${jobs.length} processes have passed in an earlier run`)
  const running = new Map<Job, Promise<Attempt>>()
  const finished: Attempt[] = []
  const firstAttempts = new Map<Job, Attempt>()
  const leftOut: Job[] = []

  const finish = (attempt: Attempt): void => {
    const { job } = attempt
    running.delete(job)
    finished.push(attempt)
    process.stdout.write(attempt.report)
    if (attempt.hasTimedOut && !firstAttempts.has(job)) {
      console.log(`${nameOf(job)} has timed out, and will run once more alone`)
      const retry = { ...job, isAlone: true, isRequired: true }
      firstAttempts.set(retry, attempt)
      queue = withRetry(queue, retry)
      return
    }
    const outcome = outcomeOf(attempt, firstAttempts.get(job), options.isStrict)
    outcomes.push(outcome)
    // The run may be interrupted before its summary.
    for (const { command } of outcome.failures) console.log(`repeat: ${command}`)
    const { passed, failed } = outcome.tally
    const isComplete = attempt.skipped.every((line) => isAllowedSkip(line) && !LACKS_SOURCES.test(line))
    if (passed === 0 || failed > 0 || !isComplete) return
    progress.note(keyOf(job), outcome.tally)
    options.onPass?.(job.paths, attempt.seconds)
  }

  while (queue.length + running.size > 0) {
    const [job] = queue
    const situation = { running: [...running.keys()], finished, elapsedSeconds: performance.now() / 1000 }
    const decision = job === undefined ? 'wait' : decide(job, situation, options)
    if (job === undefined || decision === 'wait') {
      finish(await Promise.race(running.values()))
      continue
    }
    queue.shift()
    if (decision === 'leave-out') leftOut.push(job)
    else
      running.set(
        job,
        runProcess(job.paths, options.limitsOf(job), seedIn(firstAttempts.get(job)?.report)).then((result) => ({
          ...result,
          job,
        })),
      )
  }

  for (const line of new Set(finished.flatMap(({ skipped }) => skipped))) console.log(`skipped: ${line}`)
  printDurations(finished)
  for (const job of leftOut) console.log(`left out, as it would not finish in time: ${nameOf(job)}`)
  return joinOutcomes(outcomes)
}
