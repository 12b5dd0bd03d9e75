/**
 * The prepared statements of a session. They keep their names on the server, so EXECUTE, DEALLOCATE, errors and logs need no
 * rewriting: before a request uses a name, `align` makes it mean on that connection what it means to the client.
 *
 * Requests are pipelined, so each change is recorded when it is sent, and undone if the server fails or skips it.
 */
import { bodyOf, FieldReader, typeOf } from '../wire/fields.ts'
import { closeStatement, int32, message } from '../wire/messages.ts'
import type { ParserSettings } from './parser-settings.ts'
import type { PooledServer, RequestHandlers } from './pooled-server.ts'
import {
  canBeShared,
  FOREIGN,
  hasLiterals,
  isUndescribed,
  type PreparedStatement,
  type ServerStatement,
  standsFor,
} from './server-statements.ts'
import type { SessionState } from './session-state.ts'
import { OWN, swapSettingsQuery } from './state-queries.ts'
import type { StatementChange } from './statement-effects.ts'
import { preparedQuery } from './texts/sql-statements.ts'

/** The memory for a statement, beside its text. */
const STATEMENT_BYTES = 1024
const NO_TYPES = '\0\0'
/** The portal in which a PREPARE is replayed: the client may be using the unnamed one. */
const PORTAL = 'rdsproxy'
const SETTINGS_PORTAL = 'rdsproxy settings'
/** The results of these depend on a cursor or on another statement. */
const VARYING_RESULT = /^\s*(?:fetch|execute)\b/i
const HIDDEN: RequestHandlers = { shows: 'errors' }

const raw = (type: string, text: string): Buffer => message(type, Buffer.from(text, 'latin1'))
const bytesOf = (statement: PreparedStatement | undefined): number =>
  statement === undefined
    ? 0
    : STATEMENT_BYTES + statement.sql.length + statement.types.length + (statement.columns?.length ?? 0)

const readTypes = (description: Buffer): string => bodyOf(description).toString('latin1')

/** Reads what PostgreSQL compares when it replans a statement: the name, type and modifier of each column. */
function readColumns(description: Buffer): string {
  if (typeOf(description) === 'n') return ''
  const fields = new FieldReader(description)
  return Array.from({ length: fields.uint16() }, () => {
    const column = `${fields.rawText()} ${fields.skip(6).oid()} ${fields.skip(2).int32()}`
    fields.skip(2)
    return column
  }).join()
}

function put<Value>(map: Map<string, Value>, name: string, value: Value | undefined): void {
  if (value === undefined) map.delete(name)
  else map.set(name, value)
}

/** Returns the settings with which a statement has read its literals, if the session may have changed them since. */
function formerSettings(statement: PreparedStatement, state: SessionState): ParserSettings | undefined {
  const { parsedWith } = statement
  const current = state.parserSettings
  if (parsedWith === undefined || parsedWith === current || state.parserDoubt === 'transaction') return undefined
  // With another search path, the server reads the literals again.
  if (
    parsedWith.searchPath === state.settings.get('search_path') &&
    parsedWith.key !== current?.key &&
    hasLiterals(statement)
  )
    return parsedWith
  statement.parsedWith = current
  return undefined
}

export class PreparedStatements {
  /** Set when a statement that was prepared again has another result than its client knows. */
  hasChangedResult = false
  /** Set while a statement from SQL's PREPARE may need `describe`. */
  hasUndescribed = false
  readonly #reserve: (bytes: number) => void
  readonly #own = new Map<string, PreparedStatement>()
  /** The functions that undo the changes of the current batch, and how many of those changes the server has confirmed. */
  #undo: (() => void)[] = []
  #confirmed = 0
  #hasLostUnnamed = false

  constructor(reserve: (bytes: number) => void) {
    this.#reserve = reserve
  }

  get(name: string): PreparedStatement | undefined {
    return this.#own.get(name)
  }

  #set(name: string, statement: PreparedStatement | undefined): void {
    this.#reserve(bytesOf(statement) - bytesOf(this.#own.get(name)))
    put(this.#own, name, statement)
  }

