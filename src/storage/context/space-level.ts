/** Levels of free space on a node's disk. docs/operate/storage.md#disk-space describes what happens at each. */
import type { SpaceLevel } from '../../protocol/calls.ts'
import type { NodeOptions } from './node-options.ts'

export type SpaceLimits = Pick<NodeOptions, 'lowBytes' | 'scarceBytes' | 'growthReserveBytes' | 'reserveBytes'>

export function spaceLevel(freeBytes: number, limits: SpaceLimits): SpaceLevel {
  if (freeBytes < limits.reserveBytes) return 'full'
  if (freeBytes < limits.growthReserveBytes) return 'no-growth'
  if (freeBytes < limits.scarceBytes) return 'scarce'
  return freeBytes < limits.lowBytes ? 'low' : 'ample'
}

/** Whether optional data must be removed: log that is kept for peers, history of volumes. */
export const isScarce = (level: SpaceLevel): boolean => level !== 'ample' && level !== 'low'
