import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import fc from '../../../../test/support/harness/properties.ts'
import { packet } from '../sql/packets.ts'
import { type AnswerEnd, AnswerReader } from './answer-reader.ts'
import { CAPABILITY, errorPacket } from './client-protocol.ts'
import { queryTextOffset } from './query-attributes.ts'

const [IN_TRANSACTION, MORE_RESULTS] = [1, 8]
const ERROR = errorPacket(3101, '40000', 'refused')

/** The first byte of a row is never that of an error, and that of the end only in huge rows. All others can be anything. */
const row = fc
  .tuple(fc.integer({ min: 0, max: 0xfc }), fc.uint8Array({ maxLength: 40 }))
  .map(([first, rest]) => Buffer.of(first, ...rest))

describe('the reader of answers', () => {
  it('finds the end of any results in any pieces, and holds back only an error', () => {
    const results = fc.array(fc.option(fc.array(row, { maxLength: 4 })), { minLength: 1, maxLength: 3 })
    const sizes = fc.array(fc.integer({ min: 1, max: 30 }), { minLength: 1 })
    fc.assert(
      fc.property(results, fc.boolean(), fc.boolean(), sizes, (all, hasEof, fails, pieces) => {
        const payloads = all.flatMap((rows, i) => {
          const status = IN_TRANSACTION | (fails || i < all.length - 1 ? MORE_RESULTS : 0)
          const ok = (first: number): Buffer => Buffer.of(first, 0xfc, 1, 1, 0, status, 0, 0, 0)
          const eof = Buffer.of(0xfe, 0, 0, status, 0)
          const head = [Buffer.of(1), Buffer.from('\x03def')]
          return rows === null ? [ok(0)] : hasEof ? [...head, eof, ...rows, eof] : [...head, ...rows, ok(0xfe)]
        })
        const expected = Buffer.concat(payloads.map((payload, i) => packet(i + 1, payload)))
        let bytes = fails ? Buffer.concat([expected, packet(99, ERROR)]) : expected
        const reader = new AnswerReader(hasEof ? 0 : CAPABILITY.deprecateEof)
        reader.expect('results')
        const passed: Buffer[] = []
        let end: AnswerEnd | undefined
        for (let i = 0; bytes.length > 0; i++) {
          assert.equal(end, undefined)
          const size = pieces[i % pieces.length]
          const read = reader.read(bytes.subarray(0, size))
          bytes = bytes.subarray(size)
          passed.push(read.passed)
          end = read.end
        }
        assert.deepEqual(Buffer.concat(passed), expected)
        assert.deepEqual(
          end,
          fails ? { is: 'error', sequence: 99, payload: ERROR } : { is: 'done', inTransaction: true },
        )
      }),
    )
  })
})

describe('the text of a query with attributes', () => {
  it('follows their names and values', () => {
    const attributes = [2, 1, 0, 1, ...[0xfe, 0, 1, 0x61], ...[3, 0, 1, 0x62], ...[2, 0x78, 0x79], ...[1, 0, 0, 0]]
    assert.equal(queryTextOffset(Buffer.of(3, ...attributes, 0x53)), 1 + attributes.length)
    assert.equal(queryTextOffset(Buffer.of(3, 0, 1, 0x53)), 3)
  })

  it('is not found beyond the end of any packet', () => {
    fc.assert(fc.property(fc.uint8Array(), (bytes) => (queryTextOffset(Buffer.from(bytes)) ?? 0) <= bytes.length))
  })
})
