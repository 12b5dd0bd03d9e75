import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { pause, until } from '../../test/support/harness/waiting.ts'
import { JobLane } from './job-lane.ts'

describe('jobs', () => {
  it('run one after the other; one that fails is reported once, tried again, and delays no other', async () => {
    const left = new Set(['bad', 'good'])
    const order: string[] = []
    const errors: string[] = []
    let running = 0
    const run = (key: string) => async (): Promise<void> => {
      order.push(key)
      assert.equal(++running, 1)
      await new Promise((resolve) => setImmediate(resolve))
      running--
      if (key === 'bad' && order.filter((each) => each === key).length < 3) throw new Error('no')
      left.delete(key)
    }
    const lane = new JobLane(
      (isDue) => {
        const key = [...left].find(isDue)
        return key === undefined ? undefined : { key, run: run(key) }
      },
      (key, error) => errors.push(`${key}: ${error}`),
    )
    lane.start()
    await until('the good job is done', () => !left.has('good'))
    assert.deepEqual([order, lane.problems], [['bad', 'good'], ['bad: no']])
    await until('the bad job is done', () => left.size === 0)
    assert.deepEqual([errors, lane.problems], [['bad: Error: no'], []])
    await lane.stop()
  })

  it('are looked for again after a pause if their records cannot be read', async () => {
    const errors: string[] = []
    let looks = 0
    const lane = new JobLane(
      () => (++looks === 1 ? assert.fail('damaged') : undefined),
      (key) => errors.push(key),
    )
    lane.start()
    await until('the failure is reported', () => errors.length > 0)
    assert.deepEqual([looks, lane.problems], [1, ['looking for jobs: damaged']])
    await until('it is over', () => lane.problems.length === 0)
    await lane.stop()
  })

  it('wait for their backoff or interval when the lane is woken, but not after retryNow', async () => {
    const HOUR_MS = 3_600_000
    let [looks, runs] = [0, 0]
    const run = async () => assert.ok(++runs > 2, `run ${runs}`)
    const lane = new JobLane(
      (isDue) => (isDue('a') ? { key: 'a', intervalMs: HOUR_MS, run } : void looks++),
      () => {},
      () => HOUR_MS,
    )
    const after = async (command: 'start' | 'wake' | 'retryNow') => {
      const before = looks
      lane[command]()
      await until('the lane is idle', () => looks > before)
      return [runs, lane.failuresOf('a')?.count, lane.problems]
    }
    assert.deepEqual(await after('start'), [1, 1, ['a: run 1']])
    assert.deepEqual(await after('wake'), [1, 1, ['a: run 1']])
    assert.deepEqual(await after('retryNow'), [2, 2, ['a: run 2']])
    assert.deepEqual(await after('retryNow'), [3, undefined, []])
    assert.deepEqual(await after('wake'), [3, undefined, []])
    await lane.stop()
  })

  it('that are due but held back keep their failures, and are not polled', async () => {
    let looks = 0
    const run = () => Promise.reject(new Error('no'))
    const lane = new JobLane(
      (isDue) => (isDue('a') && ++looks === 1 ? { key: 'a', run } : undefined),
      () => {},
      () => 1,
    )
    lane.start()
    await until('the job is due again', () => looks > 1)
    await pause(50)
    assert.deepEqual([looks, lane.problems], [2, ['a: no']])
    await lane.stop()
  })

  it('that no longer exist are not reported as problems', async () => {
    let exists = true
    const fails = () => Promise.reject(new Error('no'))
    const lane = new JobLane(
      (isDue) => (exists && isDue('a') ? { key: 'a', run: fails } : undefined),
      () => {},
    )
    lane.start()
    await until('the job fails', () => lane.problems.length > 0)
    exists = false
    lane.wake()
    await until('it is forgotten', () => lane.problems.length === 0)
    await lane.stop()
  })
})
