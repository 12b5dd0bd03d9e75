/** Asks PostgreSQL's catalog what the objects behind names need. */
import { readSql } from '../../../../system/files/sql-file.ts'
import type { LookUp, Needs, Reference } from '../../../pooling/catalog-cache.ts'
import { TEXT_LENGTH_MAX } from '../../../pooling/statement-cache.ts'
import { REVEALS_READER, STABLE_ON_WRITER, VOLATILE_ON_READER, WRITING, WRONG_ON_READER } from './built-in-functions.ts'
import { bodyNeeds, namesIn } from './statement-needs.ts'

/** Qualifies the operators between spaces, as the client's `search_path` may put others first. */
const qualified = (sql: string): string => sql.replace(/ (=|<>|<|>=?|!?~|-|->>) /g, ' OPERATOR(pg_catalog.$1) ')

const FIRST_USER_OID = 16_384
const VERSION = readSql(import.meta.dirname, 'name-version.sql', { firstUserOid: FIRST_USER_OID })
const LOOKUP = qualified(
  readSql(import.meta.dirname, 'catalog-lookup.sql', {
    firstUserOid: FIRST_USER_OID,
    version: { sql: VERSION },
    catalogOid: 11,
    bodyBytesMax: TEXT_LENGTH_MAX,
    volatileOnReader: { sql: VOLATILE_ON_READER },
    stableOnWriter: { sql: STABLE_ON_WRITER },
  }),
)

/**
 * A name is null if it might not convert to the database's encoding. The subqueries hide the number of names from the planner,
 * whose estimate could otherwise start JIT compilation.
 */
const asked = (kinds: string, hexNames: string): string =>
  qualified(`asked AS MATERIALIZED (
  SELECT id, kind, CASE WHEN pg_catalog.getdatabaseencoding() = 'UTF8' OR hex ~ '^([0-7].)*$'
    THEN pg_catalog.convert_from(pg_catalog.decode(hex, 'hex'), 'UTF8')::pg_catalog.name END AS name
  FROM ROWS FROM (
    pg_catalog.unnest((SELECT ${kinds}::pg_catalog.text[])),
    pg_catalog.unnest((SELECT ${hexNames}::pg_catalog.text[]))
  ) WITH ORDINALITY AS given (kind, hex, id))`)

/** Returns the kinds and the hexadecimal names of keys, as array literals. */
export const keyArrays = (keys: readonly string[]): [string, string] => [
  `{${keys.map((key) => key.slice(0, key.indexOf(' ')))}}`,
  `{${keys.map((key) => `"${Buffer.from(key.slice(key.indexOf(' ') + 1)).toString('hex')}"`)}}`,
]

/** Returns the sum of the versions of `keyArrays`. */
export const VERSIONS_QUERY = `WITH ${asked('$1', '$2')} SELECT pg_catalog.sum(${qualified(VERSION)}) FROM asked`

/**
 * The statements that a reader may run:
 * - `reads`: those that are known to read.
 * - `hidden`: the same, unless they tell that it is not the writer.
 * - `snapshot`: all but those that it would get wrong without an error. For a read-only transaction that cannot move.
 * - `audit`: all but those that reach a write. For reads that have already run.
 */
export type ReaderUse = 'reads' | 'hidden' | 'snapshot' | 'audit'

const WRITER_FUNCTIONS = { reads: undefined, hidden: REVEALS_READER, snapshot: WRONG_ON_READER, audit: undefined }
/** The writing statements that only a volatile function can have, beside those that `bodyNeeds` finds. */
const UTILITY = /\b(?:truncate|notify|alter|drop|grant|revoke|copy|do)\s/i

/** The references of the objects with one name. */
export class Definition extends Array<Reference> {
  /** The value of `name-version.sql`. */
  version = 0
  /** Whether one is a user's function, a view or a table with policies. */
  hasCode = false
}

/** Goes by what a function does. Many are volatile only by default. */
function writesOfRow(functionName: string, kind: string, text: string | undefined): Needs {
  if (kind === 'opaque' || (kind === 'writer' && WRITING.test(functionName))) return 'writer'
  if (text === undefined) return []
  if (kind === 'volatile body' && UTILITY.test(text)) return 'writer'
  const needs = kind.endsWith('body') ? bodyNeeds(text) : [{ key: `${kind} ${text}` }]
  if (needs === 'writer') return needs
  return needs.map(({ key }) => ({ key: key.replace(/^(?:function|field) /, 'support '), isRequired: false }))
}

function needsOfRow(use: ReaderUse, key: string, kind: string, text: string | undefined): Needs {
  const [, keyKind, functionName = ''] = /^(function|field|support) (.*)/.exec(key) ?? []
  // In a read-only transaction, its write would fail on the writer too.
  if (use === 'snapshot' && kind === 'support') return []
  if (use === 'audit' || keyKind === 'support') return writesOfRow(functionName, kind, text)
  if (kind === 'sequence' || kind === 'opaque' || WRITER_FUNCTIONS[use]?.test(functionName)) return 'writer'
  if (use !== 'snapshot' && (kind === 'writer' || kind === 'volatile body')) return 'writer'
  if (text === undefined) return []
  if (!kind.endsWith('body')) return [{ key: `${kind} ${text}`, isRequired: false }]
  return use === 'snapshot' ? namesIn(text) : bodyNeeds(text)
}

export async function lookUp(use: ReaderUse, ...[keys, query]: Parameters<LookUp>): ReturnType<LookUp> {
  const [kinds, names] = keyArrays(keys)
  const found = new Map<string, 'writer' | Definition>()
  for (const [id, kind, hex = null] of await query(`WITH ${asked(`'${kinds}'`, `'${names}'`)}, ${LOOKUP}`)) {
    const key = keys[Number(id) - 1]!
    const definition = found.get(key) ?? new Definition()
    const text = hex === null ? undefined : Buffer.from(hex, 'hex').toString()
    if (definition === 'writer' || (kind === 'version' && text === undefined)) continue
    found.set(key, definition)
    if (kind === 'version') definition.version = Number(text)
    // Every statement refers to the support functions.
    else if (kind === 'code') definition.hasCode = !key.startsWith('support ')
    else {
      const needs = needsOfRow(use, key, kind!, text)
      if (needs === 'writer') found.set(key, needs)
      else for (const reference of needs) definition.push(reference)
    }
  }
  return found
}
