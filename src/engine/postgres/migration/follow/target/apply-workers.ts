/** The apply workers of a channel. A session in any database sees all of them. */
import { setTimeout as sleep } from 'node:timers/promises'
import { EngineError } from '../../../../interface/engine-error.ts'
import type { Channel, LocalServer } from '../../../../interface/migration.ts'
import { literal } from '../../../sql/quoting.ts'
import { queryRow, type Session, withLocal } from '../../connection/sessions.ts'
import { channelName } from '../catalog/names.ts'
import { connectionString, writeCredentials } from './credentials.ts'
import { OWN_SUBSCRIPTIONS } from './subscription.ts'

/** Polling begins fast, as clients may be waiting. */
const POLL_MS_MIN = 2
const POLL_MS_MAX = 50
/** Background workers for the launcher, pg_cron, pg_prewarm and pg_partman. */
const OTHER_WORKERS = 4

export interface ApplyWorker {
  readonly database: string
  readonly connection: string
  /** Whether the database has published tables. */
  readonly isNeeded: boolean
  readonly isConnected: boolean
  /** The distance to the given LSN. It is negative when all commits up to there are applied, and null without a connection. */
  readonly lagBytes: number | null
  /** The source's LSN of the last commit that changed a table. */
  readonly lastCommit: string | null
}

const WORKERS = `
SELECT datname AS database, subconninfo AS connection, subslotname IS NOT NULL AS "isNeeded",
    received_lsn IS NOT NULL AS "isConnected", ($2::pg_lsn - received_lsn)::float8 AS "lagBytes", remote_lsn AS "lastCommit"
  FROM ${OWN_SUBSCRIPTIONS} LEFT JOIN pg_stat_subscription w ON w.subid = s.oid AND w.relid IS NULL
    LEFT JOIN pg_replication_origin_status ON external_id = 'pg_' || s.oid::text
  ORDER BY datname`

/** Workers commit asynchronously. */
const FLUSH = `SELECT pg_replication_origin_progress('pg_' || oid::text, true) FROM ${OWN_SUBSCRIPTIONS}`

export const listWorkers = (target: Session, id: string, lsn: string | null = null): Promise<ApplyWorker[]> =>
  target.query(WORKERS, [channelName(id), lsn])

export const isDown = ({ isNeeded, isConnected }: ApplyWorker): boolean => isNeeded && !isConnected

export const downText = (database: string): string =>
  `the apply worker of database ${database} is not connected; if this lasts, the target's error log has the cause`

/** Lets the workers connect after either server has moved or restarted. */
export async function reconnect(
  server: LocalServer,
  channel: Channel,
  workers: readonly ApplyWorker[],
  signal: AbortSignal,
): Promise<void> {
  const wanted = (database: string): string => connectionString(server, channel, database)
  const moved = workers.filter(({ isNeeded, database, connection }) => isNeeded && connection !== wanted(database))
  if (moved.length > 0 || workers.some(isDown)) await writeCredentials(server, channel, signal)
  for (const { database } of moved) {
    const change = `ALTER SUBSCRIPTION ${channelName(channel.id)} CONNECTION ${literal(wanted(database))}`
    await withLocal(server, database, ({ query }) => query(change), { signal })
  }
}

/**
 * Waits until the commits before an LSN from `markWal` are applied and durable.
 * @param keepsWaiting gets the workers that are behind
 * @returns false if it has given up
 */
export async function awaitApplied(
  target: Session,
  id: string,
  lsn: string,
  keepsWaiting: (behind: readonly ApplyWorker[]) => boolean,
): Promise<boolean> {
  for (let pauseMs = POLL_MS_MIN; ; pauseMs = Math.min(1.5 * pauseMs, POLL_MS_MAX)) {
    const workers = await listWorkers(target, id, lsn)
    if (workers.length === 0) throw new EngineError('WrongState', 'the target does not follow the source')
    const behind = workers.filter(({ isNeeded, lagBytes }) => isNeeded && (lagBytes === null || lagBytes >= 0))
    if (behind.length === 0) break
    if (!keepsWaiting(behind)) return false
    await sleep(pauseMs)
  }
  await target.query(FLUSH, [channelName(id)])
  return true
}

/** The smallest settings with which a target can follow this many databases. */
export const workerSettings = (databases: number, major: number): Record<string, number> => ({
  max_logical_replication_workers: databases,
  max_worker_processes: databases + OTHER_WORKERS,
  [major >= 18 ? 'max_active_replication_origins' : 'max_replication_slots']: databases,
})

/** Lists the `workerSettings` that a server lacks, as `name = value`. */
export async function missingWorkerSettings(session: Session, databases: number): Promise<string[]> {
  const { missing } = await queryRow<{ missing: string[] }>(
    session,
    `SELECT ARRAY(SELECT key || ' = ' || value FROM json_each_text($1) WHERE current_setting(key)::int < value::int) AS missing`,
    [workerSettings(databases, session.major)],
  )
  return missing
}
