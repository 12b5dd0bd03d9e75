import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import type { Job } from './schedule.ts'
import { divideFiles } from './shared-process.ts'
import type { Outcome } from './tally.ts'

const moduleAt = (path: string): string => JSON.stringify(join(import.meta.dirname, path))

interface Settings {
  readonly jobs?: readonly Partial<Job>[]
  readonly isStrict?: boolean
  readonly processMs?: number
  /** The file whose inputs have changed. */
  readonly changed?: string
}

/** A directory with test files. Each notes its start, and `isFirst` tells it whether that is its first one. */
function project(files: Readonly<Record<string, string>>) {
  const directory = mkdtempDisposableSync(join(tmpdir(), 'borealis-checks-'))
  const at = (name: string): string => join(directory.path, name)
  for (const [name, body] of Object.entries(files)) {
    const start = `
      import { appendFileSync, readFileSync } from 'node:fs'
      import { before, describe, it } from 'node:test'
      import { until } from ${moduleAt('../../test/support/harness/waiting.ts')}
      appendFileSync('starts', '${name}')
      const isFirst = readFileSync('starts', 'utf8').split('${name}').length === 2;\n`
    writeFileSync(at(`${name}.mjs`), start + body)
  }
  const eachFile = Object.keys(files).map((name) => ({ paths: [`${name}.mjs`] }))
  function run({ jobs = eachFile, isStrict = false, processMs = 100_000, changed }: Settings = {}) {
    const program = `
      import { Progress } from ${moduleAt('progress.ts')}
      import { runJobs } from ${moduleAt('test-files.ts')}
      const results = []
      const inputs = { hashOfResult: (name) => String(name === '${changed}'), editedFor: () => [] }
      const outcome = await runJobs(${JSON.stringify(jobs.map((job) => ({ isAlone: false, isRequired: true, ...job })))}, {
        atOnce: 1, deadlineSeconds: 1000, isStrict: ${isStrict}, progress: new Progress({ file: 'progress.json', inputs }),
        limitsOf: () => ({ testMs: 100_000, processMs: ${processMs} }),
        onPass: (paths) => results.push(...paths),
      })
      console.log(JSON.stringify({ ...outcome, results }))`
    writeFileSync(at('run.mjs'), program)
    // The test runner refuses to run inside another one, which it detects with this variable.
    const {
      NODE_TEST_CONTEXT: _,
      BOREALIS_TEST_ALL: _all,
      BOREALIS_SEED: _seed,
      BOREALIS_SUITES: _suites,
      ...env
    } = process.env
    const { stdout } = spawnSync(process.execPath, ['run.mjs'], { cwd: directory.path, env, encoding: 'utf8' })
    const outcome: Outcome & { results: unknown } = JSON.parse(stdout.trim().split('\n').at(-1) ?? '')
    return { ...outcome, stdout, starts: readFileSync(at('starts'), { encoding: 'utf8', flag: 'a+' }) }
  }
  return { ...directory, at, run }
}

const PASSES = "it('passes', () => {})"
const WRONG = "it('is wrong', () => { throw new Error('no') })"
const TIMES_OUT = "it('waits', () => until('it', () => !isFirst, 0))"

