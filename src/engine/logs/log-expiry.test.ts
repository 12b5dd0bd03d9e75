import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { expiredLogs } from './log-expiry.ts'

describe('log files', () => {
  it('are deleted after three days, or earlier if they are too large; the newest is kept', () => {
    const hour = 3_600_000
    const file = (name: string, hoursAgo: number, mebibytes: number) => ({
      name,
      bytes: mebibytes << 20,
      writtenMs: 100 * hour - hoursAgo * hour,
    })
    assert.deepEqual(expiredLogs([file('old', 80, 1), file('new', 0, 1), file('mid', 10, 1)], 100 * hour), ['old'])
    const large = [file('a', 3, 500), file('b', 2, 300), file('c', 1, 600), file('d', 0, 100)]
    assert.deepEqual(expiredLogs(large, 100 * hour), ['a'])
    assert.deepEqual(expiredLogs([file('only', 0, 1500)], 100 * hour), [])
  })
})
