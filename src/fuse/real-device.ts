/**
 * Serves a descriptor of /dev/fuse in the event loop: when it is readable, reads and handles requests.
 *
 * Hot path. The event loop waits in epoll for this descriptor and for the sockets to the storage nodes together, so that a
 * message from the network needs no switch of threads. Measured against a blocking thread and a
 * loop of short polls in `docs/decisions/0007-fuse-in-the-event-loop.md`.
 */
import { closeSync } from 'node:fs'
import { constants } from 'node:os'
import { errno, errorName, libc, NativeBytes } from '../system/libc.ts'
import { ReadableWatch } from '../system/readable-watch.ts'
import { BACKGROUND_MAX, RECEIVE_BYTES } from './init.ts'
import { IN_HEADER_BYTES, Opcode, OUT_HEADER_BYTES } from './kernel-abi.ts'
import { Reply } from './reply.ts'
import { Request } from './request.ts'
import { RequestPolling } from './request-polling.ts'
import { FuseServer, type ServerOptions } from './server.ts'

const { EAGAIN, ECONNABORTED, EINTR, ENODEV, ENOENT, EPERM } = constants.errno

/** The default of `DeviceOptions.requestsPerTurnMax`: about half a millisecond, and some milliseconds with polling. */
const REQUESTS_PER_TURN_MAX = 64

/**
 * The limit while a request waits for storage nodes, whose messages are sent and received between turns. A checkpoint has its
 * next page ready at once, and would delay each commit by two whole turns.
 */
const REQUESTS_BESIDE_WAITING_MAX = 2
/**
 * The same for reads and queued writes, which take less time. Those of one turn reach a node in one message, or a worker with one
 * wake-up.
 */
const SHORT_REQUESTS_BESIDE_WAITING_MAX = 16

/** No further requests are read while this many are waiting. */
const WAITING_MAX = 512

/** The same limit for the bytes of waiting writes: without a quorum, writes of 1 MiB each would fill the memory. */
const HELD_BYTES_MAX = 64 << 20
/** Added on a mount that writes back, so that waiting write-backs alone never keep reads out. */
const WRITE_BACK_BYTES_MAX = BACKGROUND_MAX * RECEIVE_BYTES

export type EndReason =
  /** The file system was unmounted, and the last file was closed. */
  | 'unmounted'
  /** The connection was aborted through /sys/fs/fuse/connections/*\/abort. */
  | 'aborted'
  /** `close` was called. */
  | 'closed'

export interface DeviceOptions extends Omit<ServerOptions, 'send' | 'newReply' | 'onReplied'> {
  readonly waitingMax?: number
  /** Requests per turn of the event loop. Then sockets, timers and other devices have their turn. */
  readonly requestsPerTurnMax?: number
}

interface ReceiveBuffer {
  readonly native: NativeBytes
  readonly request: Request
}

function receiveBuffer(): ReceiveBuffer {
  const native = new NativeBytes(RECEIVE_BYTES)
  return { native, request: new Request(native) }
}

