/** The first messages of a connection, up to the StartupMessage or a CancelRequest. */
import type { Socket } from 'node:net'
import type { SecureContext, TLSSocket } from 'node:tls'
import { readBytes } from '../../ipc/frames.ts'
import { acceptTls } from '../../ipc/tls.ts'
import { CANCEL_REQUEST, GSS_REQUEST, SSL_REQUEST } from './messages.ts'

/** The type of the first record of TLS. As the first byte of a length, it would be far above the limit. */
const TLS_HANDSHAKE = 0x16
/** PostgreSQL's own limit. */
const PACKET_BYTES_MAX = 10_000
const ALPN_PROTOCOLS = ['postgresql']

export type Opening =
  | { readonly kind: 'cancel'; readonly key: Buffer; readonly socket: Socket }
  | { readonly kind: 'startup'; readonly packet: Buffer; readonly socket: TLSSocket }
  | { readonly kind: 'unencrypted'; readonly socket: Socket }

/** Reads a message without a type. @returns its body, which begins with a request code or a version */
async function readPacket(socket: Socket): Promise<Buffer> {
  const length = (await readBytes(socket, 4)).readUInt32BE()
  if (length < 8 || length > PACKET_BYTES_MAX) throw new Error('invalid length of startup packet')
  return readBytes(socket, length - 4)
}

async function beginsWithTls(socket: Socket): Promise<boolean> {
  const first = await readBytes(socket, 1)
  socket.unshift(first)
  return first[0] === TLS_HANDSHAKE
}

const cancellation = (packet: Buffer, socket: Socket): Opening | undefined =>
  packet.readInt32BE() === CANCEL_REQUEST ? { kind: 'cancel', key: packet.subarray(4), socket } : undefined

/** Accepts TLS, either at once or after an SSLRequest. @throws Error if the connection ends, or is not of this protocol */
export async function readOpening(socket: Socket, secureContext: () => SecureContext): Promise<Opening> {
  if (!(await beginsWithTls(socket))) {
    let packet = await readPacket(socket)
    if (packet.readInt32BE() === GSS_REQUEST) {
      socket.write('N')
      packet = await readPacket(socket)
    }
    // Most clients send cancel requests without TLS.
    if (packet.readInt32BE() !== SSL_REQUEST) return cancellation(packet, socket) ?? { kind: 'unencrypted', socket }
    // Bytes that have come with the request go to TLS, so they cannot pass for encrypted ones.
    socket.write('S')
  }
  const secure = acceptTls(socket, secureContext(), ALPN_PROTOCOLS)
  const packet = await readPacket(secure)
  return cancellation(packet, secure) ?? { kind: 'startup', packet, socket: secure }
}
