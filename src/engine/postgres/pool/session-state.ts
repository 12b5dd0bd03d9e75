/** The settings and pins of a session. After a transaction that may have changed them, the server says what they are. */
import { type Consistency, PoolError } from '../../interface/pool-protocol.ts'
import { BackendError } from '../wire/errors.ts'
import type { TextRow } from '../wire/fields.ts'
import type { Quoting } from '../wire/lexer.ts'
import { message } from '../wire/messages.ts'
import type { Outbox } from './outbox.ts'
import {
  doubtAfterSet,
  PARSER_PARAMETERS,
  PARSER_SETTINGS,
  type ParserDoubt,
  type ParserSettings,
} from './parser-settings.ts'
import type { PooledServer } from './pooled-server.ts'
import { isUndescribed } from './server-statements.ts'
import {
  CONSISTENCY_MODE,
  fromHex,
  IDENTITY_SETTINGS,
  inTransaction,
  isSettingName,
  NO_VARIABLES,
  PIN_SEQUENCES,
  type Settings,
  settingsQuery,
  stateQuery,
  UNKNOWN_VARIABLES,
  type Variables,
  variablesQuery,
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
  /** The custom variables that every connection has. */
  readonly predefined: ReadonlySet<string>
}

/** The state that the current transaction may have changed. */
interface Suspected {
  readonly traits: Set<Trait>
  readonly names: Set<string>
  /** The variables that the session has not had before. */
  readonly variables: Set<string>
}

/** A session with more settings, or longer ones, is pinned: each handover would be slow. */
const SETTINGS_MAX = 500
const SETTINGS_CHARS_MAX = 1 << 16
const UNKNOWN_NAME = 'a setting whose name is not in the statement'
const USES_SEQUENCE = /\b(?:insert|merge|copy|execute|call|nextval|setval)\b/i
const CONSISTENCIES: readonly Consistency[] = ['off', 'eventual', 'session', 'global']

export const INVALID_PREPARE = 'a prepared statement that is invalid'

export const readSettings = (rows: readonly TextRow[]): Map<string, string> =>
  new Map(rows.flatMap(([kind, name, hex]) => (kind === 'setting' && hex !== null ? [[name!, fromHex(hex!)]] : [])))

export const readNames = (rows: readonly TextRow[], wanted: 'privileged' | 'variable'): Set<string> =>
  new Set(rows.flatMap(([kind, name]) => (kind === wanted ? name! : [])))

export const encodeParameter = (name: string, value: string): Buffer =>
  message('S', Buffer.from(`${name}\0${value}\0`, 'latin1'))

