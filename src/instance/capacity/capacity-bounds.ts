/** The capacities that a serverless instance can have on its host. */
import { availableParallelism } from 'node:os'
import { hostMemoryBytes } from '../../system/sandbox/host-memory.ts'
import type { CapacityTarget } from '../messages/capacity-messages.ts'
import { acuWithin, roundUpAcu } from '../resources/capacity-units.ts'

export interface HostSize {
  /** The most that one instance gets. */
  readonly acu: number
  readonly vcpus: number
}

/** Leaves half of the memory to storage nodes, file servers and other instances, as provisioned instances do. */
export function hostSize(): HostSize {
  return { acu: acuWithin(hostMemoryBytes() / 2), vcpus: availableParallelism() }
}

export const mostAcu = ({ maxAcu }: CapacityTarget, host: HostSize): number => Math.min(maxAcu, host.acu)

/** The capacity for which an engine's fixed buffers are sized. */
export const minimumAcu = (target: CapacityTarget, host: HostSize): number =>
  Math.min(roundUpAcu(target.minAcu), mostAcu(target, host))
