/**
 * The one list of what parameters may contain that name libraries, roles, files or code. A library has all privileges of the
 * engine, and its workers can connect as any role without a password. So each parameter of a supported library is listed, and so is
 * each text parameter of PostgreSQL itself. Those that a later release adds cannot be set until they are in this list.
 */
import { listItems } from '../../interface/parameter-definition.ts'
import { isServiceRole } from '../sql/role-names.ts'
import { PRELOAD_LIBRARIES } from './preload-libraries.ts'

/** @returns why the value is not allowed; undefined if it is */
type Rule = (value: string) => string | undefined
type Rules = Readonly<Record<string, Rule>>

/** Parameters for which every value is harmless that the engine accepts. @param names separated by white space */
const harmless = (names: string): Rules => Object.fromEntries(names.split(/\s+/).map((name) => [name, () => undefined]))

const refused =
  (reason: string): Rule =>
  () =>
    reason

const workerRole: Rule = (value) =>
  isServiceRole(value) ? `${value} is a role of the service: name the master user or another user` : undefined

/** The libraries that each parameter may name. Debian's builds have plugins beyond PostgreSQL's own two. */
const LIBRARY_LISTS: Readonly<Record<string, readonly string[]>> = {
  shared_preload_libraries: PRELOAD_LIBRARIES,
  session_preload_libraries: PRELOAD_LIBRARIES,
  output_plugin_libraries: ['pgoutput', 'test_decoding', 'pglogical', 'pglogical_output', 'wal2json'],
}

/** @returns undefined unless the parameter is a list of libraries */
export const allowedLibraries = (name: string): readonly string[] | undefined =>
  Object.hasOwn(LIBRARY_LISTS, name) ? LIBRARY_LISTS[name] : undefined

const librariesOf =
  (allowed: readonly string[]): Rule =>
  (value) => {
    const other = listItems(value).find((name) => !allowed.includes(name))
    return other === undefined
      ? undefined
      : `${other || 'an empty name'} is not an allowed library: allowed are ${allowed.join(',')}`
  }

const INSTALLED_EXTENSIONS = refused('only extensions that are installed with the engine can be used')
const NO_CODE = refused('parameters cannot run code')
const NO_FILES = refused('parameters cannot give access to files on the host')

/** Text parameters of PostgreSQL itself, without those that `parameters.ts` refuses. */
const ENGINE: Rules = {
  ...Object.fromEntries(Object.entries(LIBRARY_LISTS).map(([name, allowed]) => [name, librariesOf(allowed)])),
  local_preload_libraries: refused('no library is installed for it: use session_preload_libraries'),
  oauth_validator_libraries: refused('only password authentication is supported'),
  jit_provider: (value) =>
    ['', 'llvmjit'].includes(value) ? undefined : `${value} is not allowed: only llvmjit is available`,
  extension_control_path: INSTALLED_EXTENSIONS,
  // Debian's builds look for extensions and their libraries below this folder first.
  extension_destdir: INSTALLED_EXTENSIONS,
  ...harmless(`application_name backtrace_functions bonjour_name client_encoding createrole_self_grant datestyle
    default_table_access_method default_tablespace default_text_search_config event_source lc_monetary lc_numeric lc_time
    log_connections log_destination restrict_nonsystem_relation_kind search_path ssl_ciphers ssl_ecdh_curve ssl_groups
    ssl_tls13_ciphers synchronized_standby_slots syslog_ident temp_tablespaces timezone timezone_abbreviations`),
}

const JOBS_IN_WORKERS = refused('jobs run in background workers, which need no connection and no password')

/** Rules for libraries, by the prefix of their parameters. docs/spec/isolation.md says what the workers of each library do. */
const LIBRARIES: Readonly<Record<string, Rules>> = {
  auto_explain: harmless(`log_analyze log_buffers log_format log_level log_min_duration log_nested_statements
    log_parameter_max_length log_settings log_timing log_triggers log_verbose log_wal sample_rate`),
  cron: {
    ...harmless(`database_name launch_active_jobs log_min_messages log_run log_statement match_dom_and_dow
      max_running_jobs timezone`),
    enable_superuser_jobs: refused('jobs must not run as a superuser'),
    host: JOBS_IN_WORKERS,
    use_background_workers: JOBS_IN_WORKERS,
  },
  mysql_fdw: harmless('interactive_timeout wait_timeout'),
  orafce: {
    ...harmless(
      'nls_date_format oracle_compatibility_date_limit sys_guid_source timezone using_substring_zero_width_in_substr',
    ),
    umask: NO_FILES,
  },
  passwordcheck: harmless('min_password_length'),
  pg_hint_plan: harmless('debug_print enable_hint enable_hint_table hints_anywhere message_level parse_messages'),
  pg_overexplain: {},
  pg_partman_bgw: { ...harmless('analyze dbname interval jobmon maintenance_db maintenance_wait'), role: workerRole },
  pg_prewarm: harmless('autoprewarm autoprewarm_interval'),
  pg_stat_statements: harmless('max save track track_planning track_utility'),
  // Nothing runs as `role`: its privileges only select what is logged.
  pgaudit: harmless(`log log_catalog log_client log_level log_parameter log_parameter_max_size log_relation log_rows
    log_statement log_statement_once role`),
  pglogical: {
    ...harmless('batch_inserts conflict_log_level conflict_resolution synchronous_commit use_spi'),
    extra_connection_options: refused('options of connections can name files and sockets on the host'),
    subscription_owner: refused('a cluster cannot be a subscriber'),
    temp_directory: NO_FILES,
  },
  pgrouting: {},
  // `on_init` runs before the interpreter is restricted. The others run in sessions of all users.
  plperl: { ...harmless('use_strict'), on_init: NO_CODE, on_plperl_init: NO_CODE, on_plperlu_init: NO_CODE },
  pltcl: { start_proc: NO_CODE },
  pltclu: { start_proc: NO_CODE },
  postgis: {
    enable_outdb_rasters: NO_FILES,
    gdal_datapath: NO_FILES,
    gdal_enabled_drivers: NO_FILES,
    gdal_vsi_options: NO_FILES,
  },
  tds_fdw: harmless('show_after_row_memory_stats show_before_row_memory_stats show_finished_memory_stats'),
}

export const NOT_REVIEWED = 'it is not supported yet'

const own = <T>(values: Readonly<Record<string, T>>, name: string): T | undefined =>
  Object.hasOwn(values, name) ? values[name] : undefined

/** @param name in lower case @returns undefined for names that are not in the list, nor those of a library in it */
function ruleOf(name: string): Rule | undefined {
  const [prefix = '', rest] = name.split('.')
  if (rest === undefined) return own(ENGINE, name)
  const library = own(LIBRARIES, prefix)
  return library && (own(library, rest) ?? refused(NOT_REVIEWED))
}

/** Whether the list decides about a parameter. @param name in lower case */
export const isListed = (name: string): boolean => ruleOf(name) !== undefined

/** @param name in lower case @returns why the list does not allow the value; undefined if it does, or does not decide */
export const listedProblem = (name: string, value: string): string | undefined => ruleOf(name)?.(value)
