/** Fault injection: a reader receives changes but does not apply them for a time, and continues to answer queries. */
import { setTimeout as pause } from 'node:timers/promises'
import type { ReplicationStall } from '../../interface/fault-request.ts'

/** In each period the applier is stopped for a share of the time. */
const PERIOD_MS = 1000

/** @param run runs a statement; does nothing when the server is not running, which applies changes when it starts again */
export async function stallApplier(
  run: (statement: string) => Promise<void>,
  { percent, seconds }: ReplicationStall,
): Promise<void> {
  const stoppedMs = (PERIOD_MS * percent) / 100
  try {
    for (const endMs = performance.now() + seconds * 1000; performance.now() < endMs; ) {
      if (stoppedMs > 0) await run('STOP REPLICA SQL_THREAD')
      await pause(Math.min(stoppedMs, endMs - performance.now()))
      if (stoppedMs === PERIOD_MS) continue
      await run('START REPLICA SQL_THREAD')
      await pause(Math.max(0, Math.min(PERIOD_MS - stoppedMs, endMs - performance.now())))
    }
  } finally {
    await run('START REPLICA SQL_THREAD')
  }
}
