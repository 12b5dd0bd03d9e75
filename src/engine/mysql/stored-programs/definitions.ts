/** The queries for the definitions of stored programs and views. They work with any session's settings. */

export interface Definition {
  /** A trigger has the name of its table. `local` is a table whose rows may differ between instances. */
  readonly type: 'function' | 'procedure' | 'trigger' | 'view' | 'local'
  readonly schema: string
  readonly name: string
  /** Empty if the user may not read it. */
  readonly body: string
  /** The own name of a routine or trigger, and the time of its creation. A view has a checksum instead. */
  readonly creation?: string
}

/** A longer body counts as unreadable, as it is analyzed in one step. */
const BODY_BYTES_MAX = 1 << 19

/** The counters of the statements that can give a name other effects. Each rises when its statement begins. */
export const DDL_COUNTERS: readonly string[] = [
  ...['function', 'procedure', 'trigger', 'view'].flatMap((type) => [`Com_create_${type}`, `Com_drop_${type}`]),
  ...['Com_alter_table', 'Com_rename_table'],
]

export const showCounters = (names: readonly string[]): string =>
  `SHOW GLOBAL STATUS WHERE Variable_name IN (${names.map((name) => `_ascii'${name}'`)})`

/** Users cannot create programs in these schemas. */
const rowsOf = (table: string, type: string, schema: string, name: string, body: string, creation = 'NULL'): string =>
  `SELECT CAST(${type} AS BINARY) AS t, CAST(${schema} AS BINARY) AS s, CAST(${name} AS BINARY) AS n, CAST(${body} AS BINARY) AS b,
    CAST(${creation} AS BINARY) AS c
    FROM information_schema.${table} WHERE ${schema} NOT IN (_ascii'mysql', _ascii'sys')`

const PROGRAMS = [
  // The body of a routine in another language can run any SQL.
  rowsOf(
    'routines',
    'routine_type',
    'routine_schema',
    'routine_name',
    "IF(routine_body = _ascii'SQL', routine_definition, NULL)",
    'CONCAT(routine_name, created)',
  ),
  rowsOf(
    'triggers',
    "_ascii'trigger'",
    'event_object_schema',
    'event_object_table',
    'action_statement',
    'CONCAT(trigger_name, created)',
  ),
  rowsOf(
    'views',
    "_ascii'view'",
    'table_schema',
    'table_name',
    'view_definition',
    'CONCAT(table_name, CRC32(view_definition))',
  ),
]
const LOCAL_TABLES = `${rowsOf('tables', "_ascii'local'", 'table_schema', 'table_name', 'NULL')}
  AND engine IN (_ascii'MEMORY', _ascii'FEDERATED')`

const select = (columns: readonly string[], withLocalTables: boolean): string =>
  `SELECT /*+ SET_VAR(sql_big_selects = ON) MAX_EXECUTION_TIME(60000) */ ${columns.map((each, i) => `CAST(${each} AS BINARY) AS c${i}`)}
    FROM (${[...PROGRAMS, ...(withLocalTables ? [LOCAL_TABLES] : [])].join(' UNION ALL ')}) AS d LIMIT 18446744073709551615`

/** Selects the size of the definitions in bytes, with an allowance for their names. */
export const selectDefinitionBytes = (withLocalTables: boolean): string =>
  select(['SUM(100 + IFNULL(LENGTH(b), 0))'], withLocalTables)

/** Selects the rows for `readDefinition`. */
export const selectDefinitions = (withLocalTables: boolean): string =>
  select(['HEX(t)', 'HEX(s)', 'HEX(n)', `IF(LENGTH(b) <= ${BODY_BYTES_MAX}, HEX(b), NULL)`, 'HEX(c)'], withLocalTables)

export function readDefinition(row: readonly (string | null | undefined)[]): Definition {
  const [type = '', schema = '', name = '', body = '', creation = ''] = row.map((hex) =>
    Buffer.from(hex ?? '', 'hex').toString('latin1'),
  )
  return { type: type.toLowerCase() as Definition['type'], schema, name, body, creation }
}
