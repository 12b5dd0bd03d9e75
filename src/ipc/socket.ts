/**
 * Unix sockets without an event loop: non-blocking descriptors, and the authentication of their peers.
 *
 * A storage node has a permanent address, "127.0.0.1:PORT", which is in the registry and in the memberships of its groups. The
 * node listens on a Unix socket of that name in a folder that only its user may enter. No network port is open.
 */
import {
  chmodSync,
  closeSync,
  constants,
  existsSync,
  fstatSync,
  lstatSync,
  mkdirSync,
  openSync,
  unlinkSync,
} from 'node:fs'
import { isIPv4, isIPv6 } from 'node:net'
import { endianness } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { EAGAIN, EINTR, errno, errorName, libc, libcFailure, NativeBytes } from '../system/libc.ts'
import { SystemError } from '../system/system-error.ts'

const AF_UNIX = 1
const SOCK_STREAM = 1
/** SOCK_NONBLOCK | SOCK_CLOEXEC: child processes do not inherit the socket. */
const NONBLOCKING = 0o4000 | 0o2000000
const SOL_SOCKET = 1
const SO_SNDBUFFORCE = 32
const MSG_NOSIGNAL = 0x4000
const LOCK_EX = 2

const BACKLOG = 256

/** Size of the send buffer, for peers that are busy and large answers; the default is a twentieth. Only root may set it. */
const SEND_BYTES = 4 << 20

/** Range of automatically selected ports; users can choose others. */
const PORT_MIN = 10_000
const PORT_MAX = 65_535

const FAMILY_BYTES = 2
/** `sun_path` of unix(7) has 108 bytes, the last of them zero. */
const PATH_BYTES_MAX = 107

export interface HostPort {
  readonly host: string
  readonly port: number
}

/** @throws SystemError `InvalidAddress` */
export function parseAddress(address: string): HostPort {
  const colon = address.lastIndexOf(':')
  const port = /^\d{1,5}$/.test(address.slice(colon + 1)) ? Number(address.slice(colon + 1)) : -1
  const text = address.slice(0, Math.max(colon, 0))
  const host = /^\[.*\]$/.test(text) ? text.slice(1, -1) : text
  if (port < 0 || port > 65_535 || !(text === host ? isIPv4(host) : isIPv6(host))) {
    throw new SystemError('InvalidAddress', `"${address}" must be an IP address and a port`)
  }
  return { host, port }
}

/** Checks the version of a valid address. `isIPv6` compiles a large pattern, which takes 20 ms in each thread. */
const isOfVersion6 = (host: string): boolean => host.includes(':')

export const formatAddress = ({ host, port }: HostPort): string =>
  isOfVersion6(host) ? `[${host}]:${port}` : `${host}:${port}`

/** The folder for sockets of nodes that belong to no region: the same for all programs of a user. */
export function defaultSockets(): string {
  const user = process.geteuid?.() ?? 0
  return user === 0 ? '/run/borealis' : `/tmp/borealis-${user}`
}

/**
 * Creates the folder for sockets, unless it exists.
 * @throws SystemError `Forbidden` when it belongs to another user, or others may enter it
 */
function makeSockets(folder: string): void {
  mkdirSync(folder, { recursive: true, mode: 0o700 })
  const { uid, mode } = lstatSync(folder)
  if (uid === process.geteuid?.() && (mode & constants.S_IFMT) === constants.S_IFDIR && (mode & 0o077) === 0) return
  throw new SystemError('Forbidden', `${folder} must be a directory that only the user of the storage nodes may enter`)
}

/** @throws SystemError `InvalidAddress`, so that no other text becomes a part of a path */
export const socketOf = (folder: string, address: string): string => join(folder, formatAddress(parseAddress(address)))

/** A `struct sockaddr_un`. @param folder descriptor of the folder, used when the path is too long */
function socketAddress(path: string, folder: number): NativeBytes {
  const isLong = Buffer.byteLength(path) > PATH_BYTES_MAX
  const name = Buffer.from(`${isLong ? `/proc/self/fd/${folder}/${basename(path)}` : path}\0`)
  const native = new NativeBytes(FAMILY_BYTES + name.length)
  new DataView(native.bytes.buffer).setUint16(0, AF_UNIX, endianness() === 'LE')
  native.bytes.set(name, FAMILY_BYTES)
  return native
}

function newSocket(): number {
  const fd = libc.socket(AF_UNIX, SOCK_STREAM | NONBLOCKING, 0)
  if (fd < 0) throw libcFailure('socket')
  return fd
}

/** @throws SystemError `Unreachable` when there is no such folder */
function withFolderOf<T>(path: string, use: (folder: number) => T): T {
  let folder: number
  try {
    folder = openSync(dirname(path), constants.O_RDONLY | constants.O_DIRECTORY)
  } catch (cause) {
    throw new SystemError('Unreachable', `${path}: ${(cause as NodeJS.ErrnoException).code}`, { cause })
  }
  try {
    return use(folder)
  } finally {
    closeSync(folder)
  }
}

/** Whether a process listens there, even if its backlog is full. */
function isServed(name: NativeBytes): boolean {
  const fd = newSocket()
  const isConnected = libc.connect(fd, name.address, name.bytes.length) === 0 || errno() === EAGAIN
  libc.close(fd)
  return isConnected
}

