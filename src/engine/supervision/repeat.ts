/** The loop of the watches that repeat a query while an engine runs. */
import { setTimeout as pause } from 'node:timers/promises'

/** Resolves after `ms`, or at once when the signal aborts. */
export const pauseUnlessAborted = (ms: number, signal: AbortSignal): Promise<void> =>
  pause(ms, undefined, { signal }).catch(() => {})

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
    await pauseUnlessAborted(pauseMs, signal)
  }
}

/** Runs `check` now and after each `wait`, until the signal aborts. An error that lasts is reported once. */
export async function repeatCheck(
  signal: AbortSignal,
  wait: () => Promise<void>,
  check: () => Promise<void>,
  onError: (error: unknown) => void,
): Promise<void> {
  for (let reported = ''; !signal.aborted; await wait()) {
    try {
      await check()
      reported = ''
    } catch (error) {
      // After the signal, the engine may be about to end.
      if (!signal.aborted && String(error) !== reported) onError(error)
      reported = String(error)
    }
  }
}
