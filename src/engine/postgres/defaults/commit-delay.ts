/**
 * Chooses `commit_delay`. A WAL flush costs CPU time in the file server and in four to six storage nodes, so a CPU-bound host
 * commits more with fewer, larger flushes. While CPUs are idle, a delay would only add latency.
 */

/** `commit_siblings`: PostgreSQL only waits while this many other transactions are writing. */
export const COMMIT_SIBLINGS = 16
/** A flush waits for about this many further commits. By Little's law, that is a fifth of a transaction's mean duration or less. */
const AWAITED_COMMITS = 3
const DELAY_US = { step: 100, max: 2000 }
/** The delay itself leaves CPUs idle for a few percent of the time. */
const BUSY_SHARE = { on: 0.8, off: 0.7 }
/** Each change reloads the configuration in all sessions, so smaller ones are skipped. */
const CHANGE_FACTOR_MIN = 1.5

export const setsGroupCommit = (parameters: object): boolean =>
  'commit_delay' in parameters || 'commit_siblings' in parameters

export interface CommitLoad {
  readonly commitsPerSecond: number
  /** The share of the host's CPU time that was used. */
  readonly busyShare: number
}

export function nextDelayUs(delayUs: number, { commitsPerSecond, busyShare }: CommitLoad): number {
  const idealUs = (AWAITED_COMMITS * 1e6) / commitsPerSecond
  const isBusy = busyShare >= (delayUs === 0 ? BUSY_SHARE.on : BUSY_SHARE.off)
  // Not even one further commit would arrive during the longest delay.
  if (!isBusy || idealUs > AWAITED_COMMITS * DELAY_US.max) return 0
  const nextUs = Math.min(Math.floor(idealUs / DELAY_US.step) * DELAY_US.step, DELAY_US.max)
  return Math.max(nextUs, delayUs) < CHANGE_FACTOR_MIN * Math.min(nextUs, delayUs) ? delayUs : nextUs
}
