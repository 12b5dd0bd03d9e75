/** Finds the placeholders `:name` in a statement, and checks that it is only one. Pure. */
import type { Lexer } from '../interface/sql-token.ts'
import { type BoundText, SessionError } from '../interface/user-session.ts'

export interface Dialect {
  readonly lex: Lexer
  /** Whether semicolons can be part of a statement with these words, in lower case, before the first one. */
  hasBody(words: readonly string[]): boolean
  /** Writes the placeholder for the parameter of this number, from 1. */
  placeholder(number: number): string
  /** Whether placeholders have numbers, so that a parameter can be used several times. */
  readonly isNumbered: boolean
}

const PLACEHOLDER = /:[\p{L}\p{N}_]+/uy
const END_OF_OPERAND = /[\p{L}\p{N}_)\]`"]/u

/** @see UserSessions.bind */
export function bindNames(sql: string, given: ReadonlySet<string>, dialect: Dialect): BoundText {
  const numbers = new Map<string, number>()
  const names: string[] = []
  const words: string[] = []
  const parts: string[] = []
  let copied = 0
  let parentheses = 0
  let brackets = 0
  let hasEnded = false
  let hasBody: boolean | undefined
  let own: string | undefined
  for (const { kind, start, source: token } of dialect.lex(sql)) {
    if (kind === 'space' || kind === 'comment' || start < copied) continue
    if (hasEnded && token !== ';') throw new SessionError('SeveralStatements', "Multistatements aren't supported.")
    if (token === '(' || token === ')') parentheses += token === '(' ? 1 : -1
    else if (token === '[' || token === ']') brackets += token === '[' ? 1 : -1
    else if (token === ';' && parentheses <= 0 && words.length > 0) {
      hasBody ??= dialect.hasBody(words)
      hasEnded = !hasBody
    } else if (kind === 'parameter') own = token
    else if (kind === 'word' || kind === 'number') words.push(token.toLowerCase())
    else if (token === ':') {
      PLACEHOLDER.lastIndex = start
      const name = PLACEHOLDER.exec(sql)?.[0].slice(1)
      if (name === undefined) continue
      const followsOperand = END_OF_OPERAND.test(sql.charAt(start - 1))
      // Slices of arrays (`a[1:2]`, `a[:2]`) and labels (`outer:LOOP`) also have colons.
      if (given.has(name) && !(followsOperand && brackets > 0)) {
        if (!dialect.isNumbered || !numbers.has(name)) numbers.set(name, names.push(name))
        parts.push(sql.slice(copied, start), dialect.placeholder(numbers.get(name) ?? 0))
        copied = start + 1 + name.length
      } else if (!followsOperand && brackets <= 0)
        throw new SessionError('InvalidPlaceholder', `Cannot find parameter: ${name}`)
    }
  }
  if (own !== undefined && given.size > 0)
    throw new SessionError(
      'InvalidPlaceholder',
      `The placeholder ${own} is not supported. Use named ones, such as :id.`,
    )
  return { text: parts.join('') + sql.slice(copied), names }
}
