import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FakeRegion } from '../../test/support/fakes/fake-region.ts'
import { until } from '../../test/support/harness/waiting.ts'

async function regionWith(zones: readonly string[], control = {}): Promise<FakeRegion> {
  const region = await FakeRegion.start({ writesData: false, control })
  region.createCluster('demo', zones.length, zones)
  await region.settled()
  return region
}

const eventsOf = ({ store }: FakeRegion): string => JSON.stringify(store.database.prepare('SELECT * FROM event').all())

describe('a host that returns', { concurrency: true }, () => {
  it('ends and removes a writer that has moved, which is not taken for the new one', async () => {
    await using region = await regionWith(['a'])
    const host = region.hostOf('demo-1')
    host.fallSilent()
    await until('it has moved', () => region.hostOf('demo-1') !== host)
    await region.settled()
    const { run } = region.store.instance('demo-1') ?? {}
    assert.equal(host.instances.size, 1)
    host.recover()
    assert.equal(region.hosts.seen().get('demo-1')?.run, run)
    await until('it is empty', () => host.instances.size + host.folders.size === 0)
    assert.equal(region.hosts.seen().get('demo-1')?.run, run)
    assert.equal(region.instance('demo-1')?.request.address, region.store.instance('demo-1')?.address)
    assert.match(eventsOf(region), /Moved DB instance from host-1 to host-\d: its host host-1 does not respond/)
  })

  it('removes a deleted instance before it starts a new one of the same name', async () => {
    await using region = await regionWith(['a', 'b'])
    const host = region.hostOf('demo-2')
    host.folders.add('without-process')
    host.fallSilent()
    region.control.deleteInstance('demo-2')
    await until('it is deleted', () => region.store.instance('demo-2') === undefined)
    host.recover()
    region.createInstance('demo', 'demo-2', 'b')
    assert.equal(region.hosts.seen().has('demo-2'), false)
    await region.settled()
    assert.equal(host.instances.get('demo-2')?.request.address, region.store.instance('demo-2')?.address)
    await until('the other folder is removed', () => host.folders.size === 1)
    assert.deepEqual(region.errors, [])
  })

  it('gets the settings and the engines that it has missed', async () => {
    await using region = await regionWith(['a', 'b'])
    const host = region.hostOf('demo-2')
    const { certificate } = region.instance('demo-2') ?? {}
    host.fallSilent()
    await region.control.reconfigureInstances('demo')
    host.recover()
    await until('it has a new certificate', () => region.instance('demo-2')?.certificate !== certificate)
    const empty = region.agents.get('c')
    empty?.fallSilent()
    region.control.modifyCluster('demo', { engineVersion: '17.11' }, true)
    await until('it is upgraded', () => region.instance('demo-2')?.request.version === '17.11')
    assert.equal(empty?.installed.has('17.11'), false)
    empty?.recover()
    await until('it has the release', () => empty?.installed.has('17.11'))
  })
})

describe('the control plane on several hosts', { concurrency: true }, () => {
  it('gives the next writer a password that the lost one did not get', async () => {
    await using region = await regionWith(['a', 'b'])
    const host = region.hostOf('demo-1')
    host.lose()
    region.control.modifyCluster('demo', { masterPassword: 'another-one' }, true)
    await until('it is recorded', () => region.store.cluster('demo')?.hasOldPassword)
    host.fallSilent()
    await until('the new writer has it', () => region.store.cluster('demo')?.hasOldPassword === undefined)
    assert.equal(region.store.cluster('demo')?.writer, 'demo-2')
    assert.match(eventsOf(region), /The writer is being replaced: its host host-1 does not respond/)
  })

  it('empties a draining host, which can then be removed', async () => {
    await using region = await regionWith(['a', 'a'])
    const { machines, store } = region
    const host = region.hostOf('demo-1')
    machines.set(machines.list().map((each) => (each.name === 'host-1' ? { ...each, state: 'draining' } : each)))
    await until('it has no instances', () => store.instancesOn('host-1').length === 0)
    assert.equal(host.instances.size + host.folders.size, 0)
    await region.settled()
    assert.deepEqual(
      ['host-2', 'host-3'].map((name) => store.instancesOn(name).length),
      [1, 1],
    )
    assert.deepEqual(region.errors, [])
  })

  it('moves the instances of a host that was removed', async () => {
    await using region = await regionWith(['b', 'b'])
    const { machines, store } = region
    machines.set(machines.list().filter(({ name }) => name !== 'host-2'))
    await until('it has no instances', () => store.instancesOn('host-2').length === 0)
    await region.settled()
    assert.deepEqual(region.errors, [])
  })

  it('runs the instance of an export on its own machine, whatever the zone', async () => {
    await using region = await regionWith(['b'])
    const { control, store } = region
    // Like an export that another manager has begun.
    for (const cluster of store.clusters()) store.putCluster({ ...cluster, isTemporary: true })
    await until('it runs here', () => region.agents.get('a')?.instances.has('demo-1'))
    await until('it is available', () => store.instances().every((each) => control.isAvailable(each)))
    region.createCluster('next', 0)
    store.putCluster({ ...store.cluster('next')!, isTemporary: true })
    region.createInstance('next', 'next-1', 'c')
    assert.equal(store.machineOf('next-1'), 'host-1')
  })

  it('never moves a database in an ordinary folder', async () => {
    await using region = await regionWith(['b'], { databases: '/nonexistent' })
    const { machines, store, control } = region
    machines.set(machines.list().filter(({ name }) => name !== 'host-1'))
    await until('it waits', () => control.loops.waits('demo').some((each) => /whose data was on host-1/.test(each.for)))
    assert.equal(store.machineOf('demo-1'), 'host-1')
  })
})
