/**
 * One timer for what a process does twice a second. An idle process costs 0.1 to 0.4 ms of processor time each time it wakes, so
 * duties that share a wake-up make idle regions cheap.
 */

export const HEARTBEAT_MS = 500

const listeners = new Set<() => void>()
let timer: NodeJS.Timeout | undefined

/** Calls `listener` with each heartbeat. @returns ends that */
export function onHeartbeat(listener: () => void): () => void {
  listeners.add(listener)
  timer ??= setInterval(() => {
    for (const each of [...listeners]) each()
  }, HEARTBEAT_MS)
  return () => {
    listeners.delete(listener)
    if (listeners.size > 0) return
    clearInterval(timer)
    timer = undefined
  }
}

/** Resolves with the next heartbeat, or when `signal` is aborted. */
export function nextHeartbeat(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const finish = (): void => {
      end()
      signal.removeEventListener('abort', finish)
      resolve()
    }
    const end = onHeartbeat(finish)
    if (signal.aborted) finish()
    else signal.addEventListener('abort', finish)
  })
}
