/**
 * Connects to a server at a loopback address on behalf of a client on another machine, so that the server does not take it for
 * a local one.
 *
 * The server sees the client's own address if the kernel delivers its answers locally, which needs routing rules
 * (`host/machine/local-routes.ts`). Otherwise it sees a substitute: 127.22.C.D for an address that ends in C.D.
 */
import { isIPv4, Socket } from 'node:net'
import { addressBytes } from './crypto/der.ts'
import { isDeliveredLocally } from './network/routing.ts'
import { SystemError } from './system-error.ts'
import { socketFrom } from './tcp-options.ts'

const SUBSTITUTE_PREFIX = '127.22.'
const KEEP_ALIVE_MS = 10_000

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

/** Opens a connection whose directions are closed separately. As with `net.connect`, a failure is an `error` event. */
export function connectFor(client: string, host: string, port: number): Socket {
  try {
    return socketFor(client, host).setNoDelay(true).setKeepAlive(true, KEEP_ALIVE_MS).connect({ host, port })
  } catch (error) {
    return new Socket().destroy(error as Error)
  }
}
