/** The line of `borealis status` for a secondary cluster. */
import type { SecondaryStatus } from '../../region/status/region-status.ts'
import { sizeText } from '../../system/text/size-text.ts'

const STATES = {
  copying: 'is copied from',
  following: 'follows',
  finishing: 'is promoted when it has the last changes of',
  promoting: 'is being promoted, and no longer follows',
  stopping: 'stops writing, for a switchover to',
  stopped: 'has stopped writing, for a switchover to',
  rejoining: 'becomes a secondary of',
} as const satisfies Record<SecondaryStatus['state'], string>

export function secondaryText(
  name: string,
  { state, source, time, lagMs, copiedBytes, problem }: SecondaryStatus,
): string {
  const parts = [
    `${name} ${STATES[state]} ${source}`,
    ...(copiedBytes === null ? [] : [`${sizeText(copiedBytes)} are copied`]),
    ...(time === null || lagMs === null ? [] : [`it has the data of ${time}, ${(lagMs / 1000).toFixed(1)} s ago`]),
    ...(problem === null ? [] : [`it does not advance: ${problem}`]),
  ]
  return parts.join('; ')
}
