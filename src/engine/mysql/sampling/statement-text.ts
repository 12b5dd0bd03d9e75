/** MySQL's tokens, for normalised statements. */
import { type RawStatement, STATEMENT_CHARS_MAX } from '../../interface/session-sampling.ts'
import { type Dialect, normalizeStatement, parametersOf } from '../../sampling/normalized-statement.ts'
import { patternLexer } from '../sql/pattern-lexer.ts'

/** Double quotes contain a name with `ANSI_QUOTES`. It is replaced like a string, as the session's mode is unknown. */
const PLAIN = `'(?:[^']|'')*'(?!')|"(?:[^"]|"")*"(?!")`
const ESCAPED = String.raw`'(?:[^'\\]|\\.|'')*'(?!')|"(?:[^"\\]|\\.|"")*"(?!")`

const lexerOf = (string: string) =>
  patternLexer(
    ['space', /\s+|(?:#|--(?=\s|$))[^\n]*|\/\*.*?(?:\*\/|$)/sy],
    ['parameter', /\?/y],
    ['text', new RegExp(String.raw`[bxnBXN]?(?:${string})|(\$\w*\$).*?(?:\1|$)|\.?\d(?:[eE][+-]\d|[\w.])*`, 'sy')],
    ['text', /[bxn]?['"].*/isy, true],
    ['word', /[\w$\u0080-\uffff]+|`(?:[^`]|``)*`?/y],
  )

const DIALECT: Dialect = {
  // The other way is that of `NO_BACKSLASH_ESCAPES`.
  lexers: { usual: lexerOf(ESCAPED), other: lexerOf(PLAIN) },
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
