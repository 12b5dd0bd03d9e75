/**
 * Finds the stateful names of a database. It starts from the functions whose own text may change session state, and follows their
 * callers, triggers, views, policies, defaults and constraints. Names have one character for each byte on the server.
 */
import { readSql } from '../../../system/files/sql-file.ts'
import type { CatalogQuery } from '../../pooling/catalog-cache.ts'
import { VOLATILE_ON_READER } from './reads/built-in-functions.ts'
import { fromHex, hexOf, textArray } from './state-queries.ts'
import { keyOf, type NameUse, type StatefulName, StatefulNames, wordsOf } from './stateful-names.ts'
import { ANY_STATE, type Effects, effectsOf, effectsOfBody, joinEffects, NO_EFFECTS } from './statement-effects.ts'
import { ANY_NAME, readBody } from './texts/routine-bodies.ts'

const FIRST_USER_OID = 16_384
/** A longer body counts as dynamic SQL. In hex, it has to fit into one response. */
const BODY_BYTES_MAX = 1 << 18
/** Other clients wait while the bodies of one response are read. */
const BODIES_PER_QUERY = 50

const USERS = `oid >= ${FIRST_USER_OID}`
const OTHER_SOURCES = [
  ...'rewrite policy attrdef constraint trigger operator cast amproc event_trigger'
    .split(' ')
    .map((name) => `pg_${name} WHERE ${USERS}`),
  `pg_class WHERE ${USERS} AND relpersistence <> 't'`,
  `pg_type WHERE ${USERS} AND typtype = 'd'`,
  'pg_inherits',
]
/** Each change of a row gives it a new `xmin`. Parsing and planning dominate the time, so there are only two aggregates. */
const checksum = (sources: readonly string[]): string =>
  `(SELECT sum(hash_array(ARRAY[xmin])) FROM (${sources.map((each) => `SELECT xmin FROM ${each}`).join(' UNION ALL ')}) r)`
const VERSIONS = `SELECT ${checksum([`pg_proc WHERE ${USERS}`])}, ${checksum(OTHER_SOURCES)}`

/** Extensions are trusted to declare volatility truthfully. The functions in `pg_catalog` are ours, and keep no state. */
const IS_SCANNED = `${USERS} AND prokind <> 'a'
  AND pronamespace <> 'pg_catalog'::regnamespace
  AND (provolatile = 'v' OR NOT EXISTS (SELECT FROM pg_depend WHERE classid = p.tableoid AND objid = p.oid AND deptype = 'e'))`
const FUNCTIONS = `SELECT oid, concat(oid, ' ', xmin) FROM pg_proc p WHERE ${IS_SCANNED}`

const bodiesQuery = (oids: readonly unknown[]): string => `SELECT concat(p.oid, ' ', p.xmin), ${hexOf('proname')},
    CASE WHEN lanname IN ('sql', 'plpgsql') THEN lanname
      WHEN lanname NOT IN ('c', 'internal') THEN CASE WHEN provolatile <> 'i' THEN 'other' END
      WHEN provolatile = 'v' AND prorettype NOT IN ('trigger'::regtype, 'event_trigger'::regtype) THEN 'c' END,
    CASE WHEN octet_length(prosrc) <= ${BODY_BYTES_MAX} THEN ${hexOf('prosrc')} END,
    (SELECT string_agg(lower(substring(item FROM '^[A-Za-z0-9_$]+[.][A-Za-z0-9_$.]+(?==)')), ' ') FROM unnest(proconfig) item)
  FROM pg_proc p JOIN pg_language l ON l.oid = prolang WHERE p.oid IN (${oids})`

const DEPENDENTS = readSql(import.meta.dirname, 'stateful-dependents.sql', { firstUserOid: FIRST_USER_OID })

const dependentsQuery = (uses: readonly Record<'kind' | 'name', string>[]): string => `WITH asked AS (
  SELECT id - 1 AS id, kind, name::name
  FROM unnest(${textArray(uses.map(({ kind }) => kind))}, ${textArray(uses.map(({ name }) => name))})
    WITH ORDINALITY AS given (kind, name, id)), ${DEPENDENTS}`

/** The stateful built-in functions, with the effects of a call whose arguments are unknown. */
const BUILT_INS = `set_config setseed query_to_xml ts_stat pg_advisory_lock pg_advisory_lock_shared pg_try_advisory_lock
  pg_try_advisory_lock_shared pg_advisory_unlock pg_advisory_unlock_shared pg_advisory_unlock_all`
  .split(/\s+/)
  .map((name) => ({ kind: 'built-in', name, effects: effectsOf(`SELECT ${name}()`, 'standard') }))

const STATELESS_IN_C = new RegExp(`${VOLATILE_ON_READER}|^pgp_`)
/** The symbols of extensions' functions that keep state in the backend's memory. */
const LASTING_IN_C =
  /^(?:dblink_connect|hypopg_(?:create|hide)_index|accept_weak_input|dbms_(?:output|pipe|alert|sql)_|dbms_random_(?:seed|init))/