export class SessionState {
  settings: Settings
  /** Each change makes a new set. */
  variables = NO_VARIABLES
  /** The parameters that the client was told. */
  parameters: ReadonlyMap<string, string>
  /** The reason for keeping the connection between transactions. */
  pin: string | undefined
  /** State that no reset removes: the connection is closed with the session. */
  #lastingState: string | undefined
  /** Set by the first use of a sequence under `PIN_SEQUENCES`. */
  #hasSequenceState = false
  /** The effects of the current transaction; undefined: it has none. */
  #suspected: Suspected | undefined
  /** The span in which `parserSettings` may be outdated. */
  parserDoubt: ParserDoubt | undefined
  #parserSettings: ParserSettings | undefined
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
    return this.isSuspect ? undefined : this.parserSettings?.key
  }

  /** undefined: they are not known. */
  get parserSettings(): ParserSettings | undefined {
    if (this.parserDoubt !== undefined) return undefined
    if (this.#parserSettings === undefined) {
      const values = new Map([
        ...PARSER_PARAMETERS.map((name) => [name, this.parameters.get(name)] as const),
        ...PARSER_SETTINGS.map((name) => [name, this.settings.get(name)] as const),
      ])
      this.#parserSettings = {
        values,
        key: [...values.values()].join('\0'),
        searchPath: this.settings.get('search_path'),
      }
    }
    return this.#parserSettings
  }

  get isSuspect(): boolean {
    return this.#suspected !== undefined
  }

  /** Includes the variables of a transaction that has not ended. */
  get possibleVariables(): Variables {
    return this.#suspected?.variables.size ? this.variables.union(this.#suspected.variables) : this.variables
  }

  get mayHaveChangedDefinitions(): boolean {
    return this.#suspected?.traits.has('definitions') === true
  }

  #adopt(settings: Settings): void {
    this.settings = settings
    this.#parserSettings = undefined
    this.#pinsSequences = /^(?:on|true|yes|1)$/i.test(this.setting(PIN_SEQUENCES))
  }

  #suspect(): Suspected {
    this.#suspected ??= { traits: new Set(), names: new Set(), variables: new Set() }
    return this.#suspected
  }

  #addVariables(names: Variables): void {
    if (!names.isSubsetOf(this.variables)) this.variables = this.variables.union(names)
  }

  /** @param name undefined if it is unknown */
  #noteVariable(name = UNKNOWN_VARIABLES): void {
    if (this.parserDoubt !== 'transaction') this.parserDoubt = doubtAfterSet(name) ?? this.parserDoubt
    if (this.variables.has(name) || this.#initial.predefined.has(name)) return
    const count = this.variables.size + (this.#suspected?.variables.size ?? 0)
    if (!isSettingName(name) || count >= SETTINGS_MAX) this.#addUnseenState(UNKNOWN_NAME)
    else if (name.includes('.')) this.#suspect().variables.add(name)
    else if (name === 'seed') {
      this.#lastingState ??= 'SET seed'
      this.#suspect()
    }
  }

  /** Such state may include custom variables, which can be neither listed nor removed. */
  #addUnseenState(cause: string): void {
    this.#addVariables(new Set([UNKNOWN_VARIABLES]))
    this.#lastingState ??= cause
    if (this.pin === undefined) this.#suspect()
  }

  /** Called for each statement that is about to run. */
  noteSequences(sql: string): void {
    if (!this.#pinsSequences || this.#hasSequenceState || !USES_SEQUENCE.test(sql)) return
    this.#hasSequenceState = true
    if (this.pin === undefined) this.#suspect()
  }

  /** Called for each statement with effects that is about to run. @param parameter returns the value of `$n` if it is known */
  note(effects: Effects, parameter?: (n: number) => string | undefined): void {
    const { traits, settings, variables, lastingState, unseenState } = effects
    const nameOf = (name: string | number) => (typeof name === 'string' ? name : parameter?.(name)?.toLowerCase())
    this.#lastingState ??= lastingState
    if (unseenState !== undefined) this.#addUnseenState(unseenState)
    if (traits.has('any-state') || lastingState !== undefined || (traits.has('releases') && this.pin !== undefined))
      for (const trait of ['any-state', ...traits] as const) this.#suspect().traits.add(trait)
    if (traits.has('resets')) this.parserDoubt ??= 'batch'
    for (const variable of variables) this.#noteVariable(nameOf(variable))
    for (const name of settings.map(nameOf)) {
      this.#noteVariable(name)
      const { names } = this.#suspect()
      if (name !== undefined && isSettingName(name) && names.size < SETTINGS_MAX) names.add(name)
      else this.#addUnseenState(UNKNOWN_NAME)
    }
  }

  /** Called when a statement has failed, or may yet be rolled back. Only `pg_settings` then tells which SET has lasted. */
  doubtSettings(): void {
    if (this.#suspected?.names.size) this.#suspected.traits.add('any-state')
  }

  onDiscardAll(): void {
    this.#hasSequenceState = false
  }

  /**
   * Asks the server for the state, after a transaction.
   * @returns an error for the client, if it has set an invalid value that the server cannot check
   */
  async refresh(server: PooledServer): Promise<BackendError | undefined> {
    const { traits, names, variables } = this.#suspect()
    const former = this.settings
    const readsAll = traits.has('any-state') || this.pin !== undefined
    const customNames = [...former.keys(), ...names].filter((name) => name.includes('.'))
    const queries = [readsAll ? stateQuery(customNames) : settingsQuery(names)]
    if (variables.size > 0) queries.push(variablesQuery(variables))
    try {
      const rows = await server.query(inTransaction(queries.join('; ')))
      this.#addVariables(readNames(rows, 'variable'))
      server.variables = this.variables
      if (readsAll) this.#takeAll(server, rows, traits)
      else this.#take(server, new Map([...former, ...readSettings(rows)]))
      this.#suspected = undefined
    } catch (error) {
      if (server.endedBy !== undefined) throw error
      // The state stays suspect, so the next transaction retries.
      if (server.exchange.status !== 'I') await server.query('ROLLBACK')
      this.pin =
        error instanceof PoolError ? error.message : `state that cannot be read (${(error as BackendError).code})`
    }
    this.#hasSequenceState &&= this.#pinsSequences
    const privileged = this.settings.keys().find((name) => this.isPrivileged(name))
    this.pin ??= this.#lastingState ?? (privileged && `the privileged setting ${privileged}`)
    if (this.#hasSequenceState) this.pin ??= PIN_SEQUENCES
    return this.#checkConsistency(former)
  }

  #take(server: PooledServer, found: Settings): void {
    const chars = found.values().reduce((sum, value) => sum + value.length, 0)
    if (found.size > SETTINGS_MAX || chars > SETTINGS_CHARS_MAX) throw new PoolError('OutOfMemory', 'too many settings')
    server.settings = found
    this.#adopt(found)
  }

  #takeAll(server: PooledServer, rows: readonly TextRow[], traits: Set<Trait>): void {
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
    if (server.statements.values().some(({ statement }) => isUndescribed(statement))) causes.push(INVALID_PREPARE)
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
  report({ parameters, exchange }: PooledServer, responses: Outbox): void {
    if (this.parserDoubt === 'batch' || exchange.status === 'I') this.parserDoubt = undefined
    if (parameters === this.parameters) return
    for (const [name, value] of parameters) {
      // A session that alternates between servers would look like a series of failovers.
      if (this.parameters.get(name) === value || name === 'in_hot_standby') continue
      responses.add(encodeParameter(name, value))
      this.#parserSettings = undefined
    }
    this.parameters = parameters
  }
}
