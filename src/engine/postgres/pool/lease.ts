/**
 * The server connection that a session holds at the moment. A connection on which it has unchecked transactions
 * (`indirect-effects.ts`) returns to the pool, but stays *attached* to it. Until the session has detached, no other session uses
 * that connection, and it uses no other.
 */
import type { PoolClient, ServerLogin, ServerRole } from '../../interface/pool-protocol.ts'
import { stateLost } from './client-errors.ts'
import type { IndirectEffects } from './indirect-effects.ts'
import type { Outbox } from './outbox.ts'
import type { PooledServer, ServerBorrower } from './pooled-server.ts'
import type { SessionState } from './session-state.ts'
import { NO_VARIABLES, type Variables } from './state-queries.ts'

/** An idle session detaches after one or two such periods, before the pool closes its connection for being idle. */
const ATTACHED_MS = 500

const variantOf = (variables: Variables): string => [...variables].sort().join()

export interface Tenant {
  readonly state: SessionState
  readonly indirect: IndirectEffects
  readonly responses: Outbox
  advance(): void
  /** Reads the session's state from a server. */
  refresh(server: PooledServer): Promise<unknown>
  end(error: unknown): void
}

export class Lease implements ServerBorrower {
  server: PooledServer | undefined
  /** The role for which `server` was borrowed. */
  role: ServerRole = 'writer'
  /** Set after a failed handover, whose cause may be a prepared statement. */
  isCautious = false
  readonly responses: Outbox
  readonly #client: PoolClient
  readonly #session: Tenant
  /** The mark on the latest connection of each role. Earlier ones are reset like another client's: their `lastval` is stale. */
  readonly #marks: Record<ServerRole, symbol> = { writer: Symbol(), reader: Symbol() }
  /** A connection that `tryAcquire` has borrowed, and could not use yet. */
  #offered: PooledServer | undefined
  #attached: PooledServer | undefined
  #detaching: Promise<void> | undefined
  /** Whether the session has released a connection during the timer's period; undefined: no timer runs. */
  #wasBusy: boolean | undefined
  #isClosed = false
  #login: ServerLogin<PooledServer>
  /** The variables for which `#login` has its variant. */
  #variables = NO_VARIABLES

  constructor(client: PoolClient, login: ServerLogin<PooledServer>, session: Tenant) {
    this.#client = client
    this.#login = login
    this.#session = session
    this.responses = session.responses
  }

