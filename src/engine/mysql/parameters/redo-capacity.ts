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
