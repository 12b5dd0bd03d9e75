/** The API on a host of a region with several: it listens at `BOREALIS_API`, and forwards connections to the active manager. */

import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { clientLine } from '../../api/forwarded-connection.ts'
import { splice } from '../../ipc/splice.ts'
import { messageOf } from '../../system/user-error.ts'
import { type ApiAddress, cannotListen } from './api-address.ts'

export interface ApiForwarder {
  /** `127.0.0.1:8200` */
  readonly address: string
  /** Ends all connections. */
  close(): void
}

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
  splice(client, manager)
}

/**
 * @param connect opens a connection to `api.sock` of the active manager
 * @throws UserError when the address cannot be used
 */
export async function forwardApi(listen: ApiAddress, connect: () => Promise<Duplex>): Promise<ApiForwarder> {
  const clients = new Set<Socket>()
  const server = createServer({ allowHalfOpen: true, noDelay: true, pauseOnConnect: true }, (client) => {
    clients.add(client)
    client.on('error', () => client.destroy()).once('close', () => clients.delete(client))
    void forward(client, connect)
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
