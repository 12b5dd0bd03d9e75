import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TransferWindow } from './transfer-window.ts'

/** Makes requests one after another, after a ping on an idle link, and returns their sizes. */
function sizesOf(count: number, responseMs: (bytes: number, index: number) => number): number[] {
  const window = new TransferWindow()
  window.measure(0, 1)
  let nowMs = 0
  return Array.from({ length: count }, (_, index) => {
    const bytes = window.reserve(2 ** 30, false, nowMs)!
    const ms = responseMs(bytes, index)
    nowMs += ms
    window.measure(bytes, ms)
    window.release(bytes)
    return bytes
  })
}

describe('the window of transfers', () => {
  it('holds less than a second of a slow link', () => {
    assert.ok(Math.max(...sizesOf(200, (bytes) => 1 + bytes / 125)) < 125_000)
  })

  it('grows although a busy CPU delays most responses', () => {
    assert.ok(sizesOf(8, (_, index) => (index % 4 === 0 ? 1 : 900)).at(-1)! >= 256 << 10)
  })

  it('grows when all responses have become later, whatever their size', () => {
    assert.equal(sizesOf(40, () => 600).at(-1), 2 << 20)
  })
})
