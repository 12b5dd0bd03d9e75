/**
 * The blocking thread of the storage nodes of a zone: sockets and background work for one or more `NodePort`s. It never
 * returns to an event loop, so one wake-up handles a whole batch: receive all messages, commit once, send acknowledgements.
 *
 *   wait -> receive all available messages -> commit -> send -> (no message: one background slice) -> wait
 *
 * Batches need no timer: messages collect in the sockets while the nodes sync. A writer sends each frame once for both nodes
 * of a zone (`protocol/shared-connection.ts`), so they get it in the same batch, and their logs share a flush.
 *
 * Hot path. Measured (`npm run bench -- wire`): a round to six nodes takes 430-530 us of their processor time with one round at
 * a time, and 130-160 us with eight in parallel, nearly all of it in the kernel. Framing takes 0.1 us per message.
 * See `docs/spec/storage-node.md`.
 */

import { randomBytes } from 'node:crypto'
import { acceptFrom, BROKEN, checkPeer, receiveInto, WOULD_BLOCK } from '../../ipc/socket.ts'
import { BufferBudget } from '../../protocol/buffer-budget.ts'
import { VolumeError } from '../../protocol/errors.ts'
import { MessageType } from '../../protocol/message.ts'
import {
  decodeShared,
  encodeSeat,
  encodeShared,
  SEATS_MAX,
  type SharedMessage,
  THREAD_ID_BYTES,
} from '../../protocol/shared-connection.ts'
import { PAUSED, POLL_IN, POLL_OUT, PollSet } from '../../system/epoll.ts'
import { EAGAIN, errno, errorName, libc, NativeBytes } from '../../system/libc.ts'
import { SystemError } from '../../system/system-error.ts'
import type { NodeDependencies, NodePort } from '../context/node-port.ts'
import type { SharedFlush } from '../disk/real-shared-flush.ts'
import { HostedNode, type HostedNodeOptions, Listener } from './hosted-node.ts'
import { Connection } from './worker-connection.ts'
import { BUFFERED_BYTES_MAX, CONNECTIONS_MAX, ConnectionWatch, IDLE, type IdleLimits } from './worker-limits.ts'
import { Peers } from './worker-peers.ts'

/** `NodePort.tick` must be called every 20 ms, and a wait may take 1 ms longer than requested. */
const TICK_MS = 18
/** A forced recovery may lose this much more of a volume with several groups. Each time costs four flushes of the disk. */
const SAVE_MARKS_MS = 10_000
/** The interval of an idle node, whose next duties are due in seconds: fewer wake-ups. */
const QUIET_TICK_MS = 90
/** Longer than a segment needs to notice a gap at the end of a burst, and to ask its peers. */
const QUIET_AFTER_MS = 60
/** The interval of nodes that rest: idle regions should use hardly any processor time. */
const RESTING_TICK_MS = 1000
const REST_AFTER_MS = 1000
/** Background work gets a slice of about 1 ms in this interval even under load, a tenth of the time. */
const BACKGROUND_WAIT_MS_MAX = 10
/** When the slices of some nodes have taken this long, the loop checks for messages before the next node's slice. */
const SLICES_MS_MAX = 0.5
/** Received from one connection in one step. More stays in the socket, so that no connection starves the others. */
const RECEIVE_BYTES = 1 << 20
const ACCEPTED_PER_STEP_MAX = 16
/** A connection is closed when more bytes wait to be read by the other end. */
const REPLY_QUEUE_BYTES_MAX = 64 << 20

const REFUSALS_LOGGED_EVERY_MS = 1000

const STOP_SLOT = 0

type Message = Pick<SharedMessage, 'type' | 'body'>

export interface LoopOptions {
  /** An eventfd of the caller, which becomes readable when the loop has to stop. */
  readonly stopFd: number
  /** Shared by the disks of all nodes. Without it, each node flushes separately. */
  readonly flush?: SharedFlush | undefined
  readonly replyQueueBytesMax?: number
  /** The folder with the sockets of all nodes. */
  readonly sockets: string
  readonly idleLimits?: IdleLimits | undefined
}

