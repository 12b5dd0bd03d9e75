/** Queries with which tests inspect and promote a `PostgresServer`: pass them to its `session`. */
import assert from 'node:assert/strict'
import { EngineError } from '../../../src/engine/interface/engine-error.ts'
import type { Query } from '../../../src/engine/postgres/sql/session.ts'

export const ping = (query: Query): Promise<unknown> => query('SELECT 1')

/** Returns the running version, such as `17.10`. */
export async function readVersion(query: Query): Promise<string | undefined> {
  const [row] = await query('SHOW server_version')
  // Debian's builds append the version of the package.
  return `${row?.server_version}`.split(' ')[0]
}

/** Makes a standby replay the WAL that it has, and then accept writes on a new timeline. */
export async function promote(query: Query): Promise<void> {
  assert.deepEqual(await query('SELECT pg_promote(true, 60) AS done'), [{ done: true }])
}

export interface ReplicationLag {
  /** Whether the standby receives WAL. It may replay without being connected. */
  readonly streaming: boolean
  readonly receivedLsn: string | null
  readonly replayedLsn: string | null
  /** The age of the last replayed transaction; 0 if the standby is connected and has replayed everything. */
  readonly lagMs: number
}

/** @throws EngineError `WrongState` on a primary */
export async function readLag(query: Query): Promise<ReplicationLag> {
  const [row] = await query(`
    SELECT pg_is_in_recovery() AS standby,
      pg_last_wal_receive_lsn()::text AS received,
      pg_last_wal_replay_lsn()::text AS replayed,
      coalesce(extract(epoch FROM now() - pg_last_xact_replay_timestamp()) * 1000, 0)::float8 AS age,
      EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming') AS streaming`)
  if (row?.standby !== true)
    throw new EngineError('WrongState', 'PostgreSQL is a primary, which has no replication lag')
  const streaming = row.streaming === true
  const receivedLsn = row.received as string | null
  const replayedLsn = row.replayed as string | null
  const upToDate = streaming && receivedLsn === replayedLsn
  return { streaming, receivedLsn, replayedLsn, lagMs: upToDate ? 0 : Math.max(0, Number(row.age)) }
}
