/**
 * Removes zombies of processes whose parents were killed, such as the sessions of an engine. The init process of a machine
 * does that, but that of a container often does not.
 */
import { libc } from '../../system/libc.ts'
import { childrenOf, isAlive } from '../../system/process/processes.ts'

const PR_SET_CHILD_SUBREAPER = 36
const WNOHANG = 1
/** Node waits for its own children as soon as they end, so a zombie that is seen twice is an orphan. */
const CHECK_MS = 5000

/** Makes orphaned descendants children of this process, and removes them when they end. */
export function reapOrphans(checkMs = CHECK_MS): void {
  libc.prctl(PR_SET_CHILD_SUBREAPER, 1n)
  let ended = new Set<number>()
  const check = (): void => {
    const now = childrenOf(process.pid).filter((pid) => !isAlive(pid))
    for (const pid of now) if (ended.has(pid)) libc.waitpid(pid, 0n, WNOHANG)
    ended = new Set(now)
  }
  setInterval(check, checkMs).unref()
}
