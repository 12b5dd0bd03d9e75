/**
 * Sizes InnoDB's redo log, and the number of threads that may write it.
 *
 * A thread checks for free log space before it changes pages, and cannot wait in between. InnoDB reserves 64 KiB for each thread that
 * `innodb_thread_concurrency` admits (`log_concurrency_margin`). Without that limit, a few hundred sessions that write large values
 * fill the log, and all writes hang forever. The reserve also halves the log that a recovery applies.
 */
const MIB = 1 << 20

export const REDO_CAPACITY = 'innodb_redo_log_capacity'
export const THREAD_CONCURRENCY = 'innodb_thread_concurrency'
export const REDO_BYTES = 32 * MIB

/** A server whose reserve exceeds half of the usable log does not start. These stay just below that. */
const THREADS = { perMib: 6.5, ofServer: 16, max: 1000 }

export const threadsFor = (redoBytes: number): number =>
  Math.min(Math.floor(Math.floor(redoBytes / MIB) * THREADS.perMib) - THREADS.ofServer, THREADS.max)

/** Returns the default size, or a larger one if these threads need it. */
export const redoBytesFor = (threads: number): number =>
  Math.max(Math.ceil((threads + THREADS.ofServer) / THREADS.perMib) * MIB, REDO_BYTES)
