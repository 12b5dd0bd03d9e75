/** The objects that the generator has created so far, as the catalogs show them. All names are quoted. */
import type { SqlConnection } from '../../../../src/dsql/interface/catalog-hooks.ts'

export interface Column {
  readonly name: string
  readonly baseType: string
  /** The function for the binary output. */
  readonly send: string
  /** Whether only `DEFAULT` can be assigned. */
  readonly isGenerated: boolean
  readonly isIdentity: boolean
}

export interface Table {
  readonly name: string
  readonly columns: readonly Column[]
  readonly constraints: readonly string[]
  readonly indexes: readonly string[]
}

export interface Schema {
  readonly tables: readonly Table[]
  readonly domains: readonly { readonly name: string; readonly baseType: string }[]
}

const baseType = (oid: string): string => `(SELECT typname FROM pg_type WHERE oid = pg_dsql.base_type(${oid}))`

const SCHEMA = `SELECT json_build_object(
  'tables', ARRAY(SELECT json_build_object('name', c.oid::regclass,
      'columns', ARRAY(SELECT json_build_object('name', quote_ident(attname), 'baseType', ${baseType('atttypid')},
          'send', (SELECT typsend FROM pg_type WHERE oid = atttypid), 'isGenerated', attgenerated <> '' OR attidentity = 'a',
          'isIdentity', attidentity <> '')
        FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped ORDER BY attnum),
      'constraints', ARRAY(SELECT quote_ident(conname) FROM pg_constraint WHERE conrelid = c.oid ORDER BY 1),
      'indexes', ARRAY(SELECT indexrelid::regclass::text FROM pg_index WHERE indrelid = c.oid ORDER BY 1))
    FROM pg_dsql.user_relations c WHERE relkind = 'r' ORDER BY relname),
  'domains', ARRAY(SELECT json_build_object('name', t.oid::regtype, 'baseType', ${baseType('t.oid')})
    FROM pg_type t WHERE typtype = 'd' AND t.oid >= 16384 ORDER BY typname))`

/** @param connection of the superuser, with only `pg_catalog` in its search path */
export const readSchema = async (connection: SqlConnection): Promise<Schema> =>
  JSON.parse(String(await connection.query(SCHEMA)))

/** Describes the definitions of users without OIDs, which differ between servers. */
const DEFINITIONS = `
WITH relations AS (SELECT * FROM pg_dsql.user_relations WHERE relkind IN ('r', 'v', 'S'))
SELECT concat_ws(' ', r.oid::regclass, relowner::regrole, relacl, attname, format_type(atttypid, atttypmod), attnotnull,
    attstorage, attcompression, attidentity, (SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE (adrelid, adnum) = (attrelid, attnum)))
  FROM relations r JOIN pg_attribute ON attrelid = r.oid AND attnum > 0 AND NOT attisdropped
UNION ALL SELECT concat_ws(' ', pg_get_indexdef(indexrelid), indisvalid) FROM pg_index JOIN relations r ON r.oid = indrelid
UNION ALL SELECT concat_ws(' ', conname, pg_get_constraintdef(oid)) FROM pg_constraint WHERE oid >= 16384
UNION ALL SELECT concat_ws(' ', pg_get_triggerdef(oid), tgenabled) FROM pg_trigger WHERE NOT tgisinternal
UNION ALL SELECT concat_ws(' ', sequence::regclass, last_value, is_called) FROM pg_dsql.sequences
UNION ALL SELECT concat_ws(' ', job_id, status) FROM pg_dsql.jobs
ORDER BY 1`

function rowsQuery({ name, columns }: Table): string {
  const values = columns.map(({ name, send }) => `coalesce(md5(${send}(${name})), 'null')`)
  return `SELECT array_to_string(ARRAY[${values}]::text[], ' ') FROM ${name} ORDER BY 1`
}

/** Returns the definitions, and for each table a hash of the binary output of each value. */
export async function readContents(connection: SqlConnection, { tables }: Schema): Promise<Record<string, string[]>> {
  const queries = [['definitions', DEFINITIONS], ...tables.map((table) => [table.name, rowsQuery(table)])] as const
  return Object.fromEntries(
    await Promise.all(queries.map(async ([name, sql]) => [name, (await connection.query(sql!)).map(String)])),
  )
}
