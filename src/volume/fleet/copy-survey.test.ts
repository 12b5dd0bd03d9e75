import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { sixMembers } from '../../../test/support/storage/six-member-group.ts'
import type { NodeStatus } from '../../protocol/calls.ts'
import { groupIndex, lsn, volumeId } from '../../protocol/lsn.ts'
import type { Truncation } from '../../protocol/truncation.ts'
import { CopySurvey, lagByNode } from './copy-survey.ts'

const [volume, group, config] = [volumeId(7), groupIndex(0), sixMembers()]

/** An SCL, or what is wrong with the node. */
type Copy = number | 'silent' | 'locked' | 'suspect' | 'full' | 'overloaded'

function statusOf(copy: Copy, index: number): NodeStatus[] {
  const { node, incarnation, zone, kind } = config.members[index]!
  const scl = lsn(typeof copy === 'number' ? copy : 100)
  const report = { group, incarnation, kind, scl, suspect: copy === 'suspect', membershipEpoch: 1 }
  const segments = [{ ...report, flushed: scl, damagedBlocks: 0 }]
  const status: NodeStatus = {
    ...{ node, incarnation, zone, applyDelayMs: 0, freeBytes: 0, logBytes: 0, memoryBytes: 0, counters: {} },
    state: copy === 'full' ? 'full' : 'ready',
    isOverloaded: copy === 'overloaded',
    volumes: copy === 'locked' ? [] : [{ volume, vdl: scl, epoch: 1, segments }],
  }
  return copy === 'silent' ? [] : [status]
}

function surveying(truncations: readonly Truncation[] = []) {
  const survey = new CopySurvey()
  const groups = [{ volume, volumeEpoch: 1, truncations, groupId: { placement: volume, group }, config }]
  let nowMs = 0
  return (...copies: Copy[]) => {
    nowMs += 2000
    return survey.update(groups, copies.flatMap(statusOf), nowMs)
  }
}

describe('a copy cannot acknowledge a write', () => {
  it('if its node is silent, full or overloaded, or if it is locked or suspect', () => {
    assert.deepEqual(
      surveying()(100, 'silent', 'full', 'overloaded', 'locked', 'suspect').map(({ problem }) => problem),
      ['unreachable', 'full', 'overloaded', 'missing', 'suspect'],
    )
  })

  it('if it lacks log that others had at the previous survey, but not if it keeps up with writes', () => {
    const survey = surveying()
    assert.deepEqual(survey(100, 100, 100, 100, 100, 100), [])
    assert.deepEqual(survey(500, 480, 490, 500, 470, 100), [])
    survey(900, 880, 890, 900, 870, 200)
    assert.deepEqual(
      lagByNode(survey(900, 900, 900, 900, 'silent', 300), ['a', 'f']).map((each) => [
        each.node,
        each.copies.map(({ problem }) => problem),
        each.lagBytes,
        each.unreadyMs,
      ]),
      [
        ['a', [], 0, 0],
        ['f', ['behind'], 600, 2000],
        ['e', ['unreachable'], null, 0],
      ],
    )
  })

  it('and annulled LSNs count neither as its log nor as its lag', () => {
    const cuts = [2, 3].map((epoch) => ({ epoch, from: lsn(100), to: lsn(epoch * 5000) }))
    const [copy, ...others] = surveying(cuts)(15_040, 15_040, 15_040, 15_040, 15_040, 130)
    assert.deepEqual([copy?.lagBytes, others], [40, []])
  })

  it('unless no node has the key of the volume', () => {
    assert.deepEqual(surveying()(...Array<Copy>(6).fill('locked')), [])
  })
})
