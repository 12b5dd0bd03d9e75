/** Accepts connections on one address. While another program uses the address, it retries every second. */
import { once } from 'node:events'
import { createServer, type Server, type Socket } from 'node:net'
import { messageOf } from '../system/user-error.ts'
import { isOurs, listenLocally } from './local-stream.ts'
import { SOCKET_OPTIONS, type TcpAddress } from './tcp-options.ts'

/** `failed`: the address is in use or not available. */
export type ListenerState = 'opening' | 'listening' | 'failed'

export interface ListenerOptions {
  /** Called when `state` or `problem` changes. */
  readonly onChange?: () => void
  readonly connectionsMax?: number
  /** Default: each direction of a connection is closed separately. */
  readonly allowHalfOpen?: boolean
}

const RETRY_MS = 1000
/** Each connection needs two descriptors and buffers. An instance accepts fewer than this. */
const CONNECTIONS_MAX = 10_000
/** Connections that wait to be accepted, for when many clients connect at once. */
const BACKLOG = 4096

export class Listener<Address extends TcpAddress | string = TcpAddress> {
  readonly address: Address
  readonly #server: Server
  readonly #onChange: (() => void) | undefined
  #retry: NodeJS.Timeout | undefined
  #isClosed = false
  #state: ListenerState = 'opening'
  #problem: string | null = null

  /**
   * @param address a string is the path of a Unix socket, which accepts only processes of this user
   * @param onConnection receives paused sockets
   */
  constructor(address: Address, onConnection: (socket: Socket) => void, options: ListenerOptions = {}) {
    const { onChange, connectionsMax = CONNECTIONS_MAX, allowHalfOpen = true } = options
    this.address = address
    this.#onChange = onChange
    this.#server = createServer({ ...SOCKET_OPTIONS, allowHalfOpen, pauseOnConnect: true }, (client) => {
      if (typeof address !== 'string' || isOurs(client)) onConnection(client)
    })
    this.#server.maxConnections = connectionsMax
    // While it listens, an error concerns only one connection that could not be accepted.
    this.#server.on('error', () => {})
    this.#open()
  }

  get state(): ListenerState {
    return this.#state
  }

  get problem(): string | null {
    return this.#problem
  }

  async #listen(at: TcpAddress | string): Promise<void> {
    if (typeof at === 'string') return listenLocally(this.#server, at)
    await once(this.#server.listen({ host: at.address, port: at.port, backlog: BACKLOG, exclusive: true }), 'listening')
  }

  #open(): void {
    this.#listen(this.address).then(
      () => this.#become('listening', null),
      (error: unknown) => {
        if (!this.#isClosed) this.#retry = setTimeout(() => this.#open(), RETRY_MS)
        this.#become('failed', messageOf(error))
      },
    )
  }

  #become(state: ListenerState, problem: string | null): void {
    if (this.#isClosed || (this.#state === state && this.#problem === problem)) return
    this.#state = state
    this.#problem = problem
    this.#onChange?.()
  }

  /** Frees the address before it returns. Accepted connections stay open. */
  close(): void {
    this.#isClosed = true
    clearTimeout(this.#retry)
    this.#server.close()
  }
}
