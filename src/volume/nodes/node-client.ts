/**
 * Sends requests to storage nodes, matches answers to them, and applies timeouts. Acknowledgements go to the writer of
 * their volume. One client serves all volumes of a program.
 *
 * A timeout measures silence: it starts again whenever bytes arrive from the node, and is longer for a node that has been slow.
 */

import { decodeResult, encodeCall } from '../../protocol/call-message.ts'
import type { Calls, Method, SignedCall } from '../../protocol/calls.ts'
import { VolumeError } from '../../protocol/errors.ts'
import type { GroupIndex, VolumeId } from '../../protocol/lsn.ts'
import { type Ack, decodeAck, decodePage, encodeRead, MessageType, type ReadRequest } from '../../protocol/message.ts'
import { type BlockRun, decodePages, runOfPage } from '../../protocol/pages.ts'
import { OwnStalls, ResponseTime } from '../../protocol/response-time.ts'
import { signCall } from '../../storage/node/call-signature.ts'
import type { Clock } from './clock.ts'
import type { NodeTransport } from './transport.ts'

export interface Answer<M extends Method> {
  readonly value: Calls[M]['value']
  /** Owned by the caller. */
  readonly attachment: Uint8Array
}

/** Receives the events for a volume's writer. */
export interface AckListener {
  handleAck(address: string, ack: Ack): void
  /** The connection to a node was lost, and with it the messages that it had not delivered. */
  handleDisconnect(address: string): void
  handleReconnect(address: string): void
}

/** The recent speed of a node. */
interface NodeActivity {
  readonly responseTime: ResponseTime
  /** Whether bytes have arrived since the last tick, which saves reading the clock for each message. */
  isHeard: boolean
  heardAtMs: number
  /** When the newest request that it has answered was sent. */
  answeredSentAtMs: number
}

interface PendingRequest {
  readonly address: string
  readonly sentAtMs: number
  /** Undefined: the request waits while the node makes progress. */
  readonly timeoutMs: number | undefined
}

interface PendingCall extends PendingRequest {
  readonly resolve: (answer: Answer<Method>) => void
  readonly reject: (error: VolumeError) => void
}

interface PendingRead extends PendingRequest {
  readonly done: (answer: BlockRun | VolumeError) => void
}

/** @returns undefined for a damaged message, which is treated like a lost one */
function tryDecode<T>(read: (body: Uint8Array) => T, body: Uint8Array): T | undefined {
  try {
    return read(body)
  } catch (error) {
    if (error instanceof VolumeError) return undefined
    throw error
  }
}

/** Callers retry after this much silence, perhaps with another node. Reads ask a second one long before (`block-reader.ts`). */
const SILENT_MS_MAX = 1000
/** The limit for a request to a node that keeps sending. 4 MiB of frames may be ahead of it, which take 34 s at 1 Mbit/s. */
const REQUEST_MS_MAX = 60_000
/** The timeout for a node that is away and has left a call unanswered. A later answer ends this treatment. */
const AWAY_CALL_MS_MAX = 20

export class NodeClient {
  readonly transport: NodeTransport
  readonly clock: Clock
  /** Whether a node is known to be cut off or removed. Set it so that callers who ask all nodes do not wait for these. */
  isAway: (address: string) => boolean = () => false
  /** Nodes that were away when a call timed out, and have sent nothing since. */
  readonly #unanswered = new Set<string>()
  readonly #calls = new Map<number, PendingCall>()
  readonly #reads = new Map<number, PendingRead>()
  /** Requests that have timed out, oldest first. Their responses still tell how slow the node is. */
  readonly #expired = new Map<number, PendingRequest>()
  readonly #activity = new Map<string, NodeActivity>()
  readonly #stalls: OwnStalls
  /** The pending calls that are probes. */
  #probes = 0
  /** A volume has two listeners for a moment when a program opens it again. */
  readonly #listeners = new Map<VolumeId, Set<AckListener>>()
  #next = 1

