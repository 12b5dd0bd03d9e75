/** Listens on one address and forwards each connection to the server that has the data at that moment. */

import { once } from 'node:events'
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import { dial, isLocalClient } from '../ipc/dial.ts'
import { spliceTcp } from '../ipc/splice.ts'
import { SOCKET_OPTIONS } from '../ipc/tcp-options.ts'
import { clientAddress, type SocketAddress } from './socket-address.ts'

export interface ForwarderOptions {
  /** Whether servers see that a client is on another machine (`ipc/dial.ts`). Otherwise all clients look local. */
  readonly showsClients?: boolean
}

export class Forwarder {
  readonly #server: Server
  readonly #target: (client: string) => SocketAddress | undefined
  readonly #showsClients: boolean
  readonly #sockets = new Set<Socket>()

  /** @param target where new connections from an address go; undefined: they are refused */
  constructor(target: (client: string) => SocketAddress | undefined, { showsClients = false }: ForwarderOptions = {}) {
    this.#target = target
    this.#showsClients = showsClients
    this.#server = createServer({ ...SOCKET_OPTIONS, pauseOnConnect: true }, (client) => this.#connect(client))
  }

  /** @param port 0: any free port @returns where it listens @throws the system's error */
  async listen({ address, port }: SocketAddress): Promise<SocketAddress> {
    this.#server.listen({ host: address, port })
    await once(this.#server, 'listening')
    return { address, port: (this.#server.address() as AddressInfo).port }
  }

  #track(socket: Socket): void {
    this.#sockets.add(socket)
    socket.on('error', () => socket.destroy())
    socket.once('close', () => this.#sockets.delete(socket))
  }

  #connect(client: Socket): void {
    this.#track(client)
    const address = clientAddress(client)
    const target = address === undefined ? undefined : this.#target(address)
    if (address === undefined || target === undefined) {
      client.resetAndDestroy()
      return
    }
    const server = dial(target, this.#showsClients && !isLocalClient(address) ? address : undefined)
    this.#track(server)
    client.once('close', () => server.destroy())
    server.once('close', () => client.destroySoon())
    server.once('connect', () => spliceTcp(client, server))
  }

  /** Ends all connections. New ones are accepted. */
  disconnect(): void {
    for (const socket of this.#sockets) {
      // libuv refuses to reset a socket that is being shut down, and Node then never closes it.
      if (socket.writableEnded) socket.destroy()
      else socket.resetAndDestroy()
    }
  }

  close(): void {
    this.#server.close()
    this.disconnect()
  }
}
