/** Finds the moment at which the writer's endpoint accepts commits again. */

import { pause } from '../../test/support/harness/waiting.ts'
import { type RegionHost, SETTLE_MS_MAX } from '../../test/support/hosts/hosts-region.ts'
import { WriterSessions } from '../../test/support/hosts/writer-sessions.ts'

/** An attempt starts at this interval, whether or not earlier ones have ended, so time-outs add nothing to the result. */
export const ATTEMPT_INTERVAL_MS = 100
const ATTEMPT_LIMITS = { connectMsMax: 5000, answerMsMax: 5000 }

/**
 * Creates a table in the ledger's schema.
 * @returns a function that resolves with the time of the first commit by a client on one of its hosts
 */
export async function prepareFirstCommit(all: readonly RegionHost[]) {
  const sessions = await WriterSessions.of(all[0]!, ATTEMPT_LIMITS)
  for (const host of all) await sessions.prepare(host)
  await sessions.query(all[0]!, 'CREATE TABLE hosts.probe (id int PRIMARY KEY)')
  let id = 0
  return async (hosts: readonly RegionHost[]): Promise<number> => {
    let committedMs: number | undefined
    let failure: unknown
    for (const endMs = performance.now() + SETTLE_MS_MAX; committedMs === undefined; await pause(ATTEMPT_INTERVAL_MS)) {
      if (performance.now() > endMs) throw new Error(`no commit within ${SETTLE_MS_MAX / 1000} s: ${failure}`)
      sessions.query(hosts[++id % hosts.length]!, `INSERT INTO hosts.probe VALUES (${id})`).then(
        () => (committedMs ??= performance.now()),
        (error: unknown) => (failure = error),
      )
    }
    return committedMs
  }
}
