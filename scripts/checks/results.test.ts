import assert from 'node:assert/strict'
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { passAt, RESULTS_FILE, readResults, recordPass, stalenessText } from './results.ts'

function checkout(lines: string) {
  const directory = mkdtempDisposableSync(join(tmpdir(), 'borealis-checks-'))
  mkdirSync(join(directory.path, 'test'))
  for (const name of ['a', 'b', 'c', 'new']) writeFileSync(join(directory.path, name), '')
  writeFileSync(join(directory.path, RESULTS_FILE), `header\n${lines}\n`)
  return directory
}

describe('the record of results', () => {
  it('has the latest pass and duration of each file that exists', () => {
    using root = checkout('a\t10\nb\t30\nc\t5\ndeleted\t5')
    const [first, second] = ['2027-01-01T10:00:30Z', '2027-01-03'].map((time) => passAt(new Date(time), '0123456789'))
    recordPass(root.path, ['new'], 0.2, first!)
    recordPass(root.path, ['a', 'b'], 20, second!)
    const files = [...readResults(root.path)].map(([path, result]) => ({ path, ...result }))
    assert.deepEqual(files, [
      { path: 'a', seconds: 5, pass: second },
      { path: 'b', seconds: 15, pass: second },
      { path: 'c', seconds: 5, pass: undefined },
      { path: 'new', seconds: 1, pass: { time: '2027-01-01T10:00Z', commit: '01234567' } },
    ])
    assert.equal(
      stalenessText(files, new Date('2027-01-11')),
      '3 of 4 end-to-end files have a recorded pass; the oldest is 9 days old: new',
    )
  })

  it('is refused with a merge conflict', () => {
    using root = checkout('<<<<<<< HEAD')
    assert.throws(() => readResults(root.path), /has an invalid line: <<<<<<< HEAD/)
  })
})
