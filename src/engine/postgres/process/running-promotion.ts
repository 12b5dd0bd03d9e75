/** Promotes a standby that has clients (docs/spec/promotion.md). `promotion.ts` ends the recovery of a writer that starts. */
import { setTimeout as pause } from 'node:timers/promises'
import { below, listNames, removeEntry } from '../../../system/files/confined-files.ts'
import { EngineError } from '../../interface/engine-error.ts'
import { compareWalPositions, parseWalLsn, walFileAt } from '../files/wal-position.ts'
import type { Query } from '../sql/session.ts'
import { PROMOTE_FILE } from './promotion.ts'
import type { ReplayWaker } from './startup-process.ts'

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

export async function promote(query: Query, dataDirectory: string): Promise<void> {
  // A slow recovery of the previous writer may have left a repeated request, which the engine cannot overwrite.
  await removeEntry(below(dataDirectory, PROMOTE_FILE))
  // With `true`, it would check only ten times a second.
  await query('SELECT pg_promote(false)')
  while ((await query('SELECT WHERE pg_is_in_recovery()')).length > 0) await pause(POLL_MS)
}
