/** Splits a client's SQL into statements. Pure. The text has one character for each byte, as its encoding is the client's. */
import type { SqlToken } from '../../../interface/sql-token.ts'
import { lex, type Quoting } from '../../wire/lexer.ts'

export interface SqlStatement {
  /** The text from its first token to its last. */
  readonly sql: string
  /** The tokens without space and comments. */
  readonly tokens: readonly SqlToken[]
  /** The same tokens as the parser compares them: words in lower case, and names without quotes. */
  readonly words: readonly string[]
}

/** Bounds the time for which one text occupies the process to a few milliseconds. */
const TOKENS_MAX = 20_000

function wordOf({ kind, source }: SqlToken): string {
  if (kind === 'word') return source.replace(/[A-Z]+/g, (letters) => letters.toLowerCase())
  return kind === 'name' ? source.slice(1, -1).replaceAll('""', '"') : source
}

/** @returns `isComplete` false if the text is too long: the last statement is then cut off, and more may follow */
export function splitStatements(
  text: string,
  quoting: Quoting,
  tokensMax = TOKENS_MAX,
): { statements: SqlStatement[]; isComplete: boolean } {
  const groups: SqlToken[][] = [[]]
  let count = 0
  for (const token of lex(text, quoting)) {
    if (++count > tokensMax) break
    if (token.source === ';') groups.push([])
    else if (token.kind !== 'space' && token.kind !== 'comment') groups.at(-1)!.push(token)
  }
  const statements = groups
    .filter((tokens) => tokens.length > 0)
    .map((tokens) => ({ sql: text.slice(tokens[0]!.start, tokens.at(-1)!.end), tokens, words: tokens.map(wordOf) }))
  return { statements, isComplete: count <= tokensMax }
}

const SETTING_ALIASES = new Map([
  ['time zone', 'timezone'],
  ['xml option', 'xmloption'],
  ['names', 'client_encoding'],
  ['schema', 'search_path'],
  ['authorization', 'session_authorization'],
])

/** Reads the beginning of a SET statement. `transaction` stands for the settings that end with the transaction anyway. */
export function readSet({ words }: SqlStatement): { readonly name: string; readonly isLocal: boolean } {
  const hasScope = (words[1] === 'local' || words[1] === 'session') && words[2] !== '.'
  let at = hasScope ? 2 : 1
  let name = words[at] ?? ''
  for (; words[at + 1] === '.'; at += 2) name += `.${words[at + 2]}`
  name = SETTING_ALIASES.get(`${name} ${words[at + 1]}`) ?? SETTING_ALIASES.get(name) ?? name.toLowerCase()
  if (/^(?:constraints|transaction(?:_isolation|_read_only|_deferrable)?)$/.test(name))
    return { name: 'transaction', isLocal: true }
  return { name, isLocal: hasScope && words[1] === 'local' }
}

/** Returns the query of a PREPARE statement. No string precedes it, so the quoting does not matter. */
export const preparedQuery = (prepare: string): string =>
  prepare.slice(Iterator.from(lex(prepare, 'standard')).find(({ source }) => source.toLowerCase() === 'as')?.end)

/** Returns the name by which the server knows a prepared statement. */
export const statementName = (word = ''): string => word.slice(0, 63)
