import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MemoryStore } from '../../../test/support/fakes/memory-store.ts'
import { newRecoveryKey } from './recovery-key.ts'
import { listSnapshotKeys, Repository } from './repository.ts'
import { RepositoryOwner } from './repository-owner.ts'

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString()

describe('the objects of a region', () => {
  const key = newRecoveryKey()

  it('are stored once for each content, and reveal nothing', async () => {
    const store = new MemoryStore()
    const repository = new Repository(store, 'one', key)
    const secret = Buffer.from('a secret '.repeat(100))
    const ids = [await repository.writeContent(secret, new Set()), await repository.writeContent(secret, new Set())]
    assert.equal(ids[0], ids[1])
    assert.equal(store.objects.size, 1)
    for (const stored of store.objects.values()) assert.ok(!text(stored).includes('secret'))
    assert.equal(text(await repository.readContent(ids[0] ?? '')), `${secret}`)
  })

  it('are refused when they are damaged, exchanged, or encrypted with another key', async () => {
    const store = new MemoryStore()
    const repository = new Repository(store, 'one', key)
    const [a, b] = [
      await repository.writeContent(Buffer.from('a'), new Set()),
      await repository.writeContent(Buffer.from('b'), new Set()),
    ]
    await repository.writeManifest('m', { a: 1 })
    assert.deepEqual(await repository.readManifest('m'), { a: 1 })
    await assert.rejects(new Repository(store, 'one', newRecoveryKey()).readManifest('m'), { code: 'Corrupt' })
    const sealed = store.objects.get(`data/one/${a}`) ?? assert.fail()
    store.objects.set(`data/one/${b}`, sealed)
    await assert.rejects(repository.readContent(b), { code: 'Corrupt' })
    for (const damaged of [sealed.subarray(0, 20), sealed.with(30, (sealed[30] ?? 0) ^ 1), new Uint8Array()]) {
      store.objects.set(`data/one/${a}`, damaged)
      await assert.rejects(repository.readContent(a), { code: 'Corrupt' })
    }
  })

  it('are listed for all regions without a key', async () => {
    const store = new MemoryStore()
    await new Repository(store, 'one', key).writeManifest('a', {})
    await new Repository(store, 'two', newRecoveryKey()).writeManifest('b', {})
    assert.deepEqual(await listSnapshotKeys(store), [
      { region: 'one', id: 'a' },
      { region: 'two', id: 'b' },
    ])
  })

  it('need a recovery key without typing errors', () => {
    for (const wrong of ['', 'abc', key.slice(1), `${key}x`, key.replace(/.$/, (last) => (last === 'A' ? 'B' : 'A'))])
      assert.throws(() => new Repository(new MemoryStore(), 'one', wrong), { code: 'WrongKey' })
  })
})

describe('the owner of a region’s part of a store', () => {
  let tokens = 0
  /** A home, which can be copied. */
  class OwnerHome {
    readonly known: string[]
    constructor(known: readonly string[] = []) {
      this.known = [...known]
    }
    #hasClaimed = false
    async claim(store: MemoryStore): Promise<RepositoryOwner> {
      const owner = await RepositoryOwner.claim(store, 'one', {
        knownTokens: this.known,
        hasClaimed: this.#hasClaimed,
        newToken: () => `token${++tokens}`,
        remember: (token) => this.known.push(token),
      })
      this.#hasClaimed = true
      return owner
    }
  }

  it('is the last start of the region, also after an interrupted one', async () => {
    const store = new MemoryStore()
    const home = new OwnerHome()
    for (const fault of ['before', 'after', 'before', 'after'] as const) {
      let requests = 0
      store.fault = () => (++requests === 2 ? fault : undefined)
      await assert.rejects(home.claim(store), { code: 'Unavailable' })
      store.fault = () => undefined
      await (await home.claim(store)).check()
    }
    assert.equal(store.objects.size, 1)
  })

  it('stays the same when a request of an earlier start takes effect late', async () => {
    const store = new MemoryStore()
    const home = new OwnerHome(['late'])
    await store.create('owners/one/0000000001-late', new Uint8Array())
    const owner = await home.claim(store)
    await store.create('owners/one/0000000007-late', new Uint8Array())
    await owner.check()
    await (await home.claim(store)).check()
  })

  it('is only one of two copies of a home', async () => {
    const store = new MemoryStore()
    const home = new OwnerHome()
    const owner = await home.claim(store)
    const copy = new OwnerHome(home.known)
    const other = await copy.claim(store)
    await other.check()
    await assert.rejects(owner.check(), { code: 'Foreign', message: /BOREALIS_BACKUP_STORE/ })
    await assert.rejects(home.claim(store), { code: 'Foreign' })
    await other.check()
  })

  it('is at most one of two copies that start at the same time', async () => {
    const store = new MemoryStore()
    const home = new OwnerHome()
    await home.claim(store)
    const claims = await Promise.allSettled([home, new OwnerHome(home.known)].map((each) => each.claim(store)))
    const owners = claims.flatMap((claim) => (claim.status === 'fulfilled' ? [claim.value] : []))
    const checks = await Promise.allSettled(owners.map((owner) => owner.check()))
    assert.ok(checks.filter(({ status }) => status === 'fulfilled').length <= 1)
  })

  it('refuses a store that has lost its objects', async () => {
    const home = new OwnerHome()
    await home.claim(new MemoryStore())
    await assert.rejects(home.claim(new MemoryStore()), { code: 'BadLocation', message: /disk is mounted/ })
  })
})
