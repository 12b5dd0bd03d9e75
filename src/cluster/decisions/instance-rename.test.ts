import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  clusterRecord,
  clusterStateOf,
  instanceRecord,
  PORT,
  plannedSteps,
  reportOf,
  seenInstance,
} from '../../../test/support/fakes/cluster-records.ts'
import type { ObservedInstance } from '../../host/interface/observed-instance.ts'
import type { InstanceRecord } from '../../records/clusters/cluster-records.ts'
import { decisionAfterRemoval, stateAfter } from './decision.ts'

const NOW_MS = 1_000_000
const renamed: InstanceRecord = { ...instanceRecord('demo-1'), run: 2, renamingTo: 'primary' }
const other = instanceRecord('demo-2')
const writerSeen = seenInstance(reportOf('demo-1', { role: 'writer' }), { reportedAtMs: NOW_MS })
const primary = { host: renamed.address, port: PORT }
const readerSeen = seenInstance(reportOf('demo-2', { primary }), { reportedAtMs: NOW_MS })

const desired = { cluster: clusterRecord(), instances: [renamed, other] }
const plan = (...seen: readonly ObservedInstance[]) => plannedSteps(clusterStateOf(desired, seen, NOW_MS))

describe('an instance that gets a new name', () => {
  it('is stopped first, without a failover', () =>
    assert.deepEqual(plan(writerSeen, readerSeen), [{ do: 'end', instance: 'demo-1', how: 'stop' }]))

  it('is removed from its host under the old name, and not started under it again', () => {
    assert.deepEqual(plan({ ...writerSeen, phase: 'gone' }, readerSeen), [{ do: 'remove', instance: 'demo-1' }])
    assert.deepEqual(decisionAfterRemoval(renamed), { kind: 'renamed', instance: 'demo-1', to: 'primary' })
    assert.deepEqual(decisionAfterRemoval({ ...renamed, stage: 'deleting' }), { kind: 'removed', instance: 'demo-1' })
  })

  it('keeps its record and its role, and is started under the new name', () => {
    const failover = { from: 'demo-2', to: 'demo-1', sinceMs: 0, why: '' }
    const before = { ...desired, cluster: clusterRecord({ failover }) }
    const after = stateAfter(before, { kind: 'renamed', instance: 'demo-1', to: 'primary' }, NOW_MS)
    assert.deepEqual([after.cluster.writer, after.cluster.failover], ['primary', { ...failover, to: 'primary' }])
    assert.equal(after.cluster.term, before.cluster.term + 1)
    const { renamingTo: _, ...rest } = renamed
    assert.deepEqual(after.instances, [{ ...rest, name: 'primary', run: 3, reason: 'rebooted', ending: 'stop' }, other])
    assert.deepEqual(plannedSteps(clusterStateOf(after, [readerSeen], NOW_MS)), [{ do: 'start', instance: 'primary' }])
  })
})