  /** Fits only the connections that have the session's custom variables. */
  get login(): ServerLogin<PooledServer> {
    const { variables } = this.#session.state
    if (variables !== this.#variables) this.#login = { ...this.#login, variant: variantOf(variables) }
    this.#variables = variables
    return this.#login
  }

  get isDetaching(): boolean {
    return this.#detaching !== undefined
  }

  advance(): void {
    this.#session.advance()
  }

  #hold(server: PooledServer, role: ServerRole): boolean {
    const { settings, variables } = this.#session.state
    // A connection can gain variables after its release.
    const fits =
      server.variables === variables || this.#client.mode === 'forward' || server.variables.isSubsetOf(variables)
    if (server.endedBy !== undefined || !fits) {
      this.#client.discard(server)
      return false
    }
    if (server.owner !== this.#marks[role]) this.#marks[role] = Symbol()
    this.server = server
    this.role = role
    this.#attached = undefined
    server.borrower = this
    server.handOver(this.#marks[role], settings, variables, !this.isCautious)
    return true
  }

  /** Has the session's connection of the other role reset before its next use. */
  resetOtherServer(): void {
    this.#marks[this.role === 'writer' ? 'reader' : 'writer'] = Symbol()
  }

  /** Borrows an idle connection, unless it holds one. After a failure, the caller must call `acquire`. */
  tryAcquire(role: ServerRole): boolean {
    if (this.server !== undefined) return true
    if (this.isDetaching || (this.#attached !== undefined && role !== this.role)) return false
    const server = this.#client.tryBorrow(role, this.login)
    if (server === undefined) return false
    const isFree = server.borrower === undefined && !this.#session.indirect.hasUnchecked
    if (isFree || server === this.#attached) return this.#hold(server, role)
    this.#offered = server
    return false
  }

  /** @returns the connection of the other role, if the session turns out to be pinned to it @throws PoolError */
  async acquire(role: ServerRole): Promise<PooledServer> {
    while (this.#offered !== undefined || !this.tryAcquire(role)) {
      let server = this.#offered
      this.#offered = undefined
      if (server !== undefined && !(await server.vacate())) continue
      await this.detach()
      if (this.server === undefined) server ??= await this.#client.borrow(role, this.login)
      if (server === undefined || !(await this.clear(server))) continue
      if (this.server === undefined) this.#hold(server, role)
      else this.#client.release(server)
    }
    return this.server!
  }

  /**
   * Readies a borrowed connection for any query. Call it at once: until then, another session can take the connection back.
   * @returns false if the session no longer has it
   */
  async clear(server: PooledServer): Promise<boolean> {
    if (!(await server.vacate())) return false
    const { indirect } = this.#session
    try {
      const hasLostServer = indirect.hasUnchecked && (this.server ?? this.#attached) === undefined
      const loss = hasLostServer ? await indirect.checkElsewhere(server) : undefined
      if (loss !== undefined) this.#session.end(loss)
      return !this.#isClosed
    } catch (error) {
      if (!server.isClosed) this.#session.end(error)
      this.#client.discard(server)
      return false
    }
  }

  /** Returns the connection to the pool, or closes it if it is not idle. */
  release(isReusable = true): void {
    const { server } = this
    if (server === undefined) return
    this.server = undefined
    server.channel.setPaused(false)
    const isIdle = isReusable && server.exchange.state === 'idle' && !server.isHandingOver
    if (isIdle && this.#session.indirect.hasUnchecked) this.#attach(server)
    else server.borrower = undefined
    server.variables = this.#session.state.possibleVariables
    if (isIdle) this.#client.release(server, this.login.variant)
    else this.#client.discard(server)
  }

  #attach(server: PooledServer): void {
    this.#attached = server
    if (this.#wasBusy === undefined) this.#startTimer()
    else this.#wasBusy = true
  }

  #startTimer(): void {
    this.#wasBusy = false
    const onTime = (): void => {
      if (this.#wasBusy) return void this.#startTimer()
      this.#wasBusy = undefined
      void this.detach()
    }
    setTimeout(onTime, ATTACHED_MS).unref()
  }

  /** Checks the session's transactions, and saves the state that they have left. If that pins it, it holds the connection again. */
  async detach(): Promise<void> {
    const server = this.#attached
    if (server === undefined) return
    this.#detaching ??= this.#saveState(server).then(() => {
      if (this.server !== server) server.borrower = undefined
      this.#attached = undefined
      this.#detaching = undefined
    })
    await this.#detaching
  }

  async #saveState(server: PooledServer): Promise<void> {
    const session = this.#session
    let hasFoundEffects = false
    try {
      if (server.isClosed) return
      hasFoundEffects = await session.indirect.check(server)
      if (!session.state.isSuspect || this.#isClosed) return
      await session.refresh(server)
      if (session.state.pin === undefined || this.#isClosed) return
      // A split session could not write any more, and a reader's locks exclude no session of the writer.
      const isStranded = this.role === 'reader' && this.#client.mode !== 'read-only'
      if (!isStranded && this.#client.takeBack(server)) this.server = server
      else session.end(stateLost())
    } catch (error) {
      if (hasFoundEffects) session.end(stateLost())
      else if (!server.isClosed) session.end(error)
    }
  }

  close(): void {
    this.#isClosed = true
    this.release(false)
    if (this.#attached === undefined || this.isDetaching) return
    this.#attached.borrower = undefined
    this.#attached = undefined
  }
}
