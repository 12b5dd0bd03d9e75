import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SMALL_NODE } from '../../../test/support/storage/local-fleet.ts'
import { LoneNode, recordAfter, STATE } from '../../../test/support/storage/single-node.ts'
import { groupIndex, type Lsn, ZERO_LSN } from '../../protocol/lsn.ts'
import { LayerSet } from '../layers/layer-set.ts'
import type { Segment } from '../segment/segment.ts'
import { LogFloor } from './log-floor.ts'

const segmentOf = (lone: LoneNode): Segment => lone.node.table.need(STATE.volume, groupIndex(0))
const logFiles = (lone: LoneNode): string[] => lone.disk.paths().filter((path) => path.endsWith('.pages'))

/** Lets a node do its background work for a second. */
function workThrough(lone: LoneNode): void {
  for (let i = 0; i < 10; i++) {
    lone.nowMs += 100
    lone.node.tick()
    for (let slices = 0; slices < 1_000 && lone.node.background(); slices++);
  }
}

/** A node with `files` full log files, whose records are all durable in the volume. */
function loaded(files: number): { readonly lone: LoneNode; readonly last: Lsn } {
  const lone = new LoneNode()
  lone.configure()
  let last = ZERO_LSN
  // Each commit writes one page of log.
  for (let i = 0; i < (files * SMALL_NODE.logFileBytes) / SMALL_NODE.logPageBytes; i++) {
    const record = recordAfter(last, i % 8, i)
    lone.append({ vdl: record.lsn, groupPoint: record.lsn }, record)
    lone.commit()
    last = record.lsn
  }
  return { lone, last }
}

describe('log that is in layers', () => {
  it('is not replayed at the next start, which still has the complete state', () => {
    const { lone, last } = loaded(2)
    lone.node.work.requestFlush(segmentOf(lone))
    workThrough(lone)
    const [oldest = ''] = logFiles(lone)
    assert.ok(
      LogFloor.load(lone.disk).file > Number.parseInt(oldest.slice('log/'.length), 16),
      'the old log files still exist',
    )
    // A node that read the deleted files would mark its segments as suspect.
    for (let offset = 0; offset < SMALL_NODE.logFileBytes; offset += 100) lone.disk.flip(oldest, offset)
    lone.restart()
    const segment = segmentOf(lone)
    assert.deepEqual([segment.state, segment.scl, lone.node.counters.logDamage], ['active', last, undefined])
    const next = recordAfter(last, 1, 1)
    lone.append({}, next)
    lone.commit()
    assert.equal(lone.acks().at(-1)?.scl, next.lsn)
  })

  it('is replayed again if the layers were replaced by others that end earlier', () => {
    const { lone, last } = loaded(2)
    lone.node.work.requestFlush(segmentOf(lone))
    workThrough(lone)
    const segment = segmentOf(lone)
    assert.equal(segment.flushed, last)
    segment.installCopiedLayers(LayerSet.emptyManifest(), ZERO_LSN, ZERO_LSN, null)
    lone.restart()
    assert.deepEqual([segmentOf(lone).flushed, segmentOf(lone).scl], [0, last])
  })
})

describe('log that is not in layers', () => {
  it('is flushed when it exceeds the limit for a replay', () => {
    const { lone, last } = loaded(3)
    assert.ok(segmentOf(lone).memory.bytes < SMALL_NODE.flushBytes, 'the memtable is below its own limit')
    workThrough(lone)
    assert.equal(segmentOf(lone).flushed, last)
  })
})
