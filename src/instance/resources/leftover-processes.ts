/** Kills processes of an engine whose instance was killed. Most of them end by themselves; this is for those that do not. */
import { setTimeout as pause } from 'node:timers/promises'
import { killAll, processesBelow } from '../../system/process/processes.ts'

const POLL_MS = 10
/** The time for processes to end. They cannot wait for files any longer, as the file server has ended. */
const END_MS_MAX = 10_000

/** Kills the processes in a mount, before it is unmounted. Those that wait for the file server end when it does. */
export function killProcessesBelow(mount: string): void {
  const killed = new Set<number>()
  for (;;) {
    // Repeated, as processes may have been starting others.
    const fresh = processesBelow(mount).filter((pid) => !killed.has(pid))
    if (fresh.length === 0) return
    killAll(fresh)
    for (const pid of fresh) killed.add(pid)
  }
}

/**
 * Kills the processes in the mount of an instance without a file server, and waits until they have ended. The caller holds
 * the instance's lock, so they can only belong to an earlier engine of this instance.
 */
export async function endProcessesBelow(mount: string): Promise<void> {
  for (const end = performance.now() + END_MS_MAX; performance.now() < end; await pause(POLL_MS)) {
    const left = processesBelow(mount)
    if (left.length === 0) return
    killAll(left)
  }
}
