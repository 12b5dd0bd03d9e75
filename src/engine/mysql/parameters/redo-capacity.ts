/** Sizes InnoDB's redo log. */
const MIB = 1 << 20

export const REDO_CAPACITY = 'innodb_redo_log_capacity'
export const THREAD_CONCURRENCY = 'innodb_thread_concurrency'
const REDO_BYTES = 32 * MIB

/**
 * InnoDB reserves 64 KiB for each thread that `innodb_thread_concurrency` admits (`log_concurrency_margin`), and does not start if
 * that exceeds half of the usable log. These stay just below that.
 */
const THREADS = { perMib: 6.5, ofServer: 16 }

/** Returns the default size, or a larger one if these threads need it. */
export const redoBytesFor = (threads: number): number =>
  Math.max(Math.ceil((threads + THREADS.ofServer) / THREADS.perMib) * MIB, REDO_BYTES)

/** A failover has 10 s, and the estimate is rough. */
export const RECOVERY_MS_MAX = 8000
/** Fitted to recoveries on two cores of the reference host (`cpu-speed.ts`, `npm run bench -- sustained --recovery`). */
const RECOVERY_MS = { start: 1500, dirtyPage: 0.2, usedMib: 35 }
/** InnoDB's adaptive flushing uses about a third of the log, and most of it if the load changes. */
export const REDO_BYTES_MAX = 192 * MIB
const STEP_BYTES = 32 * MIB

/** The work of a recovery at this moment. */
export interface RedoLoad {
  readonly usedBytes: number
  readonly dirtyPages: number
  /** `CpuSpeed.slowdown` */
  readonly slowdown: number
}

export const recoveryMs = ({ usedBytes, dirtyPages, slowdown }: RedoLoad, factor = 1): number =>
  slowdown *
  (RECOVERY_MS.start + factor * (dirtyPages * RECOVERY_MS.dirtyPage + (usedBytes / MIB) * RECOVERY_MS.usedMib))

/**
 * Returns the next size of a busy writer's log: a larger one writes each page less often. It assumes that the load grows in
 * proportion to the size, which is its upper bound.
 */
export function nextRedoBytes(bytes: number, bytesMin: number, peak: RedoLoad): number {
  let next = Math.min(bytes + STEP_BYTES, REDO_BYTES_MAX)
  while (next > bytesMin && recoveryMs(peak, next / bytes) > RECOVERY_MS_MAX) next -= STEP_BYTES / 2
  return Math.max(next, bytesMin)
}
