/** Follows the results of a client's command, and updates its session's state from them and from the statements. No I/O. */

import { characterSetOf } from '../parameters/character-set.ts'
import { STATUS } from '../wire/messages.ts'
import { type ResultEnd, type StateChange, TRACK } from '../wire/result-end.ts'
import { countAfter } from './found-rows.ts'
import { ProgramUses } from './program-uses.ts'
import { analysisOf, analyze, opaqueStatement } from './query-analysis.ts'
import type { Request } from './request.ts'
import type { Tenancy } from './server-connection.ts'
import {
  isAscii,
  type ParseContext,
  SESSION_STATUS,
  type SessionState,
  settingTarget,
  variableTarget,
} from './session-state.ts'
import { type Action, FIRST_PARAMETER, type Statement } from './statement-effects.ts'

/** The trackers that the pool needs on each connection. */
export const TRACKING = {
  session_track_system_variables: "'*'",
  session_track_schema: 'ON',
  session_track_state_change: 'ON',
  session_track_transaction_info: 'CHARACTERISTICS',
}

/** Whether the client's own `session_track_*` settings ask for a change. */
export function isTracked({ tracking }: SessionState, { type, name }: StateChange): boolean {
  switch (type) {
    case TRACK.variable:
      return (tracking.session_track_system_variables ?? '')
        .split(/[\s,]+/)
        .some((each) => each === name || each === '*')
    case TRACK.schema:
      return tracking.session_track_schema === '1'
    case TRACK.state:
      return tracking.session_track_state_change === '1'
    case TRACK.characteristics:
      return tracking.session_track_transaction_info === 'CHARACTERISTICS'
    case TRACK.transaction:
      return tracking.session_track_transaction_info !== 'OFF'
    default:
      return true
  }
}

/** The settings to read when another is assigned. A collation implies its character set. */
const IMPLIED = new Map([
  ['character_set_connection', ['collation_connection']],
  ['character_set_server', ['collation_server']],
  ['character_set_database', ['collation_database']],
  ['identity', ['last_insert_id']],
  ['max_join_size', ['max_join_size', 'sql_big_selects']],
])
/** Drivers change these around every transaction, or the pool needs them within one. Their reported values are exact, which saves a query. */
const REPORTED_EXACTLY = /^(?:autocommit|transaction_isolation|transaction_read_only|completion_type)$/
/** A session with more user variables and settings than this stays pinned. */
const VALUES_MAX = 1000
export const UNKNOWN_STATE = 'state that a routine or a long statement has created'
export const TOO_MANY_VARIABLES = 'too many or too large user variables'
/** The actions that account for the server's report that some state has changed. */
const EXPLAINS_CHANGE: ReadonlySet<Action['is']> = new Set([
  'set',
  'use',
  'role',
  'createTemporary',
  'dropTables',
  'prepare',
  'deallocate',
  'diagnostics',
  'ddl',
  'rename',
])
const OPAQUE = opaqueStatement('')

export function markSetting(state: SessionState, name: string): void {
  for (const each of IMPLIED.get(name) ?? [name]) state.staleValues.add(settingTarget(each))
}

export function markVariable(state: SessionState, name: string): void {
  const target = structuredClone(variableTarget(name))
  if (state.values.has(target) || state.values.size + state.staleValues.size < VALUES_MAX) state.staleValues.add(target)
  else state.pins.set(TOO_MANY_VARIABLES)
}

/** Whether a statement accounts for the report that some state has changed. */
function explains({ action, variables = [] }: Statement, changes: readonly StateChange[]): boolean {
  if (action.is === 'call' || action.is === 'opaque') return false
  // A prepared statement or a trigger of another schema selects that for a moment.
  return EXPLAINS_CHANGE.has(action.is) || variables.length > 0 || changes.some(({ type }) => type === TRACK.schema)
}

export const CASCADE_TRIGGERS = 'enable_cascade_triggers'
const CASCADE_TARGET = settingTarget(CASCADE_TRIGGERS)

