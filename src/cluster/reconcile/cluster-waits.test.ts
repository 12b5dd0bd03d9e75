import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type ClusterWait, ClusterWaits, WAIT_EVENT_MS, waitText } from './cluster-waits.ts'

const A = { for: 'a', problem: null }
const B = { for: 'b', problem: null }
const never = () => assert.fail('no wait is long')

describe('the waits of a cluster', () => {
  it('count from their first plan, and again after an interruption', () => {
    const waits = new ClusterWaits()
    waits.update([A], 0, never)
    waits.update([B, A], 2000, never)
    assert.deepEqual(waits.list(12_500).map(waitText), ['12 s for a', '10 s for b'])
    waits.update([B], 13_000, never)
    waits.update([A], 14_000, never)
    assert.deepEqual(waits.list(15_000).map(waitText), ['1 s for a'])
  })

  it('appear once if several steps have the same one, with the present problem of any', () => {
    const waits = new ClusterWaits()
    waits.update([A, { ...A, problem: 'no' }, A], 0, never)
    assert.deepEqual(waits.list(0).map(waitText), ['0 s for a (the last attempt failed: no)'])
    waits.update([A], 0, never)
    assert.deepEqual(waits.list(0).map(waitText), ['0 s for a'])
  })

  it('are reported once, after 30 s, and again if the report fails', () => {
    const waits = new ClusterWaits()
    const reported: ClusterWait[] = []
    waits.update([A], 0, never)
    waits.update([A], WAIT_EVENT_MS - 1, never)
    assert.throws(() => waits.update([A], WAIT_EVENT_MS, never))
    for (const nowMs of [31_000, 32_000, 100_000]) waits.update([A], nowMs, (wait) => reported.push(wait))
    assert.deepEqual(reported.map(waitText), ['31 s for a'])
  })
})
