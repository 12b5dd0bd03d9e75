/**
 * Passes a client's messages to a server, up to the one that ReadyForQuery answers: Sync, Query or FunctionCall. The next batch
 * waits for that response, so it can use another connection.
 *
 * Hot path of `npm run bench -- pool`.
 */
import { type BackendError, protocolViolation } from '../wire/errors.ts'
import { FieldReader, typeOf } from '../wire/fields.ts'
import { encodeErrorResponse, FLUSH, message, SYNC } from '../wire/messages.ts'
import { encodeError } from './client-errors.ts'
import type { PooledServer, RequestHandlers } from './pooled-server.ts'
import type { PreparedStatements } from './prepared-statements.ts'
import type { SessionState } from './session-state.ts'
import { type Effects, effectsOf, NO_EFFECTS } from './statement-effects.ts'

/** `pass`: the caller streams the message to the server. `wait`: it presents the message again after the next response. */
export type Verdict = 'pass' | 'done' | 'wait'

export interface BatchContext {
  readonly state: SessionState
  readonly statements: PreparedStatements
  /** The portals of the transaction whose execution the pool has to follow. */
  readonly portals: Map<string, Effects>
  /** Called for each text that is about to run. */
  onStatement(sql: string, effects: Effects): void
  onDiscardAll(): void
  /** Presents the message that waits again. */
  advance(): void
}

/** Decides whether a text may run. */
export interface StatementGuard {
  /** @param text undefined for a fast-path function call @returns `unknown` until `lookUp` has ended */
  judge(text: string | undefined): BackendError | 'allowed' | 'unknown'
  /** Queries the server, which has no pending requests. It never rejects. */
  lookUp(text: string): Promise<void>
  onRun(text: string): void
}

/** The server sends its responses at the latest when they fill 8 KiB, so waiting at this limit needs no Flush. */
const PENDING_REQUESTS_MAX = 4096
/** A longer batch is not kept for a retry. */
const RETRY_BYTES_MAX = 1 << 16
const PORTALS_MAX = 1000
const ONLY_BEGIN = /^(?:begin|start transaction)\b[\w ,]{0,100};?$/i
const SHOWN: RequestHandlers = { shows: 'all' }
/** Fails on any server, which aborts the transaction. */
const FAILING_REQUEST = message('D', 'Prdsproxy: refused statement')
/** The server's own error. Drivers recognise it by its routine, and prepare the statement again. */
const CHANGED_RESULT = encodeErrorResponse({
  S: 'ERROR',
  V: 'ERROR',
  C: '0A000',
  M: 'cached plan must not change result type',
  R: 'RevalidateCachedQuery',
})

/** The OIDs of the large object functions, which drivers call with FunctionCall. They are equal in all versions. */
const LARGE_OBJECT_FUNCTIONS = new Set([715, 952, 953, 954, 955, 956, 957, 958, 964, 1004, 3170, 3171, 3172])
const UNKNOWN_CALL: Effects = { ...NO_EFFECTS, unseenState: 'a fast-path function call' }

/** Reads `$n` of a Bind message, of which only the beginning may be there. */
function parameterOf(bind: Buffer, n: number): string | undefined {
  try {
    const fields = new FieldReader(bind)
    fields.name()
    fields.name()
    if (!(n <= fields.skip(2 * fields.uint16()).uint16())) return undefined
    return Array.from({ length: n }, () => fields.value()).at(-1) ?? undefined
  } catch {
    return undefined
  }
}

export class Batch {
  readonly server: PooledServer
  /** The number of statements that have completed; only counted if `onlyReads`. */
  completed = 0
  readonly onlyReads: boolean
  /** Whether running it twice does no harm. */
  isHarmless: boolean
  /** The progress of `verify` in `routed-reads.ts`; undefined: it needs none. */
  verification: 'due' | 'running' | 'passed' | 'failed' | undefined
  /** Copies of its messages, for as long as it may have to be retried. */
  #copies: Buffer[] | undefined = []
  #keptCopies = 0
  #copiedBytes = 0
  readonly #context: BatchContext
  /** `aligning`: a Query waits for the pool's own requests, and ends with their error. `ended`: its last message is sent. */
  #stage: 'new' | 'aligning' | 'open' | 'ended' = 'new'
  /** Whether further messages wait for the responses to all earlier ones. */
  #isWaiting = false
  #isFlushed = false
  #hasEffects = false
  readonly #guard: StatementGuard | undefined
  #isLookingUp = false

