import assert from 'node:assert/strict'
import { createSecretKey, randomFillSync } from 'node:crypto'
import { describe, it } from 'node:test'
import { LoneNode, recordAfter, STATE } from '../../../test/support/storage/single-node.ts'
import { groupIndex, type Lsn, lsn, ZERO_LSN } from '../../protocol/lsn.ts'
import { volumeKeyId } from '../../protocol/volume-key.ts'
import type { VolumeKeys } from '../encryption/volume-keys.ts'

const BYTES = Buffer.alloc(32, 3)
const KEY_ID = volumeKeyId(BYTES)
const BLOCKS = 8
/** The content of all blocks. */
const VALUE = 0xa7

class Keys implements VolumeKeys {
  version = 0
  isThere = true

  set(isThere: boolean): void {
    this.isThere = isThere
    this.version++
  }
  get(id: string) {
    return this.isThere && id === KEY_ID ? createSecretKey(BYTES) : undefined
  }
  fillRandom = (bytes: Uint8Array): void => void randomFillSync(bytes)
}

function append(lone: LoneNode, after: Lsn, count: number): Lsn {
  let last = after
  for (let i = 0; i < count; i++) {
    const record = recordAfter(last, i % BLOCKS, VALUE)
    lone.append({ vdl: record.lsn, groupPoint: record.lsn }, record)
    lone.commit()
    last = record.lsn
  }
  return last
}

function begun() {
  const keys = new Keys()
  const lone = new LoneNode(keys, KEY_ID)
  lone.configure()
  return { keys, lone, last: append(lone, ZERO_LSN, 2 * BLOCKS) }
}

function flush(lone: LoneNode): void {
  lone.node.work.requestFlush(lone.node.table.need(STATE.volume, groupIndex(0)))
  while (lone.node.background()) lone.nowMs++
}

const contentAt = (lone: LoneNode, readPoint: Lsn): number | undefined => lone.read({ block: 3, readPoint }).bytes[0]

const filesWithText = (lone: LoneNode): string[] => {
  const text = Buffer.alloc(32, VALUE)
  return lone.disk.paths().filter((path) => Buffer.from(lone.disk.bytesOf(path)).includes(text))
}

describe('an encrypted volume', () => {
  it('is nowhere on the disk in plain text: not in the log, in layers, or in the memory that is saved at a stop', () => {
    const { lone, last } = begun()
    flush(lone)
    const end = append(lone, last, 3)
    lone.node.close()
    assert.equal(lone.disk.exists('node/memory'), true)
    assert.equal(
      lone.disk.paths().some((path) => path.includes('layer-')),
      true,
    )
    assert.deepEqual(filesWithText(lone), [])
    lone.restart()
    assert.equal(lone.node.counters.startsWithMemory, 1)
    assert.equal(contentAt(lone, end), VALUE)
  })

  it('is found in plain text by this search if it has no key', () => {
    const lone = new LoneNode()
    lone.configure()
    append(lone, ZERO_LSN, BLOCKS)
    assert.notDeepEqual(filesWithText(lone), [])
  })

  for (const returns of ['before', 'after'] as const)
    it(`loses exactly the annulled records if its key is missing at an opening, and returns ${returns} the next tick`, () => {
      const { keys, lone, last } = begun()
      const kept = recordAfter(last, 3, 1)
      const annulled = recordAfter(kept.lsn, 3, 2)
      lone.append({}, kept, annulled)
      lone.commit()
      const truncations = [{ epoch: 2, from: kept.lsn, to: lsn(annulled.lsn + 10_000) }]
      const state = { ...STATE, keyId: KEY_ID, epoch: 2, truncations, grantVersion: 2 }
      keys.set(false)
      assert.throws(() => lone.call('seal', { state }), { code: 'KeyUnavailable' })
      if (returns === 'after') lone.node.tick()
      keys.set(true)
      lone.node.tick()
      assert.equal(lone.call('seal', { state }).segments[0]?.scl, kept.lsn)
    })

  for (const how of ['is withdrawn', 'is missing at a start'] as const)
    it(`refuses everything while its key ${how}, and continues with all acknowledged records afterwards`, () => {
      const { keys, lone, last } = begun()
      flush(lone)
      const end = append(lone, last, 3)
      keys.set(false)
      if (how === 'is missing at a start') lone.restart()
      lone.node.tick()
      lone.acks()
      assert.equal(lone.read({ readPoint: end }).status, 'KeyUnavailable')
      const next = recordAfter(end, 1, VALUE)
      lone.append({}, next)
      lone.commit()
      assert.deepEqual(
        lone.acks().map(({ status, scl }) => [status, scl]),
        [['KeyUnavailable', ZERO_LSN]],
      )
      for (const create of [true, false]) assert.throws(() => lone.configure(1, create), { code: 'KeyUnavailable' })
      assert.throws(() => lone.call('fence', { volume: STATE.volume, epoch: 5 }), { code: 'KeyUnavailable' })
      // Also after another start, as the log is still needed.
      lone.stopAndStart()
      keys.set(true)
      lone.node.tick()
      assert.equal(lone.call('fence', { volume: STATE.volume, epoch: STATE.epoch }).segments[0]?.scl, end)
      assert.equal(contentAt(lone, end), VALUE)
      append(lone, end, 2)
      assert.equal(lone.acks().at(-1)?.status, 'Ok')
    })

  it('can be deleted without its key', () => {
    const { keys, lone } = begun()
    flush(lone)
    keys.set(false)
    lone.node.tick()
    lone.call('drop', { volume: STATE.volume })
    assert.deepEqual(
      lone.disk.paths().filter((path) => /^(segments|volumes)\//.test(path)),
      [],
    )
    keys.set(true)
    lone.node.tick()
    assert.equal(lone.read({}).status, 'UnknownSegment')
  })

  it('does not hold the log of other volumes', () => {
    const { keys, lone, last } = begun()
    keys.set(false)
    lone.node.tick()
    const [entry] = lone.node.table.locked.get(STATE.volume)?.entries ?? []
    assert.notEqual(entry, undefined)
    const before = lone.node.table.locked.oldestLogFile
    // As when the file is about to be recycled.
    lone.node.locks.moveEntries(before ?? 0)
    assert.notDeepEqual(lone.node.table.locked.get(STATE.volume)?.entries[0], entry)
    keys.set(true)
    lone.node.tick()
    assert.equal(contentAt(lone, last), VALUE)
  })

  it('counts as suspect if a part of its log was damaged while it had no key', () => {
    const { keys, lone } = begun()
    keys.set(false)
    lone.node.tick()
    const { file, offset } = lone.node.table.locked.get(STATE.volume)?.entries[2] ?? { file: 0, offset: 0 }
    const path = lone.disk.paths().find((each) => each.startsWith(`log/${String(file).padStart(8, '0')}`))
    lone.disk.flip(path ?? '', offset + 100)
    keys.set(true)
    lone.node.tick()
    assert.equal(lone.node.table.need(STATE.volume, groupIndex(0)).state, 'suspect')
  })
})
