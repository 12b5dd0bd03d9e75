/**
 * Runs the checks of `npm test` (docs/develop/contributing.md#running-checks). Started by `scripts/test.mjs`.
 * A stage that fails does not stop those after it. The last line is `N passed, N failed[, N skipped]`.
 */
import { recentChanges } from './changes.ts'
import { readE2eFiles } from './declaration.ts'
import { Inputs } from './inputs.ts'
import { Progress } from './progress.ts'
import { parseSelection, usage } from './selection.ts'
import { findUnitFiles, MUTANTS, type Run, STAGES, type Stage } from './stages.ts'
import { addTallies, NOTHING, ONE_FAILED, type Outcome, tallyLine } from './tally.ts'

function prepareRun(root: string): Run {
  const e2eFiles = readE2eFiles(root)
  const names = { stages: STAGES.map(({ name }) => name), areas: [...new Set(e2eFiles.map(({ area }) => area))] }
  let chosen: Omit<Run, 'e2eFiles' | 'passed'>
  try {
    const selection = parseSelection(process.argv.slice(2), names)
    const paths = [...findUnitFiles(root), MUTANTS, ...e2eFiles.map(({ path }) => path)]
    const unknown = selection.parts.find((part) => !paths.some((path) => path.includes(part)))
    if (unknown !== undefined) throw new Error(`no test file matches ${unknown}`)
    chosen = { ...selection, changes: recentChanges(root, selection.since) }
  } catch (error) {
    console.error(`${(error as Error).message.split('. ')[0]}\n${usage(names)}`)
    process.exit(2)
  }
  const file = chosen.progress
  const mode = chosen.isRelease ? 'release' : chosen.tests
  const passed = new Progress(file === undefined ? undefined : { file, mode, inputs: new Inputs(root) })
  return { ...chosen, e2eFiles, passed }
}

interface Result extends Outcome {
  readonly name: string
  readonly seconds: number
}

async function runStage(stage: Stage, run: Run): Promise<Result> {
  console.log(`\n== ${stage.name}: ${stage.what}`)
  const startedMs = performance.now()
  let outcome: Outcome
  try {
    outcome = await stage.run(run)
  } catch (error) {
    console.log(error)
    outcome = {
      tally: ONE_FAILED,
      notes: [],
      failures: [{ name: stage.name, command: `npm test -- --only ${stage.name}` }],
    }
  }
  const seconds = (performance.now() - startedMs) / 1000
  console.log(`== ${stage.name}: ${tallyLine(outcome.tally)} (${seconds.toFixed(1)} s)`)
  return { name: stage.name, ...outcome, seconds }
}

/** @returns whether all have passed */
async function runStages(stages: readonly Stage[], run: Run): Promise<boolean> {
  // Why: test/support/harness/cases.ts.
  if (run.tests === 'all') process.env.BOREALIS_TEST_ALL = '1'
  const results: Result[] = []
  for (const stage of stages) results.push(await runStage(stage, run))
  const total = results.reduce((sum, { tally }) => addTallies(sum, tally), NOTHING)
  // A selection without tests counts as a failure.
  const nothingRan = total.passed + total.failed + total.skipped === 0
  if (nothingRan) console.log(`no test file matches the arguments${run.staleMinutes ? ' and fits into the time' : ''}`)

  for (const note of results.flatMap(({ notes }) => notes)) console.log(`\n${note}`)
  for (const { name, command } of results.flatMap(({ failures }) => failures))
    console.log(`\nfailed: ${name}\nrepeat: ${command}`)
  console.log('')
  for (const { name, tally, seconds } of results) {
    console.log(`${name.padEnd(10)} ${`${seconds.toFixed(1)} s`.padStart(8)}  ${tallyLine(tally)}`)
  }
  console.log(tallyLine(total))
  return total.failed === 0 && !nothingRan
}

const run = prepareRun(process.cwd())
const stages = STAGES.filter(({ name }) => run.stages.includes(name))
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => process.exit(1))

if (run.isListing)
  for (const { name, what, list } of stages) console.log([`== ${name}: ${what}`, ...(list?.(run) ?? [])].join('\n'))
else process.exitCode = (await runStages(stages, run)) ? 0 : 1
