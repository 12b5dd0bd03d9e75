import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { clusterRecord } from '../../../test/support/fakes/cluster-records.ts'
import { put, writeDurably } from '../../../test/support/storage/blocks.ts'
import { LocalFleet, SMALL } from '../../../test/support/storage/local-fleet.ts'
import { fenceVolume } from '../../backup/secondary/takeover.ts'
import type { StartFollower } from './follower.ts'
import { RegionSecondaries, type RegionSecondariesOptions } from './region-secondaries.ts'

describe('a primary that has stopped for a switchover', () => {
  it('lets its end be shipped after its storage was restarted', async () => {
    using fleet = await LocalFleet.start({ zones: ['a'], nodesPerZone: 1, copies: 1 })
    const { volumes } = fleet.client()
    const volume = await volumes.create(SMALL)
    await writeDurably(await volumes.open(volume), put(1, 1))
    const end = await fenceVolume(volumes, volume)
    for (const node of fleet.zone('a')) {
      node.kill()
      node.start()
    }
    await fleet.announced()
    assert((await volumes.head(volume)) < end.lsn)

    const source = { kind: 'region', region: 'local-2', clusterId: 'other' } as const
    const cluster = clusterRecord({
      volume,
      secondary: { source, term: 1, state: { is: 'stopped', writer: null, end } },
    })
    const store = { clusters: () => [cluster], cluster: () => cluster, clusterById: () => cluster }
    // The other dependencies are for other states.
    const options = { store, volumes, provideKey: async () => {}, logError: () => {} }
    const secondaries = new RegionSecondaries(options as unknown as RegionSecondariesOptions)
    secondaries.start()
    try {
      await fleet.until('the log is readable to its end', async () => {
        const log = volumes.log(volume, (await volumes.get(volume)).base)
        await log.read()
        return log.position === end.lsn
      })
    } finally {
      await secondaries.stop()
    }
  })
})

describe('a promotion that first reads its store to the end', () => {
  it('gives up after 15 s in which the store has not responded', async (test) => {
    const source = {
      kind: 'store',
      location: 's3://silent',
      region: 'east',
      cluster: 'shop',
      clusterId: 'other',
      key: 'key',
    } as const
    const cluster = clusterRecord({ secondary: { source, term: 0, state: { is: 'following' } } })
    const store = { clusters: () => [cluster], cluster: () => cluster, clusterById: () => cluster }
    const startFollower: StartFollower = async () => {
      const { promise: ended, resolve: kill } = Promise.withResolvers<void>()
      return { ended, kill }
    }
    const options = { store, startFollower, provideKey: async () => {}, logError: () => {} }
    const secondaries = new RegionSecondaries(options as unknown as RegionSecondariesOptions)
    // A hundred times as fast.
    const now = performance.now.bind(performance)
    test.mock.method(performance, 'now', () => now() * 100)
    secondaries.start()
    const caughtUp = secondaries.catchUp(cluster.resourceId, AbortSignal.timeout(20_000))
    await assert.rejects(caughtUp, /received nothing for 15 s/).finally(() => secondaries.stop())
  })
})
