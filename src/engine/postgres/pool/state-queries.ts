/** The SQL that reads, resets and replays the state of a session. Pure. All of it is ASCII, and so are its results. */

/** The settings that a session has made, by their names in lower case. A value has one character for each byte on the server. */
export type Settings = ReadonlyMap<string, string>

/**
 * The custom variables that a session has defined, beyond those of a new connection. No statement removes one: after a reset, it
 * reads as an empty string instead of null.
 */
export type Variables = ReadonlySet<string>

export const NO_SETTINGS: Settings = new Map()
export const NO_VARIABLES: Variables = new Set()
/** Stands for the variables whose names are unknown. */
export const UNKNOWN_VARIABLES = '?'
export const CONSISTENCY_MODE = 'apg_write_forward.consistency_mode'
/** While it is on, a session is pinned from its first use of a sequence, for `lastval` and `currval`. */
export const PIN_SEQUENCES = 'borealis.pin_sequences'
/** The settings that neither `pg_settings` nor `RESET ALL` includes, in the order in which they can be set. */
export const IDENTITY_SETTINGS = ['session_authorization', 'role']

/** Marks the pool's statements in logs. */
export const OWN = '/* rdsproxy */ '
/** A standby runs no query at the level SERIALIZABLE, which may be the session's default. */
const BEGIN = 'BEGIN ISOLATION LEVEL READ COMMITTED'

export const inTransaction = (sql: string): string => `${BEGIN}; ${sql}; COMMIT`

export const isSettingName = (name: string): boolean => /^[\w$.]{1,255}$/.test(name)

export const hexOf = (expression: string): string =>
  `pg_catalog.encode(pg_catalog.convert_to(${expression}, pg_catalog.getdatabaseencoding()), 'hex')`

export const fromHex = (hex: string): string => Buffer.from(hex, 'hex').toString('latin1')

