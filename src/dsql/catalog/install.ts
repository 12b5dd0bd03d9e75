/** The SQL that makes a new base a DSQL database. */
import { join } from 'node:path'
import { readSql, type SqlValue } from '../../system/sql-file.ts'
import { DSQL_ERRORS } from '../rules/errors.ts'
import { ADMIN_ROLE, LIMITS, VERSION_TEXT } from '../rules/limits.ts'
import { KEY_MESSAGE_PREFIX } from './key-messages.ts'

/** An index on this many rows is built in some milliseconds. */
export const IMMEDIATE_JOB_ROWS_MAX = 10_000

/** The settings of a session that can change what DDL means. Users may set all of them. */
const SESSION_SETTINGS = [
  ...['search_path', 'TimeZone', 'DateStyle', 'IntervalStyle', 'timezone_abbreviations', 'lc_monetary', 'xmloption'],
  ...['standard_conforming_strings', 'backslash_quote', 'array_nulls', 'transform_null_equals'],
  ...['check_function_bodies', 'createrole_self_grant', 'default_toast_compression', 'extra_float_digits'],
]

/** The settings under which keys are computed, whatever the session has set. */
const FIXED_SETTINGS = {
  TimeZone: 'UTC',
  DateStyle: 'ISO, MDY',
  IntervalStyle: 'postgres',
  extra_float_digits: '3',
  bytea_output: 'hex',
  lc_monetary: 'C',
  xmloption: 'content',
  standard_conforming_strings: 'on',
  array_nulls: 'on',
  transform_null_equals: 'off',
}

const literal = (text: string): string => `'${text.replaceAll("'", "''")}'`
const constant = (text: string): SqlValue => ({ sql: literal(text) })

/** Returns the statements, in the order of their dependencies. They must run in one transaction. */
export function installationSql(): string {
  const folder = join(import.meta.dirname, 'sql')
  const clauses = Object.entries(FIXED_SETTINGS).map(([name, value]) => `SET ${name} = ${literal(value)}`)
  const fixed = ['SET search_path = pg_catalog, pg_temp', ...clauses].join(' ')
  const fixedSettings = { sql: fixed }
  const sessionSettings = { sql: SESSION_SETTINGS.map(literal).join(', ') }
  const restoredSettings = { sql: SESSION_SETTINGS.map((name) => `SET ${name} FROM CURRENT`).join(' ') }
  const prefix = KEY_MESSAGE_PREFIX
  return [
    'SET LOCAL allow_system_table_mods = on; SET LOCAL search_path = pg_catalog, pg_temp',
    readSql(folder, 'schemas.sql', {
      admin: ADMIN_ROLE,
      limits: constant(JSON.stringify(LIMITS)),
      errors: constant(JSON.stringify(DSQL_ERRORS)),
      version: constant(VERSION_TEXT),
    }),
    readSql(folder, 'requests.sql'),
    readSql(folder, 'sequences.sql'),
    readSql(folder, 'keys.sql', { prefix, fixedSettings, fixedSettingsText: constant(fixed) }),
    readSql(folder, 'row-locks.sql', { prefix, fixedSettings }),
    readSql(folder, 'transactions.sql', { sessionSettings }),
    readSql(folder, 'schema-rules.sql'),
    readSql(folder, 'role-mappings.sql'),
    readSql(folder, 'jobs.sql', { immediateJobRowsMax: IMMEDIATE_JOB_ROWS_MAX }),
    readSql(folder, 'ddl.sql', { sessionSettings, restoredSettings }),
    readSql(folder, 'actions.sql'),
    readSql(folder, 'privileges.sql', { admin: ADMIN_ROLE }),
  ].join(';\n')
}
