/** Messages between the control plane and a serverless instance about its capacity. */

import { SystemError } from '../../system/system-error.ts'
import { record } from '../../system/text/json-fields.ts'
import { ACU_MAX, ACU_STEP, type CapacityRange } from '../resources/capacity-units.ts'

export interface CapacityTarget extends CapacityRange {
  /** The writer's capacity, for a reader that follows it; otherwise 0. */
  readonly writerAcu: number
}

export interface CapacityReport {
  readonly acu: number
  /** The last one that the instance has received. */
  readonly target: CapacityTarget
  /** Why the instance does not scale, or cannot reach the maximum. */
  readonly problem: string | null
}

const NAMES = ['minAcu', 'maxAcu', 'writerAcu'] as const

const isAcu = (value: unknown): value is number =>
  typeof value === 'number' && Number.isInteger(value / ACU_STEP) && value >= 0 && value <= ACU_MAX

export const isSameTarget = (a: CapacityTarget, b: CapacityTarget): boolean =>
  NAMES.every((name) => a[name] === b[name])

function readTarget(raw: unknown): CapacityTarget | undefined {
  const { minAcu, maxAcu, writerAcu } = (raw ?? {}) as Partial<Record<keyof CapacityTarget, unknown>>
  return isAcu(minAcu) && isAcu(maxAcu) && isAcu(writerAcu) ? { minAcu, maxAcu, writerAcu } : undefined
}

/** @throws SystemError `InvalidField` */
export function capacityField(value: unknown, path: string): CapacityTarget {
  const target = readTarget(record(value, path))
  if (target === undefined) throw new SystemError('InvalidField', `${path} must have ${NAMES.join(', ')} in ACUs`)
  return target
}

/** @returns null for a provisioned instance */
export function readCapacity(raw: unknown): CapacityReport | null {
  const { acu, target: given, problem } = (raw ?? {}) as Partial<Record<keyof CapacityReport, unknown>>
  const target = readTarget(given)
  if (!isAcu(acu) || target === undefined) return null
  return { acu, target, problem: typeof problem === 'string' ? problem : null }
}
