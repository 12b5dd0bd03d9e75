import { availableParallelism } from 'node:os'
import { firstNewSeed } from '../../sim/new-seeds.ts'
import type { DueTests } from './due-tests.ts'
import { checkWithTally, checkWithTool } from './program.ts'
import { addTallies, NOTHING, type Tally } from './tally.ts'
import { findTestFiles, runTestFiles, type TestFiles } from './test-files.ts'

/** Time limits are for a busy machine with 2 cores: several times the expected duration. */
const MINUTE_MS = 60_000

/** Without `--all`, no test file starts later, so that the run ends within ten minutes. The longest takes two. */
const START_UNTIL_MS = 7.5 * MINUTE_MS
/** The same for unit tests, as the smoke set of the later stages runs in any case. */
const UNIT_START_UNTIL_MS = 2.5 * MINUTE_MS
/** Test files up to this many imports from a change run before all that depend on it less directly. */
const NEAR_STEPS_MAX = 2

/** Test files that always run: those that read the whole repository, and one for each engine and for the storage. */
const SMOKE = [
  'test/rules/api-reference.test.ts',
  'test/rules/docs.test.ts',
  'test/rules/engine-independence.test.ts',
  'test/rules/modules.test.ts',
  'test/rules/reference.test.ts',
  'test/rules/spec.test.ts',
  'sim/mutants.test.ts',
  'test/e2e/mysql/mysql-region.test.ts',
  'test/e2e/cluster/cluster.test.ts',
  'test/e2e/storage/kill.test.ts',
  'test/e2e/hosts/three-hosts.test.ts',
]

export interface Selection {
  /**
   * `all`: every test with every case, and some of the long ones. `named`: the requested stages and files. `due`: the smoke set, and what changes
   * can affect.
   */
  readonly tests: 'all' | 'named' | 'due'
  /** Parts of paths, to run only the matching test files. */
  readonly only: readonly string[]
  readonly due: DueTests
}

export interface Stage {
  readonly name: string
  readonly what: string
  /** Only runs if `--only` names it. */
  readonly isOnRequest?: boolean
  run(selection: Selection): Promise<Tally>
}

const tool = (name: string, what: string, command: readonly string[]): Stage => ({
  name,
  what,
  run: () => checkWithTool(command, 5 * MINUTE_MS),
})

/** All long tests would make `--all` ten minutes longer, so it takes this many, and `--only long` runs the others. */
const LONG_FILES_SAMPLED = 2

/** Returns neighbouring files from a position that the commit chooses, so that every file has its turn. */
function sampleOf(paths: readonly string[]): string[] {
  const first = firstNewSeed() % paths.length
  return [...paths, ...paths].slice(first, first + LONG_FILES_SAMPLED)
}

const LONG_TESTS: TestFiles = {
  include: ['test/processes/long/*.test.ts'],
  atOnce: availableParallelism() + 1,
  testLimitMs: 5 * MINUTE_MS,
  stageLimitMs: 20 * MINUTE_MS,
}

/** Runs all files of the groups that match, one group after another. */
async function runMatching(groups: readonly TestFiles[], { tests, only, due }: Selection): Promise<Tally> {
  let tally = NOTHING
  for (const files of groups) {
    if (files.isLong && only.length === 0 && tests !== 'all') continue
    // There are up to three times as many cases.
    const stageLimitMs = files.stageLimitMs * (tests === 'all' ? 3 : 1)
    const onResult = due.noteResult.bind(due)
    const found = findTestFiles(files, only)
    const paths = files.isLong && only.length === 0 ? sampleOf(found) : found
    tally = addTallies(tally, await runTestFiles(paths, { ...files, stageLimitMs }, { onResult }))
  }
  return tally
}

