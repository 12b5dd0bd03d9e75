/**
 * The driver's connections to storage nodes: Unix sockets (`ipc/socket.ts`) in the program's event loop.
 *
 *   (none) --send--> connecting --preamble received--> up --connection lost--> waiting --after a pause--> connecting
 *                         \------error, timeout, other protocol---------------/    \--not used--> (none)
 *
 * Hot path, measured by `npm run bench -- wire`: sending a message of 1 KiB takes 2 to 3 us, including the system call.
 * Small messages to a node in one turn of the event loop are sent with one system call, which wakes the node once. They
 * bypass Node's stream while its queue is empty. Large messages are not copied. All connections share a receive buffer.
 *
 * Nodes of one thread get their log through the connection of the first one, the carrier, and a frame for several of them is
 * sent once (`protocol/shared-connection.ts`). Other messages use each node's own connection, so that reads do not queue up
 * behind log, and each node's absence is noticed.
 */
import { Socket } from 'node:net'
import { defaultSockets, dial, parseAddress, sendFrom } from '../../ipc/socket.ts'
import { VolumeError } from '../../protocol/errors.ts'
import { FRAME_HEADER_BYTES, FrameDecoder, partsBytes, preamble, writeFrame } from '../../protocol/framing.ts'
import { MessageType } from '../../protocol/message.ts'
import { decodeSeat, decodeShared, encodeShared, SEAT_REQUEST, type Seat } from '../../protocol/shared-connection.ts'
import { NativeBytes } from '../../system/libc.ts'
import { SystemError } from '../../system/system-error.ts'
import type { NodeTransport } from './transport.ts'

/** Limits the memory used for a node that hangs. The driver slows down writes long before. */
const QUEUED_BYTES_MAX = 32 << 20
const PAUSE_MS_MIN = 50
const PAUSE_MS_MAX = 1000
/**
 * A suspended process accepts connections but does not answer. The timeout doubles each time it expires, as a connection
 * through the relay takes four round trips.
 */
const CONNECT_MS_MIN = 2000
const CONNECT_MS_MAX = 8000
/** A lost connection is not established again if nothing was sent to the address for this long. */
const UNUSED_MS_MAX = 10_000
/** Messages up to this size are copied and sent together. */
const BATCH_BYTES_MAX = 16 << 10
const RECEIVE_BYTES = 256 << 10

interface Link {
  readonly address: string
  state: 'connecting' | 'up' | 'waiting'
  socket: Socket | undefined
  /** The socket's file descriptor. */
  fd: number
  /** Small messages to be sent at the end of this turn of the event loop. */
  readonly batch: NativeBytes
  batchBytes: number
  /** The timeout while connecting, the pause while waiting. */
  timer: NodeJS.Timeout | undefined
  pauseMs: number
  connectMs: number
  usedAtMs: number
  /** Known once the node has answered, if it shares its thread. */
  seat: Seat | undefined
  /** The connected links of the node's thread, by seat; the first is the carrier. Empty without a seat. */
  neighbours: readonly Link[]
  /** A frame that waits for the same frame to the other nodes of the thread, until the end of this turn at most. */
  shared: { readonly parts: readonly Uint8Array[]; seats: number } | undefined
}

const bitOf = ({ seat }: Link): number => (seat === undefined ? 0 : 1 << seat.index)

/** Excludes `shared`, so that a queue that had space for one node's copy of a frame also has it for the others. */
const queuedBytesOf = ({ socket, batchBytes }: Link): number =>
  socket === undefined ? 0 : socket.writableLength + batchBytes

const nextMessage = (decoder: FrameDecoder): boolean => decoder.next()

const isSameMessage = (a: readonly Uint8Array[], b: readonly Uint8Array[]): boolean =>
  a.length === b.length && a.every((part, i) => part === b[i] || Buffer.compare(part, b[i] as Uint8Array) === 0)

export interface SocketTransportOptions {
  /** Messages are dropped when more bytes than this are queued for their address. */
  readonly queuedBytesMax?: number
  /** Gets a line for each connection error. */
  readonly log?: (line: string) => void
  /** The folder of the nodes' sockets. */
  readonly sockets?: string
}

/** @throws VolumeError `BadRequest`: addresses come from records and commands */
function checkAddress(address: string): void {
  try {
    parseAddress(address)
  } catch (cause) {
    throw new VolumeError('BadRequest', (cause as Error).message, { cause })
  }
}

export class SocketTransport implements NodeTransport {
  readonly #links = new Map<string, Link>()
  readonly #queuedBytesMax: number
  readonly #log: (line: string) => void
  readonly #sockets: string
  readonly #receiveBuffer = new Uint8Array(RECEIVE_BYTES)
  /** Links with a batch to send. */
  #unsent: Link[] = []
  #onMessage: (address: string, type: number, body: Uint8Array) => void = () => {}
  #onReceiving: (address: string) => void = () => {}
  #onDown: (address: string) => void = () => {}
  #onUp: (address: string) => void = () => {}
  #onSend: () => void = () => {}
  #closed = false

