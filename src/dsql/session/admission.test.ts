import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Admission } from './admission.ts'

const LIMITS = { sessions: 1, newSessionsPerSecond: 100, newSessionsBurst: 3 }

describe('Admission', () => {
  it('allows a burst, then the rate, and saves up no more than a burst', () => {
    const admission = new Admission(LIMITS, 0)
    for (const [nowMs, allowed] of [
      [0, 3],
      [25, 2],
      [60_000, 3],
    ] as const) {
      for (let i = 0; i < allowed; i++) admission.attempt(nowMs)
      assert.throws(() => admission.attempt(nowMs), { code: '53400' })
    }
  })

  it('gives the place of a session to the next one', () => {
    const admission = new Admission(LIMITS, 0)
    const first = admission.enter()
    assert.throws(() => admission.enter(), { code: '53300' })
    first[Symbol.dispose]()
    admission.enter()
    assert.equal(admission.sessions, 1)
  })
})
