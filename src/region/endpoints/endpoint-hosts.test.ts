import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { clusterRecord, instanceRecord } from '../../../test/support/fakes/cluster-records.ts'
import { until } from '../../../test/support/harness/waiting.ts'
import { clientHosts } from '../../../test/support/region/client-hosts.ts'
import { EndpointPublisher } from '../../cluster/reconcile/endpoint-publisher.ts'
import type { Endpoint } from '../../gateway/endpoint.ts'
import { TIMEOUTS } from '../../instance/failure-detection/timeouts.ts'
import { ControlStore } from '../../records/clusters/control-store.ts'
import { createNetworkTables } from '../../records/network/network.ts'
import { EndpointHosts } from './endpoint-hosts.ts'

const namespace = { hash: 'abc', region: 'local-1', domain: 'test' }

const endpointsAt = (address: string): Endpoint[] => [
  { dnsName: 'demo.cluster-abc.local-1.test', type: 'writer', port: 5432, addresses: [address], balancer: null },
  {
    dnsName: 'demo.cluster-ro-abc.local-1.test',
    type: 'reader',
    port: 5432,
    addresses: [address],
    balancer: '127.20.0.9',
  },
]
const namesAt = (address: string): string[] => [`${address} demo.cluster-`, '127.20.0.9 demo.cluster-ro-']

function setUp(context: TestContext) {
  const { hosts, machines } = clientHosts(context)
  const places = { hostsFile: null, dnsAddresses: [] }
  return { hosts, names: new EndpointHosts({ home: hosts[0].home, machines, namespace, places, say: assert.fail }) }
}

describe('endpoints with several hosts', () => {
  it('are in the own hosts file and the gateway of each, also after the manager has stopped', async (context) => {
    const { hosts, names } = setUp(context)
    await names.publish(endpointsAt('127.20.0.2'))
    await names.close()
    for (const host of hosts) {
      assert.deepEqual(host.names(), namesAt('127.20.0.2'))
      assert.deepEqual(host.balanced[0]?.members, [{ address: '127.20.0.2', port: 5432 }])
    }
  })

  it('do not wait for a silent host, which gets the latest when it answers again', async (context) => {
    const { hosts, names } = setUp(context)
    await names.publish(endpointsAt('127.20.0.2'))
    hosts[1].report('silent')
    await names.publish(endpointsAt('127.20.0.3'))
    assert.deepEqual([hosts[1].names(), hosts[2].names()], [namesAt('127.20.0.2'), namesAt('127.20.0.3')])
    hosts[1].report('state')
    await until('it has the new writer', () => `${hosts[1].names()}` === `${namesAt('127.20.0.3')}`)
  })

  it('are back after a host has restarted without a manager', async (context) => {
    const { hosts, names } = setUp(context)
    await names.publish(endpointsAt('127.20.0.2'))
    await names.close()
    await hosts[2].restart()
    await until('it has the names', () => `${hosts[2].names()}` === `${namesAt('127.20.0.2')}`)
    assert.equal(hosts[2].balanced.length, 1)
  })

  it('are not replaced by a new manager before every agent has reported or is silent', async (context) => {
    const { hosts, names } = setUp(context)
    const store = ControlStore.open(':memory:')
    context.after(() => store.close())
    createNetworkTables(store.database)
    const scope = { region: 'local-1', account: '123456789012', zones: ['a'] }
    store.putCluster(clusterRecord())
    store.putInstance(instanceRecord('demo-1'))
    const observe = () => ({
      nowMs: 0,
      seen: new Map(),
      watchingSinceMs: 0,
      timeouts: TIMEOUTS.dedicated,
      storageAnswersSinceMs: null,
    })
    const publisher = new EndpointPublisher({
      control: { ...scope, store, observer: { observe }, onChange: () => () => {} },
      names,
    })
    const publish = context.mock.method(names, 'publish')
    const started = publisher.start()
    hosts[0].report('state')
    hosts[1].report('silent')
    publisher.update('demo')
    for (let i = 0; i < 10; i++) await turn()
    assert.equal(publish.mock.callCount(), 0)
    hosts[2].report('state')
    await started
    assert.equal(hosts[2].balanced.length, 2, 'the writer and the reader endpoint')
  })
})
