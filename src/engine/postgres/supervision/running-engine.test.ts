import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { ClusterMember } from '../../interface/database-engine.ts'
import { readerIndexOf } from './running-engine.ts'

const member = (name: string, role: ClusterMember['role']): ClusterMember => ({
  name,
  role,
  state: 'available',
  run: 1,
  lagMs: null,
  walLsn: null,
  updatedAt: '2026-01-31T12:00:00.000Z',
  cpu: null,
  endpoint: `${name}.example`,
  address: { host: '127.0.0.1', port: 3306 },
  zone: 'a',
})

describe('the number of a reader', () => {
  it('counts the readers before it', () => {
    const members = [member('a', 'reader'), member('b', 'writer'), member('c', 'reader')]
    assert.deepEqual(
      ['a', 'b', 'c', 'd'].map((name) => readerIndexOf(name, members)),
      [0, 0, 1, 0],
    )
  })
})
