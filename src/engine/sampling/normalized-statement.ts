/**
 * Normalises SQL, so that executions of a statement with different values have the same text, and the text contains no data.
 * It works on tokens and not on a syntax tree, because engines truncate the statements that they report. Pure.
 *
 * Hot path of `npm run bench -- insights`: it runs for each active session in each sample.
 */
import { type RawStatement, STATEMENT_CHARS_MAX } from '../interface/session-sampling.ts'
import type { Lexer } from '../interface/sql-token.ts'

export interface Dialect {
  /** A session can choose whether a backslash escapes a quote: `usual` follows the engine's default, and `other` the opposite. */
  readonly lexers: { readonly usual: Lexer; readonly other: Lexer }
  /** @param number counts the placeholders of a statement from 1 */
  placeholder(number: number): string
}

/** The end of a statement that is not complete. */
export const CUT = ' ...'

/** Stands for a value until the placeholders are numbered. Engines allow it in no name. */
const VALUE = '\0'
/** The part of a truncated statement that is kept. Where the engine cuts it depends on the lengths of its values. */
const TRUNCATED_CHARS = 500

interface Token {
  readonly kind: 'value' | 'other'
  readonly text: string
  readonly hasSpaceBefore: boolean
}

function tokenize(sql: string, lex: Lexer): { tokens: Token[]; endsInString: boolean } {
  const tokens: Token[] = []
  let hasSpaceBefore = false
  let endsInString = false
  for (const { kind, source: text, isUnterminated } of lex(sql)) {
    const isBlank = kind === 'space' || kind === 'comment' || text === VALUE
    const isValue = kind === 'text' || kind === 'number' || kind === 'parameter'
    if (!isBlank) tokens.push({ kind: isValue ? 'value' : 'other', text, hasSpaceBefore })
    hasSpaceBefore = isBlank
    endsInString = isValue && isUnterminated
  }
  return { tokens, endsInString }
}

const ESCAPED_QUOTE = /\\['"]/

/** Finds the tokens that are certain. After a quote that may or may not be escaped, the contents of strings could look like SQL. */
function certainTokens({ text, isTruncated }: RawStatement, dialect: Dialect): { tokens: Token[]; isCut: boolean } {
  const usual = tokenize(text, dialect.lexers.usual)
  if (!ESCAPED_QUOTE.test(text)) return { tokens: usual.tokens, isCut: isTruncated }
  const other = tokenize(text, dialect.lexers.other)
  if (!isTruncated && other.endsInString && !usual.endsInString) return { tokens: usual.tokens, isCut: false }
  const differs = usual.tokens.findIndex((token, i) => token.text !== other.tokens[i]?.text)
  return differs < 0
    ? { tokens: usual.tokens, isCut: isTruncated }
    : { tokens: usual.tokens.slice(0, differs + 1), isCut: true }
}

const BEFORE_SIGN = /^(?:[^\w)\]"`]|select|and|or|between|when|then|else)$/i
const ORDERING = /^(?:order|group) by$/i
const AFTER_ORDERING = /^(?:[();]|limit|offset|having|fetch|union|for)$/i

/** Joins the tokens. The sign of a number belongs to its value, and the positions in `ORDER BY 1, 2` are no values. */
function withoutValues(tokens: readonly Token[]): string {
  let text = ''
  let isOrdering = false
  for (const [i, token] of tokens.entries()) {
    const before = tokens[i - 1]
    const isBehindBy = before?.text.length === 2 && ORDERING.test(`${tokens[i - 2]?.text} ${before.text}`)
    isOrdering = (isOrdering || isBehindBy) && !AFTER_ORDERING.test(token.text)
    if (token.hasSpaceBefore && text !== '') text += ' '
    if (token.kind === 'value') {
      const isPosition = isOrdering && (isBehindBy || before?.text === ',') && /^\d\d?$/.test(token.text)
      text += isPosition ? token.text : VALUE
    } else {
      const isSign = token.text === '-' && tokens[i + 1]?.kind === 'value' && before?.kind !== 'value'
      if (!isSign || !BEFORE_SIGN.test(before?.text ?? '')) text += token.text
    }
  }
  return text
}

const MORE = ' /*, ... */'
const LIST = new RegExp(String.raw`(\bin ?\(|\barray ?\[) ?${VALUE}(?: ?, ?${VALUE})*(?: ?,? ?$| ?(?=[)\]]))`, 'gi')
const ROW = String.raw`\((?:[^()]|\([^()]*\))*\)`
const ROWS = new RegExp(String.raw`(\bvalues ?${ROW})(?: ?, ?${ROW})+(?: ?,[^)]*$)?`, 'gi')

/** Returns the statement with placeholders, single spaces, no comments, and only the first item of each list of values. */
export function normalizeStatement(statement: RawStatement, dialect: Dialect): string {
  const isTruncated = statement.isTruncated || statement.text.length > STATEMENT_CHARS_MAX
  const { tokens, isCut } = certainTokens({ text: statement.text.slice(0, STATEMENT_CHARS_MAX), isTruncated }, dialect)
  let count = 0
  const text = withoutValues(tokens)
    .replace(/[ ;]+$/, '')
    .replace(LIST, `$1${VALUE}${MORE}`)
    .replace(ROWS, `$1${MORE}`)
    .replaceAll(VALUE, () => dialect.placeholder(++count))
  return isCut ? text.slice(0, TRUNCATED_CHARS) + CUT : text
}

/** Returns the parameters of a statement, whose values are not in its text. */
export const parametersOf = (text: string, { lexers }: Dialect): string[] =>
  [...lexers.usual(text)].flatMap(({ kind, source }) => (kind === 'parameter' ? source : []))