export const firesCascadeTriggers = ({ values, staleValues }: SessionState): boolean =>
  values.get(CASCADE_TARGET)?.text === '1' || staleValues.has(CASCADE_TARGET)

function usesOf(state: SessionState): ProgramUses {
  state.programUses ??= new ProgramUses()
  return state.programUses
}

/** Leaves a change to `ProgramState`, which pins the session unless a stored program accounts for it. */
function noteUnexplained(state: SessionState, { action }: Statement, changes: readonly StateChange[]): void {
  if (action.is === 'opaque') state.pins.set(UNKNOWN_STATE)
  else if (changes.some(({ type }) => type === TRACK.variable)) usesOf(state).unexplained ??= 'setting'
  else usesOf(state).unexplained = 'state'
}

function mayRunPrograms({ action, createsTable = false }: Statement, sql = ''): boolean {
  if (action.is === 'set') return !action.isLocal
  // Examples are `SHOW TABLES WHERE f()` and `EXPLAIN ANALYZE`.
  if (action.is === 'other') return /\(|analyze/i.test(sql)
  return (
    action.is === 'select' || action.is === 'change' || action.is === 'call' || action.is === 'opaque' || createsTable
  )
}

/** Applies the status and the changes that the server reports. @param statement the client's latest */
export function applyReport(state: SessionState, { status, changes }: ResultEnd, statement?: Statement): void {
  state.status = status & SESSION_STATUS
  if (status & (STATUS.inTransaction | STATUS.autocommit)) state.hasEarlySavepoint = false
  state.awaitsReport = changes === undefined
  if (changes === undefined) {
    // The statement may have used up a `SET TRANSACTION`.
    if (state.characteristics !== '' && !state.isInTransaction) state.stale.add('status')
    return
  }
  for (const { type, name, value } of changes) {
    if (type === TRACK.variable) {
      if (REPORTED_EXACTLY.test(name)) state.setValue(settingTarget(name), { text: value, literal: `'${value}'` })
      else markSetting(state, name)
    } else if (type === TRACK.schema) {
      state.setSchema(value || null)
    } else if (type === TRACK.characteristics) state.characteristics = value
    else if (type === TRACK.transaction) state.pins.set('LOCK TABLES', value.endsWith('L'))
    else if (type === TRACK.state && statement !== undefined && !explains(statement, changes))
      noteUnexplained(state, statement, changes)
  }
}

type TrackedCommand = Pick<Request, 'analysis' | 'text'> & Partial<Pick<Request, 'statement'>>

export class CommandTracker {
  readonly #state: SessionState
  readonly #tenancy: Tenancy | undefined
  readonly #command: TrackedCommand
  readonly #statements: readonly Statement[]
  readonly #firstParameter: string | undefined
  #index = 0
  #current = OPAQUE
  #currentSql = ''
  /** Whether the server closes the connection after its response, as for `COMMIT RELEASE`. */
  hasReleased = false
  /** Whether the command may have changed views, routines, accounts or global variables. */
  hasDefined = false
  /** Whether the command has replaced the session's warnings. */
  hasDiagnostics = false

  /** Called when the command is sent. */
  constructor(state: SessionState, tenancy: Tenancy | undefined, command: TrackedCommand, firstParameter?: string) {
    this.#state = state
    this.#tenancy = tenancy
    this.#command = command
    this.#statements = command.analysis.statements
    this.#firstParameter = firstParameter
    this.#begin()
  }

  /** The statement that runs, or has run last. */
  get statement(): Statement {
    return this.#current
  }

  #begin(): void {
    this.#mark(this.#statements[this.#index] ?? OPAQUE, this.#command.text, this.#command.statement?.context)
    const { action } = this.#current
    const executed = action.is === 'execute' ? this.#state.named.get(action.name) : undefined
    if (executed !== undefined) this.#mark(executed.analysis.statements[0]!, executed.text, executed.context)
    // A `PREPARE` that fails still deallocates the earlier statement.
    if (action.is === 'prepare') this.#deallocate(action.name)
  }

  /** Notes what a statement may change even if it fails. */
  #mark(statement: Statement, sql: string | undefined, context: ParseContext | undefined): void {
    const state = this.#state
    const { action, variables, locks, pin } = statement
    this.#current = statement
    this.#currentSql = sql ?? ''
    if (mayRunPrograms(statement, sql)) {
      // A prepared statement may have been parsed with other rules for quotes.
      const quoting =
        sql === undefined || (context !== undefined && sql.includes('\\')) ? undefined : state.quotingOf(sql)
      if (sql === undefined) usesOf(state).unseen = 'statement'
      else usesOf(state).add({ sql, schema: (context ?? state).schema, quoting })
      if (firesCascadeTriggers(state)) usesOf(state).mayCascade = true
    }
    if (pin !== undefined) state.pins.set(pin)
    if (variables !== undefined) for (const name of variables) markVariable(state, name)
    if (locks !== undefined)
      for (const lock of locks) state.pins.addLock(lock === FIRST_PARAMETER ? this.#firstParameter : lock)
    if (locks?.length || statement.releasesLock) state.stale.add('locks')
    if (statement.setsInsertId) state.stale.add('insertId')
    if (statement.createsTable && this.#tenancy !== undefined) this.#tenancy.createdTables++
    if (action.is === 'role') state.stale.add('roles')
    if (action.is === 'call' || action.is === 'opaque') {
      state.stale.add('insertId').add('roles').add('locks').add('schema').add('tables')
      for (const target of state.values.keys()) if (!target.startsWith('@@')) state.staleValues.add(target)
    }
  }

  /** @param rows the number of rows in the result */
  endResult(end: ResultEnd, rows: number): void {
    const state = this.#state
    const { action, releases } = this.#current
    applyReport(state, end, this.#current)
    // `GET DIAGNOSTICS` keeps the row count.
    if (action.is !== 'diagnostics' || end.rowCount < 0) state.rowCount = end.rowCount
    if (end.insertId !== 0n) {
      // An explicit id is reported too, but does not change `LAST_INSERT_ID()`. This value only stays if the server crashes now.
      state.setValue(settingTarget('last_insert_id'), { text: null, literal: `${end.insertId}` })
      if (state.pins.has('the setting insert_id')) markSetting(state, 'insert_id')
      state.stale.add('insertId')
    }
    if (action.is !== 'warnings' && action.is !== 'diagnostics') this.setDiagnostics(end.warnings)
    this.#countFoundRows(end, rows)
    if (releases !== undefined)
      this.hasReleased ||= releases === 'always' || state.setting('completion_type') === 'RELEASE'
    // A procedure's results precede its own OK.
    if (end.rowCount < 0 && action.is === 'call') return
    if (action.is !== 'select' && action.is !== 'change') this.#succeed(action)
    if ((end.status & STATUS.moreResults) === 0) return
    if (action.is === 'opaque' && end.rowCount < 0 && this.#index + 1 < this.#statements.length) this.#loseTrack()
    this.#index++
    this.#begin()
  }

  #countFoundRows({ rowCount, status }: ResultEnd, rows: number): void {
    const { foundRows, stale } = this.#state
    const { action, foundRows: effect } = this.#current
    if (action.is === 'call' || action.is === 'opaque') this.#readBackFoundRows(rowCount < 0)
    else if (effect === 'rows' || effect === 'sets') {
      const isCountable = effect === 'rows' && rowCount < 0 && (status & STATUS.cursorExists) === 0
      const count = isCountable ? countAfter(this.#currentSql, rows) : undefined
      // The offset may be that of another statement.
      if (count === undefined || (count !== rows && this.#statements.length > 1)) this.#readBackFoundRows(true)
      else {
        foundRows.set(count)
        stale.delete('foundRows')
      }
    } else if (effect === 'may-set' && rowCount > 0 && this.#index === 0 && /^\s*update\b/i.test(this.#currentSql))
      foundRows.set(Number.NaN)
    else if (effect !== undefined) foundRows.apply(effect)
  }

  /** @param isSet false if the statement may have kept the connection's count, which need not be the session's */
  #readBackFoundRows(isSet: boolean): void {
    const { foundRows, stale } = this.#state
    if (isSet) foundRows.set(Number.NaN)
    else foundRows.apply('may-set')
    if (foundRows.isOnServer) stale.add('foundRows')
  }

  /** An unknown statement with rows may be a `CALL`, so that results can no longer be matched with statements. */
  #loseTrack(): void {
    const matters = ({ action }: Statement): boolean => !/^(?:select|change|deallocate)$/.test(action.is)
    if (this.#statements.slice(this.#index + 1).some(matters))
      this.#state.pins.set('dynamic SQL among several statements')
  }

  /** @param payload is kept */
  fail(payload: Buffer): void {
    this.setDiagnostics(1, payload)
    this.#state.rowCount = -1
    // An error has no status, but may have begun or ended a transaction.
    this.#state.stale.add('status')
    const { is } = this.#current.action
    if (is === 'change') this.#state.stale.add('insertId')
    if (is === 'call' || is === 'opaque') this.#readBackFoundRows(false)
    else this.#state.foundRows.apply('stages')
  }

  setDiagnostics(warnings: number, error?: Buffer): void {
    const state = this.#state
    this.hasDiagnostics = true
    state.diagnostics = error === undefined ? { warnings } : { warnings, error }
    if (warnings > 0) state.stale.add('warnings')
    else state.stale.delete('warnings')
  }

  #succeed(action: Action): void {
    const state = this.#state
    state.pins.apply(action, state.schema)
    this.hasDefined ||= action.is === 'ddl' || action.is === 'rename'
    if (action.is === 'savepoint')
      state.hasEarlySavepoint = (state.status & (STATUS.inTransaction | STATUS.autocommit)) === 0
    else if (action.is === 'end') state.hasEarlySavepoint = false
    else if (action.is === 'prepare') this.#prepare(structuredClone(action))
    else if (action.is === 'deallocate') this.#deallocate(action.name)
    else if (action.is === 'set') {
      this.hasDefined ||= !action.isLocal && /\b(?:global|persist)\b/i.test(this.#currentSql)
      if (action.consistency !== undefined)
        state.consistency = action.consistency === 'default' ? undefined : action.consistency
      if (!action.settings.some((name) => name in TRACKING)) return
      // The statement may have turned off the report of its own changes.
      for (const name of [...action.settings, 'character_set_client', 'character_set_results', 'collation_connection'])
        markSetting(state, name)
      state.stale.add('status')
      if (this.#index + 1 < this.#statements.length) state.pins.set('statements that ran without session tracking')
    }
  }

  #deallocate(name: string): void {
    this.#state.setNamed(name, undefined)
    this.#tenancy?.named.delete(name)
  }

  /** The strings must be copies: a substring would keep the whole command in memory. */
  #prepare({ name, text: literal, variable }: Extract<Action, { is: 'prepare' }>): void {
    const state = this.#state
    const source = variable === undefined ? literal : this.#textIn(variableTarget(variable))
    const analysis = source === undefined ? analysisOf(OPAQUE) : analyze(source, state.quotingOf(source))
    // The server converts a literal to utf8mb3, which a replay from a variable would not.
    const text = state.hasStaleContext || !isAscii(`${name}${literal ?? ''}`) ? undefined : source
    const statement = { text, analysis, context: state.context }
    state.setNamed(name, statement)
    // The server has the original text, so one with substitutions is prepared again when it is used.
    this.#tenancy?.named.set(name, text === undefined || analysis.rewritten === undefined ? statement : {})
  }

  #textIn(target: string): string | undefined {
    const state = this.#state
    const { text, literal = '' } = state.values.get(target) ?? {}
    if (!text || state.staleValues.has(target) || state.programUses !== undefined) return undefined
    // The server converts the text to the connection's character set, and parses it in the client's.
    const characterSets = [state.setting('character_set_client'), characterSetOf(state.setting('collation_connection'))]
    return characterSets.every((each) => literal.startsWith(`_${each} `)) || /^[\t-~]*$/.test(text) ? text : undefined
  }
}
