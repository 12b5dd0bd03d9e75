/** Chooses the archive of a deleted cluster that has a time. */
import { ControlPlaneError } from '../../records/control-plane-error.ts'
import type { RetainedBackup, RetainedPart } from './retained-backups.ts'

/** @param timeMs null: the last state @throws ControlPlaneError `NotRestorable` for a time between two parts */
export function retainedPartAt({ cluster, parts }: RetainedBackup, timeMs: number | null): RetainedPart {
  const part = parts.findLast(
    ({ earliestMs, latestMs }) => timeMs === null || (earliestMs <= timeMs && timeMs <= latestMs),
  )
  if (part !== undefined) return part
  const time = (ms: number): string => new Date(ms).toISOString()
  const ranges = parts.map(({ earliestMs, latestMs }) => `from ${time(earliestMs)} to ${time(latestMs)}`)
  throw new ControlPlaneError(
    'NotRestorable',
    `The backup of ${cluster.name} does not have that time. It can be restored ${ranges.join(', and ')}.`,
  )
}
