import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { findReason } from './error-log.ts'

const START = Date.parse('2026-12-20T07:40:00.500Z')

describe('the reason for which a server ended', () => {
  it('is its first error since it started, which is not a consequence', () => {
    const lines = [
      '2026-12-20T07:39:59.000000Z 0 [ERROR] [MY-010187] [Server] Could not open file of an earlier start',
      '2026-12-20T07:40:00.600000Z 0 [Warning] [MY-010068] [Server] CA certificate is self signed.',
      '2026-12-20T07:40:01.000000Z 1 [ERROR] [MY-012592] [InnoDB] Operating system error number 13 in a file operation.',
      '2026-12-20T07:40:01.100000Z 1 [ERROR] [MY-010334] [Server] Failed to initialize DD Storage Engine',
      '2026-12-20T07:40:01.200000Z 0 [ERROR] [MY-010119] [Server] Aborting',
    ]
    assert.equal(findReason(lines, START), 'Operating system error number 13 in a file operation.')
    assert.equal(findReason(lines.slice(3), START), 'Failed to initialize DD Storage Engine')
    assert.equal(findReason(lines.slice(0, 2), START), undefined)
  })

  it('may be a signal', () => {
    assert.equal(findReason(['2026-12-20T07:40:01Z UTC - mysqld got signal 6 ;'], START), 'mysqld got signal 6')
  })

  it('is neither text of a user, nor the signal of an earlier start', () => {
    for (const line of [
      '2026-12-20T07:40:01.000000Z 9 [ERROR] [MY-010045] [Server] Event Scheduler: [app@%][shop.e] disk is corrupt',
      "2026-12-20T07:40:01.000000Z 9 [ERROR] [MY-010584] [Repl] Replica SQL for channel '': Duplicate entry 'secret'",
      "2026-12-20T07:40:01.000000Z 9 [Note] [MY-010926] [Server] Access denied for user 'mysqld got signal 11'@'h'",
      '2026-12-20T07:39:59Z UTC - mysqld got signal 6 ;',
    ])
      assert.equal(findReason([line], START), undefined, line)
  })
})
