/** Puts each event of a stream into packets of the replication protocol, without holding a whole event. Pure. */
import { PACKET_BYTES_MAX, packet, packetHeader } from '../wire/messages.ts'
import { HEADER_BYTES, lengthOf } from './log-events.ts'

/** The byte before each event. */
const OK = Buffer.of(0)

export class EventPackets {
  #sequence: number
  /** The start of an event whose length is not known yet. */
  #header: Buffer = Buffer.alloc(0)
  /** The bytes that are missing in the current packet, and those of the event behind it. */
  #inPacket = 0
  #behind = 0
  /** Whether another packet must follow, which is empty if the event ends with a full one. */
  #continues = false

  /** @param sequence the number of the first packet */
  constructor(sequence: number) {
    this.#sequence = sequence
  }

  #begin(payloadBytes: number): Buffer {
    this.#inPacket = Math.min(payloadBytes, PACKET_BYTES_MAX)
    this.#behind = payloadBytes - this.#inPacket
    this.#continues = this.#inPacket === PACKET_BYTES_MAX
    return packetHeader(this.#sequence++, this.#inPacket)
  }

  /** @returns the bytes to send @throws RangeError if these are no events */
  push(bytes: Buffer): Buffer {
    const output: Buffer[] = []
    let rest = this.#header.length === 0 ? bytes : Buffer.concat([this.#header, bytes])
    for (;;) {
      if (this.#inPacket > 0) {
        if (rest.length === 0) break
        const part = rest.subarray(0, this.#inPacket)
        output.push(part)
        this.#inPacket -= part.length
        rest = rest.subarray(part.length)
      } else if (this.#continues) output.push(this.#begin(this.#behind))
      else if (rest.length < HEADER_BYTES) break
      else {
        output.push(this.#begin(OK.length + lengthOf(rest)), OK)
        this.#inPacket -= OK.length
      }
    }
    this.#header = rest
    return Buffer.concat(output)
  }

  /** Returns the packet that ends the stream; undefined in the middle of an event. */
  last(payload: Buffer): Buffer | undefined {
    return this.#inPacket > 0 ? undefined : packet(this.#sequence, payload)
  }
}
