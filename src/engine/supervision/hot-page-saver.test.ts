import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { isSaveDue } from './hot-page-saver.ts'

const [MIB, GIB] = [2 ** 20, 2 ** 30]
const SAVED = { atMs: 0, blocksRead: 1_000_000, logBytes: GIB }
const isDue = (change: Partial<typeof SAVED>, cacheBytes = GIB) =>
  isSaveDue(SAVED, { ...SAVED, atMs: 60_000, ...change }, { cacheBytes, pageBytes: 8192 })

describe('the list of hot pages', () => {
  it('is not saved while the cache hardly changes', () => {
    assert.equal(isDue({ atMs: 86_400_000, blocksRead: 1_001_000, logBytes: GIB + MIB }), false)
  })

  it('is saved after reads, after inserts, and after a reset of the statistics', () => {
    for (const change of [{ blocksRead: 1_005_000 }, { logBytes: GIB + 40 * MIB }, { blocksRead: 0 }])
      assert.equal(isDue(change), true)
  })

  it('is saved less often for a larger cache', () => {
    assert.equal(isDue({ blocksRead: 9_000_000 }, 100 * GIB), false)
    assert.equal(isDue({ blocksRead: 9_000_000, atMs: 3_600_000 }, 100 * GIB), true)
  })
})