/**
 * Listens on a new socket that only the current user may connect to. It replaces a socket that a crashed process has left.
 * @throws SystemError `Unreachable`, with EADDRINUSE when another process listens there
 */
export function listenAt(path: string): number {
  return withFolderOf(path, (folder) => {
    const name = socketAddress(path, folder)
    // Otherwise two processes that find the same dead socket could remove each other's new one. Closing releases the lock.
    while (libc.flock(folder, LOCK_EX) !== 0 && errno() === EINTR);
    const fd = newSocket()
    const bind = (): boolean => libc.bind(fd, name.address, name.bytes.length) === 0
    try {
      if (!bind()) {
        const why = errorName(errno())
        if (why !== 'EADDRINUSE') throw new SystemError('Unreachable', `listening on ${path}: ${why}`)
        if (isServed(name)) throw new SystemError('Unreachable', `another process listens on ${path} (${why})`)
        unlinkSync(path)
        if (!bind()) throw libcFailure(`listening on ${path}`)
      }
      // Before `listen`, which allows connections.
      chmodSync(path, 0o600)
      if (libc.listen(fd, BACKLOG) !== 0) throw libcFailure(`listening on ${path}`)
      return fd
    } catch (error) {
      libc.close(fd)
      throw error
    }
  })
}

export interface NodeListener {
  readonly fd: number
  readonly path: string
  /** The address, with the selected port when port 0 was requested. */
  readonly address: HostPort
}

/** Listens for a storage node. @throws SystemError as `listenAt` and `makeSockets` */
export function listenAs(folder: string, where: HostPort): NodeListener {
  makeSockets(folder)
  let address = where
  // An existing socket may belong to a node that is down, which keeps its address.
  while (address.port === 0 || (where.port === 0 && existsSync(socketOf(folder, formatAddress(address)))))
    address = { host: where.host, port: PORT_MIN + Math.floor(Math.random() * (PORT_MAX + 1 - PORT_MIN)) }
  const path = socketOf(folder, formatAddress(address))
  return { fd: listenAt(path), path, address }
}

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
 * Authenticates the other end of a connection by its user. Every server and client of the region does so before it sends or reads
 * the first byte. Connections between machines use certificates instead (mutual TLS, `host/peers/`).
 *
 * In a user namespace the kernel translates user ids: our own is what `geteuid` returns, and users outside of the namespace
 * appear as the overflow id, 65534. If the region runs as the user with that id, they cannot be distinguished inside its
 * instances. Then only the mode of the socket's folder (0700) protects the connection.
 * @param owner owner of the folder of the socket, for clients: root may use regions of other users
 * @throws SystemError `Forbidden` unless the other process runs as the current user or as root
 */
export function checkPeer(fd: number, owner?: number): void {
  const { user } = peerOf(fd)
  const own = process.geteuid?.() ?? ROOT
  if (user === own || user === ROOT || (own === ROOT && user === owner)) return
  throw new SystemError('Forbidden', `the process at the other end runs as user ${user}, not as user ${own}`)
}

/**
 * Connects without waiting.
 * @throws SystemError `Unreachable`; `Forbidden` as `checkPeer`
 */
export function connectTo(path: string): number {
  return withFolderOf(path, (folder) => {
    const name = socketAddress(path, folder)
    const fd = newSocket()
    try {
      if (libc.connect(fd, name.address, name.bytes.length) !== 0) throw libcFailure(`connecting to ${path}`)
      checkPeer(fd, fstatSync(folder).uid)
    } catch (error) {
      libc.close(fd)
      throw error
    }
    return fd
  })
}

function enlargeSendBuffer(fd: number): void {
  const option = new NativeBytes(4)
  new DataView(option.bytes.buffer).setInt32(0, SEND_BYTES, true)
  libc.setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, option.address, 4)
}

/** Connects to a storage node. @throws SystemError as `connectTo`, and `InvalidAddress` */
export function dial(folder: string, address: string): number {
  const fd = connectTo(socketOf(folder, address))
  enlargeSendBuffer(fd)
  return fd
}

/** The descriptor of a new connection, or -1 when none waits. The caller must call `checkPeer`. */
export function acceptFrom(listener: number): number {
  const fd = libc.accept4(listener, 0n, 0n, NONBLOCKING)
  if (fd >= 0) enlargeSendBuffer(fd)
  return fd
}

/** The result when there is nothing to receive, or no space to send: poll tells when to try again. */
export const WOULD_BLOCK = -1
/** The connection is broken. */
export const BROKEN = -2

/** @returns the number of bytes, 0 when the other end has closed the connection, `WOULD_BLOCK` or `BROKEN` */
export function receiveInto(fd: number, into: NativeBytes, length: bigint): number {
  return outcome(libc.recv(fd, into.address, length, 0))
}

/** @returns the number of bytes that the kernel has accepted, `WOULD_BLOCK` or `BROKEN` */
export function sendFrom(fd: number, from: NativeBytes, start: number, end: number): number {
  return outcome(libc.send(fd, from.address + BigInt(start), BigInt(end - start), MSG_NOSIGNAL))
}

function outcome(result: number): number {
  if (result >= 0) return result
  const why = errno()
  // After an interruption, poll returns immediately.
  return why === EAGAIN || why === EINTR ? WOULD_BLOCK : BROKEN
}
