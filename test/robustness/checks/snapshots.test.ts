import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Outcome } from './ledger.ts'
import { Author, finalProblems, type Snapshot, snapshotProblems } from './snapshots.ts'

const OUTCOMES: Readonly<Record<string, Outcome>> = { c: 'committed', f: 'failed', u: 'unknown' }

/** @param outcomes a letter for each entry */
function author(id: number, outcomes: string): Author {
  const made = new Author(id)
  for (const letter of outcomes) made.settle(made.begin(), OUTCOMES[letter]!)
  return made
}

const ledger = (entries: Record<number, number[]>) =>
  new Map(Object.entries(entries).map(([id, numbers]) => [Number(id), new Set(numbers)]))

const snapshot = (session: number, authors: number[], more: Partial<Snapshot> = {}): Snapshot => ({
  session,
  role: 'reader',
  from: 0,
  authors: Int32Array.from(authors),
  acknowledged: new Int32Array(),
  balance: 100,
  ...more,
})

const only = (problems: readonly string[], pattern: RegExp): void => {
  assert.equal(problems.length, 1, problems.join('\n'))
  assert.match(problems[0] ?? '', pattern)
}

describe('the final ledger', () => {
  it('is checked for each author', () => {
    only(finalProblems([author(1, 'cfu'), author(2, 'cu')], ledger({ 1: [0] })), /^lost: entry 0 .*author 2/)
    only(finalProblems([], ledger({ 1: [0] })), /^phantom: there is no author 1/)
  })
})

describe('snapshots of sessions', () => {
  const final = ledger({ 1: [0, 1, 3], 2: [0, 1, 2] })
  const problems = (...snapshots: Snapshot[]) => snapshotProblems(snapshots, final, 100)

  it('are valid if they are prefixes of one order of commits', () => {
    assert.deepEqual(
      problems(
        snapshot(1, [1, 1, 2]),
        snapshot(2, []),
        snapshot(2, [1, 0, 1]),
        snapshot(1, [1, 1, 2, 2, 1, 2]),
        snapshot(1, [1, 3, 3, 2, 1, 2]),
        snapshot(2, [2, 2, 3], { from: 2 }),
      ),
      [],
    )
  })

  it('are reported if the total balance is wrong', () => {
    only(problems(snapshot(1, [], { balance: 99 })), /balances of 99/)
  })

  it('are reported if they have an entry that is missing at the end', () => {
    only(problems(snapshot(1, [1, 2, 2])), /entry 2 of 1, which is not there/)
    only(problems(snapshot(1, [5, 0, 1])), /entry 0 of 5, which is not there/)
  })

  it('are reported if an entry is there and an earlier one is not', () => {
    only(problems(snapshot(1, [1, 3, 2])), /saw 2 of 3 entries of 1 up to 3/)
  })

  it('are reported if a session no longer sees an entry that it saw before', () => {
    const [problem] = problems(snapshot(1, [1, 1, 2]), snapshot(1, [1, 0, 1]))
    assert.match(problem ?? '', /session 1 on a reader saw entry 1 of 1, and later no longer/)
    assert.deepEqual(problems(snapshot(1, [1, 1, 2]), snapshot(2, [1, 0, 1])), [], 'another session may see less')
  })

  it('are reported if a session no longer sees an author that it saw before', () => {
    assert.match(problems(snapshot(1, [1, 1, 2, 2, 0, 1]), snapshot(1, [1, 1, 2]))[0] ?? '', /and later no longer/)
  })

  it('are reported if two readers show commits in different orders', () => {
    only(problems(snapshot(1, [1, 0, 1]), snapshot(2, [2, 0, 1])), /saw others but not/)
    only(problems(snapshot(1, [1, 1, 2, 2, 0, 1]), snapshot(2, [1, 0, 1, 2, 2, 3])), /saw others but not/)
  })

  it('are reported if the writer does not show an entry that was acknowledged before; readers may be behind', () => {
    const acknowledged = Int32Array.from([1, 1])
    only(problems(snapshot(1, [1, 0, 1], { role: 'writer', acknowledged })), /did not see entry 1 of 1/)
    only(problems(snapshot(1, [], { role: 'writer', acknowledged })), /did not see entry 1 of 1/)
    assert.deepEqual(problems(snapshot(1, [1, 0, 1], { acknowledged })), [])
    assert.deepEqual(problems(snapshot(1, [1, 1, 2], { role: 'writer', acknowledged })), [])
  })
})
