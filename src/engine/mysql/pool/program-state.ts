/** Finds the state that routines, triggers and views have left in a session, before it leaves its connection. */
import type { ProgramCatalog } from '../stored-programs/program-catalog.ts'
import { EFFECT, type Effects } from '../stored-programs/program-effects.ts'
import { ClientError } from './client-errors.ts'
import type { ProgramCache } from './program-cache.ts'
import type { MysqlConnection } from './server-connection.ts'
import type { Account } from './server-login.ts'
import type { SessionState } from './session-state.ts'
import { markVariable, UNKNOWN_STATE } from './state-tracking.ts'
import { isPlainName } from './statement-effects.ts'

/** The effects that the server does not report. */
const UNREPORTED = ~(EFFECT.needsWriter | EFFECT.runsSet | EFFECT.namesVariables)

function markEffects(state: SessionState, { flags, variables, locks }: Effects): void {
  if (flags & EFFECT.pins || !variables.every(isPlainName)) state.pins.set(UNKNOWN_STATE)
  for (const name of variables.filter(isPlainName)) markVariable(state, name)
  for (const name of locks) state.pins.addLock(name)
  if (flags & (EFFECT.takesLocks | EFFECT.releasesLocks)) state.stale.add('locks')
  if (flags & EFFECT.setsInsertId) state.stale.add('insertId')
}

export class ProgramState {
  readonly #state: SessionState
  readonly #cache: ProgramCache
  readonly #account: Account
  /** The session relies only on catalogs that were checked after its login, and after its latest call of a new name. */
  #sinceMs: number
  #scope: { readonly roles: string; readonly privileges: string } | undefined

  constructor(state: SessionState, cache: ProgramCache, account: Account, loginAtMs: number) {
    this.#state = state
    this.#cache = cache
    this.#account = account
    this.#sinceMs = loginAtMs
  }

  get #privileges(): string {
    const { roles } = this.#state
    if (this.#scope?.roles !== roles)
      this.#scope = { roles, privileges: [this.#account.name, this.#account.grants, roles].join('\0') }
    return this.#scope.privileges
  }

  /** Whether `settle` has to run. It waits while the pool's queries would disturb a setting such as `optimizer_trace`. */
  get isDue(): boolean {
    const state = this.#state
    return state.programUses !== undefined && !state.isInTransaction && !state.pins.cause?.startsWith('the setting')
  }

  currentCatalog(server: MysqlConnection): ProgramCatalog | undefined {
    return this.#cache.current(server, this.#privileges, this.#sinceMs)
  }

  /** @throws ClientError @throws ServerLost */
  readCatalog(server: MysqlConnection): Promise<ProgramCatalog> {
    return this.#cache.read(this.#state, server, this.#privileges, this.#sinceMs)
  }

  #noteCalls(): void {
    if (this.#state.programUses?.noteCalls(this.#cache.seenCalls)) this.#sinceMs = performance.now()
  }

  #hasEffects(catalog: ProgramCatalog | undefined): boolean {
    const { programUses, awaitsReport } = this.#state
    if (programUses === undefined) return false
    const flags = awaitsReport ? UNREPORTED | EFFECT.runsSet : UNREPORTED
    return (
      programUses.unexplained !== undefined ||
      (catalog !== undefined && (programUses.effectsIn(catalog, flags).flags & flags) !== 0)
    )
  }

  /** Settles statements that are known to have run no program with effects. Hot path. */
  trySettle(server: MysqlConnection): void {
    if (!this.isDue) return
    this.#noteCalls()
    const catalog = this.currentCatalog(server)
    if (catalog !== undefined && !this.#hasEffects(catalog)) this.#state.programUses = undefined
  }

  /** Marks the state that programs may have changed as stale, or pins the session. @throws ServerLost */
  async settle(server: MysqlConnection): Promise<void> {
    const state = this.#state
    const uses = state.programUses!
    this.#noteCalls()
    try {
      const effects = uses.effectsIn(await this.readCatalog(server), ~EFFECT.needsWriter)
      markEffects(state, effects)
      if (!uses.isExplainedBy(effects)) state.pins.set(UNKNOWN_STATE)
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      state.pins.set(`stored programs that could not be analyzed (error ${error.number})`)
    }
    state.programUses = undefined
  }

  /** Whether a connection that has closed had state of programs that the pool has yet to read. */
  isLostWith(server: MysqlConnection): boolean {
    return this.#hasEffects(this.#cache.latest(server, this.#privileges))
  }
}
