import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { temporaryCheckout } from '../../test/support/harness/temporary-checkout.ts'
import { Inputs } from './inputs.ts'
import { Progress } from './progress.ts'
import { ONE_PASSED } from './tally.ts'

const A = 'test/e2e/one/a.test.ts'
const B = 'test/e2e/two/b.test.ts'
const BOTH = `${A} ${B}`
const UNIT = 'src/log.test.ts'
const FILES = {
  [A]: "// e2e: always\nimport '../../support/region.ts'",
  [B]: "// e2e: always\nread(join(ROOT, 'docs', 'tutorial.md')); open('../../fixtures/' + name)",
  [UNIT]: '',
  'test/support/region.ts': "spawn('./child.ts')",
  'test/support/child.ts': '',
  'src/log.ts': "print('see', 'log.md')",
  'sim/mutants/log.ts': `run('${UNIT}')`,
  'docs/tutorial.md': '',
  'src/log.md': '',
}
const CHEAP = ['lint', UNIT]
const ALL = [...CHEAP, 'sim', A, B, BOTH]

/** @param content undefined: the file is deleted @returns the results that must be repeated after the change */
function repeatedAfter(path: string, content: string | undefined): string[] {
  using checkout = temporaryCheckout(FILES)
  const progress = () =>
    new Progress({ file: join(checkout.path, 'node_modules/progress.json'), inputs: new Inputs(checkout.path) })
  const before = progress()
  for (const name of ALL) before.note(name, name === A ? { ...ONE_PASSED, skipped: 1 } : ONE_PASSED)
  if (content === undefined) rmSync(join(checkout.path, path))
  else checkout.write(path, content)
  const after = progress()
  return ALL.filter((name) => after.passed(name) === undefined)
}

describe('a run that continues repeats', () => {
  it('nothing without a change', () => assert.deepEqual(repeatedAfter(A, FILES[A]), []))

  it('the short stages after a new declaration', () =>
    assert.deepEqual(repeatedAfter(A, FILES[A].replace('always', 'release, alone')), CHEAP))

  it('the users of a deleted file', () =>
    assert.deepEqual(repeatedAfter('test/support/child.ts', undefined), [...CHEAP, A, BOTH]))

  const users: Readonly<Record<string, readonly string[]>> = {
    [A]: [A, BOTH],
    [UNIT]: ['sim'],
    'test/support/child.ts': [A, BOTH],
    'test/fixtures/home-1.0.0.tar.zst': [B, BOTH],
    'docs/tutorial.md': [B, BOTH],
    'src/log.md': [],
    'sim/new-scenario.ts': ['sim'],
    'scripts/checks/allowed-skips.ts': [A],
  }
  for (const [path, names] of Object.entries(users))
    it(`the short stages and the users of ${path}`, () =>
      assert.deepEqual(repeatedAfter(path, 'changed'), [...CHEAP, ...names]))

  const shared = [
    'src/log.ts',
    'src/new.sql',
    'bin/borealis',
    'package-lock.json',
    'scripts/checks/main.ts',
    'test/a.py',
  ]
  for (const path of shared)
    it(`everything after a change of ${path}`, () => assert.deepEqual(repeatedAfter(path, 'changed'), ALL))
})
