import assert from 'node:assert/strict'
import { createSecretKey, randomFillSync } from 'node:crypto'
import { describe, it } from 'node:test'
import { LoneNode, recordAfter, STATE } from '../../../test/single-node.ts'
import { groupIndex, type Lsn, ZERO_LSN } from '../../protocol/lsn.ts'
import { volumeKeyId } from '../../protocol/volume-key.ts'
import type { VolumeKeys } from '../encryption/volume-keys.ts'

const KEY = Buffer.alloc(32, 3)
const KEYS: VolumeKeys = {
  version: 0,
  get: () => createSecretKey(KEY),
  fillRandom: (bytes) => void randomFillSync(bytes),
}

describe('a failed verification', () => {
  it('does not delay a flush, which the repair of the damage may need', () => {
    const lone = new LoneNode(KEYS, volumeKeyId(KEY))
    lone.configure()
    const { work, table, counters } = lone.node
    const segment = table.need(STATE.volume, groupIndex(0))
    // The clock stands still, so a delayed job never runs.
    const runJobs = (): void => {
      while (lone.node.background());
    }
    const appendAndFlush = (after: Lsn): Lsn => {
      const record = recordAfter(after, 3, 9)
      lone.append({ vdl: record.lsn, groupPoint: record.lsn }, record)
      lone.commit()
      work.requestFlush(segment)
      runJobs()
      return record.lsn
    }
    const first = appendAndFlush(ZERO_LSN)
    // An encrypted layer with a damaged header cannot be opened.
    for (const { file } of segment.layers.refs) lone.disk.flip(`${segment.folder}/${file}`, 0)
    work.scrubAll()
    runJobs()
    assert.equal(counters.failedCorrupt, 1)
    const second = appendAndFlush(first)
    assert.equal(segment.flushed, second)
  })
})
