/**
 * The session of one client. It borrows a server connection for a batch, and returns it when the transaction has ended and has
 * left no state that cannot be replayed.
 *
 * Hot path of `npm run bench -- pool`: a batch on an idle connection needs no promise.
 */
import type { Socket } from 'node:net'
import { Channel } from '../../../ipc/channel.ts'
import { type PoolClient, PoolError, type PooledSession, type ServerLogin } from '../../interface/pool-protocol.ts'
import { BackendError, protocolViolation } from '../wire/errors.ts'
import { HEADER_BYTES, sizeAt, typeAt } from '../wire/fields.ts'
import { readyForQuery, SYNC, type TransactionStatus } from '../wire/messages.ts'
import { Batch, type BatchContext, type Verdict } from './batch.ts'
import { PREVIEW_BYTES_MAX, previewBatch } from './batch-preview.ts'
import { encodeError, loginExpired, unverifiedRead } from './client-errors.ts'
import { Forwarding, forgetDefinitions } from './forwarding.ts'
import { IndirectEffects } from './indirect-effects.ts'
import { Lease, type Tenant } from './lease.ts'
import { TokensNotAccepted } from './login/refusals.ts'
import { Outbox } from './outbox.ts'
import { HandoverFailed, type PooledServer } from './pooled-server.ts'
import { PreparedStatements } from './prepared-statements.ts'
import { verify } from './routed-reads.ts'
import { INVALID_PREPARE, type InitialState, SessionState } from './session-state.ts'
import { ANY_STATE, type Effects } from './statement-effects.ts'

/**
 * - `preparing`: a batch waits for its server.
 * - `skipping`: the rest of a refused batch is dropped.
 * - `checking`: the client has its response, and the session keeps the connection while the catalog is checked.
 * - `refreshing`: the server is asked for the session's state.
 */
type Phase = 'idle' | 'preparing' | 'running' | 'skipping' | 'checking' | 'refreshing' | 'closed'

const MIB = 1 << 20
/** The limit for SQL, which is read as a whole. */
const TEXT_BYTES_MAX = 64 * MIB
/** The server's limits: `PQ_LARGE_MESSAGE_LIMIT` for values and COPY data, which are streamed, and `PQ_SMALL_MESSAGE_LIMIT`. */
const STREAMED_BYTES_MAX = 1024 * MIB
const SMALL_BYTES_MAX = 10_000
/** A client is not read while more bytes than this wait for earlier requests. */
const WAITING_BYTES_MAX = 1 << 16
/** The time for the remaining requests of a client that has closed. */
const DRAIN_MS_MAX = 10_000
/** A client whose messages take longer lets the others have a turn. A short read has too few messages to be worth timing. */
const TURN_MS_MAX = 10
const SHORT_READ_BYTES = 512
/** A result up to this size waits for its verification, so that the writer can still replace it. */
const HELD_BYTES_MAX = 1 << 16
const RETRIES_MAX = 3
/** The errors of a reader that the writer would not give: read-only, not supported or not possible in recovery, and conflicts. */
const READER_ERRORS = new Set(['25006', '0A000', '55000', '40001'])
/** The errors of a reader that may lack another session's DDL: unknown objects and roles, and missing privileges. */
const LAG_ERRORS = new Set(['42P01', '42703', '42704', '42883', '3F000', '22023', '42501'])
const READY = { I: readyForQuery('I'), T: readyForQuery('T'), E: readyForQuery('E') }

const cancelled = (): PoolError => new PoolError('Cancelled', 'canceling statement due to user request')

