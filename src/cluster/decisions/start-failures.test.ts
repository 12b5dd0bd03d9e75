import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  clusterRecord,
  clusterStateOf,
  instanceRecord,
  NAMES,
  observationOf,
  plannedSteps,
  reportOf,
  seenInstance,
} from '../../../test/support/fakes/cluster-records.ts'
import type { RefusedParameter } from '../../engine/interface/parameter-definition.ts'
import type { ObservedInstance } from '../../host/interface/observed-instance.ts'
import { TIMEOUTS } from '../../instance/failure-detection/timeouts.ts'
import type { InstanceReport } from '../../instance/messages/instance-report.ts'
import type { InstanceRecord } from '../../records/clusters/cluster-records.ts'
import { eventText } from '../../records/events/event-catalog.ts'
import { eventsOfDecision } from '../events/decision-events.ts'
import { describeInstance, instanceStatus } from '../resource-descriptions.ts'
import { restartPauseMs } from './cluster-plan.ts'
import type { ClusterState, DesiredState } from './cluster-state.ts'
import { stateAfter } from './decision.ts'
import { isStuck } from './start-failures.ts'

const cluster = clusterRecord()
const BAD: RefusedParameter = { name: 'shared_buffers', value: '999', reason: 'it takes too much' }

const stateOf = (instance: InstanceRecord, seen: ObservedInstance, nowMs = 0): ClusterState =>
  clusterStateOf({ cluster, instances: [instance] }, [seen], nowMs, { failures: new Map([[instance.name, 1]]) })

/** @returns for each failing run, the status while it starts and after it has ended */
function failingRuns(first: InstanceRecord, runs: number): string[] {
  let instance = first
  return Array.from({ length: runs }, () => {
    const { name, run } = instance
    const report = reportOf(name, { role: 'writer', run, state: 'starting' })
    const starting = seenInstance(report)
    const ended = seenInstance(report, { phase: 'gone', reason: 'it does not start' })
    const statuses = [starting, ended].map((seen) => instanceStatus(cluster, instance, observationOf([seen])))
    const [step] = plannedSteps(stateOf(instance, ended, 1e9))
    assert(step?.do === 'decide' && step.decision.kind === 'restart')
    instance = stateAfter({ cluster, instances: [instance] }, step.decision, 0).instances[0] as InstanceRecord
    return statuses.join(' ')
  })
}

describe('an instance that does not start', () => {
  it('is `failed` after some attempts, also during the next ones', () => {
    const created = instanceRecord('demo-1', { wasAvailable: false, availableRun: 0 })
    assert.deepEqual(failingRuns(created, 6), [
      ...Array(3).fill('creating creating'),
      ...Array(3).fill('failed failed'),
    ])
  })

  it('is `incompatible-parameters` when its engine has refused parameters', () => {
    const bad = instanceRecord('demo-1', { run: 9, availableRun: 1, reason: 'failed', refusedParameters: [BAD] })
    assert.deepEqual(failingRuns(bad, 2), Array(2).fill('incompatible-parameters incompatible-parameters'))
  })

  it('is restarted after growing pauses of up to 30 s', () => {
    assert.deepEqual(
      [restartPauseMs(1, 1), restartPauseMs(50, 5), restartPauseMs(50, 9), restartPauseMs(1, 100)],
      [100, 10_000, 25_600, 30_000],
    )
  })

  it('is `rebooting` after a reboot was requested, and `available` when a run succeeds', () => {
    const failed = instanceRecord('demo-1', { run: 9, availableRun: 1, reason: 'failed', failure: 'it ended' })
    assert.equal(instanceStatus(cluster, { ...failed, reason: 'rebooted' }, observationOf([])), 'rebooting')
    const seen = observationOf([seenInstance(reportOf('demo-1', { role: 'writer', run: 9 }))])
    assert.equal(instanceStatus(cluster, failed, seen), 'available')
    const decision = { kind: 'available-again', instance: 'demo-1' } as const
    assert.equal(stateAfter({ cluster, instances: [failed] }, decision, 0).instances[0]?.failure, undefined)
  })

  it('shows the reason', () => {
    const failed = instanceRecord('demo-1', { run: 9, availableRun: 1, reason: 'failed', failure: 'the disk is gone' })
    const options = { names: NAMES, certificateUntilMs: null }
    assert.deepEqual(describeInstance(cluster, failed, observationOf([]), options).problems, [
      { type: 'start', message: 'The engine does not start: the disk is gone.' },
    ])
  })
})

