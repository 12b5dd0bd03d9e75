import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MemoryStore } from '../../../test/support/fakes/memory-store.ts'
import { probeStore } from './store-probe.ts'

const CLAIMS = ['owners/one/0000000001-a', 'owners/one/0000000002-b', 'owners/two/0000000001-c']

function claimedStore(): MemoryStore {
  const store = new MemoryStore()
  for (const key of CLAIMS) store.objects.set(key, new Uint8Array())
  return store
}

describe('the probe of a backup store', () => {
  it('finds its regions, and leaves nothing behind', async () => {
    const store = claimedStore()
    assert.deepEqual(await probeStore(store, 'id'), ['one', 'two'])
    assert.deepEqual([...store.objects.keys()], CLAIMS)
  })

  it('writes nothing into an empty one', async () => {
    const store = new MemoryStore()
    store.create = () => assert.fail('it has written')
    assert.deepEqual(await probeStore(store, 'id'), [])
  })

  it('fails if listing, writing, reading or deleting does', async () => {
    for (const failing of [1, 2, 3, 4]) {
      const store = claimedStore()
      let requests = 0
      store.fault = () => (++requests === failing ? 'before' : undefined)
      await assert.rejects(probeStore(store, 'id'), { code: 'Unavailable' })
    }
  })

  it('fails if other content is returned', async () => {
    const store = claimedStore()
    store.read = async () => Buffer.from('other')
    await assert.rejects(probeStore(store, 'id'), { code: 'Corrupt' })
  })
})