  constructor({ queuedBytesMax = QUEUED_BYTES_MAX, log = () => {}, sockets }: SocketTransportOptions = {}) {
    this.#sockets = sockets ?? defaultSockets()
    this.#queuedBytesMax = queuedBytesMax
    this.#log = log
  }

  onMessage(handler: (address: string, type: number, body: Uint8Array) => void): void {
    this.#onMessage = handler
  }

  onReceiving(handler: (address: string) => void): void {
    this.#onReceiving = handler
  }

  onDown(handler: (address: string) => void): void {
    this.#onDown = handler
  }

  onUp(handler: (address: string) => void): void {
    this.#onUp = handler
  }

  /** `handler` is called inside of each `send`. */
  onSend(handler: () => void): void {
    this.#onSend = handler
  }

  send(address: string, parts: readonly Uint8Array[]): boolean {
    if (this.#closed) return false
    this.#onSend()
    const link = this.#links.get(address) ?? this.#link(address)
    link.usedAtMs = performance.now()
    const carrier = parts[0]?.[0] === MessageType.APPEND ? link.neighbours[0] : undefined
    const used = carrier ?? link
    const bytes = partsBytes(parts)
    if (used.socket === undefined || queuedBytesOf(used) + FRAME_HEADER_BYTES + bytes > this.#queuedBytesMax)
      return false
    if (carrier !== undefined) this.#share(carrier, bitOf(link), parts)
    else {
      this.#writeShared(link)
      this.#write(link, parts)
    }
    return true
  }

  #share(carrier: Link, seat: number, parts: readonly Uint8Array[]): void {
    const { shared } = carrier
    if (shared !== undefined && (shared.seats & seat) === 0 && isSameMessage(shared.parts, parts)) {
      shared.seats |= seat
      if (carrier.neighbours.every((link) => (shared.seats & bitOf(link)) !== 0)) this.#writeShared(carrier)
      return
    }
    this.#writeShared(carrier)
    carrier.shared = { parts, seats: seat }
    this.#flushSoon(carrier)
  }

  #writeShared(link: Link): void {
    const { shared } = link
    link.shared = undefined
    if (shared !== undefined) this.#write(link, encodeShared(shared.seats, shared.parts))
  }