/** Returns how much of a message must have arrived before it is handled. @throws Error if it is invalid or too long */
function neededBytes(type: string, size: number): number {
  const isText = type === 'Q' || type === 'P'
  const isStreamed = type === 'B' || type === 'd' || type === 'F'
  if (!isText && !isStreamed && !'ESDCHXcf'.includes(type))
    throw protocolViolation(`invalid frontend message type ${type.charCodeAt(0)}`)
  const bytesMax = isText ? TEXT_BYTES_MAX : isStreamed ? STREAMED_BYTES_MAX : SMALL_BYTES_MAX
  if (size > bytesMax)
    throw new BackendError({
      C: '54000',
      M: `a message of ${size} bytes exceeds the proxy's limit of ${bytesMax} bytes`,
    })
  return isStreamed ? Math.min(size, SMALL_BYTES_MAX) : size
}

export class ClientSession implements PooledSession, Tenant, BatchContext {
  readonly responses = new Outbox()
  readonly state: SessionState
  readonly statements: PreparedStatements
  readonly portals = new Map<string, Effects>()
  readonly #client: PoolClient
  readonly #channel: Channel
  readonly #lease: Lease
  readonly #forwarding: Forwarding | undefined
  readonly indirect = new IndirectEffects((effects) => {
    this.state.note(effects)
    this.#forwarding?.noteStatement(effects)
  }, forgetDefinitions)
  #phase: Phase = 'idle'
  /** Set in the phase `running`. */
  #batch: Batch | undefined
  /** The status that the client was last told. */
  #status: TransactionStatus = 'I'
  #retries = 0
  #isCancelled = false
  /** The rest of the client's current message, and where it goes. */
  #streamBytes = 0
  #stream: Outbox | undefined
  /** The memory that is reserved for a message that has not arrived completely, or waits. */
  #awaitedBytes = 0
  #hasAdvanced = false
  #isYielding = false
  #drainTimer: NodeJS.Timeout | undefined

