/** The API on a host of a region with several: it listens at `BOREALIS_API`, and forwards connections to the active manager. */

import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import type { SecureContext } from 'node:tls'
import { clientLine } from '../../api/forwarded-connection.ts'
import { HANDSHAKE } from '../../api/tls-detection.ts'
import { splice } from '../../ipc/splice.ts'
import { acceptTls } from '../../ipc/tls.ts'
import { messageOf } from '../../system/user-error.ts'
import { type ApiAddress, cannotListen } from './api-address.ts'

export interface ApiForwarder {
  /** `127.0.0.1:8200` */
  readonly address: string
  /** Ends all connections. */
  close(): void
}

/** The requests that the host serves itself. */
export interface OwnRequests {
  /** Takes a connection whose first request is for `/metrics`. */
  serveMetrics(client: Socket): Promise<void>
  /** Returns the host's own certificate. Without one, HTTPS ends at the manager, which then gets all requests. */
  readonly secureContext?: (() => SecureContext) | undefined
}

const METRICS_STARTS = ['GET /metrics ', 'GET /metrics?']
/** The same limit as the manager's for a client that sends nothing. */
const START_MS_MAX = 30_000

/** The time that a refused client has to finish its request and read the response. */
const REFUSED_MS_MAX = 5000

/** AWS's clients repeat a request after this status. */
function refuse(client: Socket, error: unknown): void {
  const body = `No manager of this region can be reached: ${messageOf(error)}\n`
  const head = ['content-type: text/plain', `content-length: ${Buffer.byteLength(body)}`, 'connection: close']
  client.end(`HTTP/1.1 503 Service Unavailable\r\n${head.join('\r\n')}\r\n\r\n${body}`)
  // Closing a socket with unread data would reset it, and the client would lose the response.
  client.resume()
  setTimeout(() => client.destroy(), REFUSED_MS_MAX).unref()
}

/** Reads until the kind of a connection is known, and puts the bytes back. @returns undefined if it has ended before */
function readKind(client: Socket): Promise<'metrics' | 'tls' | 'other' | undefined> {
  return new Promise((resolve) => {
    const abandon = (): void => void client.destroy()
    const late = setTimeout(abandon, START_MS_MAX).unref()
    let received = Buffer.alloc(0)
    const receive = (bytes: Buffer): void => {
      received = Buffer.concat([received, bytes])
      const start = received.toString('latin1', 0, METRICS_STARTS[0]?.length)
      const isMetrics = METRICS_STARTS.includes(start)
      if (!isMetrics && METRICS_STARTS.some((each) => each.startsWith(start))) return
      clearTimeout(late)
      client.off('data', receive).off('end', abandon).pause().unshift(received)
      resolve(isMetrics ? 'metrics' : received[0] === HANDSHAKE ? 'tls' : 'other')
    }
    client.once('close', () => {
      clearTimeout(late)
      resolve(undefined)
    })
    client.on('data', receive).once('end', abandon).resume()
  })
}

/** The manager must see that the client uses HTTPS. The connection to it is authenticated already. */
function encryptAgain(manager: Duplex): Duplex {
  const socket = process.getBuiltinModule('node:tls').connect({ socket: manager, rejectUnauthorized: false })
  socket.allowHalfOpen = true
  manager.on('error', () => socket.destroy())
  return socket
}

async function forward(client: Socket, connect: () => Promise<Duplex>): Promise<void> {
  const { remoteAddress } = client
  if (remoteAddress === undefined) return void client.destroy()
  let manager: Duplex
  try {
    manager = await connect()
  } catch (error) {
    return refuse(client, error)
  }
  if (!client.destroyed) manager.write(clientLine(remoteAddress))
  splice(client, 'encrypted' in client ? encryptAgain(manager) : manager)
}

/** An unusable certificate leaves HTTPS to the manager, which reports problems with its own. */
function contextOf({ secureContext }: OwnRequests): SecureContext | undefined {
  try {
    return secureContext?.()
  } catch {
    return undefined
  }
}

async function route(client: Socket, connect: () => Promise<Duplex>, own: OwnRequests): Promise<void> {
  const kind = await readKind(client)
  if (kind === 'metrics') return own.serveMetrics(client)
  const context = kind === 'tls' && !('encrypted' in client) ? contextOf(own) : undefined
  if (context !== undefined) return route(acceptTls(client, context), connect, own)
  if (kind !== undefined) await forward(client, connect)
}

/**
 * @param connect opens a connection to `api.sock` of the active manager
 * @throws UserError when the address cannot be used
 */
export async function forwardApi(
  listen: ApiAddress,
  connect: () => Promise<Duplex>,
  own: OwnRequests,
): Promise<ApiForwarder> {
  const clients = new Set<Socket>()
  const server = createServer({ allowHalfOpen: true, noDelay: true, pauseOnConnect: true }, (client) => {
    clients.add(client)
    client.on('error', () => client.destroy()).once('close', () => clients.delete(client))
    route(client, connect, own).catch(() => client.destroy())
  })
  try {
    await once(server.listen(listen), 'listening')
  } catch (error) {
    throw cannotListen(listen, error)
  }
  // An error concerns only one connection that could not be accepted.
  server.on('error', () => {})
  const { address, port, family } = server.address() as AddressInfo
  return {
    address: family === 'IPv6' ? `[${address}]:${port}` : `${address}:${port}`,
    close() {
      server.close()
      for (const client of clients) client.destroy()
    },
  }
}
