/** The settings that the commit path needs in PostgreSQL 16 or later. */

type Settings = Readonly<Record<string, string>>

export const BASE_SETTINGS: Settings = {
  fsync: 'on',
  // A processor starts by recovering a branch of the base, so little WAL may follow the last checkpoint.
  checkpoint_timeout: '30s',
  max_wal_size: '128MB',
  checkpoint_warning: '0',
  // DDL that fits the lock table of a processor, such as dropping a schema of 1,000 tables, must fit this one too.
  // Its size is the number of backends and prepared transactions, times this limit; processors have the default of 64.
  max_locks_per_transaction: '80',
  max_prepared_transactions: '1000',
}

export const PROCESSOR_SETTINGS: Settings = {
  // The journal makes commits durable. After a crash of the machine, the processor's files must be thrown away.
  fsync: 'off',
  synchronous_commit: 'off',
  full_page_writes: 'off',
  wal_level: 'logical',
  // The catalog reads the WAL of a transaction at its commit, to find its row locks.
  wal_keep_size: '128MB',
  track_counts: 'on',
  // Each session has at most one. Commits beyond this number fail, and change nothing.
  max_prepared_transactions: '1000',
  // No transaction is SERIALIZABLE, and the catalog reads this table with the other locks at each commit: 0.25 ms by default.
  max_pred_locks_per_transaction: '10',
  max_wal_senders: '4',
  // One slot, and the states of two replication origins.
  max_replication_slots: '4',
}

/**
 * The settings of all connections of the commit path. Values are written and read in one format that loses nothing, and
 * nothing that a user has set for the database applies.
 */
export const CONNECTION_SETTINGS: Settings = {
  application_name: 'dsql_commit',
  client_encoding: 'UTF8',
  DateStyle: 'ISO, MDY',
  IntervalStyle: 'postgres',
  TimeZone: 'UTC',
  extra_float_digits: '3',
  bytea_output: 'hex',
  lc_monetary: 'C',
  array_nulls: 'on',
  xmloption: 'content',
  standard_conforming_strings: 'on',
  search_path: 'pg_catalog, pg_temp',
  default_transaction_isolation: 'read committed',
  default_transaction_read_only: 'off',
  statement_timeout: '0',
  lock_timeout: '0',
  idle_in_transaction_session_timeout: '0',
  idle_session_timeout: '0',
  client_min_messages: 'error',
  jit: 'off',
}
