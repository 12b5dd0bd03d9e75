/** Fault injection: a reader does not replay for a time, and continues to answer queries with what it has. */
import { setTimeout as pause } from 'node:timers/promises'
import type { ReplicationStall } from '../../interface/fault-request.ts'
import type { PostgresServer } from '../process/postgres-server.ts'

/** In each period the replay is paused for a share of the time. */
const PERIOD_MS = 1000

/** The replay always continues in the end, unless the engine ends first. An engine that is started again replays. */
export async function stallReplay(engine: PostgresServer, { percent, seconds }: ReplicationStall): Promise<void> {
  const pausedMs = (PERIOD_MS * percent) / 100
  const run = (statement: string) => engine.session((query) => query(statement))
  try {
    for (const endMs = performance.now() + seconds * 1000; performance.now() < endMs; ) {
      if (pausedMs > 0) await run('SELECT pg_wal_replay_pause()')
      await pause(Math.min(pausedMs, endMs - performance.now()))
      if (pausedMs === PERIOD_MS) continue
      await run('SELECT pg_wal_replay_resume()')
      await pause(Math.max(0, Math.min(PERIOD_MS - pausedMs, endMs - performance.now())))
    }
  } finally {
    if (engine.state.name === 'running') await run('SELECT pg_wal_replay_resume()')
  }
}
