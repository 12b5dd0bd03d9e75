import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Random } from '../../../sim/random.ts'
import {
  clusterRecord,
  clusterStateOf,
  instanceRecord,
  reportOf,
  seenInstance,
} from '../../../test/support/fakes/cluster-records.ts'
import fc from '../../../test/support/harness/properties.ts'
import { GroupModel } from '../../../test/support/models/group-model.ts'
import type { GroupReport } from '../../engine/interface/writer-group.ts'
import { TIMEOUTS } from '../../instance/failure-detection/timeouts.ts'
import { readGroupReport } from '../../instance/messages/group-messages.ts'
import type { VolumeId } from '../../protocol/lsn.ts'
import { NEW_GROUP } from '../../records/clusters/writer-group.ts'
import { FAILED_JOINS_MAX } from './group-plan.ts'
import { planMultiMaster } from './multi-master-plan.ts'

const { instanceSilentMs } = TIMEOUTS.dedicated

describe('the plan of a multi-master cluster, with late orders and reports, kills, silence, purges and deletions', () => {
  it('founds one group at a time, with all acknowledged commits, gives turns to a sole writer, and brings all members back', () => {
    const covered = new Set<string>()
    const runs = (seed: number): void => {
      const model = new GroupModel(new Random(seed))
      for (let tick = 0; tick < 400; tick++) model.tick(true)
      for (let tick = 0; tick < 300; tick++) model.tick(false)
      model.checkRecovered()
      for (const each of model.covered) covered.add(each)
    }
    fc.assert(fc.property(fc.noShrink(fc.noBias(fc.nat())), runs), { numRuns: 40 })
    for (const expected of [
      'dissolved',
      'merged',
      'schema changed',
      'data-discarded',
      'member-left',
      'volume-disposed',
    ])
      assert(covered.has(expected), `no run has had: ${expected}`)
  })
})

describe('the decision about two members', () => {
  const version = 5
  const standsBy = (server: string, at = version) => ({
    command: { server, version: at, order: { do: 'stand-by' as const } },
  })

  /** @param reports of the servers `a` and `b`, which are outside of a group by default */
  function decisionFor(founder: string | null, reports: readonly Partial<GroupReport>[], isSecondSilent = false) {
    const instances = ['demo-1', 'demo-2'].map((name) => instanceRecord(name))
    const members = instances.map(({ resourceId: id }, i) => ({
      id,
      slot: i + 1,
      data: { is: 'joined' as const, volume: (i + 1) as VolumeId },
    }))
    const cluster = clusterRecord({ engine: 'aurora-mysql', group: { ...NEW_GROUP, version, founder, members } })
    const nowMs = instanceSilentMs + 1
    const seen = instances.map(({ name }, i) => {
      const group = readGroupReport({ server: 'ab'[i], state: 'outside', ...reports[i] })
      return seenInstance(reportOf(name, { group }), { reportedAtMs: i === 1 && isSecondSilent ? 0 : nowMs })
    })
    const step = planMultiMaster(clusterStateOf({ cluster, instances }, seen, nowMs)).find(
      (each) => each.do === 'decide',
    )
    return step?.decision.kind === 'group' ? step.decision.is : step?.decision.kind
  }

  it('chooses no founder while one could still obey an earlier order to join', () => {
    assert.equal(decisionFor(null, [standsBy('a'), standsBy('b')]), 'founder-chosen')
    assert.equal(decisionFor(null, [standsBy('a'), standsBy('b', version - 1)]), undefined)
  })

  it('does not take a silent one for a lost one', () => {
    assert.equal(decisionFor('ended', [{}, {}]), 'dissolved')
    assert.equal(decisionFor('ended', [{}, {}], true), undefined)
  })

  it('replaces the volume of one that cannot join, but not while only that has some commits', () => {
    const online = { state: 'online', view: [{ server: 'a', isReachable: true }], position: 'g:1-5' } as const
    const failing = { failedJoins: FAILED_JOINS_MAX }
    assert.equal(decisionFor('a', [online, { ...failing, position: 'g:1-4' }]), 'data-discarded')
    assert.equal(decisionFor('a', [online, { ...failing, position: 'g:1-4:6' }]), undefined)
  })
})
