import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { NAMES } from '../../../test/support/fakes/cluster-records.ts'
import { FakeRegion, type FakeRegionOptions } from '../../../test/support/fakes/fake-region.ts'
import { until } from '../../../test/support/harness/waiting.ts'
import { updateObserved } from '../../host/interface/observed-instance.ts'
import { readReport } from '../../instance/messages/instance-report.ts'
import { clusterEndpoints } from './region-endpoints.ts'
import { FORMER_ADDRESSES_MAX } from './writer-addresses.ts'

async function regionWith(zones: readonly string[], options: FakeRegionOptions = {}): Promise<FakeRegion> {
  const region = await FakeRegion.start({ writesData: false, ...options })
  region.createCluster('demo', zones.length, zones)
  await region.settled()
  return region
}

const addressOf = ({ store }: FakeRegion, instance: string) => store.instance(instance)?.address

/** @param fields of a report of the writer's desired run; default: what the hosts have reported */
function endpointOf({ store, control }: FakeRegion, fields?: object): string | undefined {
  const cluster = store.cluster('demo')!
  const observation = control.observer.observe()
  const seen = new Map(observation.seen)
  const { name, run } = store.instance(cluster.writer ?? '')!
  const report = readReport({ state: 'starting', ...fields }) ?? null
  if (fields) seen.set(name, updateObserved(undefined, { name, run, phase: 'running', report, reason: null }, 0))
  return clusterEndpoints(store, cluster, { ...observation, seen }, NAMES)[0]?.addresses[0]
}

const SOLE = { soleWriter: { volume: 'vol-00000001', epoch: 2 } }

describe('the writer endpoint gets another address only when the old writer can no longer answer', {
  concurrency: true,
}, () => {
  const cases: Record<string, readonly [zones: readonly string[], change: (region: FakeRegion) => unknown]> = {
    'in a failover': [['a', 'b'], (region) => region.hostOf('demo-1').fallSilent()],
    'when a writer without readers moves': [['a'], (region) => region.hostOf('demo-1').fallSilent()],
    'when the writer is deleted': [['a', 'b'], (region) => region.control.deleteInstance('demo-1')],
  }
  for (const [name, [zones, change]] of Object.entries(cases))
    it(name, async () => {
      let onDecision = (): void => {}
      await using region = await regionWith(zones, { control: { onDecision: () => onDecision() } })
      const old = endpointOf(region)
      const writerAddress = () => addressOf(region, region.store.cluster('demo')?.writer ?? '')
      let steps: unknown
      onDecision = () => {
        if (writerAddress() !== old) steps ??= [endpointOf(region), endpointOf(region, {}), endpointOf(region, SOLE)]
      }
      change(region)
      assert.deepEqual(await until('there is another writer', () => steps), [old, old, writerAddress()])
      await until('the endpoint has moved', () => endpointOf(region) === writerAddress())
    })
})

describe('the address of a former writer', () => {
  it('is given to no reader, so a host that has missed failovers reaches none', async () => {
    await using region = await regionWith(['a', 'b'])
    const published: (string | undefined)[] = []
    for (let i = 0; i <= FORMER_ADDRESSES_MAX; i++) {
      const { writer } = region.store.cluster('demo')!
      published.push(endpointOf(region))
      region.control.failoverCluster('demo', null)
      await region.settled()
      const { role, address } = region.instance(writer ?? '')!.request
      assert.deepEqual([role, address], ['reader', addressOf(region, writer ?? '')])
      assert.ok(!published.includes(address))
    }
    const taken = region.store.addresses()
    assert.deepEqual(
      published.filter((address = '') => taken.has(address)),
      published.slice(1),
    )
  })

  it('stays with its instance on a single machine, where the endpoint moves at once', async () => {
    await using region = await regionWith(['a', 'a'], { hosts: 1 })
    const old = addressOf(region, 'demo-1')
    region.control.failoverCluster('demo', null)
    assert.equal(endpointOf(region), addressOf(region, 'demo-2'))
    await region.settled()
    assert.equal(addressOf(region, 'demo-1'), old)
  })
})
