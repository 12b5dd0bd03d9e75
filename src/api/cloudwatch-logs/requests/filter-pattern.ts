/**
 * Filter patterns of CloudWatch Logs for text: `FATAL`, `"deadlock detected"`, `ERROR -timeout`, `?ERROR ?FATAL`, `%conn.*lost%`.
 * Patterns for JSON and for fields are refused, because logs of databases have neither.
 */
import { createContext, Script } from 'node:vm'
import { refuse } from '../../errors/api-error.ts'

const TOKEN = /\s*([-?]?)(?:"((?:[^"\\]|\\.)*)"|%([^%]*)%|([^\s"%]+))/y
const TERM = /^[\p{L}\p{N}_]+$/u
const EXPRESSION = /^[\w:#=@/;, ^$?[\]{}|\\*+.-]+$/

/** An expression can take exponentially long, and nothing else runs meanwhile. */
const EXPRESSIONS_MS_MAX = 200
const MATCH = new Script('messages.map((message) => expressions.map((each) => each.test(message)))')

interface Term {
  readonly sign: string
  readonly matches: string | RegExp
}

const invalid = (term: string): never =>
  refuse('InvalidParameterException', `Invalid character(s) in term '${term.slice(0, 128)}'`)

function parseExpression(source: string): RegExp {
  if (!EXPRESSION.test(source)) return invalid(`%${source}%`)
  try {
    return new RegExp(source)
  } catch {
    return invalid(`%${source}%`)
  }
}

function parseTerms(pattern: string): readonly Term[] {
  const text = pattern.trim()
  if (/^[{[]/.test(text))
    refuse('InvalidParameterException', 'Filter patterns for JSON and for fields are not supported in this region.')
  const terms: Term[] = []
  for (let at = 0; at < text.length; at = TOKEN.lastIndex) {
    TOKEN.lastIndex = at
    const [whole, sign = '', phrase, expression, word = ''] = TOKEN.exec(text) ?? []
    if (whole === undefined) return invalid(text.slice(at).trim())
    if (expression !== undefined) terms.push({ sign, matches: parseExpression(expression) })
    else if (phrase !== undefined) terms.push({ sign, matches: phrase.replaceAll(/\\(.)/g, '$1') })
    else if (TERM.test(word)) terms.push({ sign, matches: word })
    else invalid(word)
  }
  return terms
}

function testExpressions(expressions: readonly RegExp[], messages: readonly string[]): readonly (readonly boolean[])[] {
  if (expressions.length === 0) return []
  try {
    return MATCH.runInContext(createContext({ expressions, messages }), { timeout: EXPRESSIONS_MS_MAX })
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ERR_SCRIPT_EXECUTION_TIMEOUT') throw error
    return refuse('InvalidParameterException', 'The regular expression of the filter pattern takes too long.')
  }
}

/** @returns a function that says which messages match @throws ApiError `InvalidParameterException` */
export function parseFilterPattern(pattern: string): (messages: readonly string[]) => readonly boolean[] {
  const all = parseTerms(pattern)
  const isOptional = all.every(({ sign }) => sign === '?')
  // AWS ignores optional terms next to others.
  const terms = isOptional ? all : all.filter(({ sign }) => sign !== '?')
  const expressions = terms.flatMap(({ matches }) => (typeof matches === 'string' ? [] : [matches]))
  return (messages) => {
    const found = testExpressions(expressions, messages)
    return messages.map((message, index) => {
      const isFound = ({ sign, matches }: Term): boolean => {
        const contains =
          typeof matches === 'string'
            ? message.includes(matches)
            : found[index]?.[expressions.indexOf(matches)] === true
        return contains !== (sign === '-')
      }
      return isOptional ? terms.length === 0 || terms.some(isFound) : terms.every(isFound)
    })
  }
}
