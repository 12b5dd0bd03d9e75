/** Recognises the queries with which clients tell the writer from a reader. Pure. */
import { type Quoting, tokensOf } from '../wire/lexer.ts'
import { LEXED_BYTES_MAX } from './query-analysis.ts'

const ROLE_VARIABLES = ['read_only', 'innodb_read_only', 'super_read_only']
const NAMES_ROLE = new RegExp(`\\b(?:${ROLE_VARIABLES.join('|')})\\b`, 'i')
const READS_ROLE = new RegExp(`@@(?:global ?\\.)?[ \`]{0,2}${NAMES_ROLE.source}`, 'i')
const SHOW_VARIABLES = /\bSHOW (?:\w+ )?VARIABLES\b(?: LIKE '([\w%\\]{1,64})')?/gi

function matchesRole(like: string): boolean {
  const pattern = new RegExp(`^${like.replaceAll('\\', '').replaceAll('_', '.').replace(/%+/g, '.*')}$`, 'i')
  return ROLE_VARIABLES.some((name) => pattern.test(name))
}

/** Returns the tokens with single spaces, without comments and strings other than names and their patterns. */
const normalize = (sql: string, quoting: Quoting): string =>
  [...tokensOf(sql, quoting)]
    .filter(({ kind, source }) => kind !== 'comment' && (kind !== 'text' || /^.[\w%\\]*.$/.test(source)))
    .map(({ source }) => source)
    .join(' ')

/** @param quoting undefined if the text cannot be lexed */
export function asksForRole(sql: string, quoting: Quoting | undefined): boolean {
  if (!/read_only|variables/i.test(sql)) return false
  const code = quoting === undefined || sql.length > LEXED_BYTES_MAX ? sql : normalize(sql, quoting)
  if (READS_ROLE.test(code) || (/\b(?:global|session)_variables\b/i.test(code) && NAMES_ROLE.test(code))) return true
  return code.matchAll(SHOW_VARIABLES).some(([, like = '%']) => matchesRole(like))
}