  constructor(transport: NodeTransport, clock: Clock) {
    this.transport = transport
    this.clock = clock
    transport.onMessage((address, type, body) => this.#message(address, type, body))
    this.#stalls = new OwnStalls(clock.now())
    transport.onReceiving?.((address) => this.#heard(address))
    transport.onDown((address) => this.#down(address))
    transport.onUp((address) => {
      for (const listeners of this.#listeners.values())
        for (const listener of listeners) listener.handleReconnect(address)
    })
  }

  /** Whether any request is pending, other than probes. */
  get isWaiting(): boolean {
    return this.#calls.size > this.#probes || this.#reads.size > 0
  }

  #number(): number {
    const number = this.#next
    this.#next = (this.#next % 0xffff_fffe) + 1
    return number
  }

  /** The time of the last tick before which bytes arrived from a node. */
  heardAtMs(address: string): number {
    return this.#activityOf(address).heardAtMs
  }

  /** How long a node may take for a response, by its slowest recent ones; at least `baseMs`. */
  patienceMs(address: string, baseMs: number): number {
    return this.#activityOf(address).responseTime.timeoutMs(baseMs, this.clock.now())
  }

  /**
   * @param timeoutMs a fixed limit, for callers that have no use for a later response
   * @throws VolumeError the node's error, `Unreachable` or `TimedOut`
   */
  call<M extends Method>(
    address: string,
    method: M,
    argument: Calls[M]['argument'],
    timeoutMs?: number,
    proof?: string,
  ): Promise<Answer<M>> {
    return new Promise((resolve, reject) => {
      const request = this.#number()
      const isFutile = this.#unanswered.has(address) && this.isAway(address)
      const pending: PendingCall = {
        address,
        sentAtMs: this.clock.now(),
        timeoutMs: isFutile ? Math.min(timeoutMs ?? AWAY_CALL_MS_MAX, AWAY_CALL_MS_MAX) : timeoutMs,
        resolve: resolve as PendingCall['resolve'],
        reject,
      }
      this.#calls.set(request, pending)
      if (this.transport.send(address, encodeCall(request, method, argument, undefined, proof))) return
      // A dropped message ends with a fixed timeout: an immediate error would make callers retry without a pause.
      if (this.#calls.has(request))
        this.#calls.set(request, { ...pending, timeoutMs: pending.timeoutMs ?? SILENT_MS_MAX })
    })
  }

  /** Calls `head`. Probes are repeated anyway, so their timeouts need no frequent ticks while a node is away. */
  probe(address: string, volume: VolumeId, timeoutMs: number, group: GroupIndex): Promise<Answer<'head'>> {
    this.#probes++
    return this.call(address, 'head', { volume, group }, timeoutMs).finally(() => this.#probes--)
  }

  /** Makes a call that is signed with the volume's `orderKey`. The second parameter is the volume's record or state. */
  signedCall<M extends SignedCall>(
    address: string,
    { orderKey }: { readonly orderKey?: string },
    method: M,
    argument: Calls[M]['argument'],
  ): Promise<Answer<M>> {
    const proof = orderKey === undefined ? undefined : signCall(orderKey, method, argument)
    return this.call(address, method, argument, undefined, proof)
  }

  /**
   * `done` is called once, with an error or the first blocks of the request, which are valid during the call only.
   * @returns the number of the request
   */
  read(address: string, read: Omit<ReadRequest, 'request'>, done: (answer: BlockRun | VolumeError) => void): number {
    const request = this.#number()
    this.#reads.set(request, { address, sentAtMs: this.clock.now(), timeoutMs: undefined, done })
    // Spreading the fields would take longer than encoding them.
    const { volume, group, block, count, volumeEpoch, membershipEpoch, readPoint, minScl } = read
    const fields = {
      request,
      volume,
      group,
      block,
      count,
      volumeEpoch,
      membershipEpoch,
      readPoint,
      minScl,
      wantsPages: true,
    } as const
    if (!this.transport.send(address, [encodeRead(fields)])) {
      this.#reads.delete(request)
      done(new VolumeError('Unreachable', `${address} is unreachable`))
    }
    return request
  }

  listen(volume: VolumeId, listener: AckListener): void {
    const listeners = this.#listeners.get(volume) ?? new Set()
    this.#listeners.set(volume, listeners.add(listener))
  }

  unlisten(volume: VolumeId, listener: AckListener): void {
    const listeners = this.#listeners.get(volume)
    listeners?.delete(listener)
    if (listeners?.size === 0) this.#listeners.delete(volume)
  }

  #activityOf(address: string): NodeActivity {
    let activity = this.#activity.get(address)
    if (activity === undefined) {
      const never = Number.NEGATIVE_INFINITY
      activity = { responseTime: new ResponseTime(), isHeard: false, heardAtMs: never, answeredSentAtMs: never }
      this.#activity.set(address, activity)
    }
    return activity
  }

  #heard(address: string): void {
    if (this.#unanswered.size > 0) this.#unanswered.delete(address)
    this.#activityOf(address).isHeard = true
  }

  /** Records the response time of a request that is pending or has expired. */
  #measure(request: number, pending: PendingRequest | undefined = this.#expired.get(request)): void {
    if (pending === undefined) return
    this.#expired.delete(request)
    const activity = this.#activityOf(pending.address)
    activity.responseTime.measure(pending.sentAtMs, this.clock.now())
    activity.answeredSentAtMs = Math.max(activity.answeredSentAtMs, pending.sentAtMs)
  }

  #message(address: string, type: number, body: Uint8Array): void {
    this.#heard(address)
    switch (type) {
      case MessageType.ACK: {
        const ack = tryDecode(decodeAck, body)
        if (ack === undefined) return
        for (const listener of this.#listeners.get(ack.volume) ?? []) listener.handleAck(address, ack)
        return
      }
      case MessageType.PAGE:
        this.#page(body)
        return
      case MessageType.PAGES: {
        const pages = tryDecode(decodePages, body)
        if (pages !== undefined) this.#endRead(pages.request, () => pages)
        return
      }
      case MessageType.RESULT:
        this.#result(body)
        return
      default:
      // A newer node may send other messages.
    }
  }

  #page(body: Uint8Array): void {
    const page = tryDecode(decodePage, body)
    if (page === undefined) return
    const { request, status } = page
    this.#endRead(request, (address) =>
      status === 'Ok' ? runOfPage(page) : new VolumeError(status, `${address} refused a read`),
    )
  }

  #endRead(request: number, answerOf: (address: string) => BlockRun | VolumeError): void {
    const pending = this.#reads.get(request)
    this.#measure(request, pending)
    if (pending === undefined) return
    this.#reads.delete(request)
    pending.done(answerOf(pending.address))
  }

