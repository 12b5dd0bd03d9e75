/**
 * Replication from a MySQL server outside of the cluster, which users control with the procedures of RDS. The writer replicates;
 * its readers get the changes from it. What is received but not applied is on the local disk: after a failover the new writer
 * asks the source for it again.
 *
 * Changes of the source are applied with the rights of the master user, since the source could otherwise change the
 * accounts of the service.
 */

import { MIGRATION_LOGINS } from '../../interface/client-access.ts'
import { identifier, literal } from '../sql/quoting.ts'
import type { Query } from '../sql/session.ts'
import { PRIVILEGE_CHECKS_USER } from '../sql/user-names.ts'
import { REFUSE_IF_READ_ONLY, type Routine, signal } from './service-procedures.ts'

const STATUS_TABLE = 'mysql.rds_replication_status'
const ACTIONS = {
  set: 'set master',
  start: 'start slave',
  // Another writer must not continue behind the end.
  startUntil: 'start slave until',
  stop: 'stop slave',
  reset: 'reset slave',
  purge: 'set gtid_purged',
} as const

const CHECKED_ACCOUNT = `${identifier(PRIVILEGE_CHECKS_USER)}@localhost`

export const REPLICATION_TABLES: readonly string[] = [
  `CREATE TABLE IF NOT EXISTS ${STATUS_TABLE} (
    action_timestamp TIMESTAMP NOT NULL PRIMARY KEY, called_by_user VARCHAR(300) NOT NULL, action VARCHAR(20) NOT NULL,
    mysql_version VARCHAR(50) NOT NULL, master_host VARCHAR(255), master_port INT)`,
]

/** A reader replicates from its writer, and the target of a migration from its source. Neither must be stopped. */
const ON_WRITER = `IF @@GLOBAL.super_read_only THEN ${signal('Call this procedure on the writer of the cluster.')} END IF;
    ${REFUSE_IF_READ_ONLY}`

/** The table has one row: what was done last. */
const record = (action: keyof typeof ACTIONS, host = 'NULL', port = 'NULL'): string =>
  `DELETE FROM ${STATUS_TABLE};
    INSERT INTO ${STATUS_TABLE} VALUES (NOW(), USER(), ${literal(ACTIONS[action])}, @@version, ${host}, ${port});
    COMMIT;`

/** MySQL accepts only literals in these statements. The text may contain a password, so it is not kept. */
const execute = (statement: string): string =>
  `SET @rds_statement = ${statement};
    PREPARE rds_statement FROM @rds_statement;
    SET @rds_statement = NULL;
    EXECUTE rds_statement;
    DEALLOCATE PREPARE rds_statement;`

const procedure = (name: string, parameters: string, body: string): Routine => ({
  kind: 'PROCEDURE',
  name,
  parameters,
  body: `BEGIN
    ${ON_WRITER}
    ${body}
  END`,
})

const SOURCE_PARAMETERS =
  'IN host_name VARCHAR(255), IN host_port INT, IN replication_user_name VARCHAR(96), IN replication_user_password VARCHAR(100)'

/** Options for a source without GTIDs. Its transactions get those of this cluster, whose readers need them. */
const BY_POSITION = 'SOURCE_AUTO_POSITION = 0, ASSIGN_GTIDS_TO_ANONYMOUS_TRANSACTIONS = LOCAL'
const BY_GTID = 'SOURCE_AUTO_POSITION = 1, ASSIGN_GTIDS_TO_ANONYMOUS_TRANSACTIONS = OFF'

/** The source may be away for days, such as during its maintenance. */
const CONNECT_SECONDS = 10
const CONNECTIONS_MAX = 2 ** 32 - 1

/**
 * Returns the statement that sets the source. Without the last two options the checked account would need a right that also
 * lets sessions turn the binary log off.
 * @param position an expression for further options
 */
