/** The first messages of a connection, which have no type: the negotiation of TLS, and a StartupMessage or a CancelRequest. */
import type { Socket } from 'node:net'
import type { SecureContext, TLSSocket } from 'node:tls'
import { readBytes } from '../../../ipc/frames.ts'
import { acceptTls } from '../../../ipc/tls.ts'
import { protocolViolation } from './errors.ts'
import { FieldReader } from './fields.ts'
import { int32, message } from './messages.ts'
import { REQUEST_CODES } from './startup-requests.ts'

export const PROTOCOL_VERSION = 3 << 16

/** The type of the first TLS record. As the first byte of a length, it would be far above the limit. */
const TLS_HANDSHAKE = 0x16
/** `MAX_STARTUP_PACKET_LENGTH` of the server. */
const PACKET_BYTES_MAX = 10_000
const ALPN_PROTOCOLS = ['postgresql']

/** The first message of a client, and the socket on which its connection continues. */
export type StartupPacket =
  | { readonly kind: 'cancel'; readonly key: Buffer; readonly socket: Socket }
  | { readonly kind: 'encrypted'; readonly packet: Buffer; readonly socket: TLSSocket }
  | { readonly kind: 'unencrypted'; readonly packet: Buffer; readonly socket: Socket }

/** @returns the message without its length: it begins with a request code or a version */
async function readPacket(socket: Socket): Promise<Buffer> {
  const length = (await readBytes(socket, 4)).readUInt32BE()
  if (length < 8 || length > PACKET_BYTES_MAX) throw protocolViolation('invalid length of startup packet')
  return readBytes(socket, length - 4)
}

async function beginsWithTls(socket: Socket): Promise<boolean> {
  const first = await readBytes(socket, 1)
  socket.unshift(first)
  return first[0] === TLS_HANDSHAKE
}

const asCancelRequest = (packet: Buffer, socket: Socket): StartupPacket | undefined =>
  packet.readInt32BE() === REQUEST_CODES.cancel ? { kind: 'cancel', key: packet.subarray(4), socket } : undefined

/**
 * Accepts TLS, either directly or after an SSLRequest, and reads the first message.
 * @param secureContext without one, a client that wants TLS is reset: it would take a refusal for a wrong configuration, and
 * not retry
 * @throws Error if the connection ends, or is not of this protocol
 */
export async function readStartup(
  socket: Socket,
  secureContext: () => SecureContext | undefined,
): Promise<StartupPacket> {
  const isDirect = await beginsWithTls(socket)
  if (!isDirect) {
    let packet = await readPacket(socket)
    if (packet.readInt32BE() === REQUEST_CODES.gssEncryption) {
      socket.write('N')
      packet = await readPacket(socket)
    }
    // Most clients send cancel requests without TLS.
    if (packet.readInt32BE() !== REQUEST_CODES.ssl)
      return asCancelRequest(packet, socket) ?? { kind: 'unencrypted', packet, socket }
  }
  const context = secureContext()
  if (context === undefined) {
    socket.resetAndDestroy()
    throw new Error('the client wants TLS, and there is no certificate')
  }
  // Bytes that have come with the request go to TLS, so they cannot pass for encrypted ones.
  if (!isDirect) socket.write('S')
  const secure = acceptTls(socket, context, ALPN_PROTOCOLS)
  const packet = await readPacket(secure)
  return asCancelRequest(packet, secure) ?? { kind: 'encrypted', packet, socket: secure }
}

export const versionOf = (packet: Buffer): { readonly major: number; readonly minor: number } => ({
  major: packet.readUInt16BE(0),
  minor: packet.readUInt16BE(2),
})

/** Reads the parameters of a StartupMessage of version 3. @throws ProtocolError */
export function readStartupParameters(packet: Buffer): Map<string, string> {
  const fields = new FieldReader(packet, 4)
  const parameters = new Map<string, string>()
  for (let name = fields.text(); name !== ''; name = fields.text()) parameters.set(name, fields.text())
  return parameters
}

export const encodeStartup = (parameters: Iterable<readonly [string, string]>, version = PROTOCOL_VERSION): Buffer =>
  message('', int32(version), ...[...parameters].flat(), '')

/** Builds NegotiateProtocolVersion, which offers version 3.0 without the extensions that the client has asked for. */
export const encodeNegotiation = (extensions: readonly string[]): Buffer =>
  message('v', int32(PROTOCOL_VERSION), int32(extensions.length), ...extensions)