describe('test files', () => {
  it('count each test of a shared process, and a process that crashes or cannot be loaded', () => {
    using files = project({ a: PASSES, b: WRONG, c: 'process.exit(3)', d: "import './missing.ts'", e: PASSES })
    const jobs = [{ paths: ['a.mjs', 'b.mjs'] }, { paths: ['c.mjs'] }, { paths: ['e.mjs', 'd.mjs'] }]
    const { tally, results, starts } = files.run({ jobs })
    assert.ok(tally.passed >= 1 && tally.failed >= 3, JSON.stringify(tally))
    assert.deepEqual(results, [])
    assert.equal(starts, 'abce')
  })

  it('that fail are named with a command that repeats them, and only complete passes are reported', () => {
    const c = `console.log('chaos: BOREALIS_SEED=7'); ${WRONG}`
    using files = project({ a: PASSES, b: WRONG, c, d: PASSES, e: `${PASSES}; it.skip('needs FUSE')` })
    const jobs = ['ab', 'c', 'd', 'e'].map((names) => ({ paths: [...names].map((name) => `${name}.mjs`) }))
    const { failures, results } = files.run({ jobs })
    assert.deepEqual(failures, [
      { name: 'is wrong', command: 'node_modules/.bin/node b.mjs' },
      { name: 'is wrong', command: 'BOREALIS_SEED=7 node_modules/.bin/node c.mjs' },
    ])
    assert.deepEqual(results, ['d.mjs'])
  })

  it('may only skip listed tests in CI, also if a whole suite is skipped', () => {
    const a = `describe('a suite', { skip: 'no FUSE' }, () => { it('one', () => {}); it('two', () => {}) })
      it('three', (t) => t.skip('psql is not installed'))`
    using files = project({ a })
    const { tally, notes } = files.run({ isStrict: true })
    assert.deepEqual(tally, { passed: 0, failed: 1, skipped: 1 })
    assert.match(notes.join(), /does not list this skip: a\.mjs: a suite \(no FUSE\)$/)
    const lenient = files.run()
    assert.deepEqual(lenient.tally, { passed: 0, failed: 0, skipped: 2 })
    assert.match(lenient.stdout, /^skipped: a\.mjs: three \(psql is not installed\)$/m)
  })

  it('run once more after a timeout of a test, a hook or a condition, and are then flaky', () => {
    using files = project({
      a: TIMES_OUT,
      b: `describe('suite', () => { before(() => until('it', () => !isFirst, 0)); ${PASSES} })`,
      c: "it('hangs', { timeout: isFirst ? 1 : 60_000 }, () => new Promise((resolve) => setTimeout(resolve, 100)))",
    })
    const { tally, notes, starts } = files.run()
    assert.deepEqual([tally, starts], [{ passed: 3, failed: 0, skipped: 0 }, 'abcabc'])
    assert.equal(notes.filter((note) => note.startsWith('flaky')).length, 3)
  })

  it('keep their seed for the second attempt', () => {
    const a = `console.log('BOREALIS_SEED=7'); it('waits', () => until('it', () => process.env.BOREALIS_SEED === '7', 0))`
    using files = project({ a })
    assert.deepEqual(files.run().results, ['a.mjs'])
  })

  it('fail if they exit early, have no tests, or fail in a skipped test', () => {
    using files = project({
      a: `${PASSES}; it('exits', () => process.exit(0))`,
      b: '',
      c: `${PASSES}; it('is wrong', { skip: '' }, () => { throw new Error('no') })`,
    })
    const { failures, results } = files.run()
    assert.deepEqual([failures.length, results], [3, []])
  })

  it('do not run again after a wrong result, or a second timeout', () => {
    using files = project({ a: `${TIMES_OUT}; ${WRONG}`, b: "it('waits', () => until('it', () => false, 0))" })
    const { tally, starts } = files.run()
    assert.deepEqual([tally, starts], [{ passed: 0, failed: 3, skipped: 0 }, 'abb'])
  })

  it('are stopped at the time limit of their process', () => {
    using files = project({ a: `${PASSES}; setInterval(() => {}, 1000)` })
    const { tally, stdout } = files.run({ processMs: 1000 })
    assert.ok(tally.failed > 0)
    assert.match(stdout, /stopped after 1 s\n.*will run once more alone.*stopped after 1 s/s)
  })

  it('are listed with their durations, or as left out', () => {
    using files = project({ a: PASSES, b: PASSES })
    const jobs = [2000, 5].map((seconds, i) => ({ paths: [`${'ab'[i]}.mjs`], seconds, isRequired: false }))
    const { stdout, starts } = files.run({ jobs })
    assert.equal(starts, 'b')
    assert.match(stdout, /\d s {2}\(recorded 5 s\) +b\.mjs\nleft out, as it would not finish in time: a\.mjs\n/)
  })

  it('that have passed do not run again when a run continues, unless their inputs have changed', () => {
    using files = project({
      a: PASSES,
      b: "it('fails first', () => { if (isFirst) throw new Error('no') })",
      c: PASSES,
    })
    files.run()
    const { tally, starts } = files.run({ changed: 'c.mjs' })
    assert.deepEqual([tally, starts], [{ passed: 3, failed: 0, skipped: 0 }, 'abcbc'])
  })

  it('that lacked something for a test run again when a run continues', () => {
    using files = project({ a: `${PASSES}; it('is skipped first', { skip: isFirst }, () => {})` })
    files.run()
    assert.deepEqual(files.run().tally, { passed: 2, failed: 0, skipped: 0 })
  })

  it('share a process unless they use the machine', () => {
    using files = project({})
    const [own, b, a] = ['own', 'b', 'a'].map(files.at) as [string, string, string]
    for (const path of [own, b, a]) writeFileSync(path, path === own ? 'process.title' : PASSES)
    assert.deepEqual(divideFiles([own, b, a]), [[a, b], [own]])
  })
})
