import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { backoffMs, CrashBudget } from './backoff.ts'

it('a pause doubles with each failure, up to its limit', () => {
  assert.deepEqual(
    [1, 2, 3, 4, 5000].map((failures) => backoffMs(failures, 100, 500)),
    [100, 200, 400, 500, 500],
  )
})

describe('a process that keeps crashing', () => {
  it('is restarted after longer and longer pauses, and finally not at all', () => {
    const budget = new CrashBudget(3)
    assert.deepEqual(
      [0, 1, 2, 3].map((ms) => budget.recordCrash(ms)),
      [50, 100, 200, undefined],
    )
  })

  it('is restarted again when the crashes are a minute old', () => {
    const budget = new CrashBudget(1)
    assert.equal(budget.recordCrash(0), 50)
    assert.equal(budget.recordCrash(60_000), 50)
  })

  it('is always restarted if there is no limit', () => {
    const budget = new CrashBudget(Infinity)
    for (let ms = 0; ms < 1000; ms++) budget.recordCrash(ms)
    assert.equal(budget.recordCrash(1000), 5000)
  })
})
