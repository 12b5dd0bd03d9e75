/**
 * Runs the checks: `npm test [-- --only STAGE[,STAGE]] [--all] [PART-OF-A-PATH ...]`. Started by `scripts/test.mjs`.
 * A stage that fails does not stop those after it. The last line is `N passed, N failed[, N skipped]`.
 */
import { parseArgs } from 'node:util'
import { DueTests } from './due-tests.ts'
import { type Selection, STAGES, type Stage } from './stages.ts'
import { addTallies, NOTHING, ONE_FAILED, type Tally, tallyLine } from './tally.ts'
import { failureReports } from './test-files.ts'

const USAGE = `npm test -- [--only STAGE[,STAGE]] [--all] [PART-OF-A-PATH ...], where STAGE is one of ${STAGES.map((s) => s.name).join(', ')}`

function wrongUsage(message: string): never {
  console.error(`${message}; usage: ${USAGE}`)
  process.exit(2)
}

function readArguments(): { stages: readonly Stage[] } & Omit<Selection, 'due'> {
  let parsed: { values: { only?: string[]; all?: boolean }; positionals: string[] }
  try {
    parsed = parseArgs({
      options: { only: { type: 'string', multiple: true }, all: { type: 'boolean' } },
      allowPositionals: true,
    })
  } catch (error) {
    wrongUsage(error instanceof Error ? (error.message.split('. ')[0] ?? '') : String(error))
  }
  const names = parsed.values.only?.flatMap((text) => text.split(','))
  const unknown = names?.find((name) => !STAGES.some((stage) => stage.name === name))
  if (unknown !== undefined) wrongUsage(`unknown stage ${unknown}`)
  // Why: test/support/harness/cases.ts.
  if (parsed.values.all) process.env.BOREALIS_TEST_ALL = '1'
  const only = parsed.positionals
  const tests = parsed.values.all ? 'all' : names === undefined && only.length === 0 ? 'due' : 'named'
  return { stages: STAGES.filter(({ name, isOnRequest }) => names?.includes(name) ?? !isOnRequest), tests, only }
}

interface Result {
  readonly name: string
  readonly tally: Tally
  readonly seconds: number
}

async function runStage(stage: Stage, selection: Selection): Promise<Result> {
  console.log(`\n== ${stage.name}: ${stage.what}`)
  const startedMs = performance.now()
  let tally: Tally
  try {
    tally = await stage.run(selection)
  } catch (error) {
    console.log(error)
    tally = ONE_FAILED
  }
  const seconds = (performance.now() - startedMs) / 1000
  console.log(`== ${stage.name}: ${tallyLine(tally)} (${seconds.toFixed(1)} s)`)
  return { name: stage.name, tally, seconds }
}

const { stages, tests, only } = readArguments()
const due = new DueTests(process.cwd(), (path) => !/^test\/(e2e|external)\//.test(path))
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => process.exit(1))

const results: Result[] = []
for (const stage of stages) results.push(await runStage(stage, { tests, only, due }))
const total = results.reduce((sum, { tally }) => addTallies(sum, tally), NOTHING)
// A selection without tests counts as a failure.
const nothingRan = total.passed + total.failed + total.skipped === 0
if (nothingRan) console.log(`no test file's path contains ${only.join(' or ')}`)

for (const report of failureReports) console.log(`\n${report}`)
console.log('')
for (const { name, tally, seconds } of results) {
  console.log(`${name.padEnd(10)} ${`${seconds.toFixed(1)} s`.padStart(8)}  ${tallyLine(tally)}`)
}
console.log(tallyLine(total))
process.exitCode = total.failed > 0 || nothingRan ? 1 : 0