  #write(link: Link, parts: readonly Uint8Array[]): void {
    const { socket } = link
    const bytes = partsBytes(parts)
    if (link.batchBytes + FRAME_HEADER_BYTES + bytes > BATCH_BYTES_MAX) this.#flush(link)
    if (FRAME_HEADER_BYTES + bytes <= BATCH_BYTES_MAX) {
      this.#flushSoon(link)
      link.batchBytes = writeFrame(link.batch.bytes, link.batchBytes, parts, bytes)
      return
    }
    const header = Buffer.allocUnsafe(FRAME_HEADER_BYTES)
    header.writeUInt32LE(bytes)
    socket?.cork()
    socket?.write(header)
    for (const part of parts) socket?.write(part)
    socket?.uncork()
  }

  #flushSoon(link: Link): void {
    if (this.#unsent.includes(link) || this.#unsent.push(link) > 1) return
    process.nextTick(() => {
      for (const each of this.#unsent) {
        this.#writeShared(each)
        this.#flush(each)
      }
      this.#unsent = []
    })
  }

  #flush(link: Link): void {
    const { socket, batch, batchBytes: end } = link
    link.batchBytes = 0
    if (socket === undefined || end === 0) return
    const sent = this.#sendNow(link, socket, end)
    // Copied, as the batch is reused while these bytes are queued.
    if (sent < end) socket.write(Buffer.from(batch.bytes.subarray(sent, end)))
  }

  /**
   * Sends the batch directly to the kernel. Not after the stream was destroyed, as the descriptor may then belong to
   * another file. The stream reports errors of the connection.
   * @returns the number of bytes that the kernel accepted
   */
  #sendNow({ fd, batch }: Link, socket: Socket, end: number): number {
    if (socket.destroyed || socket.writableLength > 0) return 0
    return Math.max(0, sendFrom(fd, batch, 0, end))
  }

  bufferedBytes(address: string): number {
    const link = this.#links.get(address)
    return link === undefined ? 0 : queuedBytesOf(link.neighbours[0] ?? link)
  }

  /** Closes all connections. No handler is called afterwards. */
  close(): void {
    this.#closed = true
    for (const { socket, timer } of this.#links.values()) {
      clearTimeout(timer)
      socket?.destroy()
    }
    this.#links.clear()
  }

  #link(address: string): Link {
    checkAddress(address)
    const link: Link = {
      address,
      state: 'waiting',
      socket: undefined,
      fd: -1,
      batch: new NativeBytes(BATCH_BYTES_MAX),
      batchBytes: 0,
      timer: undefined,
      pauseMs: PAUSE_MS_MIN,
      connectMs: CONNECT_MS_MIN,
      usedAtMs: 0,
      seat: undefined,
      neighbours: [],
      shared: undefined,
    }
    this.#links.set(address, link)
    this.#connect(link)
    return link
  }

  #connect(link: Link): void {
    link.state = 'connecting'
    try {
      link.fd = dial(this.#sockets, link.address)
    } catch (error) {
      if (!(error instanceof SystemError)) throw error
      // Later, as handlers are never called from inside `send`.
      link.timer = setTimeout(() => this.#disconnected(link, undefined, error.message), 0)
      return
    }
    const decoder = new FrameDecoder()
    // All connections share the buffer, because each callback decodes all of its content.
    const onread = {
      buffer: this.#receiveBuffer,
      callback: (count: number): boolean => {
        this.#received(link, socket, decoder, count)
        return true
      },
    }
    const socket: Socket = new Socket({ fd: link.fd, onread })
    link.socket = socket
    link.timer = setTimeout(() => {
      link.connectMs = Math.min(2 * link.connectMs, CONNECT_MS_MAX)
      this.#disconnected(link, socket, 'no answer')
    }, link.connectMs)
    socket.on('error', (error) => this.#disconnected(link, socket, error.message))
    socket.on('close', () => this.#disconnected(link, socket, 'the node closed the connection'))
    socket.write(preamble())
    this.#write(link, [SEAT_REQUEST])
  }

  #received(link: Link, socket: Socket, decoder: FrameDecoder, count: number): void {
    decoder.push(this.#receiveBuffer.subarray(0, count))
    while (link.socket === socket && this.#next(link, socket, decoder)) {
      const { type, body } = decoder
      if (type === MessageType.SEAT) this.#setSeat(link, this.#decode(link, socket, decodeSeat, body))
      else if (type === MessageType.SHARED) this.#receivedShared(link, body)
      else this.#onMessage(link.address, type, body)
    }
    if (decoder.heldBytes > 0) this.#onReceiving(link.address)
  }

  #receivedShared(link: Link, bytes: Uint8Array): void {
    const message = decodeShared(bytes)
    const sender = link.neighbours.find((neighbour) => bitOf(neighbour) === message?.seats)
    if (message !== undefined && sender !== undefined) this.#onMessage(sender.address, message.type, message.body)
  }

  /** Updates the neighbours of all links. A seat that another address has taken is not used: acknowledgements would be ambiguous. */
  #setSeat(link: Link, seat: Seat | undefined): void {
    link.seat = undefined
    const links = [...this.#links.values()]
    if (!links.some((other) => other.seat?.thread === seat?.thread && other.seat?.index === seat?.index))
      link.seat = seat
    for (const each of links) {
      const neighbours = links.filter((other) => each.seat !== undefined && other.seat?.thread === each.seat.thread)
      each.neighbours = neighbours.length > 1 ? neighbours.sort((a, b) => bitOf(a) - bitOf(b)) : []
    }
  }

  /** Ends the connection if its bytes are malformed. */
  #decode<From, To>(link: Link, socket: Socket, decode: (from: From) => To, from: From): To | undefined {
    try {
      return decode(from)
    } catch (error) {
      if (!(error instanceof VolumeError)) throw error
      this.#disconnected(link, socket, `${error.code}: ${error.message}`)
      return undefined
    }
  }

  #next(link: Link, socket: Socket, decoder: FrameDecoder): boolean {
    const found = this.#decode(link, socket, nextMessage, decoder) === true
    if (link.state === 'connecting' && decoder.opened) {
      clearTimeout(link.timer)
      link.state = 'up'
      link.pauseMs = PAUSE_MS_MIN
      link.connectMs = CONNECT_MS_MIN
      this.#onUp(link.address)
    }
    return found
  }

  #disconnected(link: Link, socket: Socket | undefined, why: string): void {
    if (this.#closed || link.socket !== socket) return
    clearTimeout(link.timer)
    // Only the first of several failed attempts is logged.
    if (link.state === 'up' || link.pauseMs === PAUSE_MS_MIN) this.#log(`storage node ${link.address}: ${why}`)
    link.socket = undefined
    link.batchBytes = 0
    link.shared = undefined
    link.state = 'waiting'
    if (link.seat !== undefined) this.#setSeat(link, undefined)
    socket?.destroy()
    link.timer = setTimeout(() => this.#reconnect(link), link.pauseMs)
    // A pending reconnection must not keep the program running.
    link.timer.unref()
    link.pauseMs = Math.min(2 * link.pauseMs, PAUSE_MS_MAX)
    this.#onDown(link.address)
  }

  #reconnect(link: Link): void {
    if (performance.now() - link.usedAtMs < UNUSED_MS_MAX) this.#connect(link)
    else this.#links.delete(link.address)
  }
}