  constructor(socket: Socket, client: PoolClient, login: ServerLogin<PooledServer>, initial: InitialState) {
    this.#client = client
    this.state = new SessionState(initial)
    this.statements = new PreparedStatements((bytes) => client.reserve(bytes))
    this.#lease = new Lease(client, login, this)
    const forwards = client.mode === 'split' || client.mode === 'forward'
    this.#forwarding = forwards ? new Forwarding(client, this.#lease, this.state) : undefined
    this.#channel = new Channel(socket, {
      consume: this.#consume.bind(this),
      onChange: () => this.advance(),
      onEnd: () => this.#drain(),
      onClose: () => this.#close(),
    })
  }

  get isStalled(): boolean {
    const hasAdvanced = this.#hasAdvanced
    this.#hasAdvanced = false
    const server = this.#lease.server
    if (hasAdvanced || server === undefined) return false
    if (this.#channel.isCongested) return true
    if (this.#batch === undefined || server.channel.isCongested) return false
    return this.#streamBytes > 0 || server.isCopyingIn || !this.#batch.awaitsServer
  }

  onStatement(sql: string, effects: Effects): void {
    this.state.noteSequences(sql)
    this.#forwarding?.noteStatement(effects)
    if (this.#batch !== undefined) this.indirect.note(this.#batch.server.catalog, sql, effects, this.#batch.onlyReads)
    if (effects.traits.has('exclusive')) this.#client.closeIdleConnections(this.#lease.login.key)
  }

  onDiscardAll(): void {
    this.state.onDiscardAll()
    this.#lease.resetOtherServer()
  }

  /** Continues after any event, and applies back pressure. */
  advance(): void {
    if (this.#phase === 'closed') return
    this.#hasAdvanced = true
    const channel = this.#channel
    try {
      do {
        this.#followServer()
        this.#flushResponses()
        channel.retry()
      } while (this.#isBatchComplete)
    } catch (error) {
      return void this.end(error)
    }
    const server = this.#lease.server
    server?.flush()
    this.#batch?.keepMessages()
    this.#flushResponses()
    const waitingBytesMax = Math.max(WAITING_BYTES_MAX, this.#awaitedBytes)
    channel.setPaused(server?.channel.isCongested === true || channel.backlogBytes > waitingBytesMax)
    // Other sessions may wait for the pool's own queries.
    const isQuerying = this.#phase === 'checking' || this.#phase === 'refreshing'
    server?.channel.setPaused(channel.isCongested && !isQuerying)
    if (this.#drainTimer === undefined || this.#isYielding || isQuerying) return
    if (channel.backlogBytes === 0 || this.#phase === 'idle') this.#close()
  }

  #flushResponses(): void {
    if (this.responses.isEmpty) return
    const batch = this.#batch
    if (batch?.verification !== undefined && batch.copies !== undefined && this.responses.keep(HELD_BYTES_MAX)) return
    batch?.giveUpRetry()
    this.responses.flush(this.#channel)
  }

  get #isBatchComplete(): boolean {
    const batch = this.#batch
    return (
      batch?.isComplete === true &&
      !batch.server.isCancelling &&
      (this.#streamBytes === 0 || this.#stream === undefined)
    )
  }

  #become(phase: Phase, batch?: Batch): void {
    if (this.#phase === 'closed') return
    this.#phase = phase
    this.#batch = batch
  }

  #followServer(): void {
    const batch = this.#batch
    if (batch?.verification === 'due' && this.#isBatchComplete && batch.server.errorCode === undefined)
      void this.#verify(batch)
    if (batch !== undefined && this.#canRetry(batch)) this.#retry(batch)
    else if (batch !== undefined && this.#isBatchComplete) this.#complete(batch)
    const error = this.#lease.server?.endedBy
    if (error === undefined) return
    const isUnused = this.#phase === 'preparing' || this.#phase === 'checking'
    if (!isUnused || this.#status !== 'I' || this.state.pin !== undefined) throw error
    this.#lease.release()
  }

  async #verify(batch: Batch): Promise<void> {
    batch.verification = 'running'
    const isCurrent = await verify(batch.server, this.#forwarding!.routed!.basis!).catch(() => undefined)
    if (isCurrent === false) forgetDefinitions()
    batch.verification = isCurrent ? 'passed' : 'failed'
    this.advance()
  }

  /** A batch is sent again only if the server has skipped it, or if it changes nothing. */
  #canRetry({ server, copies, isHarmless, onlyReads, verification }: Batch): boolean {
    const { endedBy, errorCode } = server
    if (copies === undefined || this.#retries === RETRIES_MAX) return false
    if (endedBy instanceof HandoverFailed) return this.state.pin === undefined
    // An administrator may have terminated the backend because of this very query.
    if (endedBy !== undefined) return isHarmless && !(onlyReads && endedBy instanceof BackendError)
    if (verification === 'failed') return isHarmless
    if (!isHarmless || !onlyReads || errorCode === undefined) return false
    return READER_ERRORS.has(errorCode) || (this.#client.mode === 'split' && LAG_ERRORS.has(errorCode))
  }

  #retry({ copies = [] }: Batch): void {
    this.#retries++
    this.responses.clear()
    this.statements.settle(true)
    this.#lease.release(false)
    this.#lease.isCautious = true
    this.#channel.unshift(Buffer.concat(copies))
    this.#become('idle')
  }

  #complete({ server, completed, verification }: Batch): void {
    const { status } = server.exchange
    const { state } = this
    this.statements.settle(false)
    this.#forwarding?.afterBatch(status, completed)
    if (verification === 'failed') this.responses.add(encodeError('ERROR', unverifiedRead()))
    const routed = this.#forwarding?.routed
    if (routed !== undefined) this.indirect.noteReads(routed, verification === 'passed')
    this.indirect.endBatch(server.errorCode)
    const check = status === 'I' ? this.indirect.endTransaction(server, state.mayHaveChangedDefinitions) : undefined
    if (status !== 'I' || server.errorCode !== undefined) state.doubtSettings()
    if (status === 'I' && this.portals.size > 0) this.portals.clear()
    if (status === 'I' && (state.isSuspect || this.statements.hasUndescribed))
      void this.#refreshAndRespond(server, check)
    else if (check !== undefined) void this.#respondAndCheck(server, check)
    else this.#ready()
  }

  /** @returns as `SessionState.refresh` */
  async refresh(server: PooledServer): Promise<BackendError | undefined> {
    const { state } = this
    const refusal = await state.refresh(server)
    server.addSettings(state.settings)
    await server.completeHandover()
    this.#client.setPin(state.pin)
    return refusal
  }

  async #refreshAndRespond(server: PooledServer, check?: () => Promise<void>): Promise<void> {
    this.#become('refreshing')
    try {
      if (check !== undefined) await check()
      const { state, statements } = this
      const describes = statements.hasUndescribed || state.pin?.includes(INVALID_PREPARE)
      if (describes && !(await statements.describe(server))) state.note(ANY_STATE)
      const refusal = state.isSuspect ? await this.refresh(server) : undefined
      if (refusal !== undefined) this.responses.add(encodeError('ERROR', refusal))
      this.#ready()
      this.advance()
    } catch (error) {
      this.end(error)
    }
  }

  /** The check rarely finds anything, so the response does not wait for it. */
  async #respondAndCheck(server: PooledServer, check: () => Promise<void>): Promise<void> {
    this.#respond()
    this.#become('checking')
    try {
      // An idle session survives a failover.
      await check().catch((error) => server.isClosed || Promise.reject(error))
      if (this.state.isSuspect) {
        this.#become('refreshing')
        await this.refresh(server)
      }
      this.#rest()
      this.advance()
    } catch (error) {
      this.end(error)
    }
  }

  #ready(): void {
    this.#respond()
    this.#rest()
  }

  /** Ends a batch for the client. */
  #respond(): void {
    const { server } = this.#lease
    this.#status = server?.exchange.status ?? 'I'
    if (server !== undefined && !server.isHandingOver) this.state.report(server, this.responses)
    this.responses.addExpected(READY[this.#status])
    this.#retries = 0
    this.#isCancelled = false
    this.#lease.isCautious = false
    this.#client.requestEnded(this.#status !== 'I')
  }

  #rest(): void {
    if (this.#status === 'I' && this.state.pin === undefined) this.#lease.release()
    this.#become('idle')
  }

  #consume(bytes: Buffer, start: number, end: number): number {
    const isTimed = end - start > SHORT_READ_BYTES
    const startMs = isTimed ? performance.now() : 0
    let at = start
    try {
      while (at < end && !this.#isYielding && (this.#streamBytes > 0 || this.#beginMessage(bytes, at, end))) {
        const next = Math.min(end, at + this.#streamBytes)
        this.#stream?.add(bytes, at, next)
        this.#streamBytes -= next - at
        at = next
        if (isTimed && performance.now() - startMs > TURN_MS_MAX) this.#yield()
      }
    } catch (error) {
      this.end(error)
    }
    return this.#phase === 'closed' ? end : at
  }

  #yield(): void {
    this.#isYielding = true
    setImmediate(() => {
      this.#isYielding = false
      this.advance()
    })
  }

  #await(bytes: number): void {
    const awaited = bytes > WAITING_BYTES_MAX ? bytes : 0
    if (awaited !== this.#awaitedBytes) this.#client.reserve(awaited - this.#awaitedBytes)
    this.#awaitedBytes = awaited
  }

  /** Decides where the message at `at` goes. @returns false if it has to wait */
  #beginMessage(bytes: Buffer, at: number, end: number): boolean {
    const phase = this.#phase
    const isReady =
      this.#batch?.acceptsMessage ?? (phase === 'skipping' || (phase === 'idle' && !this.#channel.isCongested))
    if (!isReady || end - at < HEADER_BYTES) return false
    const type = typeAt(bytes, at)
    const size = sizeAt(bytes, at)
    const needed = neededBytes(type, size)
    this.#await(needed)
    if (at + needed > end) return false
    let verdict: Verdict = 'wait'
    if (type === 'X') this.#close()
    else if (phase === 'skipping' || (phase === 'idle' && 'SHdcf'.includes(type))) {
      if ('SQF'.includes(type)) this.#ready()
      verdict = 'done'
    } else if (phase === 'idle') this.#startBatch(bytes, at, end)
    verdict =
      this.#batch?.take(type === 'S' && size === SYNC.length ? SYNC : bytes.subarray(at, at + needed), size) ?? verdict
    if (verdict === 'wait') return false
    this.#await(0)
    this.#streamBytes = size
    this.#stream = verdict === 'pass' ? this.#lease.server?.requests : undefined
    return true
  }

  #startBatch(bytes: Buffer, at: number, end: number): void {
    const forwarding = this.#forwarding
    const role = forwarding ? forwarding.fixedRole() : this.#client.mode === 'read-only' ? 'reader' : 'writer'
    if (this.#lease.isDetaching) {
      this.#client.requestStarted()
      return void this.#prepare(() => this.#lease.detach())
    }
    if (role !== undefined) {
      this.#client.requestStarted()
      if (!this.#isCancelled && this.#lease.tryAcquire(role)) this.#run()
      else void this.#prepare(() => this.#lease.acquire(role))
      return
    }
    const steps =
      this.#retries > 0
        ? 'unknown'
        : previewBatch(bytes, at, end, this.state.quoting, (name) => this.statements.get(name))
    if (steps === 'incomplete') return void this.#await(PREVIEW_BYTES_MAX + HEADER_BYTES)
    this.#client.requestStarted()
    void this.#prepare(() => forwarding!.prepare(steps, this.#status))
  }

  #run(): void {
    const { server } = this.#lease
    // Without a server, such as after its loss, the batch starts again.
    if (server === undefined) return void this.#become('idle')
    const guard = this.#forwarding?.guardFor(server, this.statements)
    const batch = new Batch(server, this, this.#forwarding?.reads !== undefined, guard)
    if (this.#forwarding?.routed?.basis !== undefined) batch.verification = 'due'
    this.#become('running', batch)
  }

  async #prepare(findServer: () => Promise<unknown>): Promise<void> {
    this.#become('preparing')
    try {
      await findServer()
      if (this.#isCancelled && this.#status === 'I') throw cancelled()
      this.#run()
    } catch (error) {
      if (error instanceof PoolError && error.code === 'LoginRefused') {
        // An IAM user of a secondary cluster can still read there.
        const keepsReader = this.#client.mode === 'forward' && error.cause instanceof TokensNotAccepted
        if (!keepsReader) return this.end(loginExpired(error))
      }
      // A transaction that has not failed on a server cannot fail for the client alone.
      if (this.#status !== 'I' && this.#lease.server?.exchange.status !== 'E') return this.end(error)
      this.responses.add(encodeError('ERROR', this.#isCancelled ? cancelled() : error))
      this.#become('skipping')
    }
    this.advance()
  }

  /** Cancels the running request. Resolves when the server has the cancel request. */
  async cancel(): Promise<void> {
    const isQueued = this.#phase === 'checking' && this.#channel.backlogBytes > 0
    if (this.#phase !== 'preparing' && this.#phase !== 'running' && !isQueued) return
    this.#isCancelled = true
    this.#client.cancelBorrow()
    await this.#batch?.server.cancel()
  }

  /** Runs the requests that wait when the client closes, as a server would. */
  #drain(): void {
    if (this.#phase === 'closed' || this.#drainTimer !== undefined) return
    this.#drainTimer = setTimeout(() => this.#close(), DRAIN_MS_MAX)
    this.advance()
  }

  end(error: unknown): void {
    if (this.#lease.server?.isStreaming !== true) this.responses.add(encodeError('FATAL', error))
    this.#close()
  }

  #close(): void {
    if (this.#phase === 'closed') return
    this.#become('closed')
    clearTimeout(this.#drainTimer)
    this.#flushResponses()
    this.#channel.close()
    this.#lease.server?.flush()
    this.#lease.close()
    this.#client.close()
  }
}
