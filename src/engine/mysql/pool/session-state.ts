/** The state of a client's session, apart from any connection. All SQL and all names are bytes (`latin1`). */

import type { Consistency } from '../../interface/pool-protocol.ts'
import type { Quoting } from '../wire/lexer.ts'
import { STATUS } from '../wire/messages.ts'
import { FoundRows } from './found-rows.ts'
import { Pins } from './pins.ts'
import type { ProgramUses } from './program-uses.ts'
import type { Analysis } from './query-analysis.ts'
import type { MysqlConnection, OwnResponse, Tenancy } from './server-connection.ts'

export interface Value {
  readonly text: string | null
  /** An expression for the value with its type and collation. */
  readonly literal: string
}

/** The global values at the login, which `login-defaults.ts` keeps. */
export interface LoginDefaults {
  /** The variables with both scopes, as the server lists them. */
  readonly names: readonly string[]
  /** Selects their session values. */
  readonly query: string
  /** The instance, and its values as a JSON array. Undefined: the session takes those of its next connection. */
  readonly source: { readonly instance: string; readonly json: string } | undefined
}

/** The state after the login and `InitQuery`. */
export interface InitialState {
  /** The release series of the server, such as 9.7. */
  readonly series: number
  readonly status: number
  /** The schema and the result of `CURRENT_ROLE()` are in UTF-8. */
  readonly schema: string | null
  readonly roles: string
  /** The values by the targets of `SET`: `@@SESSION.name`, or a quoted user variable. */
  readonly values: ReadonlyMap<string, Value>
  /** The `session_track_*` settings as the client believes them to be. */
  readonly tracking: Readonly<Record<string, string>>
  readonly consistency: Consistency | undefined
  /** Whether `init_connect` leaves state that cannot be replayed, so that the session needs a new connection for itself. */
  readonly isPinned?: boolean
  readonly defaults?: LoginDefaults | undefined
}

/** The state that determines the meaning of a statement when it is prepared. */
export interface ParseContext {
  readonly schema: string | null
  readonly assignments: string
}

export interface PreparedText {
  /** undefined if the pool does not have it, which pins the session. */
  readonly text: string | undefined
  readonly analysis: Analysis
  readonly context: ParseContext
}

export interface BinaryStatement extends PreparedText {
  readonly id: number
  parameters: number
  /** The types that the client has bound last. */
  types: string | undefined
  /** The failure of `COM_STMT_SEND_LONG_DATA`, which has no response. The next execution reports it. */
  deferredError?: Error | undefined
}

/** The outcome of the latest statement. */
export interface Diagnostics {
  readonly warnings: number
  readonly error?: Buffer
  /** The response to `SHOW WARNINGS`. */
  shown?: OwnResponse
  /** The SQLSTATEs of the first conditions, which that response lacks. */
  sqlStates?: readonly (string | null)[]
}

/** State that has to be read from the server before the session leaves its connection. `status` needs a ping. */
export type StaleState = 'status' | 'warnings' | 'insertId' | 'foundRows' | 'roles' | 'locks' | 'tables' | 'schema'

export const settingTarget = (name: string): string => `@@SESSION.${name}`
export const variableTarget = (name: string): string => `@\`${name}\``
export const isAscii = (text: string): boolean => !/[\x80-\xff]/.test(text)

export const PARSE_SETTINGS = ['sql_mode', 'character_set_client', 'collation_connection']
/** The character sets in which the second byte of a character can look like a backslash or a backtick. */
const AMBIGUOUS_CHARACTER_SETS = /^(?:sjis|cp932|gbk|gb18030|big5)$/
/** The estimated overhead of an entry in one of the maps. */
const ENTRY_BYTES = 256
/** The flags that describe the session, and not one result. */
export const SESSION_STATUS =
  STATUS.inTransaction | STATUS.autocommit | STATUS.noBackslashEscapes | STATUS.inReadOnlyTransaction

export function preparedBytes({
  text = '',
  analysis: { rewritten = '', statements, substitutions },
}: PreparedText): number {
  const effects = statements.reduce(
    (sum, { variables = [], locks = [] }) => sum + 1 + variables.length + locks.length,
    0,
  )
  return text.length + rewritten.length + ENTRY_BYTES * (1 + effects + substitutions.length)
}

