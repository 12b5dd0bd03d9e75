/** Runs files of `node:test` in one process. */
import { relative } from 'node:path'
import { text } from 'node:stream/consumers'
import { run } from 'node:test'
import { spec, type TestEvent } from 'node:test/reporters'
import { SHARED_PROCESS } from './shared-process.ts'
import { ONE_FAILED, type Tally } from './tally.ts'

interface SkippedEvent {
  readonly name: string
  readonly file?: string | undefined
  readonly skip?: string | boolean | undefined
  readonly todo?: string | boolean | undefined
}

/** `FILE: NAME (REASON)`; undefined if the test or suite was not skipped. */
function skippedLine({ name, file, skip, todo }: SkippedEvent): string | undefined {
  const reason = skip ?? todo
  if (reason === undefined || reason === false) return undefined
  const where = file === undefined ? '' : `${relative(process.cwd(), file)}: `
  return `${where}${name}${typeof reason === 'string' && reason !== '' ? ` (${reason.trim().replaceAll('\n', ' ')})` : ''}`
}

/** The error with which `node:test` wraps that of a test. */
interface Failure {
  readonly failureType?: string
  readonly cause?: unknown
}

/** These failures only follow from others. */
const CONSEQUENCES = ['subtestsFailed', 'cancelledByParent']
const isCause = ({ failureType = '' }: Failure): boolean => !CONSEQUENCES.includes(failureType)

/** `until` and Playwright throw a `TimeoutError`. A hook's failure wraps its cause. */
function isTimeout(error: unknown): boolean {
  const { failureType, name, cause } = (error ?? {}) as Failure & { readonly name?: string }
  if (failureType === undefined) return name === 'TimeoutError'
  return failureType === 'testTimeoutFailure' || isTimeout(cause)
}

/** @param wasStopped whether the process has exceeded its own time limit, which aborts its tests */
function isOnlyTimeouts(failures: readonly Failure[], wasStopped: boolean): boolean {
  const causes = failures.filter(isCause)
  return (
    causes.length > 0 && causes.every((each) => isTimeout(each) || (wasStopped && each.failureType === 'testAborted'))
  )
}

export interface ProcessLimits {
  readonly testMs: number
  /** A process may be in an endless loop, or have left a timer. */
  readonly processMs: number
}

export interface ProcessResult {
  readonly tally: Tally
  readonly report: string
  readonly skipped: readonly string[]
  /** The tests that have failed by themselves, each with the file that defines it. */
  readonly failed: readonly { readonly name: string; readonly file: string }[]
  /** Whether it failed, but without a wrong result. */
  readonly hasTimedOut: boolean
  readonly seconds: number
}

/** The runner ends each report with the numbers of its tests, which only matter for the whole stage. */
async function* withoutTotals(events: AsyncIterable<TestEvent>): AsyncGenerator<TestEvent> {
  for await (const event of events) if (event.type !== 'test:diagnostic' || event.data.file !== undefined) yield event
}

/** A suite that is skipped as a whole counts as one skipped test, because its tests are not reported. */
export async function runProcess(
  paths: readonly string[],
  limits: ProcessLimits,
  seed?: string,
): Promise<ProcessResult> {
  const startedMs = performance.now()
  const stopped = new AbortController()
  const stop = (): void => stopped.abort()
  // Otherwise the test files would continue after this process has exited.
  process.once('exit', stop)
  const limit = setTimeout(stop, limits.processMs)
  const program = paths.length === 1 ? { files: [...paths] } : { files: [SHARED_PROCESS], argv: [...paths] }
  const env = { ...process.env, ...(seed && { BOREALIS_SEED: seed }) }
  const events = run({ ...program, env, timeout: limits.testMs, signal: stopped.signal })
  let tally = ONE_FAILED
  let suitesSkipped = 0
  let hasFinished = false
  const skipped: string[] = []
  const failures: Failure[] = []
  const failed: { name: string; file: string }[] = []
  events.on('test:fail', ({ name, file = '', details: { error } }) => {
    failures.push(error)
    if (isCause(error)) failed.push({ name, file: relative(process.cwd(), file) })
  })
  events.on('test:pass', (event) => {
    const line = skippedLine(event)
    if (line === undefined) return
    skipped.push(line)
    if (event.details.type === 'suite') suitesSkipped++
  })
  events.on('test:summary', ({ file, counts, success }) => {
    hasFinished ||= file !== undefined
    // The last summary has no file, and also counts a process that crashed.
    if (file !== undefined) return
    const failed = counts.tests - counts.passed - counts.skipped - counts.todo
    // A hook or a suite's body can fail without a failed test. Node also accepts an early exit, and failures of skipped tests.
    const isClean = success && hasFinished && failures.length === 0
    tally = {
      passed: counts.passed,
      failed: isClean ? failed : Math.max(failed, 1),
      skipped: counts.skipped + counts.todo + suitesSkipped,
    }
  })
  const report = await text(events.compose(withoutTotals).compose(spec))
  clearTimeout(limit)
  process.removeListener('exit', stop)
  const wasStopped = stopped.signal.aborted
  const ending = hasFinished ? '' : 'the process has no tests, or has exited before their end\n'
  return {
    tally: wasStopped ? { ...tally, failed: Math.max(tally.failed, 1) } : tally,
    report: wasStopped ? `${report}the process was stopped after ${limits.processMs / 1000} s\n` : report + ending,
    skipped,
    failed,
    hasTimedOut: isOnlyTimeouts(failures, wasStopped),
    seconds: (performance.now() - startedMs) / 1000,
  }
}
