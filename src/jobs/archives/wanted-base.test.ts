import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { needsBase } from './wanted-base.ts'

const MIB = 2 ** 20
const GIB = 2 ** 30
const LOG_BYTES_MIN = 256 * MIB

describe('a complete copy for an archive', () => {
  const isDue = (logBytes: number, baseBytes: number, isQuiet: boolean, ageMs = 60_000): boolean =>
    needsBase({ logBytes, baseBytes, ageMs, isQuiet }, LOG_BYTES_MIN)

  it('is due under load when there is more log than data', () => {
    assert.deepEqual([isDue(9 * GIB, 10 * GIB, false), isDue(11 * GIB, 10 * GIB, false)], [false, true])
    assert.deepEqual([isDue(255 * MIB, MIB, false), isDue(257 * MIB, MIB, false)], [false, true])
  })

  it('is due much earlier when the cluster is hardly written any more', () => {
    assert.deepEqual([isDue(1 * GIB, 10 * GIB, true), isDue(2 * GIB, 10 * GIB, true)], [false, true])
    assert.deepEqual([isDue(31 * MIB, MIB, true), isDue(33 * MIB, MIB, true)], [false, true])
  })

  it('is due every day, as older log could not be deleted otherwise', () => {
    assert.deepEqual([isDue(1, GIB, false, 86_400_000), isDue(1, GIB, false, 86_400_001)], [false, true])
  })
})
