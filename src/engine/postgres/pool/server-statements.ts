/** Prepared statements, and which of them the clients of a server connection can share. Pure. */
import type { ParserSettings } from './parser-settings.ts'
import type { Effects } from './statement-effects.ts'
import { splitStatements } from './texts/sql-statements.ts'

/** A statement as its client has prepared it. Its texts have one character for each byte. */
export interface PreparedStatement {
  /** `sql`: the text is a whole PREPARE statement. */
  readonly source: 'protocol' | 'sql'
  readonly sql: string
  readonly effects: Effects
  /** The end of its Parse message. The types that the server has inferred replace the client's. */
  types: string
  /** The names and types of its result; undefined until the server has described it, and if they may change. */
  columns: string | undefined
  /** undefined if the settings are not known. */
  parsedWith: ParserSettings | undefined
}

export interface ServerStatement {
  statement: PreparedStatement | undefined
  /** The settings under which its constants were parsed; undefined: it is not shared. */
  readonly context: string | undefined
}

/** Stands for a name that is taken by a statement of no use to any client. */
export const FOREIGN: ServerStatement = { statement: undefined, context: undefined }

/** Stands for a statement of the pool, which outlasts handovers. */
export const INTERNAL: ServerStatement = { statement: undefined, context: '' }

/** Each statement that a connection keeps for later clients costs the server memory, and each handover a microsecond. */
const SHARED_MAX = 200
const SHARED_CHARS_MAX = 16_384
/** The server evaluates these constants when it parses them. */
const RELATIVE_TIME = /['$]\s*(?:now|today|tomorrow|yesterday)\b/i

export const canBeShared = ({ source, sql }: PreparedStatement): boolean =>
  source === 'protocol' && sql.length <= SHARED_CHARS_MAX && !RELATIVE_TIME.test(sql)

/** Enough for the comments before a statement's first word. */
const HEAD_TOKENS = 32
/** Utility statements evaluate their literals when they run. */
const ANALYZED = /^(?:select|insert|update|delete|merge|with|values|call|\()$/

/** Whether the server may evaluate string literals when it prepares a statement. */
export const hasLiterals = ({ source, sql }: PreparedStatement): boolean =>
  /'|\$\D/.test(sql) &&
  (source === 'sql' || ANALYZED.test(splitStatements(sql, 'standard', HEAD_TOKENS).statements[0]?.words[0] ?? ''))

/** Whether a statement cannot be replayed, as a change of its result would go unnoticed. */
export const isUndescribed = (statement: PreparedStatement | undefined): boolean =>
  statement?.source === 'sql' && statement.columns === undefined

/** Whether a server's statement behaves like a client's own. */
export const standsFor = (
  { statement, context }: ServerStatement,
  own: PreparedStatement,
  ownContext?: string,
): boolean =>
  context !== undefined &&
  context === ownContext &&
  own.columns !== undefined &&
  statement?.sql === own.sql &&
  statement.types === own.types &&
  statement.columns === own.columns

/** Returns the names of the statements that a connection closes when it changes its client. */
export function surplusStatements(statements: ReadonlyMap<string, ServerStatement>): string[] {
  const names: string[] = []
  for (const [name, { context }] of statements)
    if (context === undefined || statements.size - names.length > SHARED_MAX) names.push(name)
  return names
}
