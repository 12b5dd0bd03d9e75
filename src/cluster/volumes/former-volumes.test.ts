import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { clusterRecord } from '../../../test/support/fakes/cluster-records.ts'
import { openNew, put, valueIn, writeDurably } from '../../../test/support/storage/blocks.ts'
import { LocalFleet } from '../../../test/support/storage/local-fleet.ts'
import type { VolumeId } from '../../protocol/lsn.ts'
import { ControlStore } from '../../records/clusters/control-store.ts'
import {
  ANCESTORS_MAX,
  FORMER_VOLUMES_MAX,
  type FormerVolumeState,
  FormerVolumes,
  planFormerVolumes,
} from './former-volumes.ts'
import { openHistoryView } from './history-point.ts'

const former = (id: number, untilMs: number, ...branches: readonly number[]): FormerVolumeState => ({
  volume: id as VolumeId,
  untilMs,
  branches: branches as VolumeId[],
})
const START_MS = 100
const CURRENT = 99

describe('volumes from before backtracks', () => {
  it('are deleted when their last moment is no longer in the history', () => {
    const plan = (untilMs: number) => planFormerVolumes([former(1, untilMs, CURRENT)], 1, START_MS, true)
    assert.equal(plan(START_MS), undefined)
    assert.deepEqual(plan(START_MS - 1), { do: 'remove', volume: 1 })
  })

  it('are deleted after those that started from them, so that these need no copy', () => {
    const chain = [former(1, 10, 2), former(2, 20, 3), former(3, 30, CURRENT)]
    assert.deepEqual(planFormerVolumes(chain, 3, START_MS, true), { do: 'remove', volume: 3 })
    assert.equal(planFormerVolumes([former(1, 10, 2), former(2, 200, CURRENT)], 2, START_MS, true), undefined)
  })

  it('are not copied from while space is low; those that nothing uses are deleted', () => {
    assert.equal(planFormerVolumes([former(1, 10, CURRENT)], ANCESTORS_MAX + 1, START_MS, false), undefined)
    const two = [former(1, 10, 2, CURRENT), former(2, 20)]
    assert.deepEqual(planFormerVolumes(two, 1, START_MS, false), { do: 'remove', volume: 2 })
  })

  it('form no long chains, and are limited in number', () => {
    const chain = Array.from({ length: ANCESTORS_MAX + 1 }, (_, i) => former(i, 200, i + 1))
    assert.deepEqual(planFormerVolumes(chain, ANCESTORS_MAX + 1, START_MS, true), { do: 'detach' })
    assert.equal(planFormerVolumes(chain, ANCESTORS_MAX, START_MS, true), undefined)
    const many = Array.from({ length: FORMER_VOLUMES_MAX + 1 }, (_, i) => former(i, 200, ...(i === 0 ? [CURRENT] : [])))
    assert.deepEqual(planFormerVolumes(many, 1, START_MS, true), { do: 'remove', volume: 1 })
    assert.equal(planFormerVolumes(many.slice(1), 1, START_MS, true), undefined)
  })

  it('show what clients saw, also at times that were rewound over, and leave a complete volume', async () => {
    const beginMs = Date.now() - 600_000
    using fleet = await LocalFleet.start({ wallClockMs: beginMs })
    const { volumes } = fleet.client()
    let writer = await openNew(fleet)
    const first = writer.volume.volume
    const written = []
    for (let value = 1; value <= 4; value++) {
      await fleet.pass(2000)
      written.push(await writeDurably(writer, put(5, value), put(6, 9)))
    }
    await fleet.pass(2000)
    // Back to 2 after 10 s; 7 is written 2 s later.
    const [, second = 0] = written
    const volume = await volumes.branch(first, second as (typeof written)[0])
    await volumes.retire(first)
    writer = await volumes.open(volume)
    await fleet.pass(2000)
    await writeDurably(writer, put(5, 7))
    await fleet.pass(2000)

    const cluster = clusterRecord({ volume, formerVolumes: [{ volume: first, untilMs: beginMs + 10_000 }] })
    const valueAt = async (seconds: number): Promise<number> => {
      const view = await openHistoryView(volumes, cluster, { timeMs: beginMs + seconds * 1000 })
      return valueIn(view, 5)
    }
    assert.deepEqual([await valueAt(5.9), await valueAt(7.9), await valueAt(9.9)], [2, 3, 4])
    assert.deepEqual([await valueAt(10.1), await valueAt(13.5)], [2, 7])

    const store = ControlStore.open(':memory:')
    store.putCluster({ ...cluster, dataSinceMs: beginMs + 11_000 })
    const dependencies = { store, volumes, canCopy: () => true, say: assert.fail }
    await new FormerVolumes({ ...dependencies, releaseVolume: async () => false }).removeUnused()
    assert.equal(store.cluster('demo')?.formerVolumes?.length, 1)
    await new FormerVolumes({ ...dependencies, releaseVolume: async () => true }).removeUnused()
    assert.deepEqual(store.cluster('demo')?.formerVolumes, [])
    assert.deepEqual(await volumes.list(), [volume])
    assert.deepEqual([await valueIn(writer, 5), await valueIn(writer, 6)], [7, 9])
    store.close()
  })

  it('stay after a trim while any store has their backup, unless space is scarce', async () => {
    using fleet = await LocalFleet.start()
    const { volumes } = fleet.client()
    const first = (await openNew(fleet)).volume.volume
    await volumes.retire(first)
    const formerVolumes = [{ volume: first, untilMs: Date.now() - 60_000 }]
    const store = ControlStore.open(':memory:')
    // It has no `storedHistory`, as the region runs with another store.
    store.putCluster(clusterRecord({ volume: await volumes.branch(first), formerVolumes, pastSinceMs: Date.now() }))
    const countLeft = async (isScarce: boolean) => {
      const state = { canCopy: () => true, isScarce: () => isScarce, hasBackup: () => true }
      await new FormerVolumes({
        store,
        volumes,
        releaseVolume: async () => true,
        say: assert.fail,
        ...state,
      }).removeUnused()
      return store.cluster('demo')?.formerVolumes?.length
    }
    assert.deepEqual([await countLeft(false), await countLeft(true)], [1, 0])
    store.close()
  })
})
