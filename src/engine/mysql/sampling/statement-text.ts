/** MySQL's tokens, for normalised statements. */
import { type RawStatement, STATEMENT_CHARS_MAX } from '../../interface/session-sampling.ts'
import { type Dialect, normalizeStatement, parametersOf } from '../../sampling/normalized-statement.ts'
import { lex, type Token } from '../wire/lexer.ts'

/** 8.0.0. All supported servers run the content of a comment up to this version. */
const COMMON_VERSION = 80_000

const mayBeSkipped = ({ source }: Token): boolean => Number(/^\/\*!(\d+)$/.exec(source)?.[1]) > COMMON_VERSION

/**
 * Drops the content of versioned comments that a server may skip. It ignores quotes then, so such a comment can end elsewhere than
 * when it runs. In that case strings cannot be told from code, and the rest of the statement becomes one value.
 */
function* withoutSkippable(sql: string, tokens: Iterable<Token>): Generator<Token> {
  let skippedEnd = 0
  for (const token of tokens) {
    const { start, end, source } = token
    if (start >= skippedEnd) {
      yield token
      if (!mayBeSkipped(token)) continue
      const closing = sql.indexOf('*/', end)
      if (closing < 0) return
      skippedEnd = closing + 2
    } else if (source.startsWith('/*') || (end >= skippedEnd && source !== '*/')) {
      yield { kind: 'text', start, end: sql.length, source: sql.slice(start), isUnterminated: false }
      return
    }
  }
}

/**
 * Double quotes contain a name with `ANSI_QUOTES`. It is replaced like a string, as the session's mode is unknown. The prefix of
 * `x'1f'` belongs to the value.
 */
const lexerOf = (hasBackslashEscapes: boolean) => (sql: string) =>
  withoutSkippable(sql, lex(sql, { hasBackslashEscapes, hasDollarQuotes: true })).filter(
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
