/** The processor time of an instance: supervisor, file server, engine, and all current and former sessions. */
import { childrenOf, statusOf } from './processes.ts'

/** The unit of times in `/proc/PID/stat`, which is the same on every architecture. */
const TICK_MS = 10

/**
 * The processor time of a process and its descendants in milliseconds. It never decreases while the process runs. Only the main
 * threads of these processes start others.
 */
export function processorMsOf(root: number): number {
  const family = [root]
  let ticks = 0
  for (const pid of family) {
    const fields = statusOf(pid)
    // It has ended.
    if (fields === undefined) continue
    // With children that have ended and were waited for.
    ticks += fields.slice(11, 15).reduce((sum, field) => sum + Number(field), 0)
    family.push(...childrenOf(pid))
  }
  return ticks * TICK_MS
}
