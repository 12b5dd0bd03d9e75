import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { PACKET_BYTES_MAX, PacketReader } from '../wire/messages.ts'
import { EventPackets } from './event-packets.ts'

function event(bytes: number): Buffer {
  const content = Buffer.alloc(bytes, bytes % 251)
  content.writeUInt32LE(bytes, 9)
  return content
}

function checkPackets(events: readonly Buffer[], pieceBytes: number): void {
  const [all, packets, reader] = [Buffer.concat(events), new EventPackets(1), new PacketReader({ joinsPackets: true })]
  const payloads: Buffer[] = []
  for (let at = 0; at < all.length; at += pieceBytes)
    payloads.push(...reader.push(packets.push(all.subarray(at, at + pieceBytes))))
  assert.equal(payloads.length, events.length)
  for (const [i, payload] of payloads.entries()) assert(payload[0] === 0 && payload.subarray(1).equals(events[i]!))
}

describe('packets of events', () => {
  it('have one event each, wherever the stream is cut', () => {
    for (let pieceBytes = 1; pieceBytes < 150; pieceBytes++) checkPackets([19, 20, 77, 19].map(event), pieceBytes)
  })

  it('continue in another packet if they are full', () => {
    for (const more of [-2, -1, 0]) checkPackets([PACKET_BYTES_MAX + more, 19].map(event), 5 << 20)
  })

  it('end with an error only between events', () => {
    const packets = new EventPackets(255)
    packets.push(event(30).subarray(0, 25))
    assert.equal(packets.last(Buffer.of(0xff)), undefined)
    packets.push(Buffer.alloc(5))
    assert.deepEqual(packets.last(Buffer.of(0xff)), Buffer.of(1, 0, 0, 0, 0xff))
  })
})
