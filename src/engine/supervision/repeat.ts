/** The loop of the watches that repeat a query while an engine runs. */
import { setTimeout as pause } from 'node:timers/promises'

/**
 * Runs `work` now, and again `pauseMs` after each run has ended, until the signal aborts.
 * @param onError gets the error of a run, which does not end the loop. Default: it is ignored, as an engine may be ending or busy
 */
export async function repeat(
  signal: AbortSignal,
  pauseMs: number,
  work: () => Promise<void>,
  onError: (error: unknown) => void = () => {},
): Promise<void> {
  while (!signal.aborted) {
    await work().catch(onError)
    await pause(pauseMs, undefined, { signal }).catch(() => {})
  }
}
