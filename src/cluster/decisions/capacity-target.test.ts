import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  clusterRecord,
  instanceRecord,
  observationOf,
  reportOf,
  seenInstance,
} from '../../../test/support/fakes/cluster-records.ts'
import { capacityTarget, changedTargets, needsResizing } from './capacity-target.ts'
import { readerToPromote } from './cluster-plan.ts'

const RANGE = { minAcu: 0.5, maxAcu: 16 }

const clusterWith = (serverless = RANGE) => clusterRecord({ settings: { ...clusterRecord().settings, serverless } })

const member = (name: string, promotionTier: number, instanceClass = 'db.serverless') =>
  instanceRecord(name, { settings: { ...instanceRecord(name).settings, promotionTier, instanceClass } })

const running = (name: string, acu: number, writerAcu = 0) =>
  seenInstance(reportOf(name, { capacity: { acu, target: { ...RANGE, writerAcu }, problem: null } }))

describe('a serverless reader', () => {
  const instances = [member('demo-1', 1), member('demo-2', 0), member('demo-3', 1), member('demo-4', 2)]

  it("is told its writer's capacity in tiers 0 and 1, until its report confirms that", () => {
    const reports = [running('demo-1', 6), running('demo-2', 1), running('demo-3', 6, 6), running('demo-4', 1)]
    const told = changedTargets(clusterWith(), instances, observationOf(reports).seen)
    assert.deepEqual(told, [['demo-2', { ...RANGE, writerAcu: 6 }]])
  })

  it('follows the memory of a provisioned writer, up to the maximum', () => {
    const following = (writerClass: string) =>
      capacityTarget(clusterWith(), member('demo-2', 1), [member('demo-1', 1, writerClass)])?.writerAcu
    assert.deepEqual(['db.t4g.micro', 'db.r6g.large', 'db.r6g.4xlarge'].map(following), [0.5, 8, 16])
  })

  it('is promoted before a smaller one of its tier', () => {
    const members = [member('demo-1', 2), member('demo-2', 2, 'db.t4g.medium'), member('demo-3', 2)]
    const promoted = (acu: number) => {
      const observation = observationOf([seenInstance(reportOf('demo-2')), running('demo-3', acu)])
      return readerToPromote({ cluster: clusterWith(), instances: members, ...observation })?.name
    }
    assert.deepEqual([promoted(1), promoted(4)], ['demo-2', 'demo-3'])
  })
})

describe('a new capacity range', () => {
  const instances = [member('demo-1', 1), member('demo-2', 1, 'db.r6g.large')]

  it('is sent to serverless instances that run', () => {
    const { seen } = observationOf([running('demo-1', 1), seenInstance(reportOf('demo-2'))])
    const range = { minAcu: 2, maxAcu: 4 }
    assert.deepEqual(changedTargets(clusterWith(range), instances, seen), [['demo-1', { ...range, writerAcu: 0 }]])
  })

  it('asks for their reboot, unless it only allows pauses', () => {
    const names = (range: typeof RANGE) =>
      needsResizing(clusterWith(), clusterWith(range), instances).map(({ name }) => name)
    assert.deepEqual([names({ ...RANGE, maxAcu: 8 }), names({ ...RANGE, minAcu: 0 })], [['demo-1'], []])
  })
})
