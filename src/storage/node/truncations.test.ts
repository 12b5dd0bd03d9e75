import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { LoneNode, recordAfter, STATE } from '../../../test/support/storage/single-node.ts'
import { groupIndex, type Lsn, lsn, ZERO_LSN } from '../../protocol/lsn.ts'
import { encodeVdl } from '../../protocol/message.ts'
import type { Segment } from '../segment/segment.ts'

const first = recordAfter(ZERO_LSN, 3, 9)
const second = recordAfter(first.lsn, 4, 9)

const segmentOf = (lone: LoneNode): Segment => lone.node.table.need(STATE.volume, groupIndex(0))

function withBoth(): LoneNode {
  const lone = new LoneNode()
  lone.configure()
  lone.append({}, first, second)
  lone.commit()
  return lone
}

/** Announces that the volume is durable up to the last record of the group. */
function announce(lone: LoneNode, sequence: number, vdl: Lsn): void {
  const message = encodeVdl({
    volume: STATE.volume,
    volumeEpoch: 1,
    sequence,
    complete: true,
    vdl,
    points: [[groupIndex(0), vdl]],
  })
  lone.node.receive(1, message[0] as number, message.subarray(1))
}

function workThrough(lone: LoneNode): void {
  for (let slices = 0; slices < 1_000 && lone.node.background(); slices++);
}

describe('annulled records', () => {
  it('are removed from the segment, also after a restart, although their bytes are still in the hot log', () => {
    const lone = withBoth()
    assert.equal(segmentOf(lone).scl, second.lsn)
    const truncations = [{ epoch: 2, from: first.lsn, to: lsn(second.lsn + 10_000) }]
    const { segments } = lone.call('seal', { state: { ...STATE, epoch: 2, truncations, grantVersion: 2 } })
    assert.equal(segments[0]?.scl, first.lsn)
    lone.restart()
    assert.equal(segmentOf(lone).scl, first.lsn)
  })

  it('are not read by the next writer from a node that does not know its epoch yet', () => {
    const read = { block: 4, volumeEpoch: 2, readPoint: lsn(second.lsn + 20_000), minScl: first.lsn }
    for (const count of [1, 2]) assert.equal(withBoth().read({ ...read, count }).status, 'ReadPointAhead')
  })
})

describe('records that may not be durable', () => {
  it('are kept in the log and not written to layers, which cannot be truncated', () => {
    const lone = withBoth()
    const segment = segmentOf(lone)
    announce(lone, 1, first.lsn)
    lone.node.work.requestFlush(segment)
    workThrough(lone)
    assert.deepEqual([segment.flushed, segment.oldestLogFile(0)], [0, 1])
    announce(lone, 2, second.lsn)
    lone.node.work.requestFlush(segment)
    workThrough(lone)
    assert.deepEqual([segment.flushed, segment.oldestLogFile(0)], [second.lsn, undefined])
  })
})

describe('a node that receives a durable point', () => {
  it('serves reads there when its own log has reached it', () => {
    const lone = new LoneNode()
    lone.configure()
    lone.append({}, first)
    lone.commit()
    announce(lone, 1, second.lsn)
    const statusAt = (readPoint: Lsn) => lone.read({ block: 3, readPoint }).status
    assert.equal(statusAt(second.lsn), 'ReadPointAhead')
    lone.append({}, second)
    lone.commit()
    assert.equal(statusAt(second.lsn), 'Ok')
  })
})
