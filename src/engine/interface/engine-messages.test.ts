import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { checkRoomFor, parseSqlRequest, REQUEST_BYTES_MAX, validSqlRequests } from './engine-messages.ts'

const HEAD = { id: '0b0e3a52-7c1f-4b6e-9d0a-5f3c2e1d4a6b', untilMs: 1 }
const CALL = { ...HEAD, call: { service: 'lambda', arguments: 'e30=' } } as const
const DISK = { kind: 'disk-congestion', percent: 12.5, seconds: 3, index: 5, msMin: 1, msMax: 2 }
const REPLICA = { kind: 'replica-failure', percent: 100, seconds: 1, replica: 'demo-2' }
const withFault = (fault: unknown) => ({ ...HEAD, fault })

const VALID = [CALL, ...[DISK, REPLICA, { ...REPLICA, replica: null }, { kind: 'crash', what: 'node' }].map(withFault)]
const INVALID = [
  ...[null, [], 'text', HEAD, { ...CALL, fault: DISK }, { ...CALL, more: 1 }, { ...CALL, untilMs: '1' }],
  ...['', '../other', `${HEAD.id}/..`, `${HEAD.id}\n`, '-'.repeat(36), [HEAD.id]].map((id) => ({ ...CALL, id })),
  ...[{ service: 'other' }, { arguments: '{}' }, { arguments: 'A'.repeat(REQUEST_BYTES_MAX + 4) }].map((change) => ({
    ...HEAD,
    call: { ...CALL.call, ...change },
  })),
  ...[null, { kind: 'constructor' }, { kind: 'crash', what: 'region' }, { ...REPLICA, replica: 'a\nb' }].map(withFault),
  ...[{ percent: 101 }, { seconds: -1 }, { seconds: 1e12 }, { index: 'length' }, { msMin: 3 }].map((change) =>
    withFault({ ...DISK, ...change }),
  ),
]

describe('a request of an engine', () => {
  it('keeps its values if it is valid', () => assert.deepEqual(VALID.map(parseSqlRequest), VALID))

  it('is refused if a field is missing, unknown or out of range', () => {
    for (const raw of INVALID) assert.throws(() => parseSqlRequest(raw), { code: 'InvalidField' })
    assert.deepEqual(validSqlRequests([...INVALID, CALL]), [CALL])
  })

  it('is refused while too many wait', () => {
    checkRoomFor(CALL, Array(1000).fill(CALL))
    assert.throws(() => checkRoomFor(CALL, Array(10_000).fill(CALL)), /too many requests/)
  })
})
