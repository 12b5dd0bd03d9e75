/** The server connection that a session holds at the moment. */
import type { PoolClient, ServerLogin, ServerRole } from '../../interface/pool-protocol.ts'
import type { PooledServer, ServerBorrower } from './pooled-server.ts'
import type { SessionState } from './session-state.ts'

export class Lease {
  server: PooledServer | undefined
  /** The role for which `server` was borrowed. */
  role: ServerRole = 'writer'
  /** Set after a failed handover, whose cause may be a prepared statement. */
  isCautious = false
  readonly login: ServerLogin<PooledServer>
  readonly #client: PoolClient
  readonly #state: SessionState
  readonly #borrower: ServerBorrower
  /** The mark on the latest connection of each role. Earlier ones are reset like another client's: their `lastval` is stale. */
  readonly #marks: Record<ServerRole, symbol> = { writer: Symbol(), reader: Symbol() }

  constructor(client: PoolClient, login: ServerLogin<PooledServer>, state: SessionState, borrower: ServerBorrower) {
    this.#client = client
    this.login = login
    this.#state = state
    this.#borrower = borrower
  }

  #hold(server: PooledServer, role: ServerRole): boolean {
    if (server.endedBy !== undefined) {
      this.#client.discard(server)
      return false
    }
    if (server.owner !== this.#marks[role]) this.#marks[role] = Symbol()
    this.server = server
    this.role = role
    server.borrower = this.#borrower
    server.handOver(this.#marks[role], this.#state.settings, !this.isCautious)
    return true
  }

  /** Has the session's connection of the other role reset before its next use. */
  resetOtherServer(): void {
    this.#marks[this.role === 'writer' ? 'reader' : 'writer'] = Symbol()
  }

  /** Borrows an idle connection, unless it holds one. */
  tryAcquire(role: ServerRole): boolean {
    if (this.server !== undefined) return true
    const server = this.#client.tryBorrow(role, this.login)
    return server !== undefined && this.#hold(server, role)
  }

  /** @throws PoolError */
  async acquire(role: ServerRole): Promise<PooledServer> {
    while (this.server === undefined) this.#hold(await this.#client.borrow(role, this.login), role)
    return this.server
  }

  /** Returns the connection to the pool, or closes it if it is not idle. */
  release(isReusable = true): void {
    const { server } = this
    if (server === undefined) return
    this.server = undefined
    server.borrower = undefined
    server.channel.setPaused(false)
    if (isReusable && server.exchange.state === 'idle' && !server.isHandingOver) this.#client.release(server)
    else this.#client.discard(server)
  }
}
