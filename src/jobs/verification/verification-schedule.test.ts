import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { VerificationRecord } from './verification-records.ts'
import { isVerificationDue } from './verification-schedule.ts'

const HOUR_MS = 3_600_000
const at = (day: number, hour: number): number => Date.UTC(2027, 0, day, hour)
const PASSED = { endedMs: 0, durationMs: 0, restoreMs: 0, dataMs: 0, tables: 0 }

/** @returns the first full hour after the last attempt at which the next one is due, within 60 days */
function dueMs(record: VerificationRecord, days = 7): number | undefined {
  const hours = Array.from({ length: 60 * 24 }, (_, hour) => record.sinceMs + hour * HOUR_MS)
  return hours.find((nowMs) => isVerificationDue(record, days, '03:00-03:30', nowMs))
}

describe('a verification is due', () => {
  it('in the backup window after the interval, also if the last one had to wait', () => {
    assert.equal(dueMs({ sinceMs: at(1, 3), passed: PASSED, problem: null }), at(8, 3))
    assert.equal(dueMs({ sinceMs: at(1, 9), passed: PASSED, problem: null }), at(8, 3))
    assert.equal(dueMs({ sinceMs: at(1, 3), passed: PASSED, problem: null }, 1), at(2, 3))
  })

  it('for a new cluster in the first window that is 12 hours away', () => {
    assert.equal(dueMs({ sinceMs: at(1, 2), passed: null, problem: null }), at(2, 3))
    assert.equal(dueMs({ sinceMs: at(1, 16), passed: null, problem: null }), at(3, 3))
  })

  it('on the day after a failure', () =>
    assert.equal(dueMs({ sinceMs: at(1, 3), passed: PASSED, problem: 'corrupt' }, 30), at(2, 3)))

  it('after the clock was set back', () =>
    assert.ok(isVerificationDue({ sinceMs: at(20, 3), passed: PASSED, problem: null }, 7, '03:00-03:30', at(1, 4))))

  it('never while the schedule is off', () =>
    assert.equal(dueMs({ sinceMs: at(1, 3), passed: null, problem: 'corrupt' }, 0), undefined))
})
