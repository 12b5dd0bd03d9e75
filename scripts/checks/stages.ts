import { globSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { dirname } from 'node:path'
import { MUTANTS as CATALOGUE } from '../../sim/mutants/catalogue.ts'
import type { Changes } from './changes.ts'
import { E2E_FILES, type E2eFile, readE2eFiles, TIERS } from './declaration.ts'
import { byAge, matchingFiles, planE2e } from './e2e-plan.ts'
import { checkWithTally, checkWithTool } from './program.ts'
import type { Progress } from './progress.ts'
import { passAt, recordPass, stalenessText } from './results.ts'
import { expectedSeconds } from './schedule.ts'
import type { Selection } from './selection.ts'
import { divideFiles, sharesRegion } from './shared-process.ts'
import { SLOW_UNIT_FILES, SMOKE } from './short-run.ts'
import { type Failure, joinOutcomes, type Outcome, passedOutcome } from './tally.ts'
import { type RunOptions, runJobs } from './test-files.ts'

/** Time limits are for a busy machine with 2 cores: several times the expected duration. */
const MINUTE_MS = 60_000

/** Optional files of `--all` end by then. The rest of CI's hour is for the installation of packages and for wrong estimates. */
const DEADLINE_MINUTES = 55
/** One more than there are cores, as tests wait now and then. */
const AT_ONCE = availableParallelism() + 1

export const MUTANTS = 'sim/mutants.test.ts'
/** The code that the seeds exercise. Its imports reach most of `src`, which the sample covers. */
const SIMULATED = ['sim/', 'src/protocol/', 'src/storage/', 'src/volume/', 'src/backup/', 'src/jobs/archives/']
/** The simulator has its own registry and transport. */
const NOT_SIMULATED = /\.md$|\.test\.ts$|^src\/volume\/.*\/real-/
const MUTATED = CATALOGUE.flatMap(({ file, runner }) => [
  `${dirname(file)}/`,
  runner.kind === 'test' ? runner.file : 'sim/',
])

export interface Run extends Selection {
  readonly e2eFiles: readonly E2eFile[]
  readonly changes: Changes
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
const program = (name: string, what: string, check: (run: Run) => Promise<Outcome>): Stage => ({
  name,
  what,
  run: async (run) => {
    const earlier = run.passed.passed(name)
    const outcome = earlier === undefined ? await check(run) : passedOutcome(earlier)
    run.passed.note(name, outcome.tally)
    return outcome
  },
})

/** Runs the script of `package.json` that has the stage's name. */
const tool = (name: string, what: string): Stage =>
  program(name, what, async () => {
    const tally = await checkWithTool(['npm', 'run', '--silent', name], 5 * MINUTE_MS)
    return { tally, notes: [], failures: tally.failed > 0 ? [{ name: what, command: `npm run ${name}` }] : [] }
  })

const optionsOf = ({ isRelease, staleMinutes, passed }: Run): Omit<RunOptions, 'limitsOf'> => ({
  atOnce: AT_ONCE,
  deadlineSeconds: 60 * (staleMinutes ?? DEADLINE_MINUTES),
  isStrict: isRelease || Boolean(process.env.CI),
  progress: passed,
})

const matching = (paths: readonly string[], { parts }: Run): string[] =>
  paths.filter((path) => parts.length === 0 || parts.some((part) => path.includes(part)))

/** Whether all seeds or mutants run. A sample is enough if nothing below these paths has changed. */
function runsInFull(sources: readonly string[], { tests, isRelease, changes }: Run): boolean {
  if (tests !== 'all') return false
  const counts = (path: string) =>
    NOT_SIMULATED.test(path) ? sources.includes(path) : sources.some((source) => path.startsWith(source))
  if (isRelease || changes.paths === undefined || changes.paths.some(counts)) return true
  console.log('only a sample, as none of their sources has changed')
  return false
}

export const findUnitFiles = (root = '.'): string[] =>
  globSync('{src,test,sim,bench,scripts}/**/*.test.ts', {
    cwd: root,
    exclude: [MUTANTS, E2E_FILES, '**/node_modules'],
  }).sort()

const unitFiles = (run: Run): string[] =>
  matching(findUnitFiles(), run).filter((path) => run.tests !== 'short' || !SLOW_UNIT_FILES.includes(path))

const unit: Stage = {
  name: 'unit',
  what: 'unit, property and integration tests, and the rules of the repository',
  list: unitFiles,
  run: (run) => {
    if (run.tests === 'short')
      for (const path of SLOW_UNIT_FILES) console.log(`left out, as only --all runs it: ${path}`)
    const jobs = divideFiles(unitFiles(run)).map((paths) => ({ paths, isAlone: false, isRequired: true }))
    return runJobs(jobs, { ...optionsOf(run), limitsOf: () => ({ testMs: 2 * MINUTE_MS, processMs: 10 * MINUTE_MS }) })
  },
}

async function simulate(...args: readonly string[]): Promise<Outcome> {
  const failures: Failure[] = []
  const tally = await checkWithTally(['npm', 'run', '--silent', 'sim', '--', ...args], 20 * MINUTE_MS, (line) => {
    const [, command, seed] = /^\s*replay: (.* --from (\d+).*)/.exec(line) ?? []
    if (command !== undefined) failures.push({ name: `seed ${seed} of the simulator`, command })
  })
  if (tally.failed > 0 && failures.length === 0)
    failures.push({ name: 'the simulator', command: `npm run sim -- ${args.join(' ')}` })
  return { tally, notes: [], failures }
}

const simulation = program(
  'sim',
  'the protocols of storage and DSQL under faults, with the seeds of this commit',
  async (run) =>
    joinOutcomes([
      // Enough to test every kind of fault many times.
      await simulate('--seeds', runsInFull(SIMULATED, run) ? '2000' : '200', '--from', 'new'),
      // Fixed seeds, as a few others exceed the limit of bytes (sim/README.md#slow-links).
      await simulate('slow-links', '--seeds', run.tests === 'all' ? '48' : '12', '--from', '1'),
      await simulate('dsql', '--seeds', '100', '--from', 'new'),
    ]),
)

const mutants: Stage = {
  name: 'mutants',
  what: 'deliberate faults, which the simulator must detect',
  list: (run) => matching([MUTANTS], run),
  run: async (run) => {
    const jobs = matching([MUTANTS], run).map((path) => ({ paths: [path], isAlone: true, isRequired: true }))
    const { BOREALIS_TEST_ALL = '' } = process.env
    process.env.BOREALIS_TEST_ALL = runsInFull([MUTANTS, ...SIMULATED, ...MUTATED], run) ? '1' : ''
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
  const lineOf = ({ path, seconds, tier, isAlone, pass }: E2eFile): string =>
    `${`${seconds} s`.padStart(7)}  ${tier.padEnd(7)}  ${isAlone ? 'alone' : '     '}  ${(pass?.time ?? 'no pass').slice(0, 10).padEnd(10)}  ${path}`
  return [...(run.staleMinutes === undefined ? files : byAge(files)).map(lineOf), ...totals]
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
      sharesRegion,
    })
    const outcome = await runJobs(jobs, {
      ...optionsOf(run),
      limitsOf: ({ seconds = 0, paths }) => ({
        testMs: Math.max(5 * MINUTE_MS, Math.ceil((5_000 * seconds) / paths.length)),
        processMs: 10 * MINUTE_MS + 5_000 * seconds,
      }),
      onPass(paths, seconds) {
        if (run.tests === 'all') recordPass('.', paths, seconds, passAt(new Date(), run.changes.commit))
      },
    })
    if (run.tests === 'all') for (const { path } of omitted) console.log(`left out, as only a release runs it: ${path}`)
    else if (omitted.length > 0) console.log(`left out: ${omitted.length} other files; --list shows all`)
    return { ...outcome, notes: [...outcome.notes, stalenessText(readE2eFiles('.'), new Date())] }
  },
}

/** In the order in which they run: fast and informative stages first. The last one uses the time that remains. */
export const STAGES: readonly Stage[] = [
  tool('types', 'the type checker'),
  tool('lint', 'the formatter and linter'),
  unit,
  simulation,
  mutants,
  e2e,
]
