import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { decide, expectedSeconds, type Job, type Situation, withRetry } from './schedule.ts'

const job = (more: Partial<Job> = {}): Job => ({ paths: [], seconds: 100, isAlone: false, isRequired: false, ...more })
const decision = (next: Job, situation: Partial<Situation> = {}) =>
  decide(next, { running: [], finished: [], elapsedSeconds: 0, ...situation }, { atOnce: 2, deadlineSeconds: 1000 })

describe('a job', () => {
  it('waits for a free place', () => {
    assert.equal(decision(job(), { running: [job()] }), 'start')
    assert.equal(decision(job(), { running: [job(), job()] }), 'wait')
  })

  it('that needs the machine alone runs beside no other', () => {
    assert.equal(decision(job({ isAlone: true })), 'start')
    assert.equal(decision(job({ isAlone: true }), { running: [job()] }), 'wait')
    assert.equal(decision(job(), { running: [job({ isAlone: true })] }), 'wait')
  })

  it('is left out if it may not finish before the deadline, unless it is required', () => {
    assert.equal(decision(job(), { elapsedSeconds: 850 }), 'start')
    assert.equal(decision(job(), { elapsedSeconds: 851 }), 'leave-out')
    assert.equal(decision(job({ isRequired: true }), { elapsedSeconds: 2000 }), 'start')
  })

  it('is expected to take longer on a slow machine, but not shorter on a fast one', () => {
    const after = (seconds: number, elapsedSeconds: number) =>
      decision(job(), { finished: [{ job: job(), seconds }], elapsedSeconds })
    assert.deepEqual([after(200, 700), after(200, 701), after(10, 851)], ['start', 'leave-out', 'leave-out'])
  })

  it('is retried after the required jobs and before the others', () => {
    const [required, optional, retry] = [job({ isRequired: true }), job(), job({ isAlone: true })]
    assert.deepEqual(withRetry([required, optional], retry), [required, retry, optional])
  })

  it('takes the time of all processes if it runs alone', () => {
    assert.equal(expectedSeconds([job(), job(), job({ isAlone: true })], 2), 200)
  })
})
