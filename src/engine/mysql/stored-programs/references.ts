/**
 * Finds the stored programs and views that SQL may run. It may find too many, but needs no balanced quotes: the catalog shows the
 * bodies of programs without the escapes in their strings. All text is bytes (`latin1`). Pure.
 */
import { lex, type Quoting } from '../wire/lexer.ts'
import { LiteralFilter } from '../wire/literal-filter.ts'

/** `read` stands for any use of a table or view, and `write` for the triggers that a change of it fires. */
export type ProgramKind = 'function' | 'procedure' | 'read' | 'write'

/** All clients of a pool wait while a text is lexed. */
const LEXED_BYTES_MAX = 1 << 17
/** Far more than a statement has names. Only text whose strings were not removed gets there. */
export const REFERENCES_MAX = 20_000

const NAME = /(?<![\w$\x80-\xff])[\w$\x80-\xff]{1,192}|(?<!`)`(?:[^`]|``){1,192}`|(?<!")"(?:[^"]|""){1,192}"/.source
const QUALIFIED = `(?:(${NAME})\\s*\\.\\s*)?(${NAME})`
/** The lookahead tries each quote as an opening one. A comment may hide a parenthesis. */
const USE = new RegExp(`(?=${QUALIFIED}(\\s*(?:[(#]|/\\*|--))?)`, 'g')
const CALL = new RegExp(`\\bcall\\b\\s*${QUALIFIED}`, 'gi')
const WRITES = /\b(?:(?:insert|replace)\b(?!\s*\()|(?<!\bfor\s)update\b|delete\b|load\b)/i

/** A name stands for all of its spellings, and those beyond ASCII for each other, as they depend on the client's character set. */
const folded = (name: string): string => (/[\x80-\xff]/.test(name) ? '*' : name.toLowerCase())
const unquoted = (name: string): string =>
  /^[`"]/.test(name) ? name.slice(1, -1).replaceAll(name[0]!.repeat(2), name[0]!) : name

export const programKey = (kind: ProgramKind, schema: string, name: string): string =>
  `${kind}\0${folded(schema)}\0${folded(name)}`
export const isKeyOf = (kind: ProgramKind, key: string): boolean => key.startsWith(kind)
export const nameInKey = (key: string): string => key.slice(key.lastIndexOf('\0') + 1)

/**
 * Replaces comments and single-quoted strings by spaces. A long text keeps its comments.
 * @param quoting undefined if the text cannot be lexed, and so stays as it is
 */
export function codeOf(sql: string, quoting: Quoting | undefined, keepsStrings = false): string {
  if (quoting !== undefined && sql.length > LEXED_BYTES_MAX && !keepsStrings)
    return new LiteralFilter(quoting).push(sql)
  if (quoting === undefined || !/['#]|--|\/\*/.test(sql)) return sql
  let code = ''
  for (const { kind, source } of lex(sql, quoting))
    code += kind === 'comment' || (source[0] === "'" && !keepsStrings) ? ' ' : source
  return code
}

/** Returns the keys of all that the text may run. It stops above `REFERENCES_MAX`. */
export function referencesIn(code: string, defaultSchema: string, writes = WRITES.test(code)): Set<string> {
  const keys = new Set<string>()
  const add = (kind: ProgramKind, [, schema, name]: RegExpExecArray): void =>
    void keys.add(programKey(kind, schema === undefined ? defaultSchema : unquoted(schema), unquoted(name!)))
  for (const call of code.matchAll(CALL)) add('procedure', call)
  for (const use of code.matchAll(USE)) {
    if (keys.size > REFERENCES_MAX) break
    if (use[1] === undefined && /^\d+$/.test(use[2]!)) continue
    add('read', use)
    if (writes) add('write', use)
    if (use[3] !== undefined) add('function', use)
  }
  return keys
}

/** The hash of names without a first word in ASCII. */
export const ANY_WORD = 0

/** Tests a 16-bit hash of each run of letters and underscores, whatever their case. Hot path of `npm run bench -- pool`. */
export function someWord(text: string, test: (hash: number) => boolean): boolean {
  let hash = 0
  for (let at = 0; at <= text.length; at++) {
    const code = at < text.length ? text.charCodeAt(at) | 0x20 : 0
    // Setting the bit for lower case turns an underscore into 0x7f.
    if ((code >= 0x61 && code <= 0x7a) || code === 0x7f) hash = (hash * 31 + code) & 0xffff || 1
    else if (hash !== 0) {
      if (test(hash)) return true
      hash = 0
    }
  }
  return false
}

/** Returns a hash that `someWord` finds in each text that refers to the key. */
export function wordOf(key: string): number {
  let word = ANY_WORD
  someWord(nameInKey(key), (hash) => {
    word = hash
    return true
  })
  return word
}
