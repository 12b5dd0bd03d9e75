/** The statements with which a member reads its state and carries out orders. */
import { replicationName } from '../../../system/crypto/certificates.ts'
import type { EngineAddress } from '../../interface/database-engine.ts'
import { EngineError } from '../../interface/engine-error.ts'
import type { GroupReport } from '../../interface/writer-group.ts'
import { GROUP_PRIVILEGES } from '../accounts/service-accounts.ts'
import { replicateFromWriter } from '../replication/source.ts'
import { listClients } from '../sql/process-list.ts'
import { literal } from '../sql/quoting.ts'
import { MysqlError, type Query } from '../sql/session.ts'
import { REPLICATION_USER } from '../sql/user-names.ts'
import type { LockState } from './blocking-sessions.ts'

export interface ServerStatus extends Pick<GroupReport, 'server' | 'position' | 'purged' | 'view'> {
  /** `ONLINE`, `RECOVERING`, `OFFLINE` or `ERROR`. */
  readonly state: string
}

/** The table exists without `performance_schema = ON`, too. */
const MEMBERS = 'SELECT member_id AS id, member_state AS state FROM performance_schema.replication_group_members'
const POSITION = 'SELECT @@server_uuid AS server, @@GLOBAL.gtid_executed AS position, @@GLOBAL.gtid_purged AS purged'

export async function readStatus(query: Query): Promise<ServerStatus> {
  const members = await query(MEMBERS)
  const [{ server, position, purged } = {}] = await query(POSITION)
  return {
    server: server ?? '',
    position: position ?? '',
    purged: purged ?? '',
    state: members.find(({ id }) => id === server)?.state ?? 'OFFLINE',
    view: members.map(({ id, state }) => ({ server: id ?? '', isReachable: state !== 'UNREACHABLE' })),
  }
}

const ignoring =
  (number: number) =>
  (error: unknown): undefined => {
    if (!(error instanceof MysqlError) || error.number !== number) throw error
  }

const NO_SUCH_CHANNEL = 3074
const LOCK_WAIT_TIMEOUT = 1205

/** Removes the channels that the data names. Their relay logs were on the local disk of an earlier process. */
export async function forgetChannels(query: Query): Promise<void> {
  for (const channel of ['group_replication_applier', 'group_replication_recovery'])
    await query(`RESET REPLICA ALL FOR CHANNEL '${channel}'`).catch(ignoring(NO_SUCH_CHANNEL))
  await query('RESET REPLICA ALL')
}

const ACCOUNT = `${REPLICATION_USER}@'%'`

/** Whether members can log in. They cannot in new data, and in that of another cluster. */
export async function hasGroupLogin(query: Query, group: string): Promise<boolean> {
  const rows = await query(`SELECT priv FROM mysql.global_grants JOIN mysql.user USING (user, host)
    WHERE user = ${literal(REPLICATION_USER)} AND host = '%' AND x509_subject = ${literal(`/CN=${replicationName(group)}`)}`)
  return GROUP_PRIVILEGES.every((name) => rows.some(({ priv }) => priv === name))
}

/** Adapts the data of an ordinary writer to a group. Can be repeated. */
export async function prepareForGroup(query: Query): Promise<void> {
  const keys = await query("SHOW KEYS FROM mysql.aurora_s3_load_history WHERE Key_name = 'PRIMARY'")
  if (keys.length === 0)
    await query('ALTER TABLE mysql.aurora_s3_load_history ADD id BIGINT AUTO_INCREMENT PRIMARY KEY INVISIBLE')
  // Last, as it shows that all is done.
  await query(`GRANT ${GROUP_PRIVILEGES.join(', ')} ON *.* TO ${ACCOUNT}`)
}

/** The account has no password: it requires the member's certificate. */
const START = `START GROUP_REPLICATION USER = ${literal(REPLICATION_USER)}`

export async function foundGroup(query: Query): Promise<void> {
  await query('SET GLOBAL group_replication_bootstrap_group = ON')
  await query(START)
  await query('SET GLOBAL group_replication_bootstrap_group = OFF')
}

export async function joinGroup(query: Query, seeds: readonly string[]): Promise<void> {
  await query(`SET GLOBAL group_replication_group_seeds = ${literal(seeds.join(','))}`)
  await query(START)
}

/**
 * Replicates from another member until this one has `position`, or the order has changed.
 * @throws EngineError if a transaction cannot be read or applied
 */
export async function fetchTransactions(
  query: Query,
  source: EngineAddress & { readonly position: string },
  runFolder: string,
  isWanted: () => boolean,
): Promise<void> {
  await replicateFromWriter(query, source, runFolder)
  try {
    while (isWanted()) {
      const [{ late } = {}] = await query(`SELECT WAIT_FOR_EXECUTED_GTID_SET(${literal(source.position)}, 1) AS late`)
      if (late === '0') return
      const [status = {}] = await query('SHOW REPLICA STATUS')
      if (status.Replica_IO_Running === 'No' || status.Replica_SQL_Running === 'No')
        throw new EngineError('OperationFailed', status.Last_SQL_Error || status.Last_IO_Error || 'it has stopped')
    }
  } finally {
    await query('STOP REPLICA')
    await query('RESET REPLICA ALL')
  }
}

/** Resolves when the server has applied everything that the group had committed before the call. */
export async function catchUp(query: Query): Promise<void> {
  await query("SET SESSION group_replication_consistency = 'BEFORE'")
  // Only a statement with a table waits.
  await query('SELECT 1 FROM mysql.rds_configuration LIMIT 1')
}

/**
 * Makes the server refuse all further commits of clients, and waits for those that have begun. New statements queue behind this one,
 * and may hold what it waits for, so it gives up after a second.
 * @returns false if it has to be tried again
 */
export async function refuseWrites(query: Query): Promise<boolean> {
  await query('SET SESSION lock_wait_timeout = 1')
  return (await query('SET GLOBAL super_read_only = ON').catch(ignoring(LOCK_WAIT_TIMEOUT))) !== undefined
}

export async function allowPurging(query: Query): Promise<void> {
  await query('SET GLOBAL binlog_expire_logs_auto_purge = ON')
}

export async function acceptWrites(query: Query): Promise<void> {
  // This turns `super_read_only` off, too.
  await query('SET GLOBAL read_only = OFF')
}

const LOCKS = `SELECT processlist_id AS id, processlist_command AS command, object_type AS scope, lock_type AS type,
    lock_status AS status, JSON_ARRAY(object_schema, object_name) AS object
  FROM performance_schema.metadata_locks JOIN performance_schema.threads ON thread_id = owner_thread_id`

export async function readLocks(query: Query): Promise<LockState> {
  const rows = await query(LOCKS)
  const clients = new Set((await listClients(query)).map(({ id }) => id))
  const sessions = await query('SHOW PROCESSLIST')
  return {
    locks: rows.map(({ id, command, scope, object, type, status }) => ({
      ...{ session: Number(id), isClient: clients.has(Number(id)), isIdle: command === 'Sleep' },
      ...{ scope: scope ?? '', object: object ?? '', type: type ?? '', isGranted: status === 'GRANTED' },
    })),
    isFlushing: sessions.some(({ User, State }) => User === 'system user' && State === 'Waiting for table flush'),
  }
}
