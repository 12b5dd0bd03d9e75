/** The parameters of a server that applications depend on. Replication does not carry their changes. */
import type { SourceServer } from '../../../../interface/migration.ts'
import { type Session, withSource } from '../../connection/sessions.ts'

/** A row of `pg_settings`. */
export interface SourceSetting {
  readonly name: string
  readonly setting: string
  readonly source: string
  readonly boot_val: string | null
  readonly vartype: string
}

/** The values that differ from PostgreSQL's defaults, as a parameter group has them. */
export type Settings = Readonly<Record<string, string>>

/** Parameters that change results, or decide whether statements fail. Those for memory, storage and logs suit only the source's host. */
export const CARRIED =
  `array_nulls backslash_quote bytea_output datestyle default_statistics_target default_text_search_config
  default_toast_compression default_transaction_deferrable default_transaction_isolation escape_string_warning extra_float_digits
  from_collapse_limit gin_fuzzy_search_limit idle_in_transaction_session_timeout idle_session_timeout intervalstyle
  join_collapse_limit lc_monetary lc_numeric lc_time lo_compat_privileges lock_timeout max_locks_per_transaction
  max_pred_locks_per_transaction max_prepared_transactions plan_cache_mode quote_all_identifiers search_path
  shared_preload_libraries standard_conforming_strings statement_timeout timezone timezone_abbreviations track_commit_timestamp
  transaction_timeout transform_null_equals xmlbinary xmloption`.split(/\s+/)

/** The settings of databases and roles come with those. */
const SERVER_SOURCES = ['configuration file', 'command line', 'environment variable', 'global']

export const isChangedForServer = ({ source, setting, boot_val }: SourceSetting): boolean =>
  SERVER_SOURCES.includes(source) && setting !== boot_val

export const groupValue = ({ vartype, setting }: SourceSetting): string =>
  vartype === 'bool' ? `${Number(setting === 'on')}` : setting

export function listSettings(source: SourceServer, database: string, signal?: AbortSignal): Promise<SourceSetting[]> {
  const statement = 'SELECT name, setting, source, boot_val, vartype FROM pg_catalog.pg_settings'
  return withSource(source, database, ({ query }) => query(statement), { keepsSettings: true, signal })
}

export async function sourceSettings(source: SourceServer, database: string, signal: AbortSignal): Promise<Settings> {
  const changed = (await listSettings(source, database, signal)).filter(isChangedForServer)
  const values = changed.map((each) => [each.name.toLowerCase(), groupValue(each)] as const)
  return Object.fromEntries(values.filter(([name]) => CARRIED.includes(name)))
}

/** Reads a cluster's configuration file, as the sessions of the service override many settings. The last line counts. */
export async function clusterSettings({ query }: Session): Promise<Settings> {
  const statement =
    'SELECT lower(name) AS name, setting FROM pg_file_settings WHERE lower(name) = ANY ($1) ORDER BY seqno'
  return Object.fromEntries((await query(statement, [CARRIED])).map(({ name, setting }) => [name, setting]))
}

/** Finds the changes on the source that the target lacks. Users may have given the target other values on purpose. Pure. */
export const missedSettings = (before: Settings, source: Settings, target: Settings): string[] =>
  CARRIED.filter((name) => source[name] !== before[name] && source[name] !== target[name]).map(
    (name) =>
      `Parameter ${name} has changed to ${source[name] ?? 'its default'} on the source: undo that, or repeat it in the target's parameter group.`,
  )
