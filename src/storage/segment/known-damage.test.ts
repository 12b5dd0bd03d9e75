import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { LayerDamage } from '../layers/layer-damage.ts'
import type { LayerRef } from '../layers/layer-ref.ts'
import { KnownDamage } from './known-damage.ts'

const layers = (...ids: number[]) => ids.map((id) => ({ id, fromBlock: 0, toBlock: 10 }) as LayerRef)

describe('known damage', () => {
  it('stays after a merge, unless it was in a replaced layer or has been repaired', () => {
    const damage = new KnownDamage()
    for (const place of [{ layer: 2, block: 1 }, { layer: 2, block: 3 }, { block: 5 }, { layer: 1 }])
      assert.equal(damage.note(layers(1, 2), new LayerDamage(place, 'damaged')), true)
    damage.remove(3, 4)
    damage.keepWithin(layers(2, 3))
    assert.deepEqual(
      [...damage].map(({ from, to }) => `${from}-${to}`),
      ['1-2', '5-6'],
    )
  })
})
