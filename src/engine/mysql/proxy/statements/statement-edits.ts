/** Changes parts of a statement, so that the columns of its result keep their names. Pure. */

import { identifier } from '../../sql/quoting.ts'
import { lex, type Token } from '../../wire/lexer.ts'

/** Replaces the text from `start` to `end`. */
export interface Edit {
  readonly start: number
  readonly end: number
  readonly text: string
}

/** MySQL refuses longer aliases. */
const ALIAS_CHARS_MAX = 255
const MODIFIER = /^(?:ALL|DISTINCT|DISTINCTROW|HIGH_PRIORITY|STRAIGHT_JOIN|SQL_\w+)$/
const AFTER_COLUMNS = /^(?:FROM|INTO|WHERE|GROUP|HAVING|WINDOW|ORDER|LIMIT|FOR|LOCK|UNION|EXCEPT|INTERSECT)$/

/** @returns the tokens of each statement in a text, without the semicolons */
export function splitStatements(tokens: readonly Token[]): readonly (readonly Token[])[] {
  const statements: Token[][] = [[]]
  for (const token of tokens) {
    if (token.source === ';') statements.push([])
    else statements.at(-1)?.push(token)
  }
  return statements.filter(({ length }) => length > 0)
}

/** @returns the tokens of each column of a `SELECT` */
function columnsOf(statement: readonly Token[]): readonly (readonly Token[])[] {
  if (statement[0]?.source !== 'SELECT') return []
  const columns: Token[][] = [[]]
  let depth = 0
  for (const token of statement.slice(1)) {
    const { source } = token
    if (depth === 0 && AFTER_COLUMNS.test(source)) break
    if (source === '(') depth++
    if (source === ')') depth--
    if (depth === 0 && source === ',') columns.push([])
    else if (columns[0]?.length !== 0 || !MODIFIER.test(source)) columns.at(-1)?.push(token)
  }
  return columns
}

/** A column without an alias is called like its expression. Only forms that cannot end with an alias are recognised. */
function aliases(text: string, tokens: readonly Token[], edits: readonly Edit[]): readonly Edit[] {
  return splitStatements(tokens)
    .flatMap(columnsOf)
    .flatMap((column) => {
      const [first, last] = [column[0], column.at(-1)]
      if (first === undefined || last === undefined || (first !== last && last.source !== ')')) return []
      const name = text.slice(first.start, last.end)
      const isChanged = edits.some(({ start }) => start >= first.start && start < last.end)
      if (!isChanged || name.length > ALIAS_CHARS_MAX) return []
      return [{ start: last.end, end: last.end, text: ` AS ${identifier(name)}` }]
    })
}

/**
 * Keeps the edits that are outside of strings with and without `NO_BACKSLASH_ESCAPES`, as far as the text is valid in that mode.
 * The server's status flag is not enough: a command can change the mode, and a routine that sets it leaves the flag wrong.
 */
function outsideStrings(text: string, edits: readonly Edit[]): readonly Edit[] {
  if (edits.length === 0 || !/\\['"]/.test(text)) return edits
  const readings = [true, false]
    .map((hasBackslashEscapes) => [...lex(text, { hasBackslashEscapes })])
    .filter((tokens) => !tokens.some(({ source, isUnterminated }) => isUnterminated || source === '\\'))
  if (readings.length === 0) return []
  const strings = readings.flat().filter(({ kind }) => kind === 'text')
  return edits.filter((edit) => !strings.some(({ start, end }) => start < edit.start && edit.start < end))
}

/** @param wanted must not overlap @returns undefined if nothing changes */
export function applyEdits(text: string, tokens: readonly Token[], wanted: readonly Edit[]): string | undefined {
  const edits = outsideStrings(text, wanted)
  if (edits.length === 0) return undefined
  let at = 0
  let edited = ''
  for (const edit of [...edits, ...aliases(text, tokens, edits)].sort((a, b) => a.start - b.start)) {
    edited += text.slice(at, edit.start) + edit.text
    at = edit.end
  }
  return edited + text.slice(at)
}