export class WorkerLoop {
  readonly #flushOfAll: SharedFlush | undefined
  readonly #replyQueueBytesMax: number
  readonly #sockets: string
  readonly #threadId = randomBytes(THREAD_ID_BYTES)
  readonly #budget = new BufferBudget(BUFFERED_BYTES_MAX)
  readonly #watcher: ConnectionWatch
  readonly #polled = new PollSet<Connection | Listener | undefined>()
  readonly #connections = new Map<number, Connection>()
  readonly #nodes: HostedNode[] = []
  readonly #peers = new Map<HostedNode, Peers>()
  readonly #receiveBuffer = new NativeBytes(RECEIVE_BYTES)
  readonly #toClose: Connection[] = []
  #dirty: Connection[] = []
  #nextId = 1
  #accepting = true
  /** The node whose code is running, to name it in errors. */
  #running: HostedNode | undefined
  #refusedMs = Number.NEGATIVE_INFINITY
  /** Selects the node with the next background slice. */
  #turn = 0
  #saveMarksAt = 0
  /** Whether a writer has sent log since the last tick was planned. Announcements and calls do not end a node's rest. */
  #hasLog = false
  /** Whether a read has arrived in this step. Reads need no commit, and create no work that their caller waits for. */
  #hasReads = false

  constructor({ stopFd, flush, replyQueueBytesMax = REPLY_QUEUE_BYTES_MAX, sockets, idleLimits }: LoopOptions) {
    this.#sockets = sockets
    this.#watcher = new ConnectionWatch(idleLimits)
    this.#flushOfAll = flush
    this.#replyQueueBytesMax = replyQueueBytesMax
    this.#polled.add(undefined, stopFd, POLL_IN)
  }

