import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'

const TESTS = `
import { describe, it } from 'node:test'
describe('a suite', { skip: 'no FUSE' }, () => { it('one', () => {}); it('two', () => {}) })
describe('another', () => { it('one', () => {}); it('two', (t) => t.skip('no psql')) })
`

/** Runs test files with these contents. @returns the tally, the lines before it, and the results by process */
function runFiles(files: Record<string, string>, settings: object = {}) {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'borealis-checks-'))
  for (const [name, content] of Object.entries(files)) writeFileSync(join(folder.path, name), content)
  const program = `
    import { runTestFiles } from ${JSON.stringify(join(import.meta.dirname, 'test-files.ts'))}
    const settings = ${JSON.stringify({ include: [], atOnce: 1, testLimitMs: 60_000, stageLimitMs: 60_000, ...settings })}
    const results = []
    const options = { onResult: (...result) => results.push(result), mayStart: (path) => path !== 'late.test.ts' }
    const tally = await runTestFiles(${JSON.stringify(Object.keys(files))}, settings, options)
    console.log(JSON.stringify({ tally, results }))`
  // The test runner refuses to run inside another one, which it detects with this variable.
  const { NODE_TEST_CONTEXT: _, ...env } = process.env
  writeFileSync(join(folder.path, 'run.ts'), program)
  const { stdout } = spawnSync(process.execPath, ['run.ts'], { cwd: folder.path, env, encoding: 'utf8' })
  const lines = stdout.trim().split('\n')
  return { ...JSON.parse(lines.at(-1) ?? ''), lines }
}

const testOf = (body: string): string => `import { it } from 'node:test'\nit('works', () => { ${body} })`

describe('the result of test files', () => {
  it('includes suites that were skipped as a whole', () => {
    const { tally, lines } = runFiles({ 'a.test.ts': TESTS })
    assert.deepEqual(tally, { passed: 1, failed: 0, skipped: 2 })
    assert.deepEqual(
      lines.filter((line: string) => line.startsWith('skipped: ')),
      ['skipped: a.test.ts: a suite (no FUSE)', 'skipped: a.test.ts: two (no psql)'],
    )
  })

  it('counts each test of a shared process, and a process that crashes', () => {
    const { tally, results } = runFiles(
      {
        'a.test.ts': testOf(''),
        'b.test.ts': testOf("throw new Error('no')"),
        'c.test.ts': testOf(''),
        'crash.test.ts': testOf('process.exit(3)'),
        'own.test.ts': testOf('process.title'),
        'late.test.ts': testOf('process.exit(3)'),
      },
      { sharesProcesses: true },
    )
    assert.deepEqual(tally, { passed: 3, failed: 2, skipped: 0 })
    assert.deepEqual(results, [
      [['a.test.ts', 'b.test.ts', 'c.test.ts'], false],
      [['crash.test.ts'], false],
      [['own.test.ts'], true],
    ])
  })

  it('is one for all files that share a region', () => {
    // In parts, because this file does not use the region.
    const sharing = `// './shared-${'region'}.ts'\n${testOf('')}`
    const { results } = runFiles({ 'a.test.ts': testOf(''), 'b.test.ts': sharing, 'c.test.ts': sharing })
    assert.deepEqual(results, [
      [['b.test.ts', 'c.test.ts'], true],
      [['a.test.ts'], true],
    ])
  })

  it('is a failure when a file of a shared process cannot be loaded', () => {
    const files = { 'a.test.ts': testOf(''), 'b.test.ts': "import './missing.ts'", 'c.test.ts': testOf('') }
    assert.ok(runFiles(files, { sharesProcesses: true }).tally.failed > 0)
  })
})
