import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { beginChangeTo, type GroupConfig, type Member, newGroup } from '../../protocol/group.ts'
import { groupIndex, nodeId, volumeId } from '../../protocol/lsn.ts'
import { describeMachineStorage, lossWarning } from './storage-risks.ts'

/** Nodes with an odd number are full. */
const members = (names: string): Member[] =>
  names.split(' ').map((name) => ({
    node: nodeId(name),
    incarnation: name,
    zone: name.charAt(0),
    kind: Number(name.slice(1)) % 2 === 1 ? 'full' : 'tail',
    address: name,
  }))
const group = (names: string): GroupConfig => newGroup(groupIndex(0), members(names))
const SIX = group('a1 a2 b1 b2 c1 c2')

/** @param hosts the nodes of `host-1`, `host-2`, ... */
function warning(config: GroupConfig, hosts: readonly string[], unreachable = '', behind = ''): string | null {
  const nodes = hosts.flatMap((names, i) =>
    names
      .split(' ')
      .map((node) => ({ node, incarnation: node, machine: `host-${i + 1}`, isReachable: !unreachable.includes(node) })),
  )
  const groupId = { placement: volumeId(1), group: config.group }
  const copies = config.members
    .filter(({ node }) => behind.includes(node))
    .map((member) => ({ volume: volumeId(1), groupId, member, problem: 'behind' as const, lagBytes: 1, unreadyMs: 0 }))
  const groups = [{ config, unready: new Set(behind.split(' ')) }]
  return lossWarning(
    hosts.map((_, i) => describeMachineStorage(`host-${i + 1}`, nodes, groups)),
    copies,
  )
}

describe('the warning about the loss of a host', () => {
  it('is missing when each zone has its own host', () => {
    assert.equal(warning(SIX, ['a1 a2', 'b1 b2', 'c1 c2']), null)
    assert.equal(warning(group('a1 b1 c1'), ['a1', 'b1', 'c1']), null)
  })

  it('names a host with two zones, or with the only copy', () => {
    assert.equal(warning(SIX, ['a1 a2 c1 c2', 'b1 b2']), 'losing host-1 could lose data')
    assert.equal(warning(group('a1'), ['b1', 'a1']), 'losing host-2 could lose data')
  })

  it('counts nodes that are unreachable already', () => {
    assert.equal(warning(SIX, ['a1 a2', 'b1 b2', 'c1 c2'], 'c1'), 'losing host-1 or host-2 would stop writes')
  })

  it('does not count copies that cannot acknowledge a write, and names them', () => {
    assert.equal(
      warning(SIX, ['a1 a2', 'b1 b2', 'c1 c2'], '', 'c1 c2'),
      'losing host-1 or host-2 would stop writes; copies on c1, c2 are behind',
    )
  })

  it('does not count copies that are still being made', () => {
    const moving = beginChangeTo(group('a1'), members('a3'))
    assert.equal(warning(moving, ['a1', 'a3']), 'losing host-1 could lose data; losing host-2 would stop writes')
  })
})
