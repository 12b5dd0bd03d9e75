import assert from 'node:assert/strict'
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { below } from '../../../system/files/confined-files.ts'
import { isAbandoned, removeAbandonedTimelines } from './timelines.ts'

const HISTORY = '1\t0/2000000\tno recovery target specified\n\n2\t1/A0\tno recovery target specified\n'
const at = (lsn: bigint, timeline: number, latestTimeline = timeline) => ({ lsn, timeline, latestTimeline })

describe('a timeline', () => {
  it('can be followed by data whose last checkpoint is before the switch to it', () => {
    assert.equal(isAbandoned(HISTORY, at(0x1ffffffn, 1)), false)
    assert.equal(isAbandoned(HISTORY, at(0x1_0000_009fn, 2)), false)
    assert.equal(isAbandoned(HISTORY, at(0x1ffffffn, 1, 2)), false)
  })

  it('is abandoned if the last checkpoint is after the switch, or on a timeline outside of its history', () => {
    assert.equal(isAbandoned(HISTORY, at(0x2000000n, 1)), true)
    assert.equal(isAbandoned(HISTORY, at(0x1_0000_00a0n, 2)), true)
    assert.equal(isAbandoned(HISTORY, at(0n, 3)), true)
    assert.equal(isAbandoned(HISTORY, at(0x1ffffffn, 1, 4)), true)
  })

  it('is removed with its WAL if it is abandoned, but no other is', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'borealis-timelines-'))
    try {
      const kept = ['00000001000000000000002A', '00000002.history', '00000002000000000000002A', 'archive_status']
      const removed = ['00000003.history', '00000003000000000000002A']
      for (const name of [...kept, ...removed]) await writeFile(join(folder, name), name.endsWith('y') ? HISTORY : '')
      await removeAbandonedTimelines(below(folder), at(0x1_0000_009fn, 2))
      assert.deepEqual((await readdir(folder)).sort(), [...kept, ...removed].sort())
      await removeAbandonedTimelines(below(folder), at(0x1_0000_00a0n, 2))
      assert.deepEqual((await readdir(folder)).sort(), kept.sort())
    } finally {
      await rm(folder, { recursive: true })
    }
  })
})
