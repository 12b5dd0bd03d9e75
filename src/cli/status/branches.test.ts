import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { ClusterStatus } from '../../region/status/region-status.ts'
import { branchesText, durationText, parseTtl } from './branches.ts'

const HOUR_MS = 3_600_000
const NOW_MS = Date.parse('2026-12-20T12:00:00Z')

const cluster = (name: string, rest: Partial<ClusterStatus>): ClusterStatus => ({
  ...{ name, engine: 'postgres', engineVersion: '17.10', status: 'available', storage: 'ok', master: 'postgres' },
  volume: { id: 'vol-1', epoch: 1, vdl: 1, bytesUsed: 1, ownBytes: 3 << 20 },
  proxy: false,
  branchOf: null,
  createdAt: '2026-12-20T10:30:00Z',
  expiresAt: null,
  waiting: [],
  pause: null,
  backup: null,
  kmsKey: null,
  keyProblem: null,
  ...rest,
})

describe('branches', () => {
  it('are listed with what they own and how long they exist', () => {
    const branchOf = { cluster: 'demo', exists: true, volume: 'vol-1', lsn: 42, time: null }
    const clusters = [
      cluster('demo', {}),
      cluster('a', { branchOf, expiresAt: '2026-12-20T13:59:59Z' }),
      cluster('b', { branchOf: { ...branchOf, exists: false, time: '2026-12-19T00:00:00.000Z' } }),
      cluster('c', { branchOf: { ...branchOf, cluster: 'a' }, expiresAt: '2026-12-20T11:00:00Z' }),
    ]
    assert.deepEqual(branchesText(clusters, undefined, NOW_MS).split('\n'), [
      'BRANCH  SOURCE          POINT                     AGE     DELETED IN  OWN DATA',
      'a       demo            LSN 42                    1h 30m  1h 59m      3 MiB',
      'b       demo (deleted)  2026-12-19T00:00:00.000Z  1h 30m  -           3 MiB',
      'c       a               LSN 42                    1h 30m  expired     3 MiB',
    ])
    assert.equal(branchesText(clusters, 'a', NOW_MS).split('\n').length, 2)
  })

  it('live for a duration', () => {
    assert.equal(parseTtl('2h'), 2 * HOUR_MS)
    assert.equal(parseTtl(' 1 Day'), 24 * HOUR_MS)
    for (const text of ['', '0s', '2', 'soon', '2h ago', '-2h', '900000 weeks', '2026-12-20'])
      assert.throws(() => parseTtl(text), /must be a duration/, text)
  })

  it('show durations in two units', () => {
    const texts = [0, 999, 59_000, 60_000, 3_659_000, 25 * HOUR_MS, 50 * 24 * HOUR_MS].map(durationText)
    assert.deepEqual(texts, ['0s', '0s', '59s', '1m', '1h', '1d 1h', '50d'])
  })
})
