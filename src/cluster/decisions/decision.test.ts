import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { clusterRecord, instanceRecord } from '../../../test/support/fakes/cluster-records.ts'
import { nextRun, stateAfter } from './decision.ts'

const NOW_MS = 5000
const desired = {
  cluster: clusterRecord(),
  instances: [instanceRecord('demo-1', { run: 4 }), instanceRecord('demo-2'), instanceRecord('demo-3')],
}
const runs = ({ instances }: typeof desired): number[] => instances.map(({ run }) => run)

describe('a decision', () => {
  it('to fail over changes the writer, the term, and the runs of both instances whose roles change', () => {
    const now = stateAfter(desired, { kind: 'failover', to: 'demo-2', why: 'it ended' }, NOW_MS)
    assert.deepEqual([now.cluster.writer, now.cluster.term], ['demo-2', 2])
    assert.deepEqual(now.cluster.failover, { from: 'demo-1', to: 'demo-2', why: 'it ended', sinceMs: NOW_MS })
    assert.deepEqual(
      now.instances.map(({ run }) => run),
      [5, 2, 1],
    )
    assert.deepEqual(now.instances.map(({ reason, ending }) => [reason, ending]).slice(0, 2), [
      ['failover', 'kill'],
      ['failover', 'kill'],
    ])
  })

  it('to fail over during a failover keeps the original writer and start time', () => {
    const first = stateAfter(desired, { kind: 'failover', to: 'demo-2', why: 'it ended' }, NOW_MS)
    const { cluster, instances } = stateAfter(first, { kind: 'failover', to: 'demo-3', why: 'it hangs' }, NOW_MS + 1)
    assert.deepEqual([cluster.writer, cluster.term], ['demo-3', 3])
    assert.deepEqual(cluster.failover, { from: 'demo-1', to: 'demo-3', why: 'it hangs', sinceMs: NOW_MS })
    assert.deepEqual(
      instances.map(({ run }) => run),
      [5, 3, 2],
    )
  })

  it('that a failover has completed changes no runs', () => {
    const now = stateAfter(
      stateAfter(desired, { kind: 'failover', to: 'demo-2', why: '' }, 0),
      { kind: 'failover-completed' },
      1,
    )
    assert.equal(now.cluster.failover, null)
    assert.deepEqual([now.cluster.writer, now.cluster.term], ['demo-2', 2])
  })

  it('to restart changes the run of one instance', () => {
    const restart = { kind: 'restart', instance: 'demo-2', reason: 'failed', why: '', ending: 'kill' } as const
    assert.deepEqual(runs(stateAfter(desired, restart, 0) as typeof desired), [4, 2, 1])
  })

  it('that the writer is available means that the cluster has data', () => {
    const before = {
      cluster: clusterRecord({ hasData: false }),
      instances: ['demo-1', 'demo-2'].map((name) => instanceRecord(name, { wasAvailable: false })),
    }
    const reader = stateAfter(before, { kind: 'first-available', instance: 'demo-2' }, 0)
    assert.deepEqual(
      [reader.cluster.hasData, reader.instances.map((each) => each.wasAvailable)],
      [false, [false, true]],
    )
    const writer = stateAfter(before, { kind: 'first-available', instance: 'demo-1' }, 0)
    assert.deepEqual([writer.cluster.hasData, writer.instances.map((each) => each.wasAvailable)], [true, [true, false]])
  })

  it('that an instance was removed deletes its record; without a writer the term stays', () => {
    const fewer = stateAfter(desired, { kind: 'removed', instance: 'demo-2' }, 0)
    assert.deepEqual(
      fewer.instances.map(({ name }) => name),
      ['demo-1', 'demo-3'],
    )
    const { cluster } = stateAfter(desired, { kind: 'no-writer' }, 0)
    assert.deepEqual([cluster.writer, cluster.term, cluster.failover], [null, 1, null])
  })

  it('does not modify the old state', () => {
    const before = structuredClone(desired)
    stateAfter(desired, { kind: 'failover', to: 'demo-3', why: '' }, 0)
    nextRun(desired.instances[0] as (typeof desired.instances)[0], 'rebooted', 'stop')
    assert.deepEqual(desired, before)
  })
})
