import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { parseSource } from '../../test/rules/source-file.ts'
import { allUsedBy, findUses } from './dependents.ts'

const FILES = {
  'src/cli/main.ts': "await import('./up.ts')",
  'src/cli/up/up.ts': "spawn(join(import.meta.dirname, '..', 'zone', 'zone-main.ts'))",
  'src/zone/zone-main.ts': "import { read } from './log.ts'",
  'src/zone/log.ts': "readSql(import.meta.dirname, 'entries.sql')",
  'src/zone/entries.sql': '',
  'src/zone/log.test.ts': "import './log.ts'",
  'src/other.test.ts': "read('fixtures/old.json') // unlike './zone/log.ts'",
  'test/fixtures/old.json': '',
  'test/e2e/region.test.ts': "run(join(root, 'bin', 'borealis'))",
}
const sources = Object.entries(FILES).map(([path, text]) => parseSource(path, text))
const uses = findUses(sources, Object.keys(FILES))
const testsOf = (changed: string): string[] =>
  Object.keys(FILES).filter((path) => path.endsWith('.test.ts') && allUsedBy(uses, [path]).has(changed))

describe('a file depends on', () => {
  it('what it imports or starts, and the SQL files that those modules read', () => {
    for (const changed of ['src/zone/log.ts', 'src/zone/entries.sql'])
      assert.deepEqual(testsOf(changed), ['src/zone/log.test.ts', 'test/e2e/region.test.ts'])
  })

  it('the files that it names, and the packages', () => {
    assert.deepEqual(testsOf('test/fixtures/old.json'), ['src/other.test.ts'])
    assert.equal(testsOf('package-lock.json').length, 3)
  })
})