describe('an instance whose start is slow', () => {
  const created = instanceRecord('demo-1', { wasAvailable: false, availableRun: 0 })
  const starting = ({ run }: InstanceRecord, more: Partial<InstanceReport> = {}) =>
    reportOf('demo-1', { role: 'writer', run, state: 'starting', ...more })

  /** @returns the instance in its next run */
  function restarted(instance: InstanceRecord, seen: ObservedInstance): InstanceRecord {
    const [step] = plannedSteps(stateOf(instance, seen, 1e9))
    assert(step?.do === 'decide' && step.decision.kind === 'restart')
    const [next] = stateAfter({ cluster, instances: [instance] }, step.decision, 0).instances as [InstanceRecord]
    assert.deepEqual(
      eventsOfDecision(step.decision, cluster, [instance]).map(({ kind }) => kind),
      ['instanceRecovering'],
    )
    return next
  }

  it('gets more time than one that runs, and twice as much after each interruption', () => {
    const { startHungMs } = TIMEOUTS.dedicated
    let instance = created
    for (const limitMs of [startHungMs, 2 * startHungMs, 4 * startHungMs]) {
      const seen = seenInstance(starting(instance))
      assert.deepEqual(plannedSteps(stateOf(instance, seen, limitMs)), [])
      assert.equal(plannedSteps(stateOf(instance, seen, limitMs + 1))[0]?.do, 'decide')
      instance = restarted(instance, seen)
    }
  })

  const ENDS: Record<string, (instance: InstanceRecord) => ObservedInstance> = {
    'does not report': (instance) => seenInstance(starting(instance)),
    'loses its lease': (instance) =>
      seenInstance(starting(instance, { state: 'failed', isTransient: true }), { phase: 'gone', reason: 'no quorum' }),
    'is killed by the kernel': (instance) =>
      seenInstance(starting(instance), { phase: 'gone', reason: 'it was ended by SIGKILL' }),
    'is fenced': (instance) => seenInstance(starting(instance, { state: 'fenced' }), { phase: 'gone' }),
  }
  for (const [what, end] of Object.entries(ENDS)) {
    it(`never becomes \`failed\` because it ${what}, but after errors`, () => {
      let instance = created
      for (let runs = 0; runs < 10; runs++) instance = restarted(instance, end(instance))
      assert.deepEqual(failingRuns(instance, 4), [...Array(3).fill('creating creating'), 'failed failed'])
    })
  }

  it('is stuck for commands after many interruptions, until the user reboots it', () => {
    let instance = created
    for (let runs = 0; runs < 5; runs++) instance = restarted(instance, seenInstance(starting(instance)))
    assert.deepEqual([isStuck(instance), isStuck({ ...instance, reason: 'rebooted' })], [true, false])
  })

  it('does not count failovers and moves as failed starts', () => {
    let state: DesiredState = { cluster, instances: [created] }
    const moved = { kind: 'moved', instance: 'demo-1', machine: 'host-1', address: '', why: '', isLost: true } as const
    for (const decision of [moved, { kind: 'failover', to: 'demo-1', why: '' } as const, moved, moved])
      state = stateAfter(state, decision, 0)
    assert.deepEqual(failingRuns(state.instances[0]!, 4), [...Array(3).fill('creating creating'), 'failed failed'])
  })
})

describe('an instance whose engine has refused parameters', () => {
  const running = instanceRecord('demo-1')
  const seenWith = (refusedParameters: readonly RefusedParameter[] | null) =>
    seenInstance(reportOf('demo-1', { role: 'writer', refusedParameters }))

  it('is available, and shows the parameters with the reason', () => {
    const [step] = plannedSteps(stateOf(running, seenWith([BAD])))
    assert(step?.do === 'decide' && step.decision.kind === 'parameters-refused')
    const [now] = stateAfter({ cluster, instances: [running] }, step.decision, 0).instances
    assert(now !== undefined)
    assert.deepEqual(plannedSteps(stateOf(now, seenWith([BAD]))), [], 'the decision is made once')
    const options = { names: NAMES, certificateUntilMs: null, refusedIn: ['instance'] } as const
    const view = describeInstance(cluster, now, observationOf([seenWith([BAD])]), options)
    assert.equal(view.status, 'available')
    assert.deepEqual([view.parameterStatus, view.clusterParameterStatus], ['failed-to-apply', 'in-sync'])
    assert.match(view.problems[0]?.message ?? '', /shared_buffers = 999 \(it takes too much\)/)
    const [event] = eventsOfDecision(step.decision, cluster, [running])
    assert(event !== undefined)
    assert.match(
      eventText(event.kind, event.details ?? {}),
      /not applied.*: shared_buffers = 999 \(it takes too much\)\.$/,
    )
  })

  it('keeps them until it reports that its engine accepts all', () => {
    const before = { ...running, refusedParameters: [BAD] }
    assert.deepEqual(plannedSteps(stateOf(before, seenWith(null))), [])
    const [step] = plannedSteps(stateOf(before, seenWith([])))
    assert(step?.do === 'decide' && step.decision.kind === 'parameters-refused')
    const after = stateAfter({ cluster, instances: [before] }, step.decision, 0).instances[0]
    assert.deepEqual(
      [after && 'refusedParameters' in after, eventsOfDecision(step.decision, cluster, [before])],
      [false, []],
    )
  })
})
