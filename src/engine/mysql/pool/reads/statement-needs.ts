/** Reads from the text of a statement or view whether it needs the writer, or else which names it uses. Pure. */
import type { Needs } from '../../../pooling/catalog-cache.ts'
import { References } from '../../../pooling/statement-cache.ts'
import { commandOf, hasSecondStatement, nameUses, type Term, wordSet } from '../../../pooling/statement-names.ts'
import { isBlank, lex, type Quoting, type Token } from '../../wire/lexer.ts'
import { isReadingFunction, RESERVED_WORDS } from './built-in-functions.ts'

/** The schema is empty for the session's default. */
export type ObjectName = readonly [kind: 'table' | 'function', schema: string, name: string]

export const keyOf = (...name: ObjectName): string => name.join('\0')
export const nameOf = (key: string): ObjectName => key.split('\0') as unknown as ObjectName

const QUERIES = wordSet('select table values with explain describe desc show')
/** The words also cover `FOR UPDATE`, `LOCK IN SHARE MODE`, and writes behind WITH and EXPLAIN. */
const WRITING_WORDS = wordSet('update delete into lock sql_calc_found_rows')
const SYSTEM_VARIABLE = /^@@(?:[a-z_]\w*\.)?(\w+)/i
/** Variables that the session's earlier statements have set on the writer. */
const WRITER_VARIABLES = wordSet('identity last_insert_id insert_id warning_count error_count')
/** The views in these schemas only read, but few users may see their definitions. */
const SYSTEM_SCHEMAS = wordSet('information_schema performance_schema mysql sys')
const COMPARISONS = wordSet('= < > like')
const PLAIN_NUMBER = /^(?:[\d.]+(?:e[+-]?\d+)?|0x[\da-f]+|0b[01]+)$/i
/** All supported servers run the executable comments up to this version. */
const OLDEST_VERSION = 80_000
/** 64 characters of three bytes. */
const NAME_BYTES_MAX = 192
const CONSTANT: Term = { key: '' }

/** Whether servers may read a token differently, depending on their version or on `ANSI_QUOTES`. */
function isAmbiguous({ kind, source, end, isUnterminated }: Token, sql: string): boolean {
  if (isUnterminated) return true
  if (kind === 'comment') return source.startsWith('/*!') && Number(source.slice(3)) > OLDEST_VERSION
  // The lexer takes names that begin with a digit for numbers.
  if (kind === 'number') return !PLAIN_NUMBER.test(source) || /[$\x80-\xff]/.test(sql[end] ?? '')
  return source[0] === '$' || (source[0] === '"' && source.includes('\\"'))
}

function unquoted(source: string): Term {
  const quote = source[0]!
  return { key: '', name: source.slice(1, -1).replaceAll(quote + quote, quote) }
}

/** @returns undefined if the text is ambiguous, or uses a variable that only the writer has */
function termsOf(sql: string, quoting: Quoting): Term[] | undefined {
  const terms: Term[] = []
  let variableEnd = 0
  for (const token of lex(sql, quoting)) {
    const { kind, source, start } = token
    if (isAmbiguous(token, sql)) return undefined
    if (isBlank(token) || start < variableEnd) continue
    if (source === '@') {
      const [whole, name = ''] = SYSTEM_VARIABLE.exec(sql.slice(start)) ?? []
      if (whole === undefined || WRITER_VARIABLES.has(name.toLowerCase())) return undefined
      variableEnd = start + whole.length
      terms.push(CONSTANT)
    } else if (kind === 'word') terms.push({ key: source.toLowerCase(), name: source })
    else if (kind === 'name' || source[0] === '"') terms.push(unquoted(source))
    else terms.push(kind === 'symbol' ? { key: source } : CONSTANT)
  }
  // Double quotes may enclose a name. But no table follows a comparison, so the usual strings need no lookup.
  const isOperand = (at: number): boolean => COMPARISONS.has(terms[at - 1]?.key ?? '') && terms[at + 1]?.key !== '('
  return terms.map((term, at) => (term.key === '' && isOperand(at) ? CONSTANT : term))
}

function needsWriter({ key, name }: Term, at: number, terms: readonly Term[]): boolean {
  // A reader shows all events as disabled, and a dump would restore them so.
  if (terms[at - 1]?.key === '.') return `${terms[at - 2]?.name}.${name}`.toLowerCase() === 'information_schema.events'
  const next = terms[at + 1]?.key
  if (key === 'show' && (next === 'events' || terms[at + 2]?.key === 'event')) return true
  if (key === 'insert' || key === 'replace') return next !== '('
  if (key === 'show') return next === 'warnings' || next === 'errors' || next === 'count'
  return WRITING_WORDS.has(key) || (key === 'for' && next === 'share')
}

/** @param schema the schema of unqualified tables */
export function statementNeeds(sql: string, quoting: Quoting, schema = ''): Needs {
  const terms = termsOf(sql, quoting)
  if (terms === undefined || hasSecondStatement(terms) || terms.some(needsWriter)) return 'writer'
  const command = commandOf(terms)
  if (!QUERIES.has(command)) return 'writer'
  const hasTables = terms.some(({ key }) => key === 'from' || key === 'table')
  const references = new References()
  for (const { name, isQuoted, qualifier, hasParentheses, place } of nameUses(terms)) {
    const word = isQuoted || qualifier !== undefined ? '' : name.toLowerCase()
    if (RESERVED_WORDS.has(word)) continue
    if (place === 'call' && !isReadingFunction(word)) return 'writer'
    if (Math.max(name.length, qualifier?.length ?? 0) > NAME_BYTES_MAX) continue
    if (hasParentheses) references.add(keyOf('function', schema, name))
    else if (hasTables && !SYSTEM_SCHEMAS.has(qualifier?.toLowerCase() ?? ''))
      references.add(keyOf('table', qualifier ?? schema, name), place === 'table' && command !== 'show')
  }
  return references.list()
}