/** Runs the smoke set, and then due files as long as there is time, those near a change first. */
async function runDue(groups: readonly TestFiles[], due: DueTests): Promise<Tally> {
  const ran = new Set<string>()
  const onResult = (paths: readonly string[], hasPassed: boolean): void => {
    for (const path of paths) ran.add(path)
    due.noteResult(paths, hasPassed)
  }
  let tally = NOTHING
  for (const stepsMax of [NEAR_STEPS_MAX, undefined]) {
    for (const files of groups.filter(({ isLong }) => !isLong)) {
      const all = findTestFiles(files, []).filter((path) => !ran.has(path))
      const paths = [...new Set([...SMOKE.filter((path) => all.includes(path)), ...due.among(all, stepsMax)])]
      const { startUntilMs = START_UNTIL_MS } = files
      const mayStart = (path: string): boolean => SMOKE.includes(path) || performance.now() < startUntilMs
      tally = addTallies(tally, await runTestFiles(paths, files, { mayStart, onResult }))
    }
  }
  const leftOut = due.among(groups.flatMap((files) => findTestFiles(files, []))).filter((path) => !ran.has(path))
  if (leftOut.length > 0) {
    console.log('left out, although changes can affect them; the next run, --all or --only long continues with them:')
    for (const path of leftOut) console.log(`  ${path}`)
  }
  return tally
}

const tests = (name: string, what: string, ...groups: readonly TestFiles[]): Stage => ({
  name,
  what,
  run: (selection) => (selection.tests === 'due' ? runDue(groups, selection.due) : runMatching(groups, selection)),
})

const simulation: Stage = {
  name: 'sim',
  what: 'the protocols of storage and DSQL under faults, with the seeds of this commit',
  run: async ({ tests }) => {
    const simulate = (...args: string[]) =>
      checkWithTally(['npm', 'run', '--silent', 'sim', '--', ...args], 20 * MINUTE_MS)
    // Enough to test every kind of fault many times.
    return [
      await simulate('--seeds', tests === 'all' ? '2000' : '200', '--from', 'new'),
      // Fixed seeds: about one new seed in ten exceeds the limit of bytes (docs/develop/how-it-is-tested.md#slow-links).
      await simulate('slow-links', '--seeds', tests === 'all' ? '48' : '12', '--from', '1'),
      await simulate('dsql', '--seeds', '100', '--from', 'new'),
    ].reduce((sum, tally) => addTallies(sum, tally))
  },
}

/** In the order in which they run: fast and informative stages first. */
export const STAGES: readonly Stage[] = [
  tool('types', 'the type checker', ['npm', 'run', '--silent', 'types']),
  tool('lint', 'the formatter and linter', ['node_modules/.bin/biome', 'check', '--error-on-warnings']),
  tests('unit', 'unit and property tests', {
    include: ['{src,test,sim,bench,scripts}/**/*.test.ts'],
    exclude: ['sim/mutants.test.ts', 'test/{e2e,external}/**'],
    sharesProcesses: true,
    // Some wait now and then.
    atOnce: availableParallelism() + 1,
    testLimitMs: 2 * MINUTE_MS,
    stageLimitMs: 8 * MINUTE_MS,
    startUntilMs: UNIT_START_UNTIL_MS,
  }),
  simulation,
  tests('mutants', 'deliberate faults, which the simulator must detect', {
    include: ['sim/mutants.test.ts'],
    atOnce: 1,
    testLimitMs: 10 * MINUTE_MS,
    stageLimitMs: 15 * MINUTE_MS,
  }),
  tests(
    'processes',
    'real processes, disks and sockets',
    { ...LONG_TESTS, isLong: true },
    {
      include: ['test/processes/untimed/*.test.ts'],
      atOnce: availableParallelism() + 1,
      testLimitMs: 5 * MINUTE_MS,
      stageLimitMs: 20 * MINUTE_MS,
    },
    {
      include: ['test/processes/*.test.ts'],
      // These tests check durations, so they run one at a time.
      atOnce: 1,
      testLimitMs: 5 * MINUTE_MS,
      stageLimitMs: 25 * MINUTE_MS,
    },
  ),
  { ...tests('long', 'all long tests with real processes', LONG_TESTS), isOnRequest: true },
  {
    ...tests('hosts', 'regions of several hosts under faults', {
      include: ['test/processes/hosts/*.test.ts'],
      // A host that gets no processor for 3 s counts as lost.
      atOnce: 1,
      testLimitMs: 15 * MINUTE_MS,
      stageLimitMs: 90 * MINUTE_MS,
    }),
    isOnRequest: true,
  },
]
