/** MySQL's tokens, for normalised statements. */
import { type RawStatement, STATEMENT_CHARS_MAX } from '../../interface/session-sampling.ts'
import { type Dialect, normalizeStatement, parametersOf } from '../../sampling/normalized-statement.ts'
import { lex } from '../wire/lexer.ts'

/**
 * Double quotes contain a name with `ANSI_QUOTES`. It is replaced like a string, as the session's mode is unknown. The prefix of
 * `x'1f'` belongs to the value.
 */
const lexerOf = (hasBackslashEscapes: boolean) => (sql: string) =>
  lex(sql, { hasBackslashEscapes, hasDollarQuotes: true }).filter(
    ({ source, end }) => !((sql[end] === "'" || sql[end] === '"') && /^[bxn]$/i.test(source)),
  )

const DIALECT: Dialect = {
  // The other way is that of `NO_BACKSLASH_ESCAPES`.
  lexers: { usual: lexerOf(true), other: lexerOf(false) },
  placeholder: () => '?',
}

/** Bytes of binary values that are not UTF-8 are read as this. */
const NO_CHARACTER = '\ufffd'
const SENSITIVE = /identified|passw|secret|credential|crypt/i
/** A password without quotes is a syntax error, but the statement runs for a moment. */
const UNQUOTED_PASSWORD = /(\bidentified\b.*?\b(?:by|as) |_password ?= ?)(?!\?|random\b)\S+/gi

export const normalize = (statement: RawStatement): string =>
  normalizeStatement(statement, DIALECT).replace(UNQUOTED_PASSWORD, '$1?')

/** The process list shows a prepared statement with its values, once the server has received them. */
export const isRepeatable = ({ text, isTruncated }: RawStatement): boolean =>
  !isTruncated &&
  text.length <= STATEMENT_CHARS_MAX &&
  !text.includes(NO_CHARACTER) &&
  !SENSITIVE.test(text) &&
  parametersOf(text, DIALECT).length === 0
