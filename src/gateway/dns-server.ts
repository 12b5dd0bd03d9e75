/** The sockets of the DNS server: UDP, and TCP for large responses. Clients that send too much or are idle are disconnected. */
import { createSocket, type Socket as UdpSocket } from 'node:dgram'
import { once } from 'node:events'
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import type { DnsTransport } from './dns-answer.ts'
import type { SocketAddress } from './socket-address.ts'

export type AnswerQuery = (request: Buffer, transport: DnsTransport) => Buffer | undefined

/** RFC 7766 asks for a timeout of a few seconds for idle connections. */
const IDLE_MS_MAX = 10_000
const CONNECTIONS_MAX = 64
/** A query for the longest name has 300 bytes with all options. */
const QUERY_BYTES_MAX = 4096
/** Responses that a client has not read. */
const UNREAD_BYTES_MAX = 65_536

/** How many ports are tried when any free one may be used. */
const TRIES_MAX = 20

/** Answers queries over TCP, where two bytes before each message contain its length. */
function serveConnection(socket: Socket, answer: AnswerQuery): void {
  let pending = Buffer.alloc(0)
  socket.setTimeout(IDLE_MS_MAX, () => socket.destroy())
  socket.on('error', () => socket.destroy())
  socket.on('data', (bytes: Buffer) => {
    pending = Buffer.concat([pending, bytes])
    while (pending.length >= 2) {
      const length = pending.readUInt16BE(0)
      if (length > QUERY_BYTES_MAX || socket.writableLength > UNREAD_BYTES_MAX) {
        socket.destroy()
        return
      }
      if (pending.length < 2 + length) return
      const message = answer(pending.subarray(2, 2 + length), 'tcp')
      pending = pending.subarray(2 + length)
      if (message === undefined) continue
      const framed = Buffer.alloc(2 + message.length)
      framed.writeUInt16BE(message.length, 0)
      framed.set(message, 2)
      socket.write(framed)
    }
  })
}

async function listenUdp({ address, port }: SocketAddress, answer: AnswerQuery): Promise<UdpSocket> {
  const socket = createSocket(address.includes(':') ? 'udp6' : 'udp4')
  socket.on('message', (request, from) => {
    const message = answer(request, 'udp')
    // An error means that the client is gone.
    if (message !== undefined) socket.send(message, from.port, from.address, () => {})
  })
  socket.bind({ address, port, exclusive: true })
  try {
    await once(socket, 'listening')
  } catch (error) {
    socket.close()
    throw error
  }
  socket.on('error', () => {})
  return socket
}

export class DnsServer {
  readonly address: SocketAddress
  readonly #udp: UdpSocket
  readonly #tcp: Server
  readonly #connections: ReadonlySet<Socket>

  private constructor(address: SocketAddress, udp: UdpSocket, tcp: Server, connections: ReadonlySet<Socket>) {
    this.address = address
    this.#udp = udp
    this.#tcp = tcp
    this.#connections = connections
  }

  /** @param address port 0 chooses a free one @throws the system's error when it cannot listen there for both UDP and TCP */
  static async listen(address: SocketAddress, answer: AnswerQuery): Promise<DnsServer> {
    for (let tries = 1; ; tries++) {
      try {
        return await DnsServer.#listenOnce(address, answer)
      } catch (error) {
        // The system chooses a port that is free for UDP, but it may be in use for TCP.
        const isTaken = error instanceof Error && 'code' in error && error.code === 'EADDRINUSE'
        if (address.port !== 0 || !isTaken || tries === TRIES_MAX) throw error
      }
    }
  }

  static async #listenOnce(address: SocketAddress, answer: AnswerQuery): Promise<DnsServer> {
    const udp = await listenUdp(address, answer)
    const { port } = udp.address()
    const connections = new Set<Socket>()
    const tcp = createServer((socket) => {
      connections.add(socket)
      socket.once('close', () => connections.delete(socket))
      serveConnection(socket, answer)
    })
    tcp.maxConnections = CONNECTIONS_MAX
    tcp.listen({ host: address.address, port, exclusive: true })
    try {
      await once(tcp, 'listening')
    } catch (error) {
      udp.close()
      throw error
    }
    tcp.on('error', () => {})
    return new DnsServer({ address: address.address, port: (tcp.address() as AddressInfo).port }, udp, tcp, connections)
  }

  async close(): Promise<void> {
    for (const socket of this.#connections) socket.destroy()
    await Promise.all([
      new Promise<void>((resolve) => this.#udp.close(() => resolve())),
      new Promise<void>((resolve) => this.#tcp.close(() => resolve())),
    ])
  }
}
