import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { clusterRecord, instanceRecord, NAMES } from '../../../test/support/fakes/cluster-records.ts'
import { FakeRegion } from '../../../test/support/fakes/fake-region.ts'
import { until } from '../../../test/support/harness/waiting.ts'
import type { Endpoint } from '../../gateway/endpoint.ts'
import { TIMEOUTS } from '../../instance/failure-detection/timeouts.ts'
import { ControlStore } from '../../records/clusters/control-store.ts'
import { createNetworkTables } from '../../records/network/network.ts'
import { TopologyUpdates } from '../topology.ts'
import { EndpointPublisher, type EndpointPublisherOptions } from './endpoint-publisher.ts'

async function publishing(control: EndpointPublisherOptions['control']) {
  const published: (readonly Endpoint[])[] = []
  const publisher = new EndpointPublisher({
    control,
    names: {
      namespace: NAMES,
      publish: async (all) => void published.push(all),
      untilKnown: async () => {},
      close: async () => {},
    },
  })
  await publisher.start()
  const latest = () => (published.at(-1) ?? []).map(({ dnsName }) => dnsName.split('.')[0])
  return { publisher, published, latest, [Symbol.asyncDispose]: () => publisher.stop() }
}

/** Records of 300 clusters, without loops. */
function manyClusters(context: TestContext) {
  const store = ControlStore.open(':memory:')
  context.after(() => store.close())
  createNetworkTables(store.database)
  const put = (i: number, address: string) =>
    store.putInstance({ ...instanceRecord('demo-1'), name: `db${i}-1`, cluster: `db${i}`, address })
  for (let i = 0; i < 300; i++) {
    store.putCluster({ ...clusterRecord(), name: `db${i}`, resourceId: `id${i}`, writer: `db${i}-1` })
    put(i, 'old')
  }
  const listeners = new Set<(cluster: string) => void>()
  const control: EndpointPublisherOptions['control'] = {
    ...{ store, region: NAMES.region, account: '123456789012', zones: ['a'] },
    observer: {
      observe: () => ({
        nowMs: performance.now(),
        seen: new Map(),
        watchingSinceMs: 0,
        timeouts: TIMEOUTS.dedicated,
        storageAnswersSinceMs: null,
      }),
    },
    onChange: (listener) => {
      listeners.add(listener)
      return () => listeners.delete(listener)
    },
  }
  const move = (i: number): void => {
    put(i, 'new')
    for (const listener of listeners) listener(`db${i}`)
  }
  return { control, move }
}

describe('among many clusters', () => {
  it('a change looks only at its cluster, and changes that come together are published together', async (context) => {
    const { control, move } = manyClusters(context)
    context.mock.method(performance, 'now', () => 0)
    await using all = await publishing(control)
    assert.deepEqual(
      all.published.map(({ length }) => length),
      [900],
    )
    const looks = context.mock.method(control.store, 'instancesOf')
    for (let i = 0; i < 100; i++) move(i)
    await all.publisher.published()
    assert.equal(new Set(looks.mock.calls.map((call) => call.arguments[0])).size, 100)
    const [before = [], after = [], ...more] = all.published
    assert.deepEqual(more, [])
    assert.equal(after.filter(({ type, addresses }) => type === 'writer' && addresses[0] === 'new').length, 100)
    assert.equal(new Set(after).intersection(new Set(before)).size, 600, 'the other clusters keep their objects')
  })

  it('a change that has to wait is published without a request', async (context) => {
    const { control, move } = manyClusters(context)
    await using all = await publishing(control)
    for (const i of [0, 1]) move(i)
    const moved = () =>
      all.published.at(-1)?.filter(({ type, addresses }) => type === 'writer' && addresses[0] === 'new').length
    await until('both writers have moved', () => moved() === 2)
  })

  it('only the instances of a changed cluster are told its topology', (context) => {
    const { control, move } = manyClusters(context)
    const told: string[] = []
    const topology = new TopologyUpdates(control, { tell: (name) => void told.push(name) }, NAMES)
    topology.start()
    move(7)
    topology.stop()
    assert.deepEqual(told, ['db7-1'])
  })
})

describe('the names of a cluster', () => {
  it('follow when it is renamed or deleted, and go when its transaction fails', async () => {
    await using region = await FakeRegion.start({ writesData: false, hasBackupStore: false })
    await using all = await publishing(region.control)
    const become = (...names: string[]) => until(`the names are ${names}`, () => `${all.latest()}` === `${names}`)
    region.createCluster('demo', 0)
    await region.settled()
    await become('demo', 'demo')
    region.control.modifyCluster('demo', { newName: 'other' }, true)
    await become('other', 'other')
    const fail = (): never => {
      region.createCluster('refused', 0)
      throw new Error('refused')
    }
    assert.throws(() => region.control.transaction(fail), /refused/)
    await become('other', 'other')
    region.control.deleteCluster('other')
    await become()
  })
})
