/** Promotes a standby that has clients (docs/spec/promotion.md). `promotion.ts` ends the recovery of a writer that starts. */
import { setTimeout as pause } from 'node:timers/promises'
import { below, listNames } from '../../../system/files/confined-files.ts'
import { createOwned } from '../../../system/files/owned-files.ts'
import { signal } from '../../../system/process/processes.ts'
import { whileParentSuspended } from '../../../system/process/suspension.ts'
import { EngineError } from '../../interface/engine-error.ts'
import { compareWalPositions, parseWalLsn, walFileAt } from '../files/wal-position.ts'
import type { Query } from '../sql/session.ts'
import { signalClients } from './client-sessions.ts'
import { PROMOTE_FILE } from './promotion.ts'
import { findStartupProcess, type ReplayWaker } from './startup-process.ts'

const POLL_MS = 10
/** Each search for WAL starts programs. */
const POLLS_PER_SEARCH = 5
/** A restart replays only from the last checkpoint, so it is faster than a reader that is this far behind. */
export const REPLAY_MS_MAX = 5000

const CONDITIONS = `
SELECT current_setting('data_checksums')::bool AS "hasChecksums",
  (SELECT string_agg(name, ', ') FROM pg_settings WHERE pending_restart) AS pending,
  pg_last_wal_replay_lsn()::text AS lsn, pg_size_bytes(current_setting('wal_segment_size'))::int AS "fileBytes"`
const PROGRESS = `SELECT pg_last_wal_replay_lsn()::text AS lsn, EXISTS (SELECT FROM pg_stat_wal_receiver) AS "isStreaming"`

export function refusePromotion(reason: string): never {
  throw new EngineError('WrongState', reason)
}

/** Checks a standby that has read the writer's parameters. @returns the WAL file that it is replaying */
export async function checkStandby(query: Query): Promise<string> {
  const [row] = await query(CONDITIONS)
  // Otherwise a page keeps its LSN when it is marked as all visible.
  if (row?.hasChecksums !== true) refusePromotion('the data has no checksums')
  if (row.pending !== null) refusePromotion(`parameters wait for a restart: ${row.pending}`)
  return walFileAt(parseWalLsn(`${row.lsn}`), Number(row.fileBytes))
}

/** Waits until the standby has replayed exactly the volume's WAL, and receives no more. */
export async function replayTo(query: Query, end: string, waker: ReplayWaker, dataDirectory: string): Promise<void> {
  const lateMs = performance.now() + REPLAY_MS_MAX
  for (let polls = 0; ; polls++) {
    const [{ lsn, isStreaming } = {}] = await query(PROGRESS)
    const order = compareWalPositions(`${lsn}`, end)
    if (order === 0 && !isStreaming) break
    if (order > 0 || performance.now() > lateMs)
      refusePromotion(`the reader has replayed the WAL up to ${lsn}, which ends at ${end}`)
    if (polls % POLLS_PER_SEARCH === 0) waker.wake()
    await pause(POLL_MS)
  }
  for (const folder of ['pg_replslot', 'pg_twophase'])
    if ((await listNames(below(dataDirectory, folder))).length > 0) refusePromotion(`the reader has files in ${folder}`)
}

/**
 * Terminates the sessions of clients, and ends the recovery. The server cannot tell which of them came through a read-only
 * endpoint. New connections wait in the kernel meanwhile, so that no session begins on the standby and continues on the writer.
 */
export async function promote(query: Query, postmaster: number, dataDirectory: string): Promise<void> {
  const startupProcess = findStartupProcess(postmaster) ?? refusePromotion('the engine is not replaying WAL')
  await whileParentSuspended(postmaster, async () => {
    await signalClients(query, postmaster)
    // `pg_promote` would need the postmaster.
    await (await createOwned(below(dataDirectory, PROMOTE_FILE), undefined, 0o644)).close()
    signal(startupProcess, 'SIGUSR2')
    while ((await query('SELECT WHERE pg_is_in_recovery()')).length > 0) await pause(POLL_MS)
  })
}