  /** Records what a request with a single response does to a name. @returns the request's `onResponse` */
  #change(server: PooledServer, name: string, own: PreparedStatement | undefined, entry?: ServerStatement): () => void {
    const [formerOwn, formerEntry] = [this.#own.get(name), server.statements.get(name)]
    this.#set(name, own)
    put(server.statements, name, entry)
    this.#undo.push(() => {
      this.#set(name, formerOwn)
      // A Parse that fails still drops the unnamed statement.
      put(server.statements, name, name === '' ? FOREIGN : formerEntry)
    })
    return () => this.#confirmed++
  }

  #sendOwn(server: PooledServer, request: Buffer, name: string, entry?: ServerStatement): void {
    server.send(request, { shows: 'errors', onResponse: this.#change(server, name, this.#own.get(name), entry) })
  }

  #vacate(server: PooledServer, name: string): void {
    if (server.statements.has(name)) this.#sendOwn(server, closeStatement(name), name)
  }

  /** Makes a name exist on the server exactly if it does for the client. That is enough to deallocate it, or to be refused it. */
  alignName(server: PooledServer, name: string): void {
    if (!this.#own.has(name)) this.#vacate(server, name)
    else if (!server.statements.has(name)) this.#sendOwn(server, raw('P', `${name}\0\0${NO_TYPES}`), name, FOREIGN)
  }

  /** Changes settings for the next requests. If one fails, the rollback restores them. @returns a function that restores them */
  #swapSettings(server: PooledServer, { values }: ParserSettings): () => void {
    this.#sendOwn(server, raw('P', `\0${OWN}${swapSettingsQuery(values)}\0${NO_TYPES}`), '', FOREIGN)
    server.send(message('B', SETTINGS_PORTAL, '', Buffer.alloc(6)), HIDDEN)
    server.send(message('E', SETTINGS_PORTAL, int32(values.size)), HIDDEN)
    return () => {
      server.send(message('E', SETTINGS_PORTAL, int32(0)), HIDDEN)
      server.send(message('C', `P${SETTINGS_PORTAL}`), HIDDEN)
    }
  }

  /** @returns false if the request has to wait for the server's responses, which may set `hasChangedResult` */
  align(server: PooledServer, name: string, state: SessionState, currentContext: string | undefined): boolean {
    const statement = this.#own.get(name)
    const former = statement && formerSettings(statement, state)
    const context = former === undefined ? currentContext : undefined
    const found = server.statements.get(name)
    if (statement !== undefined && found !== undefined) {
      if (found.statement !== statement && standsFor(found, statement, context)) found.statement = statement
      if (found.statement === statement) return true
    }
    this.#vacate(server, name)
    if (statement === undefined) return true
    const entry = { statement, context: canBeShared(statement) ? context : undefined }
    const restoreSettings = former && this.#swapSettings(server, former)
    if (statement.source === 'sql') {
      this.#sendOwn(server, raw('P', `\0${statement.sql}\0${NO_TYPES}`), '', FOREIGN)
      server.send(message('B', PORTAL, '', Buffer.alloc(6)), HIDDEN)
      this.#sendOwn(server, message('E', PORTAL, int32(0)), name, entry)
      server.send(message('C', `P${PORTAL}`), HIDDEN)
    } else this.#sendOwn(server, raw('P', `${name}\0${statement.sql}\0${statement.types}`), name, entry)
    restoreSettings?.()
    if (!statement.columns && (statement.source === 'protocol' || statement.types === NO_TYPES)) return true
    let hasOtherTypes = false
    // The client would decode rows by the description that it has cached.
    const onResponse = (response: Buffer): void => {
      if (typeOf(response) === 't') hasOtherTypes = readTypes(response) !== statement.types
      // PREPARE has inferred them again. A Parse message can state the original ones.
      else if (hasOtherTypes && statement.source === 'sql')
        this.#set(name, { ...statement, source: 'protocol', sql: preparedQuery(statement.sql) })
      else if (readColumns(response) !== statement.columns) {
        server.statements.set(name, FOREIGN)
        this.hasChangedResult = true
      }
    }
    server.send(raw('D', `S${name}\0`), { shows: 'errors', onResponse })
    return false
  }

  /** Closes the statements of other clients, which dynamic SQL could run by a computed name. */
  closeForeign(server: PooledServer): void {
    for (const [name, { statement }] of [...server.statements])
      if (name !== '' && (statement === undefined || statement !== this.#own.get(name))) this.#vacate(server, name)
  }

  /** Returns the names that the client or the server has. */
  allNames(server: PooledServer): string[] {
    return [...new Set([...this.#own.keys(), ...server.statements.keys()])].filter((name) => name !== '')
  }

  /** Sends a client's Parse message. */
  parse(server: PooledServer, request: Buffer, name: string, statement: PreparedStatement, context?: string): void {
    if (name === '') {
      const onResponse = this.#change(server, name, statement, { statement, context: undefined })
      const onError = (): undefined => {
        this.#hasLostUnnamed = true
      }
      return void server.send(request, { shows: 'all', onResponse, onError })
    }
    this.alignName(server, name)
    const entry = { statement, context: canBeShared(statement) ? context : undefined }
    server.send(request, { shows: 'all', onResponse: this.#change(server, name, statement, entry) })
    if (!VARYING_RESULT.test(statement.sql)) server.send(raw('D', `S${name}\0`), this.describing(name, 'errors'))
  }

  /** Returns the handlers for a Describe, which record the first description of a statement. */
  describing(name: string, shows: RequestHandlers['shows']): RequestHandlers {
    const statement = this.#own.get(name)
    if (statement === undefined || statement.columns !== undefined || VARYING_RESULT.test(statement.sql))
      return { shows }
    const onResponse = (response: Buffer): void => {
      const formerBytes = bytesOf(statement)
      if (typeOf(response) === 't') statement.types = readTypes(response)
      else statement.columns = readColumns(response)
      if (this.#own.get(name) === statement) this.#reserve(bytesOf(statement) - formerBytes)
    }
    return { shows, onResponse }
  }

  /**
   * Describes the statements from SQL's PREPARE, after their transaction: a failure would abort it.
   * @returns false if one is invalid at the moment, so that only this connection knows its result
   */
  async describe(server: PooledServer): Promise<boolean> {
    for (const [name, statement] of this.#own)
      if (isUndescribed(statement)) server.send(raw('D', `S${name}\0`), this.describing(name, 'nothing'))
    await server.sync().catch((error) => server.isClosed && Promise.reject(error))
    this.hasUndescribed = false
    return !this.#own.values().some(isUndescribed)
  }

  /** Sends a client's Close message. */
  close(server: PooledServer, request: Buffer, name: string): void {
    server.send(request, { shows: 'all', onResponse: this.#change(server, name, undefined) })
  }

  /** Called for each Query, which drops the unnamed statement. */
  dropUnnamed(server: PooledServer): void {
    if (this.#own.has('')) this.#set('', undefined)
    if (server.statements.has('')) server.statements.set('', FOREIGN)
  }

  /** Records a change that SQL has made. */
  apply(server: PooledServer, change: StatementChange, parsedWith: ParserSettings | undefined): void {
    if (change.tag === 'PREPARE') {
      const { name, sql, effects } = change
      // A copy does not keep the rest of a long text in memory.
      const statement = {
        source: 'sql',
        sql: structuredClone(sql),
        effects,
        types: NO_TYPES,
        columns: undefined,
        parsedWith,
      } as const
      this.#set(name, statement)
      server.statements.set(name, { statement, context: undefined })
      this.hasUndescribed = true
      return
    }
    for (const name of change.tag === 'DEALLOCATE' ? [change.name] : this.allNames(server)) {
      this.#set(name, undefined)
      server.statements.delete(name)
    }
  }

  /** Makes the confirmed changes final, so that a long batch needs little memory. */
  forgetConfirmed(): void {
    if (this.#confirmed > 0) this.#undo = this.#undo.slice(this.#confirmed)
    this.#confirmed = 0
  }

  /** Ends a batch, and undoes the changes that the server has not made. @param isRetried whether to undo the others too */
  settle(isRetried: boolean): void {
    while (this.#undo.length > (isRetried ? 0 : this.#confirmed)) this.#undo.pop()?.()
    if (this.#hasLostUnnamed && !isRetried) this.#set('', undefined)
    this.forgetConfirmed()
    this.#hasLostUnnamed = false
    this.hasChangedResult = false
  }
}
