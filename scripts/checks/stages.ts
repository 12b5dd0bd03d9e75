import { globSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import type { Changes } from './changes.ts'
import { E2E_FILES, type E2eFile, TIERS } from './declaration.ts'
import { findDependents } from './dependents.ts'
import type { DueTests } from './due-tests.ts'
import { matchingFiles, planE2e } from './e2e-plan.ts'
import { checkWithTally, checkWithTool } from './program.ts'
import type { Progress } from './progress.ts'
import { expectedSeconds, type Job } from './schedule.ts'
import type { Selection } from './selection.ts'
import { divideFiles, sharesRegion } from './shared-process.ts'
import { addTallies, type Tally } from './tally.ts'
import { type Outcome, type RunOptions, runJobs } from './test-files.ts'

/** Time limits are for a busy machine with 2 cores: several times the expected duration. */
const MINUTE_MS = 60_000

/** One minute less than the promised 10 and 60 minutes, for the installation of packages and for wrong estimates. */
const DEADLINE_SECONDS = { due: 9 * 60, all: 59 * 60, named: Number.POSITIVE_INFINITY }
/** Without `--all`, no unit test starts later, as the smoke set of the later stages runs in any case. */
const UNIT_DEADLINE_SECONDS = 2 * 60
/** Test files up to this many imports from a change run before all that depend on it less directly. */
const NEAR_STEPS_MAX = 2
/** One more than there are cores, as tests wait now and then. */
const AT_ONCE = availableParallelism() + 1

const MUTANTS = 'sim/mutants.test.ts'
/** The program loads its scenario by a computed name. */
const SIMULATOR = ['sim/main.ts', 'sim/simulation.ts']
const RULES = 'test/rules/'

/** End-to-end files that `npm test` always runs: one for each engine, for the storage and for several hosts. */
export const SMOKE = [
  'test/e2e/mysql/mysql-region.test.ts',
  'test/e2e/cluster/cluster.test.ts',
  'test/e2e/storage/kill.test.ts',
  'test/e2e/hosts/three-hosts.test.ts',
]

export interface Run extends Selection {
  readonly e2eFiles: readonly E2eFile[]
  readonly changes: Changes
  readonly due: DueTests
  readonly passed: Progress
}

export interface Stage {
  readonly name: string
  readonly what: string
  /** The lines that `--list` prints. */
  list?(run: Run): readonly string[]
  run(run: Run): Promise<Outcome>
}

/** A stage that passes or fails as a whole. */
const program = (name: string, what: string, check: (run: Run) => Promise<Tally>): Stage => ({
  name,
  what,
  run: async (run) => {
    const tally = run.passed.passed(name) ?? (await check(run))
    run.passed.note(name, tally)
    return { tally, notes: [] }
  },
})

const tool = (name: string, what: string, command: readonly string[]): Stage =>
  program(name, what, () => checkWithTool(command, 5 * MINUTE_MS))

const optionsOf = ({ tests, isRelease, due, passed }: Run): Omit<RunOptions, 'limitsOf'> => ({
  atOnce: AT_ONCE,
  deadlineSeconds: DEADLINE_SECONDS[tests],
  isStrict: isRelease || Boolean(process.env.CI),
  progress: passed,
  onResult: (paths, hasPassed) => due.noteResult(paths, hasPassed),
})

const matching = (paths: readonly string[], { parts }: Run): string[] =>
  paths.filter((path) => parts.length === 0 || parts.some((part) => path.includes(part)))

/** Whether all seeds or mutants run. A sample is enough if nothing that these programs use has changed. */
function runsInFull(programs: readonly string[], { tests, isRelease, changes, due }: Run): boolean {
  if (tests !== 'all') return false
  if (isRelease || changes.paths === undefined) return true
  const affected = findDependents(due.uses, changes.paths)
  if (programs.some((path) => affected.has(path))) return true
  console.log('only a sample, as none of their sources has changed')
  return false
}

export const findUnitFiles = (root = '.'): string[] =>
  globSync('{src,test,sim,bench,scripts}/**/*.test.ts', {
    cwd: root,
    exclude: [MUTANTS, E2E_FILES, '**/node_modules'],
  }).sort()

const jobsOf = (paths: readonly string[], isRequired: boolean): Job[] =>
  divideFiles(paths).map((group) => ({ paths: group, isAlone: false, isRequired }))

function unitJobs(run: Run): Job[] {
  const paths = matching(findUnitFiles(), run)
  if (run.tests !== 'due') return jobsOf(paths, true)
  // The rules read the whole repository, so any change can affect them.
  const rules = paths.filter((path) => path.startsWith(RULES))
  const others = paths.filter((path) => !rules.includes(path))
  const near = run.due.among(others, NEAR_STEPS_MAX)
  const far = run.due.among(others).filter((path) => !near.includes(path))
  return [...jobsOf(rules, true), ...jobsOf(near, false), ...jobsOf(far, false)]
}

const unit: Stage = {
  name: 'unit',
  what: 'unit, property and integration tests, and the rules of the repository',
  list: (run) => matching(findUnitFiles(), run),
  run: (run) =>
    runJobs(unitJobs(run), {
      ...optionsOf(run),
      deadlineSeconds: UNIT_DEADLINE_SECONDS,
      limitsOf: () => ({ testMs: 2 * MINUTE_MS, processMs: 10 * MINUTE_MS }),
    }),
}

const simulation = program(
  'sim',
  'the protocols of storage and DSQL under faults, with the seeds of this commit',
  async (run) => {
    const { tests } = run
    const simulate = (...args: string[]) =>
      checkWithTally(['npm', 'run', '--silent', 'sim', '--', ...args], 20 * MINUTE_MS)
    // Enough to test every kind of fault many times.
    return [
      await simulate('--seeds', runsInFull(SIMULATOR, run) ? '2000' : '200', '--from', 'new'),
      // Fixed seeds, as a few others exceed the limit of bytes (sim/README.md#slow-links).
      await simulate('slow-links', '--seeds', tests === 'all' ? '48' : '12', '--from', '1'),
      await simulate('dsql', '--seeds', '100', '--from', 'new'),
    ].reduce((sum, tally) => addTallies(sum, tally))
  },
)

const mutants: Stage = {
  name: 'mutants',
  what: 'deliberate faults, which the simulator must detect',
  list: (run) => matching([MUTANTS], run),
  run: async (run) => {
    const jobs = matching([MUTANTS], run).map((path) => ({ paths: [path], isAlone: true, isRequired: true }))
    const { BOREALIS_TEST_ALL = '' } = process.env
    process.env.BOREALIS_TEST_ALL = runsInFull([MUTANTS, ...globSync('sim/**/simulation.ts')], run) ? '1' : ''
    try {
      const limitsOf = () => ({ testMs: 10 * MINUTE_MS, processMs: 45 * MINUTE_MS })
      return await runJobs(jobs, { ...optionsOf(run), limitsOf })
    } finally {
      process.env.BOREALIS_TEST_ALL = BOREALIS_TEST_ALL
    }
  },
}

function listE2e(run: Run): string[] {
  const files = matchingFiles(run.e2eFiles, run)
  const totals = TIERS.map((name) => {
    const inTier = files.filter(({ tier }) => tier === name)
    return `${name}: ${inTier.length} files, about ${Math.ceil(expectedSeconds(inTier, AT_ONCE) / 60)} min`
  })
  const lineOf = ({ path, seconds, tier, isAlone }: E2eFile): string =>
    `${`${seconds} s`.padStart(7)}  ${tier.padEnd(7)}  ${isAlone ? 'alone' : '     '}  ${path}`
  return [...files.map(lineOf), ...totals]
}

const e2e: Stage = {
  name: 'e2e',
  what: 'real processes, disks and sockets',
  list: listE2e,
  run: async (run) => {
    const paths = run.e2eFiles.map(({ path }) => path)
    const { jobs, omitted } = planE2e(run.e2eFiles, run, {
      commit: run.changes.commit,
      changed: run.changes.paths ?? paths,
      smoke: SMOKE,
      due: run.due.among(paths),
      sharesRegion,
    })
    const outcome = await runJobs(jobs, {
      ...optionsOf(run),
      limitsOf: ({ seconds = 0, paths }) => ({
        testMs: Math.max(5 * MINUTE_MS, Math.ceil((3_000 * seconds) / paths.length)),
        processMs: 10 * MINUTE_MS + 3_000 * seconds,
      }),
    })
    if (run.tests === 'all') for (const { path } of omitted) console.log(`left out, as only a release runs it: ${path}`)
    else if (omitted.length > 0) console.log(`left out: ${omitted.length} other files; --list shows all`)
    return outcome
  },
}

/** In the order in which they run: fast and informative stages first. The last one uses the time that remains. */
export const STAGES: readonly Stage[] = [
  tool('types', 'the type checker', ['npm', 'run', '--silent', 'types']),
  tool('lint', 'the formatter and linter', ['node_modules/.bin/biome', 'check', '--error-on-warnings']),
  unit,
  simulation,
  mutants,
  e2e,
]
