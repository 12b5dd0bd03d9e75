/** The settings and pins of a session. After a transaction that may have changed them, the server says what they are. */
import { type Consistency, PoolError } from '../../interface/pool-protocol.ts'
import { BackendError } from '../wire/errors.ts'
import type { TextRow } from '../wire/fields.ts'
import type { Quoting } from '../wire/lexer.ts'
import { message } from '../wire/messages.ts'
import type { Outbox } from './outbox.ts'
import type { PooledServer } from './pooled-server.ts'
import {
  CONSISTENCY_MODE,
  fromHex,
  IDENTITY_SETTINGS,
  inTransaction,
  isSettingName,
  PIN_SEQUENCES,
  type Settings,
  settingsQuery,
  stateQuery,
} from './state-queries.ts'
import type { Effects, Trait } from './statement-effects.ts'

/** The state in which a session starts. */
export interface InitialState {
  /** The values of ParameterStatus. */
  readonly parameters: ReadonlyMap<string, string>
  readonly defaults: Settings
  /** The settings that cannot be replayed, as only another role or a SECURITY DEFINER function can change them. */
  readonly privileged: ReadonlySet<string>
  /** The settings of the initialization query, and `application_name`. RESET returns to these. */
  readonly settings: Settings
}

/** A session with more settings, or longer ones, is pinned: each handover would be slow. */
const SETTINGS_MAX = 500
const SETTINGS_CHARS_MAX = 1 << 16
/** The settings that change how the server reads constants. It replans by itself after changes of `search_path` and the role. */
const PARSER_PARAMETERS = ['client_encoding', 'standard_conforming_strings', 'DateStyle', 'IntervalStyle', 'TimeZone']
const PARSER_SETTINGS = ['array_nulls', 'lc_monetary', 'timezone_abbreviations', 'transform_null_equals', 'xmloption']
const USES_SEQUENCE = /\b(?:insert|merge|copy|execute|call|nextval|setval)\b/i
const CONSISTENCIES: readonly Consistency[] = ['off', 'eventual', 'session', 'global']

export const readSettings = (rows: readonly TextRow[]): Map<string, string> =>
  new Map(rows.flatMap(([kind, name, hex]) => (kind === 'setting' && hex !== null ? [[name!, fromHex(hex!)]] : [])))

export const encodeParameter = (name: string, value: string): Buffer =>
  message('S', Buffer.from(`${name}\0${value}\0`, 'latin1'))

export class SessionState {
  settings: Settings
  /** The parameters that the client was told. */
  parameters: ReadonlyMap<string, string>
  /** The reason for keeping the connection between transactions. */
  pin: string | undefined
  /** State that no reset removes: the connection is closed with the session. */
  #lastingState: string | undefined
  /** State that the server cannot show, which lasts until DISCARD ALL. */
  #unseenState: string | undefined
  /** The effects of the current transaction; undefined: it has none. */
  #suspected: { readonly traits: Set<Trait>; readonly names: Set<string> } | undefined
  #parserContext: string | undefined
  #pinsSequences = false
  readonly #initial: InitialState

  constructor(initial: InitialState) {
    this.#initial = initial
    this.settings = initial.settings
    this.parameters = initial.parameters
    this.#adopt(initial.settings)
  }

  /** Returns a setting that the session has made, or that is among the defaults of `PooledServer`. */
  setting(name: string): string {
    return this.settings.get(name) ?? this.#initial.defaults.get(name) ?? ''
  }

  isPrivileged(name: string): boolean {
    return this.#initial.privileged.has(name)
  }

  get consistency(): Consistency | undefined {
    const value = this.setting(CONSISTENCY_MODE).toLowerCase()
    return CONSISTENCIES.find((each) => each === value)
  }

  get quoting(): Quoting {
    return this.parameters.get('standard_conforming_strings') === 'off' ? 'backslash' : 'standard'
  }

