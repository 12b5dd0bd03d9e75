/** Compares the definitions of two servers. */
import {
  type Definition,
  describeObject,
  listInvalidViews,
  type ReadOptions,
  readDefinitions,
} from '../catalog/definitions.ts'
import { ofUsers, shownName } from '../catalog/tables.ts'
import type { Session } from '../connection/session.ts'
import { type Outline, type OutlineOptions, outlineOf } from './definition-outline.ts'

const PARTS_LISTED_MAX = 5

/**
 * Properties that `SHOW CREATE` leaves to each version's defaults, or omits: a view of `information_schema`, with expressions for an
 * object's kind, database and name, and for the property's name and value.
 */
const PROPERTIES = [
  ['schemata', "'database'", 'schema_name', 'NULL', "'collation'", 'default_collation_name'],
  ['tables', "'table'", 'table_schema', 'table_name', "'collation'", 'table_collation'],
  [
    'columns',
    "'table'",
    'table_schema',
    'table_name',
    "CONCAT('collation of ', column_name)",
    "NULLIF(collation_name, 'binary')",
  ],
  [
    'routines',
    'LOWER(routine_type)',
    'routine_schema',
    'routine_name',
    "'collation'",
    "NULLIF(collation_name, 'binary')",
  ],
  ['triggers', "'trigger'", 'trigger_schema', 'trigger_name', "'table'", 'LOWER(event_object_table)'],
  [
    'triggers',
    "'trigger'",
    'trigger_schema',
    'trigger_name',
    "'timing'",
    'CONCAT(action_timing, event_manipulation, action_order)',
  ],
] as const

export interface Schema {
  /** `Session.release` */
  readonly release: number
  readonly definitions: readonly Definition[]
  readonly properties: readonly (readonly [object: string, name: string, value: string])[]
  /** The objects that are not compared: `view shop.stale` */
  readonly exempt: readonly string[]
}

export async function readSchema(session: Session, options: ReadOptions = {}): Promise<Schema> {
  const properties: [string, string, string][] = []
  for (const [view, kind, db, name, property, value] of PROPERTIES) {
    const rows = await session.query(`SELECT ${kind} AS kind, ${db} AS db, ${name} AS name, ${property} AS property,
      ${value} AS value FROM information_schema.${view} WHERE ${ofUsers(db)}`)
    for (const row of rows)
      if (row.value)
        properties.push([
          `${row.kind} ${row.name === null ? row.db : shownName(row)}`,
          `${row.property}`,
          row.value.replace('utf8mb3', 'utf8'),
        ])
  }
  const exempt = (await listInvalidViews(session)).map((name) => `view ${name}`)
  return { release: session.release, definitions: await readDefinitions(session, options), properties, exempt }
}

function outlinesOf({ definitions, properties }: Schema, options: OutlineOptions, keyOf: (object: string) => string) {
  const outlines = new Map(definitions.map((each) => [keyOf(describeObject(each)), outlineOf(each, options)]))
  for (const [object, name, value] of properties) outlines.get(keyOf(object))?.set(name, value)
  return outlines
}

function differenceOf(expected: Outline | undefined, found: Outline | undefined): string | undefined {
  if (found === undefined) return 'exists only in the source'
  if (expected === undefined) return 'does not exist in the source'
  const parts = [...new Set([...expected.keys(), ...found.keys()])].filter(
    (each) => expected.get(each) !== found.get(each),
  )
  return parts.length === 0
    ? undefined
    : `has another definition in the source: ${parts.slice(0, PARTS_LISTED_MAX).join(', ')}`
}

/** @returns a sentence for each object that differs, by its kind and name */
export async function compareSchema(
  ofSource: Schema,
  target: Session,
  masterUser: string,
  reading: ReadOptions = {},
): Promise<Map<string, string>> {
  const ofTarget = await readSchema(target, reading)
  // A source on macOS keeps the case of names that it ignores.
  const ignoresCase = (await target.value('@@lower_case_table_names')) !== '0'
  const keyOf = (object: string): string => (ignoresCase ? object.toLowerCase() : object)
  const options = {
    masterUser,
    isManaged: reading.isManaged === true,
    release: Math.max(ofSource.release, target.release),
    isSameRelease: ofSource.release === target.release,
  }
  const [expected, found] = [outlinesOf(ofSource, options, keyOf), outlinesOf(ofTarget, options, keyOf)]
  const differences = new Map<string, string>()
  for (const object of new Set([...expected.keys(), ...found.keys()])) {
    const difference = differenceOf(expected.get(object), found.get(object))
    if (difference !== undefined) differences.set(object, `${object} ${difference}`)
  }
  for (const view of ofTarget.exempt) differences.set(keyOf(view), `${view} is invalid in the target`)
  for (const object of ofSource.exempt) differences.delete(keyOf(object))
  return differences
}