  /** @param onlyReads whether all of its statements are known to read */
  constructor(server: PooledServer, context: BatchContext, onlyReads: boolean, guard?: StatementGuard) {
    this.#guard = guard
    this.server = server
    this.#context = context
    this.onlyReads = onlyReads
    this.isHarmless = server.exchange.status === 'I' && context.state.pin === undefined
    server.errorCode = undefined
  }

  get isComplete(): boolean {
    return this.#stage === 'ended' && this.server.isReady && this.verification !== 'running'
  }

  /** Whether it has asked for responses that have not arrived. Otherwise it waits for its client. */
  get awaitsServer(): boolean {
    const { pendingRequests } = this.server.exchange
    return pendingRequests >= (this.#isWaiting || this.#isFlushed ? 1 : PENDING_REQUESTS_MAX)
  }

  get acceptsMessage(): boolean {
    const { exchange, isCopyingIn, isHandingOver } = this.server
    if (isCopyingIn) return true
    if (this.#isLookingUp) return false
    if (!this.#isWaiting) return exchange.pendingRequests < PENDING_REQUESTS_MAX
    return exchange.pendingRequests === 0 && !isHandingOver && !(this.#stage === 'ended' && exchange.isIdle)
  }

  /** The messages that it has taken; undefined if they cannot be sent again. */
  get copies(): readonly Buffer[] | undefined {
    return this.#copies
  }

  /** Copies the messages before the buffer that they are in is reused. Most batches cannot be retried by then. */
  keepMessages(): void {
    const copies = this.#copies
    if (copies === undefined || copies.length === this.#keptCopies) return
    this.#keptCopies = copies.push(Buffer.concat(copies.splice(this.#keptCopies)))
  }

  /** Called when the client gets a response. */
  giveUpRetry(): void {
    this.#copies = undefined
  }

  get #parserContext(): string | undefined {
    return this.#hasEffects ? undefined : this.#context.state.parserContext
  }

  #waitForResponses(request = FLUSH): 'wait' {
    this.server.send(request, { shows: 'errors' })
    this.#isWaiting = true
    return 'wait'
  }

  /** Fails the current request, and the transaction with it. */
  #fail(error: Buffer): 'wait' {
    this.server.send(FAILING_REQUEST, { shows: 'errors', onError: () => error })
    return this.#waitForResponses(this.#stage === 'aligning' ? SYNC : FLUSH)
  }

  /** @param request a Query, Bind or FunctionCall @returns undefined if it may run */
  #consult(guard: StatementGuard, request: Buffer): 'wait' | undefined {
    const type = typeOf(request)
    const fields = new FieldReader(request)
    let text: string | undefined
    if (type === 'Q') text = fields.rawText()
    else if (type === 'B') text = this.#context.statements.get([fields.name(), fields.name()][1]!)?.sql ?? ''
    else if (LARGE_OBJECT_FUNCTIONS.has(fields.oid())) text = ''
    const verdict = guard.judge(text)
    if (verdict === 'allowed') return undefined
    if (this.server.exchange.pendingRequests > 0) return this.#waitForResponses()
    if (verdict !== 'unknown') {
      if (type !== 'B') this.#stage = 'aligning'
      return this.#fail(encodeError('ERROR', verdict))
    }
    this.#isWaiting = true
    this.#isLookingUp = true
    void guard.lookUp(text!).then(() => {
      this.#isLookingUp = false
      this.#context.advance()
    })
    return 'wait'
  }

  /** @param request the message; only the beginning of a long Bind, CopyData or FunctionCall @throws ProtocolError */
  take(request: Buffer, size: number): Verdict {
    const { server } = this
    const fits = request.length === size && this.#copiedBytes + size <= RETRY_BYTES_MAX
    if (!fits && server.isHandingOver) return this.#waitForResponses()
    const verdict = server.isCopyingIn ? this.#takeCopyMessage(request) : this.#takeRequest(request)
    if (verdict === 'wait') return verdict
    if (this.#stage !== 'ended') this.#stage = 'open'
    if (fits && this.#copies !== undefined && (this.isHarmless || server.isHandingOver)) {
      this.#copies.push(request)
      this.#copiedBytes += size
    } else {
      this.#copies = undefined
      this.#context.statements.forgetConfirmed()
    }
    return verdict
  }

  #takeCopyMessage(request: Buffer): Verdict {
    const type = typeOf(request)
    if (type === 'd') return 'pass'
    // The server ignores these too, unless the COPY has just failed. Its responses would not tell which has happened.
    if (type === 'S' || type === 'H') return 'done'
    if (type !== 'c' && type !== 'f')
      throw protocolViolation(`unexpected message type ${request[0]} during COPY from stdin`)
    this.server.isCopyingIn = false
    this.server.send(request)
    this.#waitForResponses()
    return 'done'
  }

  #takeRequest(request: Buffer): Verdict {
    const { server } = this
    const { statements, state } = this.#context
    const type = typeOf(request)
    this.#isWaiting = false
    this.#isFlushed = type === 'H'
    if (type === 'S') return this.#end(type)
    if (statements.hasChangedResult) {
      statements.hasChangedResult = false
      return this.#fail(CHANGED_RESULT)
    }
    if (server.exchange.failure !== undefined) return 'done'
    if (this.#stage === 'aligning' && server.errorCode !== undefined) {
      statements.dropUnnamed(server)
      this.#stage = 'ended'
      this.#isWaiting = true
      return 'done'
    }
    if (this.#guard !== undefined && 'QBF'.includes(type) && this.#consult(this.#guard, request)) return 'wait'
    const fields = new FieldReader(request)
    switch (type) {
      case 'Q':
        return this.#query(fields.rawText())
      case 'P': {
        const [name, sql, types] = [fields.name(), fields.rawText(), fields.rawRest()]
        const effects = effectsOf(sql, state.quoting)
        statements.parse(
          server,
          request,
          name,
          { source: 'protocol', sql, effects, types, columns: undefined, parsedWith: state.parserSettings },
          this.#parserContext,
        )
        return 'done'
      }
      case 'B':
        return this.#bind(request, fields.name(), fields.name())
      case 'E':
        return this.#execute(request, fields)
      case 'D': {
        if (fields.letter() !== 'S') return this.#pass(type)
        const name = fields.name()
        return this.#alignStatement(name)
          ? this.#pass(type, statements.describing(name, 'all'))
          : this.#waitForResponses()
      }
      case 'C':
        if (fields.letter() !== 'S') return this.#pass(type)
        statements.close(server, request, fields.name())
        return 'done'
      case 'F':
        this.isHarmless = false
        if (!LARGE_OBJECT_FUNCTIONS.has(fields.oid())) state.note(UNKNOWN_CALL)
        return this.#end(type)
      default:
        // COPY data that follows an error is ignored.
        return type === 'H' ? 'pass' : 'done'
    }
  }

  #pass(type: string, handlers = SHOWN): 'pass' {
    this.server.exchange.fromClient(type, handlers)
    return 'pass'
  }

