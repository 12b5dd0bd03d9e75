import type { Socket } from 'node:net'
import type { SecureContext, TLSSocket } from 'node:tls'

/** Continues an accepted connection with TLS. Any failure closes it. @param protocols the names for ALPN */
export function acceptTls(client: Socket, secureContext: SecureContext, protocols?: string[]): TLSSocket {
  // TLS takes memory, and many processes never need it.
  const { TLSSocket } = process.getBuiltinModule('node:tls')
  const socket = new TLSSocket(client, {
    isServer: true,
    secureContext,
    ...(protocols && { ALPNProtocols: protocols }),
  })
  // A socket without a server reports failed handshakes only in this way.
  socket.on('_tlsError', () => socket.destroy())
  socket.on('error', () => socket.destroy())
  return socket
}