  #result(body: Uint8Array): void {
    const result = tryDecode(decodeResult, body)
    if (result === undefined) return
    const pending = this.#calls.get(result.request)
    this.#measure(result.request, pending)
    if (pending === undefined) return
    this.#calls.delete(result.request)
    const { outcome, attachment } = result
    if ('error' in outcome) pending.reject(outcome.error)
    else pending.resolve({ value: outcome.value as Calls[Method]['value'], attachment: attachment.slice() })
  }

  #down(address: string): void {
    for (const listeners of this.#listeners.values())
      for (const listener of listeners) listener.handleDisconnect(address)
    const error = new VolumeError('Unreachable', `the connection to ${address} was lost`)
    for (const [request, pending] of this.#reads) {
      if (pending.address !== address) continue
      this.#reads.delete(request)
      pending.done(error)
    }
    for (const [request, pending] of this.#calls) {
      if (pending.address !== address) continue
      this.#calls.delete(request)
      pending.reject(error)
    }
  }

  #isExpired({ address, sentAtMs, timeoutMs }: PendingRequest, now: number): boolean {
    const waitedMs = now - sentAtMs
    if (waitedMs < (timeoutMs ?? SILENT_MS_MAX)) return false
    const { responseTime, heardAtMs, answeredSentAtMs } = this.#activityOf(address)
    // A node answers in order, apart from reads that wait for its disk for a shorter time. So a request that a later one
    // has overtaken is lost.
    if (timeoutMs !== undefined || answeredSentAtMs > sentAtMs || waitedMs >= REQUEST_MS_MAX) return true
    return now - Math.max(sentAtMs, heardAtMs) >= responseTime.timeoutMs(SILENT_MS_MAX, now)
  }

  tick(): void {
    const now = this.clock.now()
    for (const activity of this.#activity.values()) {
      if (activity.isHeard) activity.heardAtMs = now
      activity.isHeard = false
    }
    if (!this.#stalls.skipsTick(now)) this.#expire(now)
  }

  #expire(now: number): void {
    for (const [request, { sentAtMs }] of this.#expired) {
      if (now - sentAtMs < REQUEST_MS_MAX) break
      this.#expired.delete(request)
    }
    for (const [request, pending] of this.#reads) {
      if (!this.#isExpired(pending, now)) continue
      this.#reads.delete(request)
      this.#expired.set(request, pending)
      pending.done(new VolumeError('TimedOut', `${pending.address} did not respond to a read`))
    }
    for (const [request, pending] of this.#calls) {
      if (!this.#isExpired(pending, now)) continue
      this.#calls.delete(request)
      this.#expired.set(request, pending)
      if (this.isAway(pending.address)) this.#unanswered.add(pending.address)
      pending.reject(new VolumeError('TimedOut', `${pending.address} did not respond in time`))
    }
  }
}
