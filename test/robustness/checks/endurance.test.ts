import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { downtimeMs, growthProblems, outagesPerMonth, restoreProblems } from './endurance.ts'
import type { Write } from './ledger.ts'

describe('downtime', () => {
  it('is the sum of the gaps of a second or more', () => {
    assert.equal(downtimeMs([100, 900, 3900, 4000, 5500], 0, 6000), 4500)
  })

  it('includes the parts of outages at both ends of the period', () => {
    assert.equal(downtimeMs([0, 7000, 20_000], 5000, 10_000), 5000)
    assert.equal(downtimeMs([], 0, 8000), 8000)
  })

  it('is compared with 99.99 % of a month', () => {
    assert.deepEqual([0, 10_000, 300_000].map(outagesPerMonth), [259, 25, 0])
  })
})

describe('a series', () => {
  const problemsOf = (at: (i: number) => number, length = 90): string =>
    growthProblems(
      'disk',
      Array.from({ length }, (_, i) => at(i)),
      0.1,
    ).join()

  it('has levelled off despite a warm-up, a sawtooth and a spike', () => {
    assert.equal(
      problemsOf((i) => (i === 85 ? 900 : Math.min(i, 30) + (i % 10))),
      '',
    )
  })

  it('has not if it grows steadily, or only in the end', () => {
    assert.match(
      problemsOf((i) => 100 + i),
      /still grows: from 145 to 175/,
    )
    assert.match(
      problemsOf((i) => (i < 70 ? 100 : 200)),
      /still grows/,
    )
  })

  it('does not pass without valid samples', () => {
    assert.match(
      problemsOf(() => 1, 8),
      /only 8 samples/,
    )
    assert.notEqual(
      problemsOf(() => Number.NaN),
      '',
    )
  })
})

describe('a restore to a time', () => {
  const writes = [1000, 4500, 5500, 7000].map(
    (sentMs, id): Write => ({ id, outcome: 'committed', sentMs, settledMs: sentMs + 10 }),
  )
  const problemsOf = (...ids: number[]): string => restoreProblems({ writes, nextId: 4 }, ids, 5000).join()

  it('may end anywhere within a second of it', () => {
    assert.deepEqual([problemsOf(0), problemsOf(0, 1), problemsOf(0, 1, 2)], ['', '', ''])
  })

  it('must have earlier commits, no later ones, and no gap', () => {
    assert.match(problemsOf(), /^lost: entry 0/)
    assert.match(problemsOf(0, 1, 2, 3), /^too new: entry 3/)
    assert.match(problemsOf(0, 2), /^gap: entry 1/)
  })
})
