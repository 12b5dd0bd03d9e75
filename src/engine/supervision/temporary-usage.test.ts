import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { checkUsage } from './temporary-usage.ts'

const GIB = 2 ** 30
const RESERVED_BYTES = GIB

describe('temporary files of an instance', () => {
  it('can use half of the unreserved disk space together', () => {
    const of = (freeGib: number, ...usedGib: readonly number[]) =>
      checkUsage(
        { freeBytes: freeGib * GIB, bytes: new Map(usedGib.map((gib, i) => [100 + i, gib * GIB])) },
        RESERVED_BYTES,
      )
    assert.equal(of(20).level, 'fine')
    assert.equal(of(10, 2, 2).level, 'fine')
    assert.equal(of(7, 2, 3).level, 'large')
    const tooLarge = of(5, 2, 3, 1)
    assert.deepEqual([tooLarge.level, tooLarge.largest], ['too-large', { owner: 101, bytes: 3 * GIB }])
    // Small sorts must also work on a full disk.
    assert.equal(of(0, 0.05).level, 'large')
    assert.equal(of(0, 0.07).level, 'too-large')
  })
})
