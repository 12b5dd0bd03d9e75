/** Reads the text of definitions for upgrades. Pure. */
import { identifier } from '../sql/quoting.ts'
import { DEFAULT_QUOTING, lex, tokensOf } from '../wire/lexer.ts'

/**
 * Returns the phrases that a definition has as unquoted, unqualified words.
 * @param phrases in upper case, with a space between tokens
 */
export function findWords(definition: string, phrases: readonly string[], sqlMode: string): string[] {
  const tokens = tokensOf(definition, { hasBackslashEscapes: !sqlMode.includes('NO_BACKSLASH_ESCAPES') })
  const words = [...tokens].map(({ kind, source }) => (kind === 'word' || kind === 'symbol' ? source : '?'))
  const text = ` ${words.join(' ')} `
  return phrases.filter((phrase) => text.includes(` ${phrase} `))
}

/** Whether a list of quoted names has a column. */
export const hasColumn = (list: string, column: string): boolean =>
  lex(list.toLowerCase(), DEFAULT_QUOTING).some(({ source }) => source === identifier(column.toLowerCase()))

/** Returns the spatial indexes in the result of `SHOW CREATE TABLE`, with their comments and visibility. */
export function spatialIndexes(table: string): { readonly name: string; readonly definition: string }[] {
  const lines: string[][] = [[]]
  for (const { kind, source } of lex(table, DEFAULT_QUOTING))
    if (kind === 'space' && source.includes('\n')) lines.push([])
    else lines.at(-1)?.push(source)
  return lines
    .filter(([first]) => first === 'SPATIAL')
    .map((tokens) => ({
      name: tokens.find((each) => each.startsWith('`')) ?? '',
      definition: tokens.join('').replace(/,$/, ''),
    }))
}
