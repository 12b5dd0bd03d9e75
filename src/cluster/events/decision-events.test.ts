import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { clusterRecord, instanceRecord } from '../../../test/support/fakes/cluster-records.ts'
import type { InstanceRecord } from '../../records/clusters/cluster-records.ts'
import type { Decision } from '../decisions/decision.ts'
import { eventsOfDecision } from './decision-events.ts'

const instance = (change: Partial<InstanceRecord> = {}) => instanceRecord('demo-1', change)
const kinds = (decision: Decision, each: InstanceRecord, cluster = clusterRecord()) =>
  eventsOfDecision(decision, cluster, [each, instanceRecord('demo-2')]).map(({ kind }) => kind)

describe('the events of a decision', () => {
  const restarted: Decision = { kind: 'available-again', instance: 'demo-1' }
  for (const [reason, kind] of [
    ['rebooted', 'instanceRestarted'],
    ['started', 'instanceStarted'],
    ['failed', 'instanceRecovered'],
  ] as const)
    it(`an instance that was ${reason} and is available again: ${kind}`, () =>
      assert.deepEqual(kinds(restarted, instance({ reason })), [kind]))

  it('a new instance class, once the instance runs with it', () =>
    assert.deepEqual(kinds(restarted, instance({ reason: 'modified', hasNewClass: true })), [
      'instanceRestarted',
      'instanceClassChanged',
    ]))

  it('an instance that fails repeatedly: reported once', () => {
    const again: Decision = {
      kind: 'restart',
      instance: 'demo-1',
      reason: 'failed',
      why: 'it ended',
      ending: 'kill',
      isError: true,
    }
    const after = (failures: number) => kinds(again, instance({ run: 10 + failures, availableRun: 10 }))
    assert.deepEqual([3, 4, 5].map(after), [
      ['instanceRecovering'],
      ['instanceFailed', 'instanceRecovering'],
      ['instanceRecovering'],
    ])
  })

  it('a failover back to the previous writer', () => {
    const failover = { from: 'demo-1', to: 'demo-1', sinceMs: 0, why: '' }
    const decision: Decision = { kind: 'failover', to: 'demo-1', why: '' }
    assert.deepEqual(kinds(decision, instance(), clusterRecord({ failover })), ['failoverBack'])
  })
})
