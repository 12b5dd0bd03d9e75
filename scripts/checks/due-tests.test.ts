import assert from 'node:assert/strict'
import { mkdirSync, mkdtempDisposableSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { describe, it } from 'node:test'
import { DueTests } from './due-tests.ts'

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
  'package-lock.json': '',
}
const TESTS = Object.keys(FILES).filter((path) => path.endsWith('.test.ts'))

function repository() {
  const folder = mkdtempDisposableSync(join(tmpdir(), 'borealis-checks-'))
  const write = (path: string, content: string): void => {
    mkdirSync(dirname(join(folder.path, path)), { recursive: true })
    writeFileSync(join(folder.path, path), content)
  }
  for (const [path, content] of Object.entries(FILES)) write(path, content)
  return { ...folder, write, run: () => new DueTests(folder.path, (path) => path.startsWith('src/')) }
}

describe('a test file is due', () => {
  it('in a fresh clone if it is a unit test, and until it has passed', () => {
    using clone = repository()
    assert.deepEqual(clone.run().among(TESTS), ['src/other.test.ts', 'src/zone/log.test.ts'])
    clone.run().noteResult(['src/other.test.ts'], true)
    clone.run().noteResult(['test/e2e/region.test.ts'], false)
    assert.deepEqual(clone.run().among(TESTS), ['src/zone/log.test.ts', 'test/e2e/region.test.ts'])
  })

  it('after a change of what it imports or starts, the nearest first, also in later runs', () => {
    using clone = repository()
    clone.run().noteResult(TESTS, true)
    assert.deepEqual(clone.run().among(TESTS), [])
    clone.write('src/zone/log.ts', 'changed')
    assert.deepEqual(clone.run().among(TESTS), ['src/zone/log.test.ts', 'test/e2e/region.test.ts'])
    assert.deepEqual(clone.run().among(TESTS, 2), ['src/zone/log.test.ts'])
  })

  it('after a change of an SQL file that one of its modules reads', () => {
    using clone = repository()
    clone.run().noteResult(TESTS, true)
    clone.write('src/zone/entries.sql', 'changed')
    assert.deepEqual(clone.run().among(TESTS), ['src/zone/log.test.ts', 'test/e2e/region.test.ts'])
  })

  it('after a file that it names was deleted, or packages have changed', () => {
    using clone = repository()
    clone.run().noteResult(TESTS, true)
    rmSync(join(clone.path, 'test/fixtures/old.json'))
    assert.deepEqual(clone.run().among(TESTS), ['src/other.test.ts'])
    clone.write('package-lock.json', 'changed')
    assert.equal(clone.run().among(TESTS).length, 3)
  })
})