export class FuseDevice {
  readonly server: FuseServer
  /** Resolves when no more requests will come. Keeps the process alive until then. */
  readonly ended: Promise<EndReason>
  readonly #fd: number
  readonly #heldBytesMax: number
  readonly #watch: ReadableWatch
  readonly #polling = new RequestPolling({
    now: () => performance.now(),
    check: () => this.#watch.check(),
    yieldProcessor: libc.sched_yield,
  })
  readonly #waitingMax: number
  readonly #requestsPerTurnMax: number
  readonly #onFailure: (what: string, error: unknown) => void
  readonly #spare: ReceiveBuffer[] = []
  readonly #end: (reason: EndReason) => void
  #buffer = receiveBuffer()
  /** The size of the requests of waiting writes. */
  #heldBytes = 0
  #state: 'serving' | 'full' | 'leaving' | 'ended' = 'serving'
  #onLeft: () => void = () => {}

  /** @param fd non-blocking; is closed by this object */
  constructor(
    fd: number,
    { waitingMax = WAITING_MAX, requestsPerTurnMax = REQUESTS_PER_TURN_MAX, ...options }: DeviceOptions,
  ) {
    const { promise, resolve } = Promise.withResolvers<EndReason>()
    this.ended = promise
    this.#end = resolve
    this.#fd = fd
    this.#heldBytesMax = HELD_BYTES_MAX + (options.heldPages === undefined ? 0 : WRITE_BACK_BYTES_MAX)
    this.#waitingMax = waitingMax
    this.#requestsPerTurnMax = requestsPerTurnMax
    this.#onFailure = options.onFailure ?? (() => {})
    const newAnswer = (dataBytes: number): Reply =>
      new Reply(new NativeBytes(OUT_HEADER_BYTES + dataBytes), options.owners)
    this.server = new FuseServer({
      ...options,
      newReply: newAnswer,
      send: (answer) => this.#send(answer),
      onReplied: () => this.#onAnswered(),
    })
    this.#watch = new ReadableWatch(fd, () => this.#turn())
    if ((options.generation ?? 0) > 0) {
      const answer = newAnswer(0)
      answer.resend()
      this.#send(answer)
    }
    this.#watch.start()
  }

  /** Stops serving. Waiting callers get ENOTCONN, unless another process has the descriptor open. */
  close(): void {
    this.#finish('closed')
  }

  /**
   * Stops reading requests, answers those it has, waits until everything is durable and closes the descriptor. A successor on
   * the same descriptor loses nothing.
   * @param keepsDescriptor the successor is in this process
   */
  async leave(keepsDescriptor = false): Promise<void> {
    if (this.#state === 'ended') return
    this.#watch.stop()
    this.#state = 'leaving'
    if (this.server.waiting > 0) await new Promise<void>((resolve) => (this.#onLeft = resolve))
    await this.server.sync()
    this.#finish('closed', keepsDescriptor)
  }

  #turn(): void {
    for (let count = 0; count < this.#requestsPerTurnMax && this.#state === 'serving'; count++) {
      const buffer = this.#buffer
      const { queued } = this.server.counts
      const length = libc.read(this.#fd, buffer.native.address, RECEIVE_LENGTH)
      if (length < 0) {
        if (!this.#mayContinue(errno())) return
      } else this.#handleRequest(length)
      if (this.#isFull) {
        this.#state = 'full'
        this.#watch.stop()
      }
      const isShort = length >= 0 && (buffer.request.opcode === Opcode.READ || this.server.counts.queued > queued)
      const countMax = isShort ? SHORT_REQUESTS_BESIDE_WAITING_MAX : REQUESTS_BESIDE_WAITING_MAX
      if (this.server.waiting > 0 && count + 1 >= countMax) return
    }
  }

  get #isFull(): boolean {
    return this.server.waiting >= this.#waitingMax || this.#heldBytes >= this.#heldBytesMax
  }

  /** Handles a failed read. @returns whether to read again */
  #mayContinue(why: number): boolean {
    if (why === EAGAIN) return this.server.waiting === 0 && this.#polling.poll()
    // The caller was interrupted while its request was being read.
    if (why === ENOENT || why === EINTR) return true
    if (why === ENODEV) this.#finish('unmounted')
    else if (why === ECONNABORTED) this.#finish('aborted')
    else throw new Error(`reading from /dev/fuse: ${errorName(why)}`)
    return false
  }

  #handleRequest(length: number): void {
    const buffer = this.#buffer
    try {
      buffer.request.receive(length)
    } catch (error) {
      if (length < IN_HEADER_BYTES) throw error
      this.server.refuse(buffer.request, error)
      return
    }
    const released = this.server.handle(buffer.request)
    this.#polling.noteRequest(buffer.request.opcode)
    if (released === undefined) return
    this.#buffer = this.#spare.pop() ?? receiveBuffer()
    this.#heldBytes += length
    void released.then(() => {
      this.#heldBytes -= length
      // Each background request may wait, for a `PageQueue` or for the previous versions of its pages.
      if (this.#spare.length < BACKGROUND_MAX) this.#spare.push(buffer)
      this.#resume()
    })
  }

  #send({ address, length }: Reply): void {
    if (this.#state === 'ended') return
    if (libc.write(this.#fd, address, BigInt(length)) >= 0) return
    const why = errno()
    // ENOENT: the caller was killed meanwhile. The others: the connection has ended, which the next read reports, too.
    if (why === ENOENT || why === ENODEV || why === EPERM || why === ECONNABORTED) return
    this.#onFailure('writing a reply', new Error(`the kernel refused it: ${errorName(why)}`))
  }

  #onAnswered(): void {
    if (this.#state === 'leaving' && this.server.waiting === 0) this.#onLeft()
    this.#resume()
  }

  #resume(): void {
    if (this.#state !== 'full' || this.#isFull) return
    this.#state = 'serving'
    this.#watch.start()
  }

  #finish(reason: EndReason, keepsDescriptor = false): void {
    if (this.#state === 'ended') return
    this.#state = 'ended'
    this.#watch.close()
    if (!keepsDescriptor) closeSync(this.#fd)
    this.#end(reason)
  }
}

const RECEIVE_LENGTH = BigInt(RECEIVE_BYTES)
