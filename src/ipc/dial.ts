/**
 * Connects to a server at a loopback address on behalf of a client, so that the server does not take a client on another machine
 * for a local one. Each direction of a connection is closed separately. As with `net.connect`, a failure is an `error` event.
 *
 * The server sees the client's own address if the kernel delivers its answers locally, which needs routing rules
 * (`host/machine/local-routes.ts`). Otherwise it sees a substitute: 127.22.C.D for an address that ends in C.D.
 */
import { connect, isIPv4, Socket } from 'node:net'
import { addressBytes } from '../system/crypto/der.ts'
import { isDeliveredLocally } from '../system/network/routing.ts'
import { SystemError } from '../system/system-error.ts'
import { SOCKET_OPTIONS, socketFrom, type TcpAddress } from './tcp-options.ts'

const SUBSTITUTE_PREFIX = '127.22.'
/** The kernel chooses this source for all loopback addresses. */
export const DEFAULT_SOURCE = '127.0.0.1'

/** Whether a connection from this address was opened by a program on this machine, on its own behalf. */
export const isLocalClient = (address: string): boolean =>
  address === '::1' || (address.startsWith('127.') && !address.startsWith(SUBSTITUTE_PREFIX))

const substituteFor = (client: string): string => SUBSTITUTE_PREFIX + addressBytes(client).subarray(-2).join('.')

function socketFor(client: string, server: string): Socket {
  // The kernel would replace 0.0.0.0 by 127.0.0.1.
  if (isIPv4(client) && !/^(?:0|127)\./.test(client) && isDeliveredLocally(server, client)) {
    try {
      return socketFrom(client, true)
    } catch (error) {
      // This process lacks the capability.
      if (!(error instanceof SystemError)) throw error
    }
  }
  return socketFrom(substituteFor(client))
}

function open(create: () => Socket, host: string, port: number): Socket {
  try {
    return create().setNoDelay(true).setKeepAlive(true, SOCKET_OPTIONS.keepAliveInitialDelay).connect({ host, port })
  } catch (error) {
    return new Socket().destroy(error as Error)
  }
}

/** Connects for a client on another machine. A loopback address is replaced too, as it belongs to that machine. */
export const connectFor = (client: string, host: string, port: number): Socket =>
  open(() => socketFor(client, host), host, port)

/** Connects for a client that this machine has accepted. @param client its address, which is kept if it is in 127.0.0.0/8 */
export function dial({ address: host, port }: TcpAddress, client = DEFAULT_SOURCE): Socket {
  if (client === DEFAULT_SOURCE) return connect({ ...SOCKET_OPTIONS, host, port })
  return client.startsWith('127.') ? open(() => socketFrom(client), host, port) : connectFor(client, host, port)
}

/** Resolves with a new socket when it is connected, or with undefined when it closes before. Its errors are ignored from now on. */
export function whenConnected(socket: Socket): Promise<Socket | undefined> {
  socket.on('error', () => {})
  return new Promise((resolve) => {
    socket.once('connect', () => resolve(socket))
    socket.once('close', () => resolve(undefined))
  })
}
