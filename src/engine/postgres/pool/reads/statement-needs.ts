/** Reads from the text of a statement or function whether it needs the writer, or else which names it uses. Pure. */

import type { Needs } from '../../../pooling/catalog-cache.ts'
import { References, TEXT_LENGTH_MAX } from '../../../pooling/statement-cache.ts'
import { commandOf, hasSecondStatement, nameUses, type Term, wordSet } from '../../../pooling/statement-names.ts'
import { lex } from '../../wire/lexer.ts'
import { ANY_NAME, readBody, temporaryFunctionOf } from '../texts/routine-bodies.ts'
import { splitStatements } from '../texts/sql-statements.ts'

/** The kinds of `catalog-lookup.sql`. */
type Kind = 'relation' | 'function' | 'field' | 'operator' | 'casts' | 'implied'

const QUERIES = wordSet('select values table with explain copy')
/** The words also cover `FOR UPDATE`, data-modifying CTEs, dynamic SQL, and the other statements that EXPLAIN can run. */
const WRITING_WORDS = wordSet('insert update delete merge create execute refresh')
/** PL/pgSQL uses these for its variables. */
const WRITING_OUTSIDE_OF_FUNCTIONS = wordSet('into declare')
const OPERATOR = /^[-+*/<>=~!@#%^&|`?]/
/** Versions before 15 read `1into` as a number and a keyword. */
const PLAIN_NUMBER = /^[\d._]+(?:e[+-]?\d+)?$/i
/** The server truncates names to 63 bytes. */
const NAME_LENGTH_MAX = 64
/** Replaces the bytes of a name in another encoding than UTF-8. */
const UNDECODABLE = '\ufffd'
const CONSTANT: Term = { key: '' }

const keyOf = (kind: Kind, name: string): string => `${kind} ${name.slice(0, NAME_LENGTH_MAX)}`

/** The server folds only ASCII letters. */
const folded = (word: string): string =>
  /[\x80-\uffff]/.test(word) ? word.replace(/[A-Z]+/g, (letters) => letters.toLowerCase()) : word.toLowerCase()

/** @returns undefined if the server might read the text differently */
function termsOf(sql: string): Term[] | undefined {
  const terms: Term[] = []
  let operatorEnd = -1
  for (const { kind, source, start, end, isUnterminated } of lex(sql, 'standard')) {
    if (isUnterminated || (kind === 'number' && !PLAIN_NUMBER.test(source))) return undefined
    if (kind === 'word') {
      const name = folded(source)
      terms.push({ key: name, name })
    } else if (kind === 'name') {
      if (source[0] !== '"') return undefined
      terms.push({ key: '', name: source.slice(1, -1).replaceAll('""', '"') })
    } else if (kind === 'symbol' && OPERATOR.test(source)) {
      const key = start === operatorEnd ? terms.pop()!.key + source : source
      if (key.length > NAME_LENGTH_MAX) return undefined
      terms.push({ key })
      operatorEnd = end
    } else if (kind === 'symbol') terms.push({ key: source })
    else if (kind !== 'space' && kind !== 'comment') terms.push(CONSTANT)
  }
  return terms
}

const hasKeyword = (terms: readonly Term[], words: ReadonlySet<string>): boolean =>
  terms.some(({ key }, at) => words.has(key) && terms[at - 1]?.key !== '.')

const writesOrLocks = (terms: readonly Term[]): boolean =>
  hasKeyword(terms, WRITING_WORDS) ||
  terms.some(({ key }, at) => (key === 'for' || key === 'key') && terms[at + 1]?.key === 'share')

/** Returns the query of a `COPY ... TO STDOUT`; undefined for any other COPY. */
function copiedQuery(terms: readonly Term[]): readonly Term[] | undefined {
  let depth = 0
  const direction = terms.findIndex(({ key }) => {
    depth += key === '(' ? 1 : key === ')' ? -1 : 0
    return depth === 0 && (key === 'to' || key === 'from')
  })
  if (terms[direction]?.key !== 'to' || terms[direction + 1]?.key !== 'stdout') return undefined
  const source = terms.slice(1, direction)
  const opening = source.findIndex(({ key }) => key === '(')
  return opening === 0 ? source : [{ key: 'table' }, ...(opening < 0 ? source : source.slice(0, opening))]
}

/** @param isQuery false for PL/pgSQL, whose own syntax looks like unknown tables and functions */
function referencesOf(terms: readonly Term[], isQuery: boolean): Needs {
  const references = new References()
  for (const { name, qualifier, hasParentheses, place } of nameUses(terms)) {
    if (name.startsWith('pg_temp')) return 'writer'
    references.add(keyOf('relation', name), isQuery && place === 'table')
    if (hasParentheses) references.add(keyOf('function', name), isQuery && place === 'call')
    else if (qualifier !== undefined) references.add(keyOf('field', name))
  }
  references.add(keyOf('implied', ''))
  for (const { key } of terms) {
    if (key === '::' || key === 'cast') references.add(keyOf('casts', ''))
    if (!OPERATOR.test(key)) continue
    // Trailing signs may be operators of their own, as in `a*-1`.
    const [, head = '', signs = ''] = /^(.+?)([+-]*)$/.exec(key) ?? []
    for (const operator of [key, head, ...signs]) references.add(keyOf('operator', operator))
  }
  return references.list()
}

export function statementNeeds(sql: string): Needs {
  const terms = termsOf(sql)
  if (terms === undefined || !QUERIES.has(commandOf(terms)) || hasSecondStatement(terms)) return 'writer'
  if (writesOrLocks(terms) || hasKeyword(terms, WRITING_OUTSIDE_OF_FUNCTIONS)) return 'writer'
  const query = commandOf(terms) === 'copy' ? copiedQuery(terms) : terms
  return query === undefined ? 'writer' : referencesOf(query, true)
}

/** Returns the names in a plain read that has run. Its tables may be gone by now, and its fields were columns. */
export function pastReadNeeds(sql: string): Needs {
  const needs = statementNeeds(sql)
  if (needs === 'writer') return needs
  return needs.flatMap(({ key }) => (key.startsWith('field ') ? [] : { key, isRequired: false }))
}

/** Reads the body of a non-volatile function in SQL or PL/pgSQL. It cannot write by itself, but the functions that it calls can. */
export function bodyNeeds(body: string): Needs {
  const terms = termsOf(body)
  return terms === undefined || writesOrLocks(terms) ? 'writer' : referencesOf(terms, false)
}

const CALLING_COMMANDS = wordSet('select values with insert update delete merge call perform')
/** A name with parentheses after any other term may be an alias or a table. */
const BEFORE_CALL = wordSet(`( [ , select distinct perform call from join lateral using on where having by returning
  and or not case when then else if return`)
/** The unreserved words that can stand there too. */
const NOT_CALLED = wordSet(
  'conflict cube rollup operator materialized insert rows range groups if while assert perform return',
)

/**
 * Returns the names that the queries and DO blocks of a text call, including some reserved words. A temporary function that the text
 * creates is replaced by the calls in its body.
 */
export function callsIn(text: string): string[] {
  const created = splitStatements(text, 'standard').statements.flatMap((each) => temporaryFunctionOf(each) ?? [])
  const bodies = [readBody(text, 'sql'), ...created.map(({ body }) => readBody(body, 'plpgsql'))]
  const fragments = bodies.flatMap((body) => body.fragments)
  const known = new Set(created.map(({ name }) => name))
  return fragments.flatMap(({ sql, words }) => {
    const mayCall = words[0] !== 'copy' && (words.some((word) => CALLING_COMMANDS.has(word)) || sql.includes(':='))
    const terms = (mayCall && !/^(?:create|alter|grant|revoke)$/.test(words[0]!) && termsOf(sql)) || []
    const operands = terms.filter((term, at) => {
      const { key = '' } = terms[at - (terms[at - 1]?.key === '.' ? 3 : 1)] ?? {}
      return terms[at + 1]?.key === '(' && !NOT_CALLED.has(term.key) && (BEFORE_CALL.has(key) || OPERATOR.test(key))
    })
    const names = new Set(operands.map(({ name }) => name)).difference(known)
    return [...nameUses(terms)].flatMap(({ name, place }) => (place === 'call' && names.has(name) ? name : []))
  })
}

/** Returns the names in any statement or body, also in its DO blocks and dynamic SQL; the writer if it may use others. */
export function namesIn(text: string): Needs {
  const { fragments, commands, isOpaque } = readBody(text, 'plpgsql', TEXT_LENGTH_MAX)
  if (isOpaque || commands.some(({ words }) => words[0] === 'execute')) return 'writer'
  const terms = termsOf(fragments.map(({ sql }) => sql).join(';'))
  const isUnknown = ({ name = '' }: Term): boolean => name.includes(ANY_NAME) || name.includes(UNDECODABLE)
  return terms === undefined || terms.some(isUnknown) ? 'writer' : referencesOf(terms, false)
}
