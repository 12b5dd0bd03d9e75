import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import fc from '../../test/support/harness/properties.ts'
import { type PodSituation, planStart } from './start-plan.ts'

const RELEASE = { name: 'db', namespace: 'apps', domain: 'cluster.local' }
const FIRST: PodSituation = {
  ordinal: 0,
  home: 'empty',
  wantedHosts: 3,
  recordedHosts: undefined,
  hasRunningPeer: false,
}
const situations = fc.record<PodSituation>({
  ordinal: fc.nat(2),
  home: fc.constantFrom('empty', 'single', 'member'),
  wantedHosts: fc.constantFrom(1, 3),
  recordedHosts: fc.constantFrom(undefined, 1, 2, 3),
  hasRunningPeer: fc.boolean(),
})

describe('a pod', () => {
  it('founds a region only if it is the first one, and nothing tells of an earlier region', () => {
    assert.equal(planStart(RELEASE, FIRST).do, 'found')
    assert.equal(planStart(RELEASE, { ...FIRST, ordinal: 1 }).do, 'wait')
    const isFirst = (situation: PodSituation) => {
      if (planStart(RELEASE, situation).do === 'found') assert.deepEqual({ ...situation, wantedHosts: 3 }, FIRST)
    }
    fc.assert(fc.property(situations, isFirst), { numRuns: 2000 })
  })

  it('joins with an empty disk if the record or a running host tells of a region', () => {
    for (const sign of [{ recordedHosts: 1 }, { hasRunningPeer: true }])
      assert.equal(planStart(RELEASE, { ...FIRST, ...sign }).do, 'join')
  })

  it('stops with an empty disk if it was the only host', () => {
    const plan = planStart(RELEASE, { ...FIRST, wantedHosts: 1, recordedHosts: 1 })
    assert.match(plan.do === 'stop' ? plan.reason : '', /borealis region restore.*delete the ConfigMap db-region/)
  })

  it('runs the region of a single host beside no other host', () => {
    const single = { ...FIRST, home: 'single', recordedHosts: 1 } as const
    assert.equal(planStart(RELEASE, single).do, 'start')
    for (const sign of [{ ordinal: 1 }, { recordedHosts: 3 }, { hasRunningPeer: true }])
      assert.equal(planStart(RELEASE, { ...single, ...sign }).do, 'stop')
  })
})
