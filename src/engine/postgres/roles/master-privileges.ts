/**
 * Privileges of `rds_superuser` that PostgreSQL can grant, as members have them in Aurora: to use predefined roles, and to change
 * some parameters that otherwise only superusers can change.
 */
import { MASTER_GROUP } from '../sql/role-names.ts'
import type { Query } from '../sql/session.ts'

/**
 * Members can grant these roles to themselves and others. They do not have the privileges of the roles by themselves, because
 * they would see the data of all users. Up to 15, users with `CREATEROLE` can grant them anyway.
 */
const GRANTABLE_ROLES = ['pg_read_all_data', 'pg_write_all_data']

/**
 * The parameters that the master user may set, from PostgreSQL 15 on. Other parameters could load code, damage data, or exceed
 * the limits of the instance.
 */
const PARAMETERS = [
  'session_replication_role',
  ...['log_statement', 'log_duration', 'log_error_verbosity', 'log_lock_waits', 'log_lock_failures', 'log_temp_files'],
  ...['log_min_messages', 'log_min_error_statement', 'log_min_duration_statement', 'log_min_duration_sample'],
  ...[
    'log_statement_sample_rate',
    'log_transaction_sample_rate',
    'log_parameter_max_length',
    'log_replication_commands',
  ],
  ...['log_parser_stats', 'log_planner_stats', 'log_executor_stats', 'log_statement_stats'],
  ...['track_functions', 'track_io_timing', 'track_wal_io_timing', 'track_cost_delay_timing', 'compute_query_id'],
  'deadlock_timeout',
  ...['auto_explain.log_analyze', 'auto_explain.log_buffers', 'auto_explain.log_format', 'auto_explain.log_level'],
  ...['auto_explain.log_min_duration', 'auto_explain.log_nested_statements', 'auto_explain.log_parameter_max_length'],
  ...['auto_explain.log_settings', 'auto_explain.log_timing', 'auto_explain.log_triggers', 'auto_explain.log_verbose'],
  ...['auto_explain.log_wal', 'auto_explain.sample_rate'],
  ...['pg_stat_statements.track', 'pg_stat_statements.track_planning', 'pg_stat_statements.track_utility'],
  ...['pgaudit.log', 'pgaudit.log_catalog', 'pgaudit.log_client', 'pgaudit.log_level', 'pgaudit.log_parameter'],
  ...[
    'pgaudit.log_relation',
    'pgaudit.log_rows',
    'pgaudit.log_statement',
    'pgaudit.log_statement_once',
    'pgaudit.role',
  ],
]

const MISSING_ROLES = `
SELECT rolname AS name FROM pg_catalog.pg_roles r
  WHERE rolname = ANY ($1) AND current_setting('server_version_num')::int >= 160000
    AND NOT EXISTS (SELECT FROM pg_catalog.pg_auth_members
      WHERE roleid = r.oid AND member = '${MASTER_GROUP}'::regrole AND admin_option)`

/** Parameters of libraries are not listed before the library is loaded, but can be granted. */
const MISSING_PARAMETERS = `
SELECT name FROM unnest($1::text[]) AS name
  WHERE (name LIKE '%.%' OR current_setting(name, true) IS NOT NULL)
    AND NOT pg_catalog.has_parameter_privilege('${MASTER_GROUP}', name, 'SET')`

/** Writes nothing if everything is granted. */
export async function grantMasterPrivileges(query: Query): Promise<void> {
  for (const { name } of await query(MISSING_ROLES, [GRANTABLE_ROLES]))
    await query(`GRANT ${name} TO ${MASTER_GROUP} WITH ADMIN TRUE, INHERIT FALSE, SET FALSE`)
  const [server] = await query(`SELECT current_setting('server_version_num')::int >= 150000 AS "hasGrants"`)
  if (server?.hasGrants !== true) return
  const missing = await query(MISSING_PARAMETERS, [PARAMETERS])
  if (missing.length === 0) return
  const names = missing.map(({ name }) => name).join(', ')
  await query(`GRANT SET ON PARAMETER ${names} TO ${MASTER_GROUP} WITH GRANT OPTION`)
}
