/** The line of `borealis status` about a cluster that can pause. */
import type { PauseStatus } from '../../region/pausing/region-pauses.ts'

export function pauseText(
  name: string,
  { state, secondsUntilAutoPause, idleSeconds, keptAwakeBy }: PauseStatus,
): string {
  if (state === 'resuming') return `${name} is resuming; new connections wait`
  if (state !== 'running') return `${name} is ${state}; the next connection resumes it`
  if (keptAwakeBy.length > 0) return `${name} does not pause: ${keptAwakeBy.join('; ')}`
  return `${name} pauses in ${Math.max(0, secondsUntilAutoPause - (idleSeconds ?? 0))} s unless it is used`
}
