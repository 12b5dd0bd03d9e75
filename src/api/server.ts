/**
 * The HTTP server of the API; its state is the control plane's. It listens at once. The request handler is loaded at the
 * first request or when `prepare` is called, because loading AWS's schemas takes longer than a region needs to start.
 */
import type { IncomingMessage, Server } from 'node:http'
import type { AddressInfo, Socket } from 'node:net'
import type { RequestHandler, RequestHandlerOptions } from './request-handler.ts'

/** A static import reads all exports of `node:http`, which loads its HTTP and WebSocket clients: 60 ms. */
const { createServer } = process.getBuiltinModule('node:http')

export interface ApiServerOptions extends RequestHandlerOptions {
  readonly host: string
  /** 0 chooses a free port. */
  readonly port: number
}

/** Limit for a client that sends its request slowly, or nothing. */
const REQUEST_MS_MAX = 30_000

export class ApiServer {
  readonly #options: ApiServerOptions
  readonly #server: Server
  #handler: Promise<RequestHandler> | undefined
  #address = ''
  /** The request in progress of each connection. */
  readonly #requests = new Map<Socket, IncomingMessage | undefined>()

  private constructor(options: ApiServerOptions) {
    this.#options = options
    this.#server = createServer(
      { requestTimeout: REQUEST_MS_MAX, keepAliveTimeout: REQUEST_MS_MAX },
      async (request, response) => {
        this.#requests.set(request.socket, request)
        response.once('finish', () => this.#forgetRequest(request))
        try {
          const handler = await this.#loadHandler()
          await handler.respond(request, response)
        } catch (error) {
          options.log(`API request failed: ${(error as Error).stack ?? error}`)
          response.destroy()
        }
      },
    )
    this.#server.on('connection', (socket) => {
      this.#requests.set(socket, undefined)
      socket.once('close', () => this.#requests.delete(socket))
    })
  }

  #forgetRequest(request: IncomingMessage): void {
    if (this.#requests.get(request.socket) === request) this.#requests.set(request.socket, undefined)
  }

  #loadHandler(): Promise<RequestHandler> {
    this.#handler ??= import('./request-handler.ts').then(({ RequestHandler }) => new RequestHandler(this.#options))
    return this.#handler
  }

  /** Loads the request handler, so that the first request is as fast as later ones. */
  async prepare(): Promise<void> {
    const handler = await this.#loadHandler()
    await handler.prepare()
  }

  /** Resolves when the server listens. */
  static async start(options: ApiServerOptions): Promise<ApiServer> {
    const api = new ApiServer(options)
    await new Promise<void>((resolve, reject) => {
      api.#server.once('error', reject)
      api.#server.listen(options.port, options.host, () => {
        api.#server.removeListener('error', reject)
        resolve()
      })
    })
    const { address, port, family } = api.#server.address() as AddressInfo
    api.#address = family === 'IPv6' ? `[${address}]:${port}` : `${address}:${port}`
    return api
  }

  /** `127.0.0.1:8200`; also after `stop`. */
  get address(): string {
    return this.#address
  }

  /** Waits for the responses to requests in progress. */
  async stop(): Promise<void> {
    // Node does not enforce `requestTimeout` after `close`, so any client could prevent the stop with a part of a request.
    const late = setInterval(() => {
      for (const [socket, request] of this.#requests) if (request?.complete !== true) socket.destroy()
    }, REQUEST_MS_MAX)
    await new Promise<void>((resolve) => {
      this.#server.close(() => resolve())
      this.#server.closeIdleConnections()
    })
    clearInterval(late)
  }
}
