/**
 * Splits the text of a command into statements with their effects. Pure.
 *
 * Hot path: ordinary queries are recognised by regular expressions, and not lexed.
 */

import { type Quoting, type Token, tokensOf } from '../wire/lexer.ts'
import { effectOfChange } from './found-rows.ts'
import { type Action, readStatement, type Statement } from './statement-effects.ts'
import {
  applyEdits,
  CONSISTENCY_VARIABLE,
  type Edit,
  findSubstitutions,
  type Substitution,
  substituteDiagnostics,
} from './substitutions.ts'

export interface Analysis {
  /** The statements, at least one. */
  readonly statements: readonly Statement[]
  readonly substitutions: readonly Substitution[]
  /** The text for the server, if it differs. */
  readonly rewritten: string | undefined
  /** Whether it reads `FOUND_ROWS()` after a statement that may have kept the connection's earlier count. */
  readonly inheritsFoundRows?: boolean
}

/** Longer text is only searched for keywords, since all clients wait while it is lexed. */
export const LEXED_BYTES_MAX = 1 << 17

export const analysisOf = (statement: Statement): Analysis => ({
  statements: [statement],
  substitutions: [],
  rewritten: undefined,
})
const PLAIN_SELECT = analysisOf({ action: { is: 'select' }, foundRows: 'rows' })
const PLAIN_CHANGE = analysisOf({ action: { is: 'change' }, foundRows: 'publishes' })
const SEARCHING_CHANGE = analysisOf({ action: { is: 'change' }, foundRows: 'may-set' })
export const OTHER = analysisOf({ action: { is: 'other' } })