export class SessionState implements InitialState {
  readonly series: number
  status: number
  schema: string | null
  roles: string
  readonly values: Map<string, Value>
  tracking: Readonly<Record<string, string>>
  consistency: Consistency | undefined
  defaults: LoginDefaults | undefined
  /** The assignments that restore the login's values, by the names of variables whose global values have changed. */
  readonly inherited = new Map<string, string>()
  /** Counts the changes of the schema, the roles, the values and the named statements. */
  version = 0
  /** The `SET TRANSACTION` statements that apply to the next transaction. */
  characteristics = ''
  /** Set by `COM_SET_OPTION`; undefined: as the client's capabilities say. */
  allowsMultiStatements: boolean | undefined
  /** Whether a transaction has only savepoints so far, which the server's status does not show. */
  hasEarlySavepoint = false
  /** Whether `CONNECTION_ID()` has returned the pool's id. */
  hasSeenPoolId = false
  /** The connection that has run the latest command, unless the pool has responded itself. */
  countsOn: MysqlConnection | undefined
  rowCount = 0
  readonly foundRows = new FoundRows()
  diagnostics: Diagnostics = { warnings: 0 }
  lastStatementId = 0
  readonly statements = new Map<number, BinaryStatement>()
  readonly named = new Map<string, PreparedText>()
  readonly pins = new Pins()
  readonly stale = new Set<StaleState>()
  /** The targets whose values have to be read from the server. */
  readonly staleValues = new Set<string>()
  /** The statements whose stored programs may have changed state. */
  programUses: ProgramUses | undefined
  /** Whether the latest result has ended with an EOF, which leaves the trackers' report to the next OK. */
  awaitsReport = false
  /** The connections that no other session has used since this one. */
  readonly connections = new Set<MysqlConnection>()
  /** The memory of the values and the prepared statements. */
  bytes = 0
  #lexing: { readonly quoting: Quoting; readonly obstacle: RegExp | undefined } | undefined

  constructor(initial: InitialState) {
    this.series = initial.series
    this.status = initial.status
    this.schema = initial.schema
    this.roles = initial.roles
    this.values = new Map(initial.values)
    this.tracking = initial.tracking
    this.consistency = initial.consistency
    this.defaults = initial.defaults
  }

  get isInTransaction(): boolean {
    return (this.status & STATUS.inTransaction) !== 0 || this.hasEarlySavepoint
  }

  get isStale(): boolean {
    return this.stale.size > 0 || this.staleValues.size > 0
  }

  /** Whether `context` and `quotingOf` may be out of date. */
  get hasStaleContext(): boolean {
    return this.staleValues.size > 0 && PARSE_SETTINGS.some((name) => this.staleValues.has(settingTarget(name)))
  }

  get context(): ParseContext {
    const assignments = PARSE_SETTINGS.map(settingTarget).map(
      (target) => `${target} = ${this.values.get(target)?.literal}`,
    )
    return { schema: this.schema, assignments: assignments.join(', ') }
  }

  get characteristicStatements(): readonly string[] {
    return this.characteristics.match(/SET TRANSACTION [A-Z ]+/g) ?? []
  }

  setting(name: string): string {
    return this.values.get(settingTarget(name))?.text ?? ''
  }

  /** Values are replayed in the order of their latest assignments, since some settings change others. */
  setValue(target: string, value: Value): void {
    const previous = this.values.get(target)
    this.values.delete(target)
    this.values.set(target, value)
    if (previous?.literal === value.literal) return
    this.bytes += 2 * value.literal.length + (previous === undefined ? ENTRY_BYTES : -2 * previous.literal.length)
    this.version++
    this.#lexing = undefined
  }

  setSchema(schema: string | null): void {
    if (schema !== this.schema) this.version++
    this.schema = schema
  }

  setRoles(roles: string): void {
    if (roles !== this.roles) this.version++
    this.roles = roles
  }

  /** @param statement undefined deallocates it */
  setNamed(name: string, statement: PreparedText | undefined): void {
    const previous = this.named.get(name)
    this.bytes += (statement ? preparedBytes(statement) : 0) - (previous ? preparedBytes(previous) : 0)
    if (statement === undefined) this.named.delete(name)
    else this.named.set(name, statement)
    this.pins.set(
      'PREPARE with a text that the proxy does not know',
      statement !== undefined && statement.text === undefined,
      name,
    )
    this.version++
  }

  /** @returns undefined if the lexer could misread this text */
  quotingOf(sql: string): Quoting | undefined {
    if (this.#lexing === undefined) {
      const mode = this.setting('sql_mode')
      const obstacles = [
        ...(AMBIGUOUS_CHARACTER_SETS.test(this.setting('character_set_client')) ? [/[\x80-\xff][\\`@]/.source] : []),
        ...(mode.includes('ANSI_QUOTES') ? [/\\"/.source] : []),
      ]
      this.#lexing = {
        quoting: { hasBackslashEscapes: !mode.includes('NO_BACKSLASH_ESCAPES'), hasDollarQuotes: this.series >= 9 },
        obstacle: obstacles.length > 0 ? new RegExp(obstacles.join('|')) : undefined,
      }
    }
    return this.#lexing.obstacle?.test(sql) ? undefined : this.#lexing.quoting
  }

  /** Whether `ROW_COUNT()` and `FOUND_ROWS()` on a connection refer to the latest command. */
  hasCountsOn(server: MysqlConnection): boolean {
    return this.countsOn === server && server.countsOf === this
  }

  /** Whether the latest query on a connection is the session's latest. */
  hasLastQueryOn(server: MysqlConnection): boolean {
    return this.foundRows.isOnServer && this.hasCountsOn(server)
  }

  /** @returns undefined if the connection has another session's state, or none */
  tenancyOn({ tenancy }: MysqlConnection): Tenancy | undefined {
    return typeof tenancy === 'object' && tenancy.owner === this.connections ? tenancy : undefined
  }
}
