import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type PodSituation, planStart } from './start-plan.ts'

const RELEASE = { name: 'db', namespace: 'apps', domain: 'cluster.local' }
const FIRST: PodSituation = {
  ordinal: 0,
  disk: { has: 'nothing' },
  wantedHosts: 3,
  record: undefined,
  peers: ['empty', 'empty'],
}
const ONE = { authority: '', hosts: ['host-1'], pods: ['db-0'], joined: 1 }
const THREE = { authority: 'ca', hosts: ['host-1', 'host-3', 'host-4'], pods: ['db-0', 'db-2', 'db-1'], joined: 4 }

const actionOf = (change: Partial<PodSituation>) => planStart(RELEASE, { ...FIRST, ...change }).do

describe('a pod', () => {
  it('founds a region only if it is the first one, and all others have shown empty disks', () => {
    assert.deepEqual([{}, { wantedHosts: 1, peers: [] }].map(actionOf), ['found', 'found'])
    assert.deepEqual([actionOf({ ordinal: 1 }), actionOf({ peers: ['empty'] })], ['wait', 'wait'])
  })

  it('joins with an empty disk if the record or a running host tells of a region', () => {
    assert.deepEqual([actionOf({ record: ONE }), actionOf({ peers: ['running', 'empty'] })], ['join', 'join'])
  })

  it('stops with an empty disk if it was the only host', () => {
    const plan = planStart(RELEASE, { ...FIRST, wantedHosts: 1, record: ONE })
    assert.match(plan.do === 'stop' ? plan.reason : '', /borealis region restore.*delete the ConfigMap db-region/)
  })

  it('runs the region of a single host beside no other host', () => {
    const single = { disk: { has: 'single host' }, record: ONE } as const
    assert.deepEqual([actionOf(single), actionOf({ disk: { has: 'restored' }, record: THREE })], ['start', 'start'])
    for (const sign of [{ ordinal: 1 }, { record: THREE }, { peers: ['running'] }] as const)
      assert.equal(actionOf({ ...single, ...sign }), 'stop')
  })

  it('starts no host that a restore or a recovery has left behind', () => {
    const member = (host: string, authority: string, record: PodSituation['record'], ordinal = 1) =>
      actionOf({ ordinal, record, disk: { has: 'member', host, authority } })
    const current = [member('host-4', 'ca', THREE), member('host-5', 'ca', THREE), member('host-1', 'ca', ONE, 0)]
    assert.deepEqual([...current, member('host-2', 'ca', undefined)], ['start', 'start', 'start', 'start'])
    const former = [member('host-2', 'ca', THREE), member('host-3', 'earlier', THREE), member('host-2', 'earlier', ONE)]
    assert.deepEqual(former, ['stop', 'stop', 'stop'])
  })
})