const setSource = (position: string): string => `
    IF host_port NOT BETWEEN 1 AND 65535 THEN ${signal('host_port must be from 1 to 65535.')} END IF;
    IF IFNULL(host_name, '') = '' OR IFNULL(replication_user_name, '') = '' THEN
      ${signal('host_name and replication_user_name must not be empty.')}
    END IF;
    ${execute(`CONCAT('CHANGE REPLICATION SOURCE TO SOURCE_HOST = ', QUOTE(host_name), ', SOURCE_PORT = ', host_port,
      ', SOURCE_USER = ', QUOTE(replication_user_name), ', SOURCE_PASSWORD = ', QUOTE(IFNULL(replication_user_password, '')),
      ', SOURCE_SSL = ', IF(ssl_encryption, 1, 0), ', GET_SOURCE_PUBLIC_KEY = 1, SOURCE_CONNECT_RETRY = ${CONNECT_SECONDS}',
      ', SOURCE_RETRY_COUNT = ${CONNECTIONS_MAX}, PRIVILEGE_CHECKS_USER = ${CHECKED_ACCOUNT}',
      ', REQUIRE_TABLE_PRIMARY_KEY_CHECK = OFF, REQUIRE_ROW_FORMAT = 1, ', ${position})`)}
    ${record('set', 'host_name', 'host_port')}`

const CHECK_GTID = `IF IFNULL(gtid, '') NOT REGEXP '^[0-9a-fA-F-]{36}:([a-zA-Z_][a-zA-Z0-9_]{0,31}:)?[0-9]+$' THEN
      ${signal('This is not the GTID of a transaction, such as 3E11FA47-71CA-11E1-9E33-C80AA9429562:23.')}
    END IF;`

