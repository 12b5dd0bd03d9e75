/**
 * How much of the local disk a reader's overlay may use. The instances of a machine share the free space, except for the
 * reserve in which tables do not grow (docs/operate/storage.md#disk-space). Each may use an equal part of it in addition to
 * what it uses already. So they cannot fill the disk together, a reader that needs more gets what the others leave, and the
 * instances need not communicate. Pure.
 */
import { DEFAULT_NODE_OPTIONS } from '../../storage/context/node-options.ts'

const MIB = 1 << 20

/** The other half is for temporary files of queries. */
const SHARE = 0.5
/** Every reader writes this much after its start, so a restart would not free space. */
const OVERLAY_BYTES_MIN = 64 * MIB

export interface OverlayDisk {
  /** The current size of this overlay. */
  readonly usedBytes: number
  readonly freeBytes: number
  /** All instances on this machine that have a folder, as each may be a reader. */
  readonly instances: number
}

export function overlayLimit({ usedBytes, freeBytes, instances }: OverlayDisk): number {
  const sharedBytes = Math.max(freeBytes - DEFAULT_NODE_OPTIONS.growthReserveBytes, 0) * SHARE
  return Math.max(usedBytes + sharedBytes / Math.max(instances, 1), OVERLAY_BYTES_MIN)
}

/** `nearly-full`: the reader is restarted when it has no sessions. `full`: it is restarted in any case. */
export type OverlayLevel = 'ample' | 'nearly-full' | 'full'

const NEARLY_FULL_SHARE = 0.8
/** The rest is for writes until the restart, as the readers of a cluster are restarted one after the other. */
const FULL_SHARE = 0.95

export function overlayLevel(usedBytes: number, limitBytes: number): OverlayLevel {
  if (usedBytes > FULL_SHARE * limitBytes) return 'full'
  return usedBytes > NEARLY_FULL_SHARE * limitBytes ? 'nearly-full' : 'ample'
}
