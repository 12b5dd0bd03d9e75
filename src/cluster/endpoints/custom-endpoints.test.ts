import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { clusterRecord, instanceRecord } from '../../../test/support/fakes/cluster-records.ts'
import { ControlStore } from '../../records/clusters/control-store.ts'
import { createCustomEndpoint, modifyCustomEndpoint, moveBalancer, renameMember } from './custom-endpoints.ts'

function storeWithEndpoint(): ControlStore {
  const store = ControlStore.open(':memory:')
  store.putCluster(clusterRecord())
  store.putCluster(clusterRecord({ name: 'other', readerAddress: '127.20.9.7' }))
  for (const name of ['demo-1', 'demo-2', 'demo-3']) store.putInstance(instanceRecord(name))
  store.putInstance(instanceRecord('other-1', { cluster: 'other', address: '127.20.0.9' }))
  const members = { staticMembers: ['demo-1'], excludedMembers: ['demo-2'] }
  createCustomEndpoint(store, { name: 'reports', cluster: 'demo', type: 'ANY', ...members }, '127.20.9.8')
  return store
}

describe('the members of a custom endpoint', () => {
  for (const list of ['staticMembers', 'excludedMembers'] as const) {
    it(`${list} contains the new name of a renamed instance`, () => {
      const store = storeWithEndpoint()
      const [from = ''] = store.endpoint('reports')?.[list] ?? []
      renameMember(store, 'demo', from, 'renamed')
      assert.deepEqual(store.endpoint('reports')?.[list], ['renamed'])
      store.close()
    })

    it(`${list} accepts only instances of the cluster`, () => {
      const store = storeWithEndpoint()
      const before = store.endpoint('reports')
      for (const name of ['other-1', 'none'])
        assert.throws(() => modifyCustomEndpoint(store, 'reports', { [list]: ['demo-3', name] }), {
          code: 'InstanceNotFound',
        })
      assert.deepEqual(store.endpoint('reports'), before)
      assert.deepEqual(modifyCustomEndpoint(store, 'reports', { [list]: ['demo-3'] })[list], ['demo-3'])
      store.close()
    })
  }
})

describe('a load balancer whose address another program uses', () => {
  it('gets another address, and all other endpoints keep theirs', () => {
    const store = ControlStore.open(':memory:')
    const { readerAddress } = store.putCluster(clusterRecord())
    const spec = { name: 'reports', cluster: 'demo', type: 'ANY', staticMembers: [], excludedMembers: [] } as const
    createCustomEndpoint(store, spec, '127.20.9.8')
    const addresses = () => [store.cluster('demo')?.readerAddress, store.endpoint('reports')?.address]
    assert.equal(moveBalancer(store, '127.20.1.1', '127.20.1.2'), undefined)
    assert.deepEqual(addresses(), [readerAddress, '127.20.9.8'])
    assert.equal(moveBalancer(store, readerAddress, '127.20.1.2'), 'demo')
    assert.equal(moveBalancer(store, '127.20.9.8', '127.20.1.3'), 'demo')
    assert.deepEqual(addresses(), ['127.20.1.2', '127.20.1.3'])
    store.close()
  })
})
