import assert from 'node:assert/strict'
import { it } from 'node:test'
import { UsedBytes } from './used-bytes.ts'

it('the size of the data is added up at first, and then in steps, every five seconds', () => {
  let files = 3
  const used = new UsedBytes(() => Array.from({ length: files }, () => 10))
  files = 9000
  assert.deepEqual(
    [0, 500, 1000].map((nowMs) => used.update(nowMs)),
    [30, 30, 90_000],
  )
  files = 1
  assert.equal(used.update(4999), 90_000)
  assert.equal(used.update(5000), 10)
})