function literal(value: string): string {
  if (/^[ -~]*$/.test(value) && !/['\\]/.test(value)) return `'${value}'`
  const hex = Buffer.from(value, 'latin1').toString('hex')
  return `pg_catalog.convert_from(pg_catalog.decode('${hex}', 'hex'), pg_catalog.getdatabaseencoding())`
}

export const textArray = (values: Iterable<string>): string =>
  `ARRAY[${Array.from(values, literal)}]::pg_catalog.text[]`
const SETTING_ROW = `SELECT 'setting', pg_catalog.lower(n COLLATE pg_catalog."C"), ${hexOf('pg_catalog.current_setting(n, true)')}`

/** Returns rows of `setting`, a name and a value in hex. */
export const settingsQuery = (names: Iterable<string>): string =>
  `${SETTING_ROW} FROM pg_catalog.unnest(${textArray(names)}) n`

/** Returns a query whose first `values.size` rows make local settings, which its other rows undo. undefined is the default. */
export function swapSettingsQuery(values: ReadonlyMap<string, string | undefined>): string {
  const names = [...values.keys()]
  const swapped = Array.from(values.values(), (value) => (value === undefined ? 'NULL' : literal(value)))
  const current = names.map((name) => `pg_catalog.current_setting('${name}')`)
  return `SELECT pg_catalog.set_config(n, v, true) IS NULL FROM ROWS FROM (pg_catalog.unnest(${textArray([...names, ...names])}), pg_catalog.unnest(ARRAY[${swapped},${current}])) s(n, v)`
}

/** Returns rows of `variable` and each name that is defined. */
export const variablesQuery = (names: Iterable<string>): string =>
  `SELECT 'variable', n FROM pg_catalog.unnest(${textArray(names)}) n WHERE pg_catalog.current_setting(n, true) IS NOT NULL`

/** Returns such rows for the variables of loaded libraries, the role and the database. */
export const PREDEFINED_VARIABLES = `SELECT 'variable', pg_catalog.lower(n COLLATE pg_catalog."C") FROM (
    SELECT name FROM pg_catalog.pg_settings
    UNION ALL SELECT pg_catalog.split_part(pg_catalog.unnest(setconfig), '=', 1) FROM pg_catalog.pg_db_role_setting
      WHERE setrole IN (0, pg_catalog.quote_ident(session_user)::pg_catalog.regrole::pg_catalog.oid)
        AND setdatabase IN (0, (SELECT oid FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database()))
  ) names(n) WHERE n ~ '^[!-~]+[.][!-~]+$'`.replace(/\n\s*/g, ' ')

/**
 * Returns the rows of `settingsQuery` for all that the session has set, rows of `pin` and a cause, and rows of `prepared` with a
 * name in hex. It takes about 2 ms.
 * @param customNames the server cannot list custom settings
 */
export const stateQuery = (customNames: Iterable<string>): string =>
  `WITH s AS (SELECT name, source FROM pg_catalog.pg_settings) ${SETTING_ROW} FROM (
    SELECT name FROM s WHERE source = 'session'
      AND name NOT IN ('transaction_isolation', 'transaction_read_only', 'transaction_deferrable')
    UNION (SELECT pg_catalog.unnest(${textArray([...IDENTITY_SETTINGS, ...customNames])}) EXCEPT SELECT name FROM s)) names(n)
  UNION ALL SELECT 'prepared', NULL, ${hexOf('name')} FROM pg_catalog.pg_prepared_statements WHERE from_sql
  UNION ALL SELECT 'pin', cause, NULL FROM (VALUES
    ('an advisory lock', EXISTS (
      SELECT FROM pg_catalog.pg_locks WHERE pid = pg_catalog.pg_backend_pid() AND locktype = 'advisory')),
    ('LISTEN', EXISTS (SELECT FROM pg_catalog.pg_listening_channels())),
    ('a cursor WITH HOLD', EXISTS (SELECT FROM pg_catalog.pg_cursors WHERE is_holdable)),
    ('a temporary object', EXISTS (SELECT FROM pg_catalog.pg_depend
      WHERE refclassid = 'pg_catalog.pg_namespace'::pg_catalog.regclass AND refobjid = pg_catalog.pg_my_temp_schema()))
  ) pins(cause, holds) WHERE holds`.replace(/\n\s*/g, ' ')

/** Returns rows of `privileged` and a setting that the user can change only as another role. Since 15, that can be granted. */
export const privilegedSettingsQuery = (major: number): string =>
  `SELECT 'privileged', pg_catalog.lower(name COLLATE pg_catalog."C") FROM pg_catalog.pg_settings WHERE context = 'superuser' AND NOT ${
    major >= 15
      ? `pg_catalog.has_parameter_privilege(name, 'SET')`
      : `pg_catalog.current_setting('is_superuser')::pg_catalog.bool`
  }`

/** Finds the schema of dblink, whose connections no statement resets. */
export const DBLINK_SCHEMA = `(SELECT pronamespace::pg_catalog.regnamespace FROM pg_catalog.pg_proc
  WHERE proname = 'dblink_get_connections' AND probin IS NOT NULL AND pronamespace::pg_catalog.regnamespace::text ~ '^[ -~]+$'
    AND pg_catalog.has_schema_privilege(pronamespace, 'USAGE') AND pg_catalog.has_function_privilege(oid, 'EXECUTE') LIMIT 1)`

const closeDblinks = (schema: string): string =>
  `(SELECT pg_catalog.count(${schema}.dblink_disconnect(n)) FROM pg_catalog.unnest(${schema}.dblink_get_connections()) n)`

export interface Handover {
  readonly from: Settings
  readonly to: Settings
  /** Whether it only adds to the connection's settings. Otherwise it resets them first, including any that `from` lacks. */
  readonly isAddition: boolean
  /** The session's variables that the connection lacks. */
  readonly variables?: Variables
  /** Set if the connection changes its client. */
  readonly reset?: {
    readonly keptStatements: number
    /** The new seed of `random()`. */
    readonly seed: number
    /** The result of `DBLINK_SCHEMA`. */
    readonly dblinkSchema: string | null
  }
}

/** Fails if a function has prepared or deallocated a statement unnoticed. */
const statementCheck = (count: number): string =>
  `(SELECT 1 / (pg_catalog.count(*) = ${count} AND NOT pg_catalog.bool_or(from_sql))::int FROM pg_catalog.pg_prepared_statement())`

/** Returns the statements that ready a connection for a session; none if it is ready. Unlike DISCARD ALL, they keep plans. */
export function handoverStatements({ from, to, isAddition, variables, reset }: Handover): string[] {
  const statements = isAddition ? [] : ['RESET ALL']
  // The login role may be allowed to change more settings than the role that it has set.
  if (from.has('session_authorization')) statements.push('RESET SESSION AUTHORIZATION')
  if (!isAddition || from.has('role')) statements.push('RESET ROLE')
  const calls: string[] = []
  if (reset !== undefined) {
    const { keptStatements, seed, dblinkSchema } = reset
    statements.push('CLOSE ALL', 'UNLISTEN *', 'DISCARD TEMP', 'DISCARD SEQUENCES')
    calls.push('pg_catalog.pg_advisory_unlock_all()', `pg_catalog.setseed(${seed})`)
    if (dblinkSchema !== null) calls.push(closeDblinks(dblinkSchema))
    if (keptStatements === 0) statements.push('DEALLOCATE ALL')
    else calls.push(statementCheck(keptStatements))
  }
  for (const name of variables ?? [])
    if (name !== UNKNOWN_VARIABLES)
      calls.push(`COALESCE(pg_catalog.current_setting('${name}', true), pg_catalog.set_config('${name}', NULL, true))`)
  const changed = [...to].filter(
    ([name, value]) => !isAddition || IDENTITY_SETTINGS.includes(name) || from.get(name) !== value,
  )
  changed.sort(([a], [b]) => IDENTITY_SETTINGS.indexOf(a) - IDENTITY_SETTINGS.indexOf(b))
  for (const [name, value] of changed) calls.push(`pg_catalog.set_config('${name}', ${literal(value)}, false) IS NULL`)
  if (calls.length > 0) statements.push(`SELECT ${calls.join(', ')}`)
  return statements.length === 0 ? [] : [BEGIN, ...statements, 'COMMIT']
}
