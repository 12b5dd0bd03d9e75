import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { LoneNode, recordAfter, STATE } from '../../../test/support/storage/single-node.ts'
import { groupIndex, type Lsn, ZERO_LSN } from '../../protocol/lsn.ts'
import type { Segment } from '../segment/segment.ts'

const BLOCKS = 8
const MEMORY = 'node/memory'

const segmentOf = (lone: LoneNode): Segment => lone.node.table.need(STATE.volume, groupIndex(0))

/** Appends records, and announces that all are durable. @returns the last LSN */
function append(lone: LoneNode, after: Lsn, count: number): Lsn {
  let last = after
  for (let i = 0; i < count; i++) {
    const record = recordAfter(last, i % BLOCKS, (last + i) % 251)
    lone.append({ vdl: record.lsn, groupPoint: record.lsn }, record)
    lone.commit()
    last = record.lsn
  }
  return last
}

function begun(): { readonly lone: LoneNode; readonly last: Lsn } {
  const lone = new LoneNode()
  lone.configure()
  return { lone, last: append(lone, ZERO_LSN, 3 * BLOCKS) }
}

/** The complete state of a segment. */
function knownOf(lone: LoneNode) {
  const segment = segmentOf(lone)
  const { scl, completeTo, state, flushed, waiting } = segment
  const pages = Array.from({ length: BLOCKS }, (_, block) => {
    const { status, version, bytes } = lone.read({ block, readPoint: completeTo })
    return { status, version, bytes: Buffer.from(bytes).toString('hex') }
  })
  const records = [...segment.records(flushed, Number.MAX_SAFE_INTEGER)].map((record) => record.lsn)
  return { scl, completeTo, state, flushed, waiting, pages, records, vdl: segment.volume.vdl }
}

const remembers = (lone: LoneNode): boolean => lone.node.counters.startsWithMemory === 1

describe('a node that was shut down cleanly', () => {
  it('has its complete state after the start without reading its log', () => {
    const { lone, last } = begun()
    const known = knownOf(lone)
    lone.stopAndStart()
    assert.equal(remembers(lone), true)
    assert.deepEqual(knownOf(lone), known)
    const next = append(lone, last, BLOCKS + 1)
    assert.equal(lone.acks().at(-1)?.scl, next)
    assert.equal(lone.disk.exists(MEMORY), false)
    const knownThen = knownOf(lone)
    lone.restart()
    assert.equal(remembers(lone), false)
    assert.deepEqual(knownOf(lone), knownThen)
  })

  it('can be restarted repeatedly, also with a memtable that waits to be flushed', () => {
    const { lone, last } = begun()
    segmentOf(lone).memory.freeze()
    append(lone, last, 3)
    const known = knownOf(lone)
    for (let i = 0; i < 3; i++) lone.stopAndStart()
    assert.deepEqual([remembers(lone), knownOf(lone)], [true, known])
    assert.notEqual(segmentOf(lone).memory.frozen, undefined)
  })

  it('reads its log if that has a gap', () => {
    const { lone, last } = begun()
    const missing = recordAfter(last, 1, 1)
    const ahead = recordAfter(missing.lsn, 2, 2)
    lone.append({}, ahead)
    lone.commit()
    lone.stopAndStart()
    assert.deepEqual([remembers(lone), segmentOf(lone).waiting], [false, 1])
  })
})

describe('the saved memory of a node is ignored', () => {
  for (const [name, change] of Object.entries<(lone: LoneNode, last: Lsn) => void>({
    'when a byte of it is another': (lone) => lone.disk.flip(MEMORY, lone.disk.bytesOf(MEMORY).length >> 1),
    'when a part of it is missing': (lone) => lone.disk.plant(MEMORY, lone.disk.bytesOf(MEMORY).slice(0, 5000)),
    'when something was logged since': (lone, last) => {
      const before = lone.disk.bytesOf(MEMORY)
      lone.restart()
      append(lone, last, 1)
      lone.disk.plant(MEMORY, before)
    },
    'when something was flushed since': (lone) => {
      const before = lone.disk.bytesOf(MEMORY)
      lone.restart()
      lone.node.work.requestFlush(segmentOf(lone))
      while (lone.node.background());
      lone.disk.plant(MEMORY, before)
    },
  }))
    it(name, () => {
      const { lone, last } = begun()
      lone.node.close()
      change(lone, last)
      const copy = lone.disk.bytesOf(MEMORY)
      lone.disk.remove(MEMORY)
      lone.restart()
      const known = knownOf(lone)
      lone.disk.plant(MEMORY, copy)
      lone.restart()
      assert.equal(remembers(lone), false)
      assert.deepEqual(knownOf(lone), known)
    })

  it('if the disk was too full to save it', () => {
    const { lone } = begun()
    const known = knownOf(lone)
    lone.disk.capacityBytes = lone.disk.paths().reduce((sum, path) => sum + lone.disk.bytesOf(path).length, 3000)
    lone.node.close()
    lone.disk.capacityBytes = Number.MAX_SAFE_INTEGER
    lone.restart()
    assert.equal(remembers(lone), false)
    assert.deepEqual(knownOf(lone), known)
  })

  it('if a log file is missing', () => {
    const { lone } = begun()
    lone.node.close()
    const [log = ''] = lone.disk.paths().filter((path) => path.endsWith('.pages') && !path.includes('spare'))
    lone.disk.remove(log)
    lone.restart()
    assert.equal(remembers(lone), false)
  })
})
