import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import { MessageReader, MessageTooLong } from './message-reader.ts'
import { int32, message } from './messages.ts'

describe('MessageReader', () => {
  it('returns the same messages however the stream is cut', () => {
    fc.assert(
      fc.property(fc.array(fc.uint8Array({ maxLength: 40 })), fc.integer({ min: 1, max: 60 }), (bodies, step) => {
        const sent = bodies.map((body) => message('d', Buffer.from(body)))
        const stream = Buffer.concat(sent)
        const reader = new MessageReader(40)
        const read: Buffer[] = []
        for (let at = 0; at < stream.length; at += step) {
          reader.push(stream.subarray(at, at + step))
          for (let next = reader.next(); next !== undefined; next = reader.next()) read.push(next)
        }
        assert.deepEqual(read, sent)
      }),
    )
  })

  it('refuses an impossible or excessive length from the header alone', () => {
    for (const length of [0, 3, 45, -1]) {
      const reader = new MessageReader(40)
      reader.push(Buffer.concat([Buffer.from('Q'), int32(length)]))
      assert.throws(() => reader.next(), MessageTooLong)
    }
  })
})
