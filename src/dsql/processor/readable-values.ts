/**
 * Refuses values that PostgreSQL stores, but does not accept in their text form. No other server could apply their entry, so
 * the cluster would stop. Hot path: only doubtful values cost a query.
 */
import type { DecodedChange, SqlConnection } from '../interface/catalog-hooks.ts'
import { BackendError, DsqlError } from '../interface/dsql-error.ts'

type Value = string | null

/** The depth of JSON up to which the parser needs a small part of PostgreSQL's stack. */
const SAFE_JSON_DEPTH = 500

const never = (): boolean => false
/** Rounding to the column's precision can pass the last timestamp. */
const isBeyondLastYear = (value: string): boolean => value.startsWith('294277-')
/** The time of the smallest interval overflows before its sign is applied. */
const hasExtremeHours = (value: string): boolean => value.includes('2562047788:')

/** Functions can nest JSON deeper than the parser reads it. Brackets in strings only make the estimate too high. */
function mayBeDeep(value: string): boolean {
  const brackets = /[[{]/g
  for (let count = 0; count <= SAFE_JSON_DEPTH; count++) if (!brackets.test(value)) return false
  return true
}

/** The tests for the usual types, by OID. All values of other types are doubtful, also null: it can get into any domain. */
const IS_DOUBTFUL = new Map<number, (value: string) => boolean>([
  // boolean, bytea, the integers, text, the floats, character, varchar, date, time, timetz, numeric, uuid
  ...[16, 17, 20, 21, 23, 25, 700, 701, 1042, 1043, 1082, 1083, 1266, 1700, 2950].map((oid) => [oid, never] as const),
  [1114, isBeyondLastYear],
  [1184, isBeyondLastYear],
  [1186, hasExtremeHours],
  [114, mayBeDeep],
  [3802, mayBeDeep],
])

/** The classes of errors about a value: data exceptions, violated constraints, and limits. */
const ABOUT_VALUE = /^(22|23|54)/

function doubtfulValues(changes: readonly DecodedChange[]): Map<number, Set<Value>> {
  const byType = new Map<number, Set<Value>>()
  for (const { table, before, after = [] } of changes)
    for (const [column, value] of after.entries()) {
      if (value === before?.[column]) continue
      const { typeOid } = table.columns[column]!
      const isDoubtful = IS_DOUBTFUL.get(typeOid)
      if (isDoubtful === undefined || (value !== null && isDoubtful(value)))
        byType.set(typeOid, (byType.get(typeOid) ?? new Set<Value>()).add(value))
    }
  return byType
}

/** @throws BackendError with the error that appliers would get, or DsqlError `SchemaChanged` if a type was dropped */
export async function checkReadable(changes: readonly DecodedChange[], connection: SqlConnection): Promise<void> {
  for (const [typeOid, values] of doubtfulValues(changes)) {
    const [[type] = []] = await connection.query('SELECT format_type($1, -1)', [`${typeOid}`])
    try {
      await connection.query(`SELECT count(value::${type}) FROM json_array_elements_text($1) AS value`, [
        JSON.stringify([...values]),
      ])
    } catch (cause) {
      if (!(cause instanceof BackendError) || ABOUT_VALUE.test(cause.code)) throw cause
      throw new DsqlError('SchemaChanged', 'a type of the transaction does not exist', { cause })
    }
  }
}
