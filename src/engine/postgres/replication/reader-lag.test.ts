import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { parseWalLsn, walFileAt, walFileOf } from '../files/wal-position.ts'
import { lagOf, type ReplayAnswer, type ReplayState } from './reader-lag.ts'

const answer = (nowMs: number, parts: Partial<ReplayAnswer>): ReplayAnswer => ({
  nowMs,
  streaming: true,
  replayed: '0/1000',
  received: '0/1000',
  upToDate: true,
  ageMs: 60_000,
  ...parts,
})

function lags(...answers: readonly ReplayAnswer[]): (number | null)[] {
  let before: ReplayState | undefined
  return answers.map((each) => {
    const { lagMs, state } = lagOf(before, each)
    before = state
    return lagMs
  })
}

describe('the lag of a reader', () => {
  it('is 0 when everything is replayed, however old the last transaction is', () => {
    assert.deepEqual(lags(answer(0, {})), [0])
  })

  it('is the age of the last replayed transaction while the reader is behind', () => {
    const behind = answer(1000, { received: '0/3000', replayed: '0/2000', upToDate: false, ageMs: 30 })
    assert.deepEqual(lags(answer(500, {}), behind), [0, 30])
  })

  it('is not more than the time since everything was replayed', () => {
    const behind = answer(1000, { received: '0/2000', upToDate: false })
    assert.deepEqual(lags(answer(500, {}), behind), [0, 500])
  })

  it('is not more than the time since the answer whose WAL is now replayed', () => {
    const first = answer(0, { received: '0/2000', upToDate: false, ageMs: 8000 })
    const second = answer(500, { received: '0/9000', replayed: '0/2000', upToDate: false, ageMs: 9000 })
    assert.deepEqual(lags(first, second), [8000, 500])
  })

  it('grows while nothing is received, also when everything received is replayed', () => {
    const cutOff = (nowMs: number): ReplayAnswer => answer(nowMs, { streaming: false })
    assert.deepEqual(lags(answer(0, {}), cutOff(500), cutOff(1000)), [0, 500, 1000])
  })

  it('is unknown until the reader has streamed', () => {
    assert.deepEqual(lags(answer(0, { streaming: false })), [null])
  })
})

describe('positions in the WAL', () => {
  it('belong to a WAL file, whose name follows from the file size', () => {
    assert.equal(parseWalLsn('1A/2B00001C'), 0x1a2b00001cn)
    assert.equal(walFileAt(0x1a2b00001cn, 16 << 20), '0000001A0000002B')
    assert.equal(walFileAt(0x1a2b00001cn, 4 << 20), '0000001A000000AC')
    assert.equal(walFileOf('000000030000001A0000002B'), '0000001A0000002B')
  })

  it('belong to files whose names have the same order', () => {
    const files = [0n, 1n << 22n, 1n << 30n, 1n << 32n, (1n << 36n) + (1n << 31n)].map((at) => walFileAt(at, 4 << 20))
    assert.deepEqual([...files].sort(), files)
  })

  it('are not derived from other file names', () => {
    for (const name of ['00000002.history', '000000010000000000000001.partial', 'archive_status'])
      assert.equal(walFileOf(name), undefined)
    assert.throws(() => parseWalLsn('15D68C50'), TypeError)
  })
})
