/** Finds the placeholders `:name` in a statement, and checks that it is only one. Pure. */
import { type BoundText, SessionError } from '../interface/user-session.ts'

export interface Dialect {
  /** Measures a comment. @returns the position behind it; `at` if none begins there */
  skipComment(sql: string, at: number): number
  /** A sticky pattern for a string or a quoted name, also one without an end. */
  readonly quoted: RegExp
  /** A sticky pattern for the engine's own placeholder. */
  readonly ownPlaceholder: RegExp
  /** Whether semicolons can be part of a statement with these words, in lower case, before the first one. */
  hasBody(words: readonly string[]): boolean
  /** Writes the placeholder for the parameter of this number, from 1. */
  placeholder(number: number): string
  /** Whether placeholders have numbers, so that a parameter can be used several times. */
  readonly isNumbered: boolean
}

const WORD = /[\p{L}\p{N}_][\p{L}\p{N}_$]*/uy
const PLACEHOLDER = /:[\p{L}\p{N}_]+/uy
const END_OF_OPERAND = /[\p{L}\p{N}_)\]`"]/u

export function matchAt(pattern: RegExp, text: string, at: number): string | undefined {
  pattern.lastIndex = at
  return pattern.exec(text)?.[0]
}

/** Splits a statement into tokens, which together are its text. */
function* tokensOf(sql: string, dialect: Dialect): Generator<{ at: number; token: string; isBlank: boolean }> {
  for (let at = 0; at < sql.length; ) {
    const comment = sql.slice(at, dialect.skipComment(sql, at))
    const token =
      comment ||
      (matchAt(dialect.quoted, sql, at) ??
        matchAt(WORD, sql, at) ??
        matchAt(dialect.ownPlaceholder, sql, at) ??
        (sql.startsWith('::', at) ? '::' : matchAt(PLACEHOLDER, sql, at)) ??
        sql.charAt(at))
    yield { at, token, isBlank: comment !== '' || token.trim() === '' }
    at += token.length
  }
}

/** @see UserSessions.bind */
export function bindNames(sql: string, given: ReadonlySet<string>, dialect: Dialect): BoundText {
  const numbers = new Map<string, number>()
  const names: string[] = []
  const words: string[] = []
  // Appending to a string would keep a node of V8 for each token, 32 times the size of the statement.
  const parts: string[] = []
  let parentheses = 0
  let brackets = 0
  let hasEnded = false
  let hasBody: boolean | undefined
  let own: string | undefined
  for (const { at, token, isBlank } of tokensOf(sql, dialect)) {
    if (hasEnded && !isBlank && token !== ';')
      throw new SessionError('SeveralStatements', "Multistatements aren't supported.")
    if (token === '(' || token === ')') parentheses += token === '(' ? 1 : -1
    else if (token === '[' || token === ']') brackets += token === '[' ? 1 : -1
    else if (token === ';' && parentheses <= 0 && words.length > 0) {
      hasBody ??= dialect.hasBody(words)
      hasEnded = !hasBody
    } else if (matchAt(dialect.ownPlaceholder, token, 0) === token) own = token
    else if (matchAt(WORD, token, 0) === token) words.push(token.toLowerCase())
    else if (matchAt(PLACEHOLDER, token, 0) === token) {
      const name = token.slice(1)
      const followsOperand = END_OF_OPERAND.test(sql.charAt(at - 1))
      // Slices of arrays (`a[1:2]`, `a[:2]`) and labels (`outer:LOOP`) also have colons.
      if (given.has(name) && !(followsOperand && brackets > 0)) {
        if (!dialect.isNumbered || !numbers.has(name)) numbers.set(name, names.push(name))
        parts.push(dialect.placeholder(numbers.get(name) ?? 0))
        continue
      }
      if (!followsOperand && brackets <= 0)
        throw new SessionError('InvalidPlaceholder', `Cannot find parameter: ${name}`)
    }
    parts.push(token)
  }
  if (own !== undefined && given.size > 0)
    throw new SessionError(
      'InvalidPlaceholder',
      `The placeholder ${own} is not supported. Use named ones, such as :id.`,
    )
  return { text: parts.join(''), names }
}
