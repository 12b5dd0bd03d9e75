import { setMaxListeners } from 'node:events'
import { globSync } from 'node:fs'
import { relative } from 'node:path'
import { text } from 'node:stream/consumers'
import { run } from 'node:test'
import { spec, type TestEvent } from 'node:test/reporters'
import { divideFiles, SHARED_PROCESS } from './shared-process.ts'
import { addTallies, NOTHING, ONE_FAILED, type Tally } from './tally.ts'

export interface TestFiles {
  readonly include: readonly string[]
  readonly exclude?: readonly string[]
  /** Only run if asked for by name, except for a sample with `--all`. */
  readonly isLong?: boolean
  /** Files without input and output run together in one process. */
  readonly sharesProcesses?: boolean
  /** The number of processes that run concurrently. */
  readonly atOnce: number
  /** The time limit of a test. */
  readonly testLimitMs: number
  /** After this time, all test files are stopped: one may be in an endless loop, or have left a timer. */
  readonly stageLimitMs: number
  /** Without `--all`, only the smoke set starts later than this in a run. */
  readonly startUntilMs?: number
}

/** The files of a stage, sorted; with `only`, those whose path contains one of the texts. */
export function findTestFiles(files: TestFiles, only: readonly string[]): string[] {
  return globSync([...files.include], { exclude: files.exclude === undefined ? [] : [...files.exclude] })
    .filter((path) => only.length === 0 || only.some((text) => path.includes(text)))
    .sort()
}

interface SkippedEvent {
  readonly name: string
  readonly file?: string | undefined
  readonly skip?: string | boolean | undefined
  readonly details: { readonly type?: string | undefined }
}

/** `FILE: NAME (REASON)`; undefined if the test or suite was not skipped. */
export function skippedLine({ name, file, skip }: SkippedEvent): string | undefined {
  if (skip === undefined || skip === false) return undefined
  const where = file === undefined ? '' : `${relative(process.cwd(), file)}: `
  return `${where}${name}${typeof skip === 'string' && skip !== '' ? ` (${skip})` : ''}`
}

/** Processes that take longer are listed. */
const SECONDS_SHOWN = 10

/** Enough for the first errors of a file; those after them often follow from these. */
const FAILURE_CHARS_MAX = 3000

/** The errors of each process with failed tests, to repeat them at the end of a long output. */
export const failureReports: string[] = []

export interface RunOptions {
  /** Asked when it is the turn of a file, which is left out otherwise. */
  readonly mayStart?: (path: string) => boolean
  /** Called when the files of a process have ended. */
  readonly onResult?: (paths: readonly string[], hasPassed: boolean) => void
}

interface ProcessResult {
  readonly paths: readonly string[]
  readonly tally: Tally
  readonly skipped: readonly string[]
  readonly seconds: number
}

/** The runner ends each report with the numbers of its tests, which only matter for the whole stage. */
async function* withoutTotals(events: AsyncIterable<TestEvent>): AsyncGenerator<TestEvent> {
  for await (const event of events) if (event.type !== 'test:diagnostic' || event.data.file !== undefined) yield event
}

/**
 * Runs files of `node:test` in one process, and prints their report when it has ended. A suite that is skipped as a whole
 * counts as one skipped test, because its tests are not reported.
 */
async function runProcess(paths: readonly string[], timeout: number, signal: AbortSignal): Promise<ProcessResult> {
  const startedMs = performance.now()
  const program = paths.length === 1 ? { files: [...paths] } : { files: [SHARED_PROCESS], argv: [...paths] }
  const events = run({ ...program, timeout, signal })
  let tally = ONE_FAILED
  let suitesSkipped = 0
  const skipped: string[] = []
  events.on('test:pass', (event) => {
    const line = skippedLine(event)
    if (line === undefined) return
    skipped.push(line)
    if (event.details.type === 'suite') suitesSkipped++
  })
  events.on('test:summary', ({ file, counts, success }) => {
    // The last summary has no file, and also counts a process that crashed.
    if (file !== undefined) return
    const failed = counts.tests - counts.passed - counts.skipped - counts.todo
    // A hook or the body of a suite can fail without a failed test.
    tally = {
      passed: counts.passed,
      failed: success ? failed : Math.max(failed, 1),
      skipped: counts.skipped + counts.todo + suitesSkipped,
    }
  })
  const report = await text(events.compose(withoutTotals).compose(spec))
  process.stdout.write(report)
  const failures = report.indexOf('✖ failing tests:')
  if (failures >= 0) failureReports.push(report.slice(failures, failures + FAILURE_CHARS_MAX))
  return { paths, tally, skipped, seconds: (performance.now() - startedMs) / 1000 }
}

const nameOf = ([first, ...more]: readonly string[]): string =>
  more.length === 0 ? `${first}` : `${first} and ${more.length} more, up to ${more.at(-1)}`

function printSummary(results: readonly ProcessResult[]): void {
  for (const line of results.flatMap(({ skipped }) => skipped)) console.log(`skipped: ${line}`)
  const slow = results.filter(({ seconds }) => seconds > SECONDS_SHOWN).sort((a, b) => b.seconds - a.seconds)
  for (const { paths, seconds } of slow) console.log(`${seconds.toFixed(1).padStart(7)} s  ${nameOf(paths)}`)
  for (const { paths, tally } of results) if (tally.failed > 0) console.log(`failed: ${nameOf(paths)}`)
}

/** Runs test files in the given order, several at once, and counts their tests. */
export async function runTestFiles(
  paths: readonly string[],
  { atOnce, testLimitMs, stageLimitMs, sharesProcesses }: TestFiles,
  { mayStart = () => true, onResult }: RunOptions = {},
): Promise<Tally> {
  const stopped = new AbortController()
  setMaxListeners(0, stopped.signal)
  const stop = (): void => stopped.abort()
  // Otherwise the test files would continue after this process has ended.
  process.once('exit', stop)
  const limit = setTimeout(() => {
    console.log(`stopping all test files after ${stageLimitMs / 1000} s`)
    stop()
  }, stageLimitMs)
  const queue = divideFiles(paths, sharesProcesses)
  const results: ProcessResult[] = []
  const work = async (): Promise<void> => {
    for (let next = queue.shift(); next !== undefined && !stopped.signal.aborted; next = queue.shift()) {
      if (!next.some(mayStart)) continue
      const result = await runProcess(next, testLimitMs, stopped.signal)
      results.push(result)
      onResult?.(result.paths, result.tally.failed === 0)
    }
  }
  await Promise.all(Array.from({ length: atOnce }, work))
  clearTimeout(limit)
  process.removeListener('exit', stop)
  printSummary(results)
  const tally = results.reduce((sum, each) => addTallies(sum, each.tally), NOTHING)
  return stopped.signal.aborted && tally.failed === 0 ? { ...tally, failed: 1 } : tally
}
