import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CACHE_BYTES_MIN, MemoryBudget } from './memory-budget.ts'

const MIB = 1 << 20

describe('the block cache of a file server', () => {
  it('keeps its size while there is enough memory', () => {
    const budget = new MemoryBudget(440 * MIB, 192 * MIB)
    for (let ms = 0; ms < 60_000; ms += 250) assert.equal(budget.update(400 * MIB, ms), undefined)
  })

  it('shrinks while other data grows, and grows again later', () => {
    const budget = new MemoryBudget(440 * MIB, 192 * MIB)
    let [cache, rest] = [192 * MIB, 290 * MIB]
    const seen: number[] = []
    for (let ms = 0; ms < 600_000; ms += 250) {
      // Other data needs more memory for a while.
      if (ms === 300_000) rest = 200 * MIB
      cache = budget.update(cache + rest, ms) ?? cache
      assert(cache >= CACHE_BYTES_MIN && cache <= 192 * MIB)
      if (ms > 0 && ms < 300_000) assert(cache + rest <= 440 * MIB)
      seen.push(cache)
    }
    assert.equal(new Set(seen.slice(40, 1000)).size, 1, 'the size does not oscillate')
    assert.equal(cache, 192 * MIB)
  })

  it('changes in steps, so that garbage can be collected in between', () => {
    const budget = new MemoryBudget(440 * MIB, 192 * MIB)
    const given: number[] = []
    for (let ms = 0; ms < 12_000; ms += 250) {
      const cache = budget.update(460 * MIB, ms)
      if (cache !== undefined) given.push(cache / MIB)
    }
    assert.deepEqual(given, [172, 152, 132])
  })

  it('stays large enough for deltas', () => {
    const budget = new MemoryBudget(100 * MIB, 192 * MIB)
    assert.equal(budget.update(4096 * MIB, 0), CACHE_BYTES_MIN)
  })
})
