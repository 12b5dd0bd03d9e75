/**
 * The messages between a launcher and its parent, which may be of an earlier release:
 *
 * 1. The launcher sends the listener of its filter, or exits with `STATUS_REFUSED` plus the errno of seccomp(2).
 * 2. The parent sends a file with a `Launch` as JSON, followed by the program's descriptors from 0 on.
 */

export const CHANNEL_FD = 3
/** Node's own exit statuses are lower. */
export const STATUS_REFUSED = 64
/** The argument with which a launcher lets its siblings trace it. Yama otherwise admits only its ancestors. */
export const TRACEABLE = '--traceable'

export interface Launch {
  /** The program is looked up in the `PATH` of `environment`. */
  readonly command: readonly string[]
  readonly environment: Readonly<Record<string, string | undefined>>
}