interface Routine {
  readonly name: string
  /** The effects of its own statements. */
  readonly effects: Effects
  readonly words: string
}

function readRoutine(name: string, language: string | null | undefined, source: string | undefined): Routine {
  const label = `${name.replace(/\W/g, '?')}()`
  if (language === 'sql' || language === 'plpgsql') {
    const { traits, ...rest } = effectsOfBody(readBody(source, language, BODY_BYTES_MAX), label)
    const words = wordsOf(`${source ?? ''} ${traits.has('any-relation') ? ANY_NAME : ''}`)
    return { name, effects: { ...rest, traits: traits.difference(new Set(['any-relation'])) }, words }
  }
  let effects = NO_EFFECTS
  const cause = `${label}, whose language cannot be inspected`
  // Its interpreter keeps variables, such as PL/Perl's %_SHARED.
  if (language === 'other') effects = { ...NO_EFFECTS, unseenState: cause, lastingState: cause }
  else if (language === 'c' && LASTING_IN_C.test(source ?? '')) effects = { ...NO_EFFECTS, lastingState: label }
  else if (language === 'c' && !STATELESS_IN_C.test(name)) effects = ANY_STATE
  return { name, effects, words: '' }
}

/** Passes effects on to the users of each name, until none gains any. */
async function propagate(routines: readonly Routine[], query: CatalogQuery): Promise<StatefulNames> {
  const all = new Map<string, StatefulName>()
  const changed = new Map<string, StatefulName>()
  const add = (use: NameUse, more: Effects): void => {
    const known = all.get(keyOf(use))?.effects ?? NO_EFFECTS
    const effects = joinEffects(known, more)
    if (effects !== known) for (const names of [all, changed]) names.set(keyOf(use), { ...use, effects })
  }
  for (const { name, effects } of routines) add({ kind: 'call', name }, effects)
  for (let asked = [...BUILT_INS, ...changed.values()]; asked.length > 0; asked = [...changed.values()]) {
    const names = new StatefulNames(changed.values())
    changed.clear()
    for (const { name, words } of routines) add({ kind: 'call', name }, names.effectsOf(words))
    for (const [id, kind, name] of await query(dependentsQuery(asked)))
      add({ kind: kind as NameUse['kind'], name: fromHex(name!) }, asked[Number(id)]!.effects)
  }
  return new StatefulNames(all.values())
}

export interface CatalogScan {
  /** The checksums of the functions and of all else, with a comma between them. A reader has those of its writer. */
  readonly versions: string
  /** The functions by their OIDs and versions. */
  readonly routines: ReadonlyMap<string, Routine>
  readonly names: StatefulNames
}

export const NO_SCAN: CatalogScan = { versions: '', routines: new Map(), names: new StatefulNames([]) }

export const routineNames = ({ routines }: CatalogScan): Set<string> =>
  new Set(routines.values().map(({ name }) => name))

/** Returns the called names that are neither in a scan, nor reserved words, types or functions that need no scan. */
export async function missingRoutines(
  scan: CatalogScan,
  calls: Set<string>,
  query: CatalogQuery,
): Promise<Set<string>> {
  const names = calls.difference(routineNames(scan))
  if (names.size === 0) return names
  const rows =
    await query(`SELECT n FROM unnest(${textArray(names)}) n WHERE n NOT IN (SELECT word FROM pg_get_keywords() WHERE catcode <> 'U')
    AND NOT EXISTS (SELECT FROM pg_type WHERE typname = n::name AND typrelid = 0)
    AND NOT EXISTS (SELECT FROM pg_proc p WHERE proname = n::name AND NOT (${IS_SCANNED}))`)
  return new Set(rows.map(([name]) => name!))
}

async function readRoutines(known: CatalogScan['routines'], query: CatalogQuery): Promise<Map<string, Routine>> {
  const routines = new Map<string, Routine>()
  const unread: unknown[] = []
  for (const [oid, version] of await query(FUNCTIONS)) {
    const routine = known.get(version!)
    if (routine === undefined) unread.push(oid)
    else routines.set(version!, routine)
  }
  while (unread.length > 0)
    for (const [version, name, language, hex, set] of await query(bodiesQuery(unread.splice(-BODIES_PER_QUERY)))) {
      const routine = readRoutine(fromHex(name!), language, hex === null ? undefined : fromHex(hex!))
      const effects = joinEffects(routine.effects, { ...NO_EFFECTS, variables: set?.split(' ') ?? [] })
      routines.set(version!, { ...routine, effects })
    }
  return routines
}

/** @param query runs with `pg_catalog` as its search path @returns `last`, after one query, if no definition has changed */
export async function scanCatalog(last: CatalogScan, query: CatalogQuery): Promise<CatalogScan> {
  const versions = `${await query(VERSIONS)}`
  if (versions === last.versions) return last
  const hasSameRoutines = last.versions.startsWith(versions.slice(0, versions.indexOf(',') + 1))
  const routines = hasSameRoutines ? last.routines : await readRoutines(last.routines, query)
  return { versions, routines, names: await propagate([...routines.values()], query) }
}
