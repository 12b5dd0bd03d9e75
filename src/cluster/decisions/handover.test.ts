import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  clusterRecord,
  clusterStateOf,
  instanceRecord,
  observationOf,
  plannedSteps,
  reportOf,
  seenInstance,
} from '../../../test/support/fakes/cluster-records.ts'
import type { ObservedInstance } from '../../host/interface/observed-instance.ts'
import { TIMEOUTS } from '../../instance/failure-detection/timeouts.ts'
import type { InstanceReport } from '../../instance/messages/instance-report.ts'
import { canHandOver } from './cluster-plan.ts'
import { stateAfter } from './decision.ts'

const { instanceSilentMs } = TIMEOUTS.dedicated

const NOW_MS = 1_000_000
const START = { do: 'start', instance: 'demo-2' }

const writer = (report: Partial<InstanceReport> = {}, seen: Partial<ObservedInstance> = {}): ObservedInstance =>
  seenInstance(reportOf('demo-1', { role: 'writer', ...report }), { reportedAtMs: NOW_MS, ...seen })

/** Returns the steps after the decision to fail over to the second instance, whose process as a reader has ended unless it is `running`. */
function steps(oldWriter: ObservedInstance, inOrder: boolean, running?: Partial<InstanceReport>) {
  const before = { cluster: clusterRecord(), instances: [instanceRecord('demo-1'), instanceRecord('demo-2')] }
  const desired = stateAfter(before, { kind: 'failover', to: 'demo-2', why: 'it was requested', inOrder }, 0)
  const reader = seenInstance(reportOf('demo-2', running), {
    phase: running ? 'running' : 'gone',
    reportedAtMs: NOW_MS,
  })
  return plannedSteps(clusterStateOf(desired, [oldWriter, reader], NOW_MS))
}

describe('the next writer', () => {
  const gone = writer({}, { phase: 'gone' })

  it('is killed first, unless it can be promoted in place', () => {
    assert.deepEqual(steps(gone, false, {}), [{ do: 'end', instance: 'demo-2', how: 'kill' }])
    assert.deepEqual(steps(gone, false, { promotion: 'possible' }), [START])
  })

  it('is not promoted while the old one hands over', () => {
    const end = { do: 'end', instance: 'demo-1', how: 'hand-over' }
    assert.deepEqual(steps(writer({ state: 'stopping' }), true, { promotion: 'possible' }), [end])
  })
})

describe('a writer that hands over', () => {
  it('stops cleanly, and the new writer starts after that', () => {
    const end = { do: 'end', instance: 'demo-1', how: 'hand-over' }
    assert.deepEqual(steps(writer({ state: 'stopping' }), true), [end])
    assert.deepEqual(steps(writer({}, { phase: 'gone' }), true), [START])
  })

  it('does not delay the new writer once it no longer reports', () => {
    const silentFor = (ms: number) => steps(writer({}, { reportedAtMs: NOW_MS - ms }), true)
    assert.equal(silentFor(instanceSilentMs).length, 1)
    assert.deepEqual(silentFor(instanceSilentMs + 1)[1], START)
  })

  it('is killed without delaying the new writer when it could not stop cleanly', () =>
    assert.deepEqual(steps(writer(), false), [{ do: 'end', instance: 'demo-1', how: 'kill' }, START]))

  it('must answer, and reach its storage', () => {
    const can = (seen: ObservedInstance | undefined) => canHandOver(seen, observationOf([], NOW_MS))
    assert.equal(can(writer()), true)
    for (const report of [
      { storage: 'waiting' },
      { state: 'starting' },
      { answeredMsAgo: instanceSilentMs + 1 },
    ] as const)
      assert.equal(can(writer(report)), false)
    assert.equal(can(writer({}, { phase: 'gone' })), false)
    assert.equal(can(writer({}, { reportedAtMs: NOW_MS - instanceSilentMs - 1 })), false)
    assert.equal(can(undefined), false)
  })
})
