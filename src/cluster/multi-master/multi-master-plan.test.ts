import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Random } from '../../../sim/random.ts'
import { GroupModel } from '../../../test/group-model.ts'
import fc from '../../../test/properties.ts'

describe('the plan of a multi-master cluster, with late orders and reports, kills, silence, purges and deletions', () => {
  it('founds one group at a time, with all acknowledged commits, gives turns to a sole writer, and brings all members back', () => {
    const covered = new Set<string>()
    const runs = (seed: number): void => {
      const model = new GroupModel(new Random(seed))
      for (let tick = 0; tick < 400; tick++) model.tick(true)
      for (let tick = 0; tick < 300; tick++) model.tick(false)
      model.checkRecovered()
      for (const each of model.covered) covered.add(each)
    }
    fc.assert(fc.property(fc.noShrink(fc.noBias(fc.nat())), runs), { numRuns: 40 })
    for (const expected of [
      'dissolved',
      'merged',
      'schema changed',
      'data-discarded',
      'member-left',
      'volume-disposed',
    ])
      assert(covered.has(expected), `no run has had: ${expected}`)
  })
})
