import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { BlockNumber } from '../../protocol/lsn.ts'
import { ReadCache } from './read-cache.ts'

const BLOCK_BYTES = 64
/** Cannot be read. */
const BAD_BLOCK = 77

/** A cache of a view whose blocks contain their own numbers, and the list of blocks that it has read from the view. */
function cacheOf(blocks: number) {
  const fetched: number[] = []
  let failure: Error | undefined
  const cache = new ReadCache(BLOCK_BYTES, blocks * BLOCK_BYTES, async (first, count, take) => {
    for (let i = 0; i < count; i++) {
      fetched.push(first + i)
      if (failure !== undefined || first + i === BAD_BLOCK) throw failure ?? new Error('it is damaged')
      take(new Uint8Array(BLOCK_BYTES).fill(first + i), i)
    }
  })
  const read = async (block: number): Promise<number> => cache.read(block as BlockNumber, (bytes) => bytes[0] ?? -1)
  const fail = (error: Error | undefined): void => {
    failure = error
  }
  return { cache, fetched, read, fail }
}

describe('cached blocks of a view', () => {
  it('are read from the volume once, even if several reads need one at the same time', async () => {
    const { fetched, read } = cacheOf(4)
    assert.deepEqual(await Promise.all([read(1), read(1), read(2)]), [1, 1, 2])
    assert.equal(await read(1), 1)
    assert.deepEqual(fetched, [1, 2])
  })

  it('are evicted when the cache is full', async () => {
    const { fetched, read } = cacheOf(2)
    for (const block of [1, 2, 3, 4, 5, 1]) assert.equal(await read(block), block)
    assert.equal(fetched.length, 6)
  })

  it('are read again after an error', async () => {
    const { read, fail } = cacheOf(2)
    fail(new Error('no copy answers'))
    await assert.rejects(read(1), /no copy answers/)
    fail(undefined)
    assert.equal(await read(1), 1)
  })

  it('are read together with their neighbours, as far as they are missing', async () => {
    const { cache, fetched, read } = cacheOf(8)
    await read(3)
    const found: number[] = []
    await cache.readRun(1 as BlockNumber, 4, (bytes, index) => {
      found[index] = bytes[0] ?? -1
    })
    assert.deepEqual(
      [found, fetched],
      [
        [1, 2, 3, 4],
        [3, 1, 2, 4],
      ],
    )
  })

  it('can be read although one of their neighbours cannot', async () => {
    const { cache, read } = cacheOf(8)
    cache.prefetch((BAD_BLOCK - 2) as BlockNumber, 4)
    const blocks = [-2, -1, 0, 1].map((distance) => read(BAD_BLOCK + distance))
    const outcomes = await Promise.allSettled(blocks)
    assert.deepEqual(
      outcomes.map(({ status }) => status),
      ['fulfilled', 'fulfilled', 'rejected', 'fulfilled'],
    )
  })
})
