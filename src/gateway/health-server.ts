/** The HTTP server of one health port. Its clients are not authenticated, so responses contain only fixed texts. */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { Listener } from '../ipc/listener.ts'
import type { SocketAddress } from './socket-address.ts'

const { createServer } = process.getBuiltinModule('node:http')

export type HealthResponse = readonly [status: number, text: string]

export const NOT_FOUND: HealthResponse = [404, 'not found']
const WRONG_METHOD: HealthResponse = [405, 'use GET, HEAD or OPTIONS']

/** HAProxy sends OPTIONS by default. */
const METHODS = ['GET', 'HEAD', 'OPTIONS']
const HEADER_BYTES_MAX = 8192
/** Covers the request and two probes. */
const CONNECTION_MS_MAX = 6000
/** The oldest connection is closed for another one, so that idle clients cannot keep load balancers out. */
const CONNECTIONS_MAX = 1024

/** @param path without the query, or a slash at its end */
export type CheckHealth = (path: string) => Promise<HealthResponse>

async function respond(check: CheckHealth, { method = '', url = '' }: IncomingMessage, to: ServerResponse) {
  const [status, text] = METHODS.includes(method) ? await check(url.replace(/\/?(?:\?.*)?$/s, '')) : WRONG_METHOD
  to.writeHead(status, {
    'content-type': 'text/plain',
    'content-length': text.length + 1,
    'cache-control': 'no-store',
    allow: METHODS.join(', '),
    connection: 'close',
  })
  to.end(`${text}\n`)
}

export class HealthServer {
  readonly listener: Listener
  readonly #clients = new Set<Socket>()

  /** @param onChange is called when it starts or fails to listen */
  constructor(address: SocketAddress, check: CheckHealth, onChange = (): void => {}) {
    const options = { maxHeaderSize: HEADER_BYTES_MAX, requireHostHeader: false }
    const http = createServer(options, (request, response) => void respond(check, request, response))
    // Scripts end their direction after the request.
    Object.assign(http, { httpAllowHalfOpen: true, maxRequestsPerSocket: 1 })
    const accept = (client: Socket): void => {
      this.#track(client)
      http.emit('connection', client)
      client.resume()
    }
    this.listener = new Listener(address, accept, { onChange })
  }

  #track(client: Socket): void {
    const [oldest] = this.#clients
    if (oldest !== undefined && this.#clients.size >= CONNECTIONS_MAX) this.#clients.delete(oldest.destroy())
    this.#clients.add(client)
    const late = setTimeout(() => client.destroy(), CONNECTION_MS_MAX)
    client.once('close', () => {
      clearTimeout(late)
      this.#clients.delete(client)
    })
  }

  close(): void {
    this.listener.close()
    for (const client of this.#clients) client.destroy()
  }
}
