import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { until } from '../../../test/support/harness/waiting.ts'
import { EtcdCluster } from '../../../test/support/region/etcd-cluster.ts'
import type { EtcdClient } from './etcd-client.ts'

const patient = { timeoutMs: 60_000 }

describe('the client of etcd', () => {
  let cluster: EtcdCluster
  let etcd: EtcdClient
  before(async () => {
    cluster = await EtcdCluster.start(3)
    etcd = cluster.client()
  })
  after(() => cluster.close())
  const put = (key: string, value: string | Uint8Array) => etcd.txn({ apply: [{ put: key, value }] }, patient)

  it('applies a transaction only if its conditions hold', async () => {
    const { revision } = await put('a', 'one')
    const change = (modRevision: number) =>
      etcd.txn({ when: [{ key: 'a', modRevision }], apply: [{ delete: 'a' }], otherwise: [{ get: 'a' }] }, patient)
    const refused = await change(0)
    assert.notEqual(refused.outcome, 'applied')
    assert.deepEqual(refused.entries, [
      { key: 'a', value: Buffer.from('one'), createRevision: revision, modRevision: revision, lease: undefined },
    ])
    assert.notEqual((await change(revision)).outcome, 'refused')
    assert.equal(await etcd.get('a', patient), undefined)
  })

  it('reads all pages of a prefix, or an earlier revision', async () => {
    for (const key of ['p/1', 'p/2', 'p/3', 'p0']) await put(key, key)
    const { entries, revision } = await etcd.rangeAll({ prefix: 'p/', limit: 2 }, patient)
    assert.equal(entries.map(({ value }) => value).join(), 'p/1,p/2,p/3')
    await etcd.txn({ apply: [{ deletePrefix: 'p/' }] }, patient)
    assert.equal((await etcd.rangeAll({ prefix: 'p' }, patient)).entries.length, 1)
    assert.deepEqual((await etcd.rangeAll({ prefix: 'p/', limit: 1, revision }, patient)).entries, entries)
  })

  it('does not repeat an invalid request', async () => {
    await assert.rejects(put('', 'no key'), { code: 'Refused' })
  })

  it('goes on without a silent leader, and does not call a repeated transaction refused', async () => {
    await put('b', 'one')
    const leader = await cluster.leader()
    const client = cluster.client(leader)
    cluster.freezeMember(leader)
    const result = await client.txn({ when: [{ key: 'b', createRevision: 0 }], apply: [] }, patient)
    assert.equal(result.outcome, 'uncertain')
    const refused = async () => (await client.txn({ when: [{ key: 'b', value: '' }], apply: [] }, patient)).outcome
    await until('an answer at the first attempt', async () => (await refused()) === 'refused')
    cluster.thawMember(leader)
  })

  it('fails without a quorum, and works again with one', async () => {
    await Promise.all([cluster.killMember(0), cluster.killMember(1)])
    await assert.rejects(etcd.get('b', { timeoutMs: 300 }), { code: 'Unreachable' })
    await cluster.startMember(1)
    assert.equal(String((await etcd.get('b', patient))?.value), 'one')
    assert.equal((await etcd.members(patient)).length, 3)
  })
})