  /** Sessions with equal contexts get equal statements from equal texts. undefined: it is not known. */
  get parserContext(): string | undefined {
    this.#parserContext ??= [
      ...PARSER_PARAMETERS.map((name) => this.parameters.get(name)),
      ...PARSER_SETTINGS.map((name) => this.settings.get(name)),
    ].join('\0')
    return this.isSuspect ? undefined : this.#parserContext
  }

  get isSuspect(): boolean {
    return this.#suspected !== undefined
  }

  get mayHaveChangedDefinitions(): boolean {
    return this.#suspected?.traits.has('definitions') === true
  }

  #adopt(settings: Settings): void {
    this.settings = settings
    this.#parserContext = undefined
    this.#pinsSequences = /^(?:on|true|yes|1)$/i.test(this.setting(PIN_SEQUENCES))
  }

  #suspect(): { readonly traits: Set<Trait>; readonly names: Set<string> } {
    this.#suspected ??= { traits: new Set(), names: new Set() }
    return this.#suspected
  }

  #addUnseenState(cause: string): void {
    if (this.#unseenState === undefined || this.#unseenState === PIN_SEQUENCES) this.#unseenState = cause
    if (this.pin === undefined) this.#suspect()
  }

  /** Called for each statement that is about to run. */
  noteSequences(sql: string): void {
    if (this.#pinsSequences && this.#unseenState === undefined && USES_SEQUENCE.test(sql))
      this.#addUnseenState(PIN_SEQUENCES)
  }

  /** Called for each statement with effects that is about to run. @param parameter returns the value of `$n` if it is known */
  note({ traits, settings, lastingState, unseenState }: Effects, parameter?: (n: number) => string | undefined): void {
    this.#lastingState ??= lastingState
    if (unseenState !== undefined) this.#addUnseenState(unseenState)
    if (traits.has('any-state') || lastingState !== undefined || (traits.has('releases') && this.pin !== undefined))
      for (const trait of ['any-state', ...traits] as const) this.#suspect().traits.add(trait)
    for (const setting of settings) {
      const name = typeof setting === 'string' ? setting : parameter?.(setting)?.toLowerCase()
      const { names } = this.#suspect()
      if (name !== undefined && isSettingName(name) && names.size < SETTINGS_MAX) names.add(name)
      else this.#addUnseenState('a setting whose name is not in the statement')
    }
  }

  /** Called when a statement has failed, or may yet be rolled back. Only `pg_settings` then tells which SET has lasted. */
  doubtSettings(): void {
    this.#suspected?.traits.add('any-state')
  }

  onDiscardAll(): void {
    this.#unseenState = undefined
  }

  /**
   * Asks the server for the state, after a transaction.
   * @returns an error for the client, if it has set an invalid value that the server cannot check
   */
  async refresh(server: PooledServer): Promise<BackendError | undefined> {
    const { traits, names } = this.#suspect()
    const former = this.settings
    try {
      if (traits.has('any-state') || this.pin !== undefined) await this.#readAll(server, names, traits)
      else
        this.#take(
          server,
          new Map([...former, ...readSettings(await server.query(inTransaction(settingsQuery(names))))]),
        )
      this.#suspected = undefined
    } catch (error) {
      if (server.endedBy !== undefined) throw error
      // The state stays suspect, so the next transaction retries.
      if (server.exchange.status !== 'I') await server.query('ROLLBACK')
      this.pin =
        error instanceof PoolError ? error.message : `state that cannot be read (${(error as BackendError).code})`
    }
    if (this.#unseenState === PIN_SEQUENCES && !this.#pinsSequences) this.#unseenState = undefined
    const privileged = this.settings.keys().find((name) => this.isPrivileged(name))
    this.pin ??= this.#lastingState ?? this.#unseenState ?? (privileged && `the privileged setting ${privileged}`)
    return this.#checkConsistency(former)
  }

  #take(server: PooledServer, found: Settings): void {
    const chars = found.values().reduce((sum, value) => sum + value.length, 0)
    if (found.size > SETTINGS_MAX || chars > SETTINGS_CHARS_MAX) throw new PoolError('OutOfMemory', 'too many settings')
    server.settings = found
    this.#adopt(found)
  }

  async #readAll(server: PooledServer, names: Set<string>, traits: Set<Trait>): Promise<void> {
    const customNames = [...this.settings.keys(), ...names].filter((name) => name.includes('.'))
    const rows = await server.query(inTransaction(stateQuery(customNames)))
    const found = readSettings(rows)
    for (const name of IDENTITY_SETTINGS) if (found.get(name) === server.defaults.get(name)) found.delete(name)
    this.#take(server, found)
    // A custom setting is empty after a reset.
    const reset = [...this.#initial.settings].filter(([name]) =>
      name.includes('.') ? !found.get(name) : !found.has(name),
    )
    if (traits.has('resets') && reset.length > 0) this.#adopt(new Map([...found, ...reset]))
    const causes = rows.flatMap(([kind, cause]) => (kind === 'pin' ? cause : []))
    if (rows.some(([kind, , name]) => kind === 'prepared' && !server.statements.has(fromHex(name!))))
      causes.push('PREPARE in a routine')
    this.pin = causes.join(' and ') || undefined
  }

  #checkConsistency(former: Settings): BackendError | undefined {
    const value = this.settings.get(CONSISTENCY_MODE)
    if (!value || this.consistency !== undefined) return undefined
    const restored = former.get(CONSISTENCY_MODE) ?? this.#initial.defaults.get(CONSISTENCY_MODE) ?? ''
    this.#adopt(new Map(this.settings).set(CONSISTENCY_MODE, restored))
    const M = `invalid value for parameter "${CONSISTENCY_MODE}": "${value}"`
    return new BackendError({ C: '22023', M, H: `Available values: ${CONSISTENCIES.join(', ')}.` })
  }

  /** Tells the client the parameters that differ on a server. */
  report({ parameters }: PooledServer, responses: Outbox): void {
    if (parameters === this.parameters) return
    for (const [name, value] of parameters) {
      // A session that alternates between servers would look like a series of failovers.
      if (this.parameters.get(name) === value || name === 'in_hot_standby') continue
      responses.add(encodeParameter(name, value))
      this.#parserContext = undefined
    }
    this.parameters = parameters
  }
}
