import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { SpaceLevel } from '../../protocol/calls.ts'
import { newGroup } from '../../protocol/group.ts'
import { groupIndex, nodeId } from '../../protocol/lsn.ts'
import { hasFreeSpace } from './volume-space.ts'

it('a volume has free space as long as a write quorum of its copies has', () => {
  const members = ['a1', 'a2', 'b1', 'b2', 'c1', 'c2'].map((name, i) => ({
    node: nodeId(name),
    incarnation: name,
    zone: name.charAt(0),
    address: name,
    kind: i % 2 === 0 ? ('full' as const) : ('tail' as const),
  }))
  const config = newGroup(groupIndex(0), members)
  const levels = (...short: readonly string[]): ReadonlyMap<string, SpaceLevel> =>
    new Map(short.map((name, i) => [name, i % 2 === 0 ? 'no-growth' : 'full']))
  assert.equal(hasFreeSpace([config], levels()), true, 'nodes without a level count as having space')
  assert.equal(hasFreeSpace([config], levels('a1', 'a2')), true)
  assert.equal(hasFreeSpace([config], levels('a1', 'a2', 'b1')), false)
  assert.equal(hasFreeSpace([config], new Map([...levels('a1', 'a2'), ['b1', 'scarce'], ['c1', 'low']])), true)
})