const PROCEDURES: readonly Routine[] = [
  procedure(
    'rds_set_external_source',
    `${SOURCE_PARAMETERS}, IN mysql_binary_log_file_name VARCHAR(512), IN mysql_binary_log_file_location BIGINT UNSIGNED,
      IN ssl_encryption TINYINT`,
    setSource(`'${BY_POSITION}, SOURCE_LOG_FILE = ', QUOTE(mysql_binary_log_file_name),
      ', SOURCE_LOG_POS = ', mysql_binary_log_file_location`),
  ),
  procedure(
    'rds_set_external_source_with_auto_position',
    `${SOURCE_PARAMETERS}, IN ssl_encryption TINYINT`,
    setSource(`'${BY_GTID}'`),
  ),
  procedure(
    'rds_set_source_auto_position',
    'IN auto_position_mode TINYINT',
    `IF auto_position_mode THEN CHANGE REPLICATION SOURCE TO ${BY_GTID};
    ELSE CHANGE REPLICATION SOURCE TO ${BY_POSITION}; END IF;`,
  ),
  procedure('rds_start_replication', '', `START REPLICA; ${record('start')}`),
  procedure(
    'rds_start_replication_until',
    'IN replication_log_file VARCHAR(512), IN replication_stop_point BIGINT UNSIGNED',
    `${execute(`CONCAT('START REPLICA UNTIL SOURCE_LOG_FILE = ', QUOTE(replication_log_file),
      ', SOURCE_LOG_POS = ', replication_stop_point)`)}
    ${record('startUntil')}`,
  ),
  procedure(
    'rds_start_replication_until_gtid',
    'IN gtid VARCHAR(100)',
    `${CHECK_GTID}
    ${execute(`CONCAT('START REPLICA UNTIL SQL_AFTER_GTIDS = ', QUOTE(gtid))`)}
    ${record('startUntil')}`,
  ),
  procedure('rds_stop_replication', '', `STOP REPLICA; ${record('stop')}`),
  procedure('rds_reset_external_source', '', `STOP REPLICA; RESET REPLICA ALL; ${record('reset')}`),
  procedure(
    'rds_skip_repl_error',
    '',
    `IF (SELECT enabled_auto_position FROM mysql.slave_master_info WHERE channel_name = '') THEN
      ${signal('Call mysql.rds_skip_transaction_with_gtid with the transaction that SHOW REPLICA STATUS names.')}
    END IF;
    STOP REPLICA;
    SET GLOBAL sql_replica_skip_counter = 1;
    START REPLICA;`,
  ),
  procedure(
    'rds_skip_transaction_with_gtid',
    'IN gtid VARCHAR(100)',
    `${CHECK_GTID}
    STOP REPLICA;
    SET SESSION gtid_next = gtid;
    START TRANSACTION;
    COMMIT;
    SET SESSION gtid_next = 'AUTOMATIC';
    START REPLICA;`,
  ),
  procedure(
    'rds_assign_gtids_to_anonymous_transactions',
    'IN gtid_option VARCHAR(36)',
    `IF IFNULL(gtid_option, '') NOT REGEXP '^(OFF|LOCAL|[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12})$' THEN
      ${signal('gtid_option must be OFF, LOCAL, or a UUID.')}
    END IF;
    ${execute(`CONCAT('CHANGE REPLICATION SOURCE TO ASSIGN_GTIDS_TO_ANONYMOUS_TRANSACTIONS = ',
      IF(gtid_option IN ('OFF', 'LOCAL'), gtid_option, QUOTE(gtid_option)))`)}`,
  ),
  // Readers are created anew, since they cannot get these transactions. What follows makes the change durable.
  procedure(
    'rds_gtid_purged',
    'IN server_uuid VARCHAR(36), IN start_pos BIGINT UNSIGNED, IN end_pos BIGINT UNSIGNED',
    `SET GLOBAL gtid_purged = CONCAT('+', server_uuid, ':', start_pos, '-', end_pos);
    ${record('purge')}`,
  ),
  procedure(
    'rds_next_source_log',
    'IN curr_source_log INT UNSIGNED',
    `BEGIN
      DECLARE log_name TEXT;
      SELECT SUBSTRING_INDEX(master_log_name, '.', 1) INTO log_name FROM mysql.slave_master_info WHERE channel_name = '';
      IF log_name IS NULL THEN ${signal('There is no external source.')} END IF;
      STOP REPLICA;
      ${execute(`CONCAT('CHANGE REPLICATION SOURCE TO SOURCE_LOG_FILE = ',
        QUOTE(CONCAT(log_name, '.', LPAD(curr_source_log + 1, 6, '0'))), ', SOURCE_LOG_POS = 4')`)}
      START REPLICA;
    END;`,
  ),
]

/** Aurora MySQL 2 has `master` in these names, and tools such as myloader still call them. */
const EARLIER_NAMES = PROCEDURES.filter(({ name }) => name.includes('_source')).map((each) => ({
  ...each,
  name: each.name.replace('_source', '_master'),
}))

export const REPLICATION_PROCEDURES: readonly Routine[] = [...PROCEDURES, ...EARLIER_NAMES]

/** Called at each start of a writer: the new writer of a cluster continues. */
export async function resumeReplication(query: Query): Promise<void> {
  const [last] = await query(`SELECT action FROM ${STATUS_TABLE}`)
  if (last?.action === ACTIONS.start) await query('START REPLICA')
}

/** Ends external replication and migrations in the data of another cluster, which continues to replicate. @returns names the sources */
export async function forgetExternalSource(query: Query): Promise<string[]> {
  const sources = await query("SELECT host, port FROM mysql.slave_master_info WHERE host <> '' AND channel_name = ''")
  await query('RESET REPLICA ALL')
  for (const { user, host } of await query(`SELECT user, host FROM mysql.user WHERE user LIKE '${MIGRATION_LOGINS}%'`))
    await query(`DROP USER ${identifier(`${user}`)}@${identifier(`${host}`)}`)
  const [table] = await query("SHOW TABLES FROM mysql LIKE 'rds_replication_status'")
  if (table !== undefined) await query(`DELETE FROM ${STATUS_TABLE}`)
  return sources.map(({ host, port }) => `the external source ${host}:${port}`)
}
