import assert from 'node:assert/strict'
import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { temporaryCheckout } from '../../test/support/harness/temporary-checkout.ts'
import { Inputs, RELEASE_PROGRESS } from './inputs.ts'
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

const progressOf = (root: string) => new Progress({ file: join(root, RELEASE_PROGRESS), inputs: new Inputs(root) })

/** @param content undefined: the file is deleted @returns the results that must be repeated after the change */
function repeatedAfter(path: string, content: string | undefined): string[] {
  using checkout = temporaryCheckout(FILES)
  const before = progressOf(checkout.path)
  for (const name of ALL) before.note(name, name === A ? { ...ONE_PASSED, skipped: 1 } : ONE_PASSED)
  if (content === undefined) rmSync(join(checkout.path, path))
  else checkout.write(path, content)
  const after = progressOf(checkout.path)
  return ALL.filter((name) => after.passed(name) === undefined)
}

describe('a run that continues repeats', () => {
  it('nothing without a change', () => assert.deepEqual(repeatedAfter(A, FILES[A]), []))

  it('nothing that concurrent runs have passed in another checkout', () => {
    using first = temporaryCheckout(FILES)
    const [one, other] = [progressOf(first.path), progressOf(first.path)]
    one.note(A, ONE_PASSED)
    other.note(B, ONE_PASSED)
    using second = temporaryCheckout(FILES)
    second.write(RELEASE_PROGRESS, readFileSync(join(first.path, RELEASE_PROGRESS), 'utf8'))
    const continued = progressOf(second.path)
    assert.deepEqual(
      ALL.filter((name) => continued.passed(name)),
      [A, B],
    )
  })

  it('what has passed while one of its files was edited', async () => {
    using checkout = temporaryCheckout(FILES)
    const before = progressOf(checkout.path)
    // File times advance in ticks of up to 10 ms.
    await sleep(20)
    checkout.write(B, 'edited')
    for (const name of ALL) before.note(name, ONE_PASSED)
    checkout.write(B, FILES[B])
    const after = progressOf(checkout.path)
    assert.deepEqual(
      ALL.filter((name) => !after.passed(name)),
      [...CHEAP, B, BOTH],
    )
  })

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
