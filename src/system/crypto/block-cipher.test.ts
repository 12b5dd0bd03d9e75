import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { describe, it } from 'node:test'
import { BLOCK_KEY_BYTES, BlockCipher } from './block-cipher.ts'

const cipher = new BlockCipher(randomBytes(BLOCK_KEY_BYTES))
const block = new Uint8Array(8192).fill(7)

describe('an encrypted block', () => {
  it('has the same size, and can be read with its key and number only', () => {
    for (const number of [0, 1, 2 ** 34]) {
      const stored = cipher.encrypt(number, block)
      assert.equal(stored.length, block.length)
      assert.deepEqual(cipher.decrypt(number, stored), block)
      assert.notDeepEqual(cipher.decrypt(number + 1, stored), block)
      assert.notDeepEqual(new BlockCipher(randomBytes(BLOCK_KEY_BYTES)).decrypt(number, stored), block)
    }
  })

  it('does not show which blocks, or parts of a block, are equal', () => {
    const parts = new Set<string>()
    for (const number of [5, 6]) {
      const stored = Buffer.from(cipher.encrypt(number, block))
      for (let at = 0; at < stored.length; at += 16) parts.add(stored.toString('hex', at, at + 16))
    }
    assert.equal(parts.size, (2 * block.length) / 16)
  })
})
