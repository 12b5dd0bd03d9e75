import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { clusterRecord, instanceRecord, observedMachine } from '../../../test/support/fakes/cluster-records.ts'
import type { ObservedMachine } from '../../host/interface/observed-machine.ts'
import type { ClusterRecord, InstanceRecord } from '../../records/clusters/cluster-records.ts'
import { placeInstance } from './placement.ts'

const GIB = 2 ** 30
const ZONES = ['a', 'b', 'c']

const free = (gib: number, idleCpus = 16): Partial<ObservedMachine> => ({
  headroom: { hasIdleProcessor: idleCpus > 0, idleCpus, memoryBytes: 256 * GIB, availableBytes: gib * GIB },
})

/** Creates clusters in a burst, with instances of 4 GiB, so that no measurement changes. @returns the places of each, as `1a` */
function place(hosts: readonly Partial<ObservedMachine>[], sizes: readonly number[], zone?: string): string[] {
  const machines = hosts.map((change, i) => observedMachine(i, ZONES[i % 3] ?? '', change))
  const clusters = new Map<string, ClusterRecord>()
  const instances: InstanceRecord[] = []
  const records = {
    cluster: (name: string) => clusters.get(name),
    instances: () => instances,
    instancesOf: (name: string) => instances.filter(({ cluster }) => cluster === name),
  }
  return sizes.map((size, number) => {
    const name = `c${number}`
    let cluster = clusterRecord({ name, writer: null })
    for (let i = 1; i <= size; i++) {
      clusters.set(name, cluster)
      const record = instanceRecord(`${name}-${i}`, { cluster: name, availableRun: 0 })
      const instance = { ...record, settings: { ...record.settings, instanceClass: 'db.t4g.medium' } }
      instances.push({ ...instance, ...placeInstance({ zones: ZONES, machines, records, cluster }, instance, zone) })
      cluster = { ...cluster, writer: `${name}-1` }
    }
    clusters.set(name, cluster)
    return records
      .instancesOf(name)
      .map((each) => `${each.machine?.at(-1)}${each.zone}`)
      .join(' ')
  })
}

const lone = (count: number): number[] => Array.from({ length: count }, () => 1)
const countsOf = (places: readonly string[]): number[] =>
  ['1', '2', '3'].map((host) => places.filter((each) => each.startsWith(host)).length)

describe('placement', () => {
  it('gives the instances of a single host the zones in turn', () => {
    assert.deepEqual(place([{ ...free(100), zone: 'b' }], [4, 1]), ['1a 1b 1c 1a', '1a'])
  })

  it('spreads writers over similar hosts, measured or not, although each host has as many instances', () => {
    for (const hosts of [
      [{}, {}, {}],
      [free(100), free(96, 15), free(103, 14.5)],
    ]) {
      assert.deepEqual(place(hosts, lone(4)), ['1a', '2b', '3c', '1a'])
      assert.deepEqual(place(hosts, [3, 3, 3]), ['1a 2b 3c', '2b 1a 3c', '3c 1a 2b'])
    }
  })

  it('spreads them in proportion to free memory or idle CPUs', () => {
    assert.deepEqual(countsOf(place([free(100), free(200), free(100)], lone(8))), [2, 4, 2])
    assert.deepEqual(countsOf(place([free(200, 0), free(200, 8), free(200, 16)], lone(6))), [0, 2, 4])
  })

  it('counts the memory of instances that are still starting', () => {
    assert.deepEqual(countsOf(place([free(9), free(200, 0), free(3)], lone(5))), [2, 3, 0])
  })

  it('uses a full host rather than put a reader beside its writer', () => {
    assert.deepEqual(place([free(0), free(200)], [2]), ['2b 1a'])
  })

  it('obeys a requested zone, and chooses among its hosts', () => {
    assert.deepEqual(place([free(8), free(200), free(200), free(200)], [1], 'a'), ['4a'])
    assert.deepEqual(place([free(8), free(200)], [1], 'c'), ['2c'])
  })

  it('avoids hosts that are silent, draining or in maintenance mode', () => {
    for (const change of [{ contact: 'silent' }, { state: 'draining' }, { maintenance: 'host' }] as const)
      assert.deepEqual(place([change, {}, {}], [3]), ['2b 3c 2a'])
    assert.deepEqual(place([{ contact: 'silent' }, { maintenance: 'host' }], [1]), ['2b'])
    assert.deepEqual(place([{ maintenance: 'region' }, { maintenance: 'region' }], lone(2)), ['1a', '2b'])
  })
})
