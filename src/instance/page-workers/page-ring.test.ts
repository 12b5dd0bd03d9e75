import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createRingMemory, PageRing, SLOTS } from './page-ring.ts'

it('a ring returns the result of each page, also when its counters wrap around', () => {
  const memory = createRingMemory(4)
  memory.counters.fill(2 ** 31 - SLOTS - 100)
  const [main, worker] = [new PageRing(memory), new PageRing(memory)]
  for (let round = 0; round < 8; round++) {
    const offsets = Array.from({ length: 300 }, (_, i) => 2 ** 40 + round * 300 + i)
    for (const offset of offsets) main.submit(Uint8Array.of(9, offset % 251, 0, 0, 0), 1, `t/${offset}`, offset)
    for (const offset of offsets) {
      assert.equal(main.lastPending(offsets.length), offsets.length - 1)
      worker.work((page, path, at) => {
        assert.deepEqual([page.length, path, at], [4, `t/${offset}`, offset])
        page[1] = round
        return 2
      })
    }
    assert.equal(main.lastPending(offsets.length), -1)
    for (const [index, offset] of offsets.entries()) {
      const into = new Uint8Array(3).fill(7)
      main.copyCompressed(index, main.resultOf(index), into)
      assert.deepEqual([...into], [offset % 251, round, 7])
    }
    main.release(offsets.length)
  }
})
