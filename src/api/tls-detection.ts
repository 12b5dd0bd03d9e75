/** HTTP and HTTPS on one port: the first byte of a connection tells them apart. */

import type { Socket } from 'node:net'
import type { SecureContext } from 'node:tls'
import { acceptTls } from '../ipc/tls.ts'

/** The type of the first record of a TLS client. No method of HTTP begins with this byte. */
export const HANDSHAKE = 0x16

/**
 * Calls back with the socket itself, or with the TLS socket on top of it. Destroys a connection that ends before its first byte.
 * @param secureContext returns the server's certificate; undefined if there is none
 */
export function detectTls(
  socket: Socket,
  secureContext: () => SecureContext | undefined,
  onConnection: (connection: Socket) => void,
): void {
  const abandon = (): void => void socket.destroy()
  socket.once('end', abandon).once('data', (bytes: Buffer) => {
    socket.off('end', abandon).pause()
    socket.unshift(bytes)
    if (bytes[0] !== HANDSHAKE) {
      onConnection(socket)
      return void socket.resume()
    }
    const context = secureContext()
    if (context === undefined) return abandon()
    onConnection(acceptTls(socket, context))
  })
}
