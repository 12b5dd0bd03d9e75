import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { ReadRequest } from '../../protocol/message.ts'
import { DeferredReads } from './deferred-reads.ts'

/** Reads one block after another from a disk with a fixed latency. @returns the means of the last 500 */
function readFrom(deferred: DeferredReads, diskMs: number): { latencyMs: number; retries: number } {
  const sum = { latencyMs: 0, retries: 0 }
  for (let i = 0; i < 1000; i++) {
    let [nowMs, retries] = [0, 0]
    for (; nowMs < diskMs; retries++) {
      deferred.add({ connection: 1, read: {} as ReadRequest, receivedAtMs: 0, offset: 0 }, nowMs)
      assert.deepEqual(deferred.takeDue(nowMs), [])
      nowMs = deferred.retryAtMs
      assert.equal(deferred.takeDue(nowMs).length, 1)
      deferred.noteRetry(nowMs >= diskMs)
    }
    if (i < 500) continue
    sum.latencyMs += nowMs / 500
    sum.retries += retries / 500
  }
  return sum
}

describe('deferred reads', () => {
  it('are retried about once, soon after the disk has ended, whatever its latency was before', () => {
    const deferred = new DeferredReads()
    for (const diskMs of [1, 0.1, 8]) {
      const { latencyMs, retries } = readFrom(deferred, diskMs)
      assert(latencyMs < 1.5 * diskMs && retries < 1.5, `${diskMs} ms: ${latencyMs} ms, ${retries} retries`)
    }
  })

  it('are limited in time and number', () => {
    const deferred = new DeferredReads()
    assert.deepEqual([deferred.mayDefer(0, 499), deferred.mayDefer(0, 500)], [true, false])
    for (let i = 0; i < 1024; i++)
      deferred.add({ connection: 1, read: {} as ReadRequest, receivedAtMs: 0, offset: i }, 0)
    assert.equal(deferred.mayDefer(0, 0), false)
  })
})
