import assert from 'node:assert/strict'
import { it } from 'node:test'
import { NAMES } from '../../../test/support/fakes/cluster-records.ts'
import { FakeRegion } from '../../../test/support/fakes/fake-region.ts'
import { until } from '../../../test/support/harness/waiting.ts'
import { fixedPorts, type PortTarget, putFixedPort } from '../../records/clusters/fixed-port-records.ts'
import { EndpointPublisher } from '../reconcile/endpoint-publisher.ts'
import type { PublishedEndpoint } from './endpoint-admission.ts'
import { fixedPortTokenHosts } from './port-endpoints.ts'

it('fixed ports stay with their endpoints, except those of Services, and keep clusters from their numbers', async (context) => {
  await using region = await FakeRegion.start({ writesData: false })
  const { control, store } = region
  region.createCluster('demo', 2)
  await region.settled()
  const members = { type: 'ANY', staticMembers: [], excludedMembers: [] } as const
  const createCustom = () =>
    control.createCustomEndpoint({ name: 'reports', cluster: store.clusters()[0]!.name, ...members })
  createCustom()
  const targets: PortTarget[] = [
    { type: 'writer' },
    { type: 'reader' },
    { type: 'custom', resourceId: store.endpoint('reports')!.resourceId },
    { type: 'instance', resourceId: store.instance('demo-2')!.resourceId },
  ]
  const cluster = store.cluster('demo')!.resourceId
  for (const [i, target] of targets.entries())
    putFixedPort(store, { port: 6001 + i, bind: 'all', healthPort: 8008, cluster, target, names: [] })
  const service = { owner: 'demo', names: ['demo-rw'] }
  putFixedPort(store, { port: 6005, bind: 'all', healthPort: null, cluster, target: targets[0]!, names: [], service })

  let latest = ''
  const publish = async (all: readonly PublishedEndpoint[]): Promise<void> => {
    const lines = all.flatMap(({ dnsName, type, fixedPorts: ports = [] }) =>
      ports.map(({ port, isStopped }) => `${port} ${type} ${dnsName.split('.')[0]}${isStopped ? ' stopped' : ''}`),
    )
    latest = lines.join(', ')
  }
  const names = { namespace: NAMES, publish, untilKnown: async () => {}, close: async () => {} }
  const publisher = new EndpointPublisher({ control, names })
  context.after(() => publisher.leave())
  await publisher.start()
  assert.equal(
    latest,
    '6001 writer demo, 6005 writer demo, 6002 reader demo, 6003 custom reports, 6004 instance demo-2',
  )

  for (const port of [6001, 8008])
    assert.throws(() => control.modifyCluster('demo', { port }, true), { code: 'InvalidValue' })
  control.modifyCluster('demo', { newName: 'shop' }, true)
  await region.settled()
  control.deleteCustomEndpoint('reports')
  createCustom()
  await until('renamed', () => latest === '6001 writer shop, 6002 reader shop, 6004 instance demo-2')
  assert.equal(fixedPorts(store).length, 3)
  control.stopCluster('shop')
  await until('stopped', () => latest.startsWith('6001 writer shop stopped'))
  await region.settled()
})

it("a token is valid at the engine's usual port only for a name that no other cluster has", async () => {
  await using region = await FakeRegion.start({ writesData: false })
  const { store } = region
  for (const [i, name] of ['a', 'b'].entries()) {
    region.createCluster(name, 1)
    const [cluster, names] = [store.cluster(name)!.resourceId, [`${name}-rw`, 'shared.example']]
    putFixedPort(store, { port: 6001 + i, bind: 'all', healthPort: null, cluster, target: { type: 'writer' }, names })
  }
  await region.settled()
  const hosts = fixedPortTokenHosts(store, store.cluster('a')!, ['10.0.0.1'])
  assert.deepEqual(
    hosts.filter((host) => !host.endsWith(':6001')),
    ['a-rw:5432'],
  )
  assert(hosts.includes('shared.example:6001'))
})
