import { existsSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { checkWithTally, checkWithTool } from './program.ts'
import { addTallies, NOTHING, ONE_FAILED, ONE_SKIPPED, type Tally } from './tally.ts'
import { findTestFiles, runTestFiles, type TestFiles } from './test-files.ts'

/** Time limits are for a busy machine with 2 cores: several times the expected duration. */
const MINUTE_MS = 60_000

const testsAll = (): boolean => process.env.BOREALIS_TEST_ALL === '1'

/** Enough to test every kind of fault many times, without making `npm test` too slow. */
const seeds = (): number => (testsAll() ? 2000 : 300)

export interface Stage {
  readonly name: string
  readonly what: string
  /** @param only parts of paths, to run only the matching test files */
  run(only: readonly string[]): Promise<Tally>
}

const tool = (name: string, what: string, command: readonly string[]): Stage => ({
  name,
  what,
  run: () => checkWithTool(command, 5 * MINUTE_MS),
})

/** Runs groups of test files one after another. */
const tests = (name: string, what: string, ...groups: readonly TestFiles[]): Stage => ({
  name,
  what,
  run: async (only) => {
    let tally = NOTHING
    for (const files of groups) {
      if (files.isLong && only.length === 0 && !testsAll()) continue
      const paths = findTestFiles(files, only)
      if (paths.length > 0) {
        // There are up to three times as many cases.
        const stageLimitMs = files.stageLimitMs * (testsAll() ? 3 : 1)
        tally = addTallies(tally, await runTestFiles(paths, { ...files, stageLimitMs }))
      }
      // The requested path may belong to another stage.
      else if (only.length === 0) {
        console.log(`no test file in ${files.include.join(', ')}`)
        tally = addTallies(tally, ONE_SKIPPED)
      }
    }
    return tally
  },
})

const simulation: Stage = {
  name: 'sim',
  what: 'the storage protocol under faults, with the seeds of this commit',
  run: async () => {
    if (existsSync('sim/main.ts')) {
      const options = ['--seeds', `${seeds()}`, '--from', 'new']
      return checkWithTally(['npm', 'run', '--silent', 'sim', '--', ...options], 15 * MINUTE_MS)
    }
    console.log('there is no sim/main.ts')
    return ONE_FAILED
  },
}

/** In the order in which they run: fast and informative stages first. */
export const STAGES: readonly Stage[] = [
  tool('types', 'the type checker', ['node_modules/.bin/tsc']),
  tool('lint', 'the formatter and linter', ['node_modules/.bin/biome', 'check', '--error-on-warnings']),
  tests('unit', 'unit and property tests', {
    include: ['{src,test,sim,bench,scripts}/**/*.test.ts'],
    exclude: ['sim/mutants.test.ts', 'test/processes/**'],
    // Some wait now and then.
    atOnce: availableParallelism() + 1,
    testLimitMs: 2 * MINUTE_MS,
    stageLimitMs: 8 * MINUTE_MS,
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
    {
      include: ['test/processes/long/*.test.ts'],
      isLong: true,
      atOnce: availableParallelism() + 1,
      testLimitMs: 5 * MINUTE_MS,
      stageLimitMs: 15 * MINUTE_MS,
    },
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
]