  /** Adds a node. The loop closes its listeners. */
  add(options: HostedNodeOptions, create: (dependencies: NodeDependencies) => NodePort): NodePort {
    const hosted = new HostedNode(options, this.#nodes.length)
    const peers = new Peers({
      sockets: this.#sockets,
      connect: (address, fd) => this.#add(hosted, fd, address),
      now,
      log: options.log,
    })
    this.#peers.set(hosted, peers)
    for (const listener of hosted.listeners) listener.slot = this.#polled.add(listener, listener.fd, POLL_IN)
    this.#nodes.push(hosted)
    hosted.node = create({
      now,
      wallClock: Date.now,
      random: Math.random,
      reply: (connection, message) => this.#reply(hosted, connection, message),
      sendTo: (address, message) => {
        const connection = peers.queue(address, message)
        if (connection !== undefined) this.#markDirty(connection)
      },
    })
    return hosted.node
  }

  /** Runs until a stop is requested, then closes the nodes. @throws Error that names the node that has thrown */
  run(): void {
    try {
      this.#loop()
      for (const { node } of this.#nodes) node?.saveMarks?.()
      this.#flush()
      for (const { node } of this.#nodes) node?.close()
    } catch (error) {
      const stopped = this.#running
      // Without a name, the shared flush has failed: no node knows the state of its disk.
      if (stopped !== undefined) for (const each of this.#nodes) if (each !== stopped) each.node?.close()
      const names = stopped?.name ?? this.#nodes.map(({ name }) => name).join(' and ')
      throw new Error(`node ${names} stopped: ${error instanceof Error ? error.message : error}`, {
        cause: error,
      })
    }
  }

  /** Closes all sockets, the listeners too. */
  close(): void {
    for (const connection of this.#connections.values()) connection.close()
    this.#connections.clear()
    for (const { listeners } of this.#nodes) for (const { fd } of listeners) libc.close(fd)
    this.#polled.close()
  }

  #loop(): void {
    let tickAt = now() + TICK_MS
    let sliceAt = now()
    let activeAt = now()
    let retryAt = Number.POSITIVE_INFINITY
    let busy = true
    for (;;) {
      this.#updateCuts()
      const ready = this.#polled.wait(busy ? 0 : Math.max(0, Math.min(Math.ceil(tickAt - now()), retryAt - now())))
      if (this.#polled.eventsOf(STOP_SLOT) !== 0) return
      // The wait may have been long.
      this.#updateCuts()
      this.#hasReads = false
      const received = ready > 0 && this.#serve()
      // A frame that is not shared may reach the other node now: check again, so that one flush covers both.
      if (received && this.#nodes.some(({ hasReceived }) => !hasReceived) && this.#polled.wait(0) > 0) this.#serve()
      retryAt = this.#retryReads()
      this.#flush()
      if (received) {
        this.#commit()
        this.#flush()
      }
      const isAsked = received || this.#hasReads
      if (!isAsked || now() - sliceAt > BACKGROUND_WAIT_MS_MAX) {
        busy = this.#background()
        sliceAt = now()
        this.#flush()
      }
      if (busy || this.#hasLog || (isAsked && !this.#isResting)) activeAt = now()
      // A call may create work that its caller waits for. Work that log creates can wait for a later batch or the next tick.
      busy ||= received && !this.#hasLog
      this.#hasLog = false
      if (now() >= tickAt) {
        this.#tick()
        this.#flush()
        tickAt = now() + this.#tickMs(now() - activeAt)
      } else if (isAsked) tickAt = Math.min(tickAt, now() + this.#tickMs(now() - activeAt))
      if (this.#toClose.length > 0) {
        this.#closeMarked()
        this.#flush()
      }
    }
  }

  /** The time until the next tick. @param idleMs how long nothing was logged or done */
  #tickMs(idleMs: number): number {
    if (idleMs <= QUIET_AFTER_MS) return TICK_MS
    return idleMs > REST_AFTER_MS && this.#isResting ? RESTING_TICK_MS : QUIET_TICK_MS
  }

  get #isResting(): boolean {
    return this.#nodes.every(({ node, isCut }) => node?.isResting === true && !isCut)
  }

  #commit(): void {
    const received = this.#nodes.filter(({ hasReceived }) => hasReceived)
    const commit = (): void => {
      for (const hosted of received) {
        this.#running = hosted
        hosted.hasReceived = false
        hosted.isBusy = true
        hosted.node?.commit()
      }
      this.#running = undefined
    }
    if (received.length > 1 && this.#flushOfAll !== undefined) this.#flushOfAll.together(commit)
    else commit()
  }

  /** @returns when the next retry is due */
  #retryReads(): number {
    let retryAt = Number.POSITIVE_INFINITY
    for (const hosted of this.#nodes) {
      this.#running = hosted
      retryAt = Math.min(retryAt, hosted.node?.retryReads?.() ?? retryAt)
    }
    this.#running = undefined
    return retryAt
  }

  /** Runs background slices of the nodes in turn. @returns whether there is more work */
  #background(): boolean {
    const until = now() + SLICES_MS_MAX
    for (let i = 0; i < this.#nodes.length && (i === 0 || now() < until); i++) {
      const hosted = this.#nodes[this.#turn++ % this.#nodes.length] as HostedNode
      this.#running = hosted
      hosted.isBusy = hosted.node?.background() ?? false
    }
    this.#running = undefined
    return this.#nodes.some(({ isBusy }) => isBusy)
  }

  #tick(): void {
    const savesMarks = now() >= this.#saveMarksAt
    if (savesMarks) this.#saveMarksAt = now() + SAVE_MARKS_MS
    for (const hosted of this.#nodes) {
      this.#running = hosted
      hosted.node?.tick()
      if (savesMarks) hosted.node?.saveMarks?.()
    }
    this.#running = undefined
    if (this.#watcher.isDue(now())) this.#closeUseless()
    if (this.#accepting) return
    this.#accepting = true
    this.#watchListeners()
  }

  /** Fault injection: a node that is cut off neither receives nor sends; its connections stay open. */
  #updateCuts(): void {
    for (const hosted of this.#nodes) {
      if (!hosted.updateCut()) continue
      this.#watchListeners()
      for (const connection of this.#connections.values())
        if (connection.users.includes(hosted)) this.#watch(connection)
    }
  }

  /** Handles all events of the last wait. @returns whether a node has received a message other than a read */
  #serve(): boolean {
    let received = false
    // New connections are handled in the next step.
    const slots = this.#polled.owners.length
    for (let slot = STOP_SLOT + 1; slot < slots; slot++) {
      const events = this.#polled.eventsOf(slot)
      const owner = this.#polled.owners[slot]
      if (events === 0 || owner === undefined) continue
      if (owner instanceof Listener) {
        if (this.#accepting && !owner.owner.isCut) this.#accept(owner)
      } else if (owner.closeReason !== undefined || owner.isCut) continue
      else {
        if ((events & POLL_OUT) !== 0) this.#markDirty(owner)
        if ((events & ~POLL_OUT) !== 0 && this.#receive(owner)) received = true
      }
    }
    return received
  }

  #receive(connection: Connection): boolean {
    const count = receiveInto(connection.fd, this.#receiveBuffer, BigInt(RECEIVE_BYTES))
    if (count === WOULD_BLOCK) return false
    if (count === BROKEN || count === 0) {
      this.#closeLater(connection, count === 0 ? 'the other end closed it' : 'it broke')
      return false
    }
    const { decoder } = connection
    decoder.push(this.#receiveBuffer.bytes.subarray(0, count))
    while (connection.closeReason === undefined && this.#next(connection)) {
      const shared = decoder.type === MessageType.SHARED ? decodeShared(decoder.body) : undefined
      if (shared !== undefined) {
        for (const hosted of connection.users)
          if ((shared.seats & (1 << hosted.seat)) !== 0) this.#deliver(connection, hosted, shared)
      } else if (decoder.type === MessageType.SEAT) this.#answerSeat(connection)
      else this.#deliver(connection, connection.owner, decoder)
    }
    if (decoder.heldBytes > 0) connection.owner.node?.receiving?.(connection.id)
    return connection.users.some(({ hasReceived }) => hasReceived)
  }

  /** Errors of the decoder are caused by the other end: only the connection is closed. */
  #next(connection: Connection): boolean {
    try {
      return connection.decoder.next()
    } catch (error) {
      if (!(error instanceof VolumeError)) throw error
      connection.owner.log(`connection ${connection.id} closed: ${error.code}: ${error.message}`)
      this.#closeLater(connection, error.code)
      return false
    }
  }

  #answerSeat(connection: Connection): void {
    const { owner } = connection
    if (this.#nodes.length === 1 || owner.seat >= SEATS_MAX) return
    connection.users = this.#nodes.slice(0, SEATS_MAX)
    this.#reply(owner, connection.id, [encodeSeat(this.#threadId, owner.seat)])
  }

  #deliver(connection: Connection, hosted: HostedNode, { type, body }: Message): void {
    if (hosted.isCut) return
    if (type === MessageType.APPEND) this.#hasLog = true
    if (type === MessageType.READ) this.#hasReads = true
    else hosted.hasReceived = true
    this.#running = hosted
    hosted.node?.receive(connection.id, type, body)
    this.#running = undefined
  }

  #closeUseless(): void {
    for (const [connection, why] of this.#watcher.findUseless(this.#connections.values(), now())) {
      // Connections to a peer that does not answer are retried: no line for each.
      const isNews = why !== IDLE && connection.address === undefined
      if (isNews) connection.owner.log(`connection ${connection.id} closed: ${why}`)
      this.#closeLater(connection, why)
    }
  }

  #accept({ fd: listener, owner }: Listener): void {
    for (let i = 0; i < ACCEPTED_PER_STEP_MAX; i++) {
      const fd = acceptFrom(listener)
      if (fd >= 0) {
        if (this.#mayConnect(owner, fd)) this.#markDirty(this.#add(owner, fd, undefined))
        else libc.close(fd)
        continue
      }
      const why = errno()
      if (why === EAGAIN) return
      // Most likely there are no free descriptors: try again with the next tick instead of in a busy loop.
      owner.log(`connections are not accepted for ${TICK_MS} ms: ${errorName(why)}`)
      this.#accepting = false
      this.#watchListeners()
      return
    }
  }

  /** Checks a new connection before anything is read from it or sent to it. */
  #mayConnect(owner: HostedNode, fd: number): boolean {
    let why = `there are already ${CONNECTIONS_MAX}`
    try {
      checkPeer(fd)
      if (this.#connections.size < CONNECTIONS_MAX) return true
    } catch (error) {
      if (!(error instanceof SystemError)) throw error
      why = error.message
    }
    // A program that keeps trying must not fill the log.
    if (now() - this.#refusedMs > REFUSALS_LOGGED_EVERY_MS) owner.log(`a connection was refused: ${why}`)
    this.#refusedMs = now()
    return false
  }

  #watchListeners(): void {
    for (const { listeners, isCut } of this.#nodes)
      for (const { slot } of listeners) this.#polled.watch(slot, this.#accepting && !isCut ? POLL_IN : PAUSED)
  }

  #watch(connection: Connection): void {
    const events = connection.queuedBytes > 0 ? POLL_IN | POLL_OUT : POLL_IN
    this.#polled.watch(connection.slot, connection.isCut ? PAUSED : events)
  }

  #add(owner: HostedNode, fd: number, address: string | undefined): Connection {
    const connection = new Connection(this.#nextId++, fd, address, owner, this.#budget)
    connection.slot = this.#polled.add(connection, fd, POLL_IN)
    this.#connections.set(connection.id, connection)
    if (owner.isCut) this.#watch(connection)
    return connection
  }

  #reply(hosted: HostedNode, id: number, message: readonly Uint8Array[]): void {
    const connection = this.#connections.get(id)
    if (connection === undefined || connection.closeReason !== undefined || (hosted.isCut && !connection.isCut)) return
    const parts = hosted === connection.owner ? message : encodeShared(1 << hosted.seat, message)
    if (connection.queue(parts, this.#replyQueueBytesMax)) this.#markDirty(connection)
    else this.#closeLater(connection, `${connection.queuedBytes} bytes wait for it`)
  }

  #markDirty(connection: Connection): void {
    if (connection.hasOutput) return
    connection.hasOutput = true
    this.#dirty.push(connection)
  }

  #flush(): void {
    if (this.#dirty.length === 0) return
    const dirty = this.#dirty
    this.#dirty = []
    for (const connection of dirty) {
      connection.hasOutput = false
      if (connection.closeReason !== undefined) continue
      if (connection.isCut) this.#markDirty(connection)
      else if (!connection.flush()) this.#closeLater(connection, 'it broke')
      else this.#watch(connection)
    }
  }

  /** Marks a connection. It is closed at the end of the step, because the node may be in the middle of a call. */
  #closeLater(connection: Connection, why: string): void {
    if (connection.closeReason !== undefined) return
    connection.closeReason = why
    this.#toClose.push(connection)
    this.#peers.get(connection.owner)?.connectionLost(connection)
  }

  #closeMarked(): void {
    for (const connection of this.#toClose.splice(0)) {
      const moved = this.#polled.remove(connection.slot)
      if (moved !== undefined) moved.slot = connection.slot
      this.#connections.delete(connection.id)
      connection.close()
      for (const hosted of connection.users) {
        this.#running = hosted
        hosted.node?.connectionClosed(connection.id)
      }
      this.#running = undefined
    }
  }
}

function now(): number {
  return performance.now()
}
