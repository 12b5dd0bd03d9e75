/**
 * Authenticates the other end of internal connections. Every server and client of the region checks it here before it sends or
 * reads the first byte.
 *
 * On one machine the kernel knows the user: SO_PEERCRED identifies the process that connected or listens. Connections between
 * machines use certificates of the hosts' authority instead (mutual TLS, `host/peers/`).
 *
 * In a user namespace the kernel translates user ids: our own is what `geteuid` returns, and users outside of the namespace
 * appear as the overflow id, 65534. If the region runs as the user with that id, they cannot be distinguished inside its
 * instances. Then only the mode of the socket's folder (0700) protects the connection.
 */

import { libc, libcFailure, NativeBytes } from '../system/libc.ts'
import { SystemError } from '../system/system-error.ts'

const SOL_SOCKET = 1
const SO_PEERCRED = 17
const ROOT = 0

/** A `struct ucred`: process, user and group, 32 bits each. */
const credentials = new NativeBytes(12)
const credentialsLength = new NativeBytes(4)
const credentialsView = new DataView(credentials.bytes.buffer)
const lengthView = new DataView(credentialsLength.bytes.buffer)

/** The process at the other end of a Unix socket. */
export function peerOf(fd: number): { readonly pid: number; readonly user: number } {
  lengthView.setInt32(0, credentials.bytes.length, true)
  if (libc.getsockopt(fd, SOL_SOCKET, SO_PEERCRED, credentials.address, credentialsLength.address) !== 0)
    throw libcFailure('SO_PEERCRED')
  return { pid: credentialsView.getInt32(0, true), user: credentialsView.getUint32(4, true) }
}

/**
 * @param owner owner of the folder of the socket, for clients: root may use regions of other users
 * @throws SystemError `Forbidden` unless the other process runs as the current user or as root
 */
export function checkPeer(fd: number, owner?: number): void {
  const { user } = peerOf(fd)
  const own = process.geteuid?.() ?? ROOT
  if (user === own || user === ROOT || (own === ROOT && user === owner)) return
  throw new SystemError('Forbidden', `the process at the other end runs as user ${user}, not as user ${own}`)
}