  #end(type: string, handlers = SHOWN): 'pass' {
    this.#stage = 'ended'
    this.#isWaiting = true
    return this.#pass(type, handlers)
  }

  /** Aligns the prepared statements that a text names. @returns as `PreparedStatements.align` */
  #alignNames({ executes, changes, traits, unseenState }: Effects): boolean {
    const { statements } = this.#context
    if (unseenState !== undefined) statements.closeForeign(this.server)
    for (const change of changes) if ('name' in change) statements.alignName(this.server, change.name)
    const names = traits.has('lists-prepared') ? statements.allNames(this.server) : executes
    return names
      .map((name) => statements.align(this.server, name, this.#context.state, this.#parserContext))
      .every(Boolean)
  }

  /** Also aligns the statements that the functions of a text execute. */
  #alignText(sql: string, effects: Effects): boolean {
    const { names } = this.server.catalog
    const isAligned = effects === NO_EFFECTS || this.#alignNames(effects)
    return (!names.executesPrepared || this.#alignNames(names.effectsOf(sql))) && isAligned
  }

  #alignStatement(name: string): boolean {
    const { statements } = this.#context
    const { sql = '', effects = NO_EFFECTS } = statements.get(name) ?? {}
    return (
      this.#alignText(sql, effects) && statements.align(this.server, name, this.#context.state, this.#parserContext)
    )
  }

  #note(sql: string, effects: Effects, bind?: Buffer): void {
    const { state, statements } = this.#context
    this.isHarmless &&= this.onlyReads || ONLY_BEGIN.test(sql)
    this.#guard?.onRun(sql)
    this.#context.onStatement(sql, effects)
    if (effects === NO_EFFECTS) return
    this.#hasEffects = true
    state.note(effects, bind && ((n) => parameterOf(bind, n)))
    for (const name of effects.executes) {
      const executed = statements.get(name)
      if (executed === undefined) continue
      this.#context.onStatement(executed.sql, executed.effects)
      state.note(executed.effects)
    }
  }

  /** Returns handlers that follow a text's statements as they complete. */
  #following({ changes }: Effects): RequestHandlers {
    if (changes.length === 0 && !this.onlyReads) return SHOWN
    let next = 0
    const onResponse = (response: Buffer): void => {
      if (typeOf(response) === 'C' || typeOf(response) === 's') this.completed++
      const change = changes[next]
      if (change === undefined || typeOf(response) !== 'C' || new FieldReader(response).rawText() !== change.tag) return
      next++
      this.giveUpRetry()
      this.#context.statements.apply(this.server, change, this.#context.state.parserSettings)
      if (change.tag === 'DISCARD ALL') this.#context.onDiscardAll()
    }
    return { shows: 'all', onResponse }
  }

  #query(sql: string): Verdict {
    const { server } = this
    const effects = effectsOf(sql, this.#context.state.quoting)
    this.#alignText(sql, effects)
    if (server.exchange.pendingRequests > 0) {
      // After an error, the server would skip the Query. If the error is not the client's own, that sends no Sync.
      if (this.#stage === 'new') this.#stage = 'aligning'
      return this.#waitForResponses(this.#stage === 'aligning' ? SYNC : FLUSH)
    }
    this.#note(sql, effects)
    this.#context.statements.dropUnnamed(server)
    return this.#end('Q', this.#following(effects))
  }

  #bind(request: Buffer, portal: string, name: string): Verdict {
    if (!this.#alignStatement(name)) return this.#waitForResponses()
    const { statements, portals } = this.#context
    const { sql = '', effects = NO_EFFECTS } = statements.get(name) ?? {}
    this.#note(sql, effects, request)
    if (effects.changes.length > 0 || effects.traits.has('copies-in')) portals.set(portal, effects)
    else if (portals.size > 0) portals.delete(portal)
    if (portals.size > PORTALS_MAX)
      throw protocolViolation(`more than ${PORTALS_MAX} utility statements are bound and not executed`)
    return this.#pass('B')
  }

  #execute(request: Buffer, fields: FieldReader): Verdict {
    const { portals } = this.#context
    const portal = portals.size > 0 ? fields.name() : ''
    const effects = portals.get(portal)
    if (effects === undefined) return this.#pass('E', this.#following(NO_EFFECTS))
    portals.delete(portal)
    // The meaning of the next messages depends on the result.
    this.server.send(request, this.#following(effects))
    this.#waitForResponses()
    return 'done'
  }
}
