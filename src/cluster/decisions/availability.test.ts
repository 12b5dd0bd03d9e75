import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  clusterRecord,
  clusterStateOf,
  instanceRecord,
  NAMES,
  observationOf,
  reportOf,
  seenInstance,
} from '../../../test/support/fakes/cluster-records.ts'
import type { ObservedInstance } from '../../host/interface/observed-instance.ts'
import { TIMEOUTS } from '../../instance/failure-detection/timeouts.ts'
import { describeInstance, instanceStatus } from '../resource-descriptions.ts'
import { topologyOf } from '../topology.ts'
import { isAvailable } from './availability.ts'
import { readerToPromote } from './cluster-plan.ts'

const { instanceSilentMs } = TIMEOUTS.dedicated

const NOW_MS = 1_000_000
const reader = instanceRecord('demo-2')
const seen = (change: Partial<ObservedInstance> = {}): ObservedInstance =>
  seenInstance(reportOf('demo-2', { lagMs: 5 }), { reportedAtMs: NOW_MS, ...change })
const silent = seen({ reportedAtMs: NOW_MS - instanceSilentMs - 1 })

describe('an instance is available', () => {
  const available = (...each: readonly ObservedInstance[]) => isAvailable(reader, observationOf(each, NOW_MS))

  it('when its desired run reports that it is', () => {
    assert.equal(available(seen()), true)
    assert.equal(available(seen({ run: 2 })), false)
    assert.equal(available(seen({ report: reportOf('demo-2', { state: 'starting' }) })), false)
  })
  it('only while it runs, and is not being deleted', () => {
    assert.equal(available(seen({ phase: 'gone' })), false)
    assert.equal(available(), false)
    assert.equal(isAvailable({ ...reader, stage: 'deleting' }, observationOf([seen()], NOW_MS)), false)
  })
  it('only while it reports', () => {
    assert.equal(available(seen({ reportedAtMs: NOW_MS - instanceSilentMs })), true)
    assert.equal(available(silent), false)
  })
  it('when only the control plane was frozen', () =>
    assert.equal(isAvailable(reader, { ...observationOf([silent], NOW_MS), watchingSinceMs: NOW_MS - 100 }), true))
})

describe('a silent instance is unavailable', () => {
  const cluster = clusterRecord()
  const observation = observationOf([silent], NOW_MS)

  it('for the plan', () =>
    assert.equal(readerToPromote(clusterStateOf({ cluster, instances: [reader] }, [silent], NOW_MS)), undefined))
  it('in the API, which shows neither its status nor its figures as current', () => {
    const options = { names: NAMES, certificateUntilMs: null }
    const { status, lagMs } = describeInstance(cluster, reader, observation, options)
    assert.deepEqual([status, lagMs], ['rebooting', null])
    assert.equal(instanceStatus(cluster, reader, observationOf([seen()], NOW_MS)), 'available')
  })
  it('in the topology that SQL shows', () =>
    assert.equal(topologyOf(cluster, [reader], observation, NAMES, 0)[0]?.state, 'rebooting'))
})
