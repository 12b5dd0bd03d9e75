/** Reads single packets from a connection, and leaves what follows in its buffer, where TLS finds it. */
import type { Duplex } from 'node:stream'
import { readBytes } from '../../../ipc/frames.ts'

const HEADER_BYTES = 4
/** The limit for greetings and logins, which contain tokens and attributes of clients. */
const PACKET_BYTES_MAX = 1 << 17

export interface ReceivedPacket {
  readonly sequence: number
  readonly payload: Buffer
}

/** @throws Error when the connection ends before */
export async function readPacket(stream: Duplex, bytesMax = PACKET_BYTES_MAX): Promise<ReceivedPacket> {
  const header = await readBytes(stream, HEADER_BYTES)
  const length = header.readUIntLE(0, 3)
  if (length > bytesMax) throw new Error('a packet of the login is too long')
  return { sequence: header[3]!, payload: await readBytes(stream, length) }
}