const NEEDS_LEXER =
  /:=|;\s*\S|into\s*[@/#*-]|_locks?\b|(?:row|warning|error)_count|found_rows|_consistency|session_status|(?:connection|insert)_id/i
/** Drivers and tracing libraries put a comment first. */
const PLAIN_START = /^\s*(?:\/\*(?!!)[^*]*\*\/\s*)?(?=(?:(select)|insert|update|delete|replace)\b)/i
/** The statements that leave state which the server does not report. */
const UNREPORTED =
  /@[\w$.`'"]{1,66}\s*:=|into\s*@|get_lock|handler\s+\S{1,140}\s+open|with\s+read\s+lock|lock\s+instance|session_track|(?:deallocate|drop)\s+prepare/i

/** Returns the effects of text that is not lexed. */
export const opaqueStatement = (text: string): Statement => ({
  action: { is: 'opaque' },
  pin: UNREPORTED.test(text) ? 'a statement that may leave state and could not be analyzed' : undefined,
})

/** Whether the tokens begin a stored program, whose body contains semicolons and does not run now. */
function definesProgram(tokens: readonly Token[]): boolean {
  if (tokens[0]?.source !== 'CREATE' && tokens[0]?.source !== 'ALTER') return false
  const object = tokens.find(({ source }) =>
    /^(?:PROCEDURE|FUNCTION|TRIGGER|EVENT|TABLE|VIEW|INDEX|USER)$/.test(source),
  )
  return /^(?:PROCEDURE|FUNCTION|TRIGGER|EVENT)$/.test(object?.source ?? '')
}

/** Yields the tokens of each statement. */
export function* splitStatements(sql: string, quoting: Quoting): Generator<Token[]> {
  let tokens: Token[] = []
  for (const token of tokensOf(sql, quoting)) {
    if (token.source === ';') {
      if (tokens.length > 0) yield tokens
      tokens = []
    } else if (token.kind !== 'comment') tokens.push(token)
  }
  if (tokens.length > 0) yield tokens
}

/** The statements that evaluate their expressions at once, unlike a view's definition. */
const EVALUATES: ReadonlySet<Action['is']> = new Set(['select', 'change', 'set', 'call'])
/** Statements that compare `CONNECTION_ID()` with the server's own ids need the real one. */
const USES_SERVER_IDS = /processlist|is_used_lock|thread_id|performance_schema|\bsys\./i
const SHOW_COUNT = /^\s*show\s+count\s*\(\s*\*\s*\)\s*(warning|error)s[\s;]*$/i
const SHOW_CONSISTENCY = new RegExp(
  `^\\s*show\\s+(?:session\\s+)?variables\\s+like\\s*'${CONSISTENCY_VARIABLE}'[\\s;]*$`,
  'i',
)

function lexQuery(sql: string, quoting: Quoting): Analysis {
  const statements: Statement[] = []
  const substitutions: Substitution[] = []
  const edits: Edit[] = []
  const usesServerIds = USES_SERVER_IDS.test(sql)
  const mentionsLock = /get_lock/i.test(sql)
  let [hasSelected, mayHaveCounted, inheritsFoundRows] = [false, false, false]
  for (const tokens of splitStatements(sql, quoting)) {
    if (definesProgram(tokens)) {
      statements.push({ action: { is: 'ddl' } }, opaqueStatement(sql.slice(tokens.at(-1)!.end)))
      break
    }
    const statement = readStatement({ sql, tokens, quoting })
    const { action } = statement
    const assignments = action.is === 'set' ? action.edits : []
    // Values that an earlier statement of this text has produced are on the server.
    const isNeeded = ({ value, start }: Substitution): boolean => {
      if (value === 'consistency') return !assignments.some((edit) => edit.start <= start && start < edit.end)
      if (value === 'connectionId') return !usesServerIds
      if (value !== 'foundRows') return statements.length === 0
      inheritsFoundRows ||= mayHaveCounted && !hasSelected
      return !hasSelected && !mayHaveCounted
    }
    if (EVALUATES.has(action.is)) substitutions.push(...findSubstitutions(sql, tokens).filter(isNeeded))
    edits.push(...assignments)
    const [asSet, ...counts] =
      (action.is === 'diagnostics' && statements.length === 0 && substituteDiagnostics(tokens)) || []
    if (asSet !== undefined) edits.push(asSet)
    substitutions.push(...counts)
    // An earlier statement may have put the text together.
    const isDynamic = action.is === 'prepare' && action.text === undefined && statements.length > 0
    statements.push(isDynamic && mentionsLock ? { ...statement, pin: 'GET_LOCK in dynamic SQL' } : statement)
    mayHaveCounted ||= statement.foundRows === 'may-set'
    hasSelected ||= /^(?:rows|sets)$/.test(statement.foundRows ?? '') || action.is === 'call' || action.is === 'execute'
  }
  if (statements.length === 0) return OTHER
  edits.push(...substitutions)
  return {
    statements,
    substitutions,
    inheritsFoundRows,
    rewritten: edits.length > 0 ? applyEdits(sql, edits) : undefined,
  }
}

/**
 * @param sql as bytes (`latin1`)
 * @param quoting undefined if the text cannot be lexed
 * @throws ClientError for an invalid consistency level
 */
export function analyze(sql: string, quoting: Quoting | undefined): Analysis {
  const plain = PLAIN_START.exec(sql)
  if (plain !== null && !NEEDS_LEXER.test(sql)) {
    if (plain[1] !== undefined) return PLAIN_SELECT
    return effectOfChange(sql.slice(plain[0].length)) === 'publishes' ? PLAIN_CHANGE : SEARCHING_CHANGE
  }
  if (quoting === undefined || sql.length > LEXED_BYTES_MAX) return analysisOf(opaqueStatement(sql))
  if (SHOW_CONSISTENCY.test(sql))
    return lexQuery(`SELECT '${CONSISTENCY_VARIABLE}' AS Variable_name, @@${CONSISTENCY_VARIABLE} AS Value`, quoting)
  const counted = SHOW_COUNT.exec(sql)?.[1]?.toLowerCase()
  if (counted === undefined) return lexQuery(sql, quoting)
  return {
    ...lexQuery(`SELECT @@session.${counted}_count`, quoting),
    statements: [{ action: { is: 'diagnostics' }, foundRows: 'rows' }],
  }
}
