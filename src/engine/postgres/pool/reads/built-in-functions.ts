/** The functions of PostgreSQL, Aurora and common extensions whose volatility does not tell where they can run. As patterns. */

const anyOf = (patterns: string): string => `^(${patterns.trim().split(/\s+/).join('|')})$`

const WITHOUT_EFFECTS = `random random_normal array_sample array_shuffle bernoulli system system_rows system_time
  gen_random_uuid gen_random_bytes gen_salt uuidv[47] uuid_generate_v.* clock_timestamp timeofday pg_sleep.* current_query
  pg_partition_tree pg_partition_ancestors`

/** A process id from a reader's `pg_stat_activity` means another session on the writer. */
const ABOUT_THE_INSTANCE = `aurora_.* pg_is_in_recovery pg_is_wal_replay_paused pg_get_wal_replay_pause_state pg_last_wal_.*
  pg_last_xact_replay_timestamp pg_lock_status pg_blocking_pids pg_cancel_backend pg_terminate_backend pg_jit_available
  pg_stat_get_.* pg_stat_clear_snapshot pg_stat_reset.* pg_stat_statements.* pg_buffercache_.* pg_prewarm`

export const VOLATILE_ON_READER = anyOf(`${WITHOUT_EFFECTS} ${ABOUT_THE_INSTANCE}`)

/** The functions that would reveal a reader behind an endpoint that stands for the writer. Users ask for the instance's name on purpose. */
export const REVEALS_READER = new RegExp(
  `(?!aurora_db_instance_identifier$)${anyOf(`${ABOUT_THE_INSTANCE} pg_backend_pid pg_postmaster_start_time pg_show_all_settings`)}`,
)

const RUNS_QUERIES = '(table|schema|database)_to_xml.* crosstab.* connectby xpath_table'

/** A reader runs these without an error, but its locks exclude no session of the writer, and its sequences are ahead. */
export const WRONG_ON_READER = new RegExp(
  anyOf(`pg_(try_)?advisory_(xact_)?lock(_shared)? pg_sequence_last_value pg_get_sequence_data
    query_to_xml.* ts_stat ts_rewrite ${RUNS_QUERIES}`),
)

/** The functions that write or lock. */
export const WRITING = new RegExp(
  anyOf(
    'nextval setval pg_notify lo_(creat|from|put|unlink|import|trunc).* lowrite pg_(try_)?advisory_.* query_to_xml.*',
  ),
)

/** Functions that use the writer's transaction ids, or run queries that their arguments name. */
export const STABLE_ON_WRITER = anyOf(`txid_current.* pg_current_xact_id.* pg_current_snapshot ${RUNS_QUERIES}`)
