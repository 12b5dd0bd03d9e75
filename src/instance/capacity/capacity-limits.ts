/** The limits and sizes that follow from a capacity. Pure. */
import { ACU_BYTES, ACU_VCPUS, roundUpAcu } from '../resources/capacity-units.ts'
import { MEMORY_SHARE_MAX } from './capacity-policy.ts'
import type { MemoryLimits, ProcessorLimit } from './cgroup-files.ts'

/**
 * Sessions that have used up the time of a period stop until the next one, whatever locks they hold, so periods are short.
 * Below one processor they are longer, so that a login or a short query still fits into one.
 */
const PERIOD_US_MIN = 10_000

export function processorLimit(acu: number, hostVcpus: number): ProcessorLimit {
  const vcpus = acu * ACU_VCPUS
  if (vcpus >= hostVcpus) return null
  const periodUs = Math.round(PERIOD_US_MIN / Math.min(vcpus, 1))
  return { quotaUs: Math.round(vcpus * periodUs), periodUs }
}

/**
 * A statement can allocate faster than any decision is made. So only the maximum is a hard limit, and the capacity a soft one,
 * at which the statement waits for the next decision. Neither is lowered before the memory has been given back.
 * @param pinnedBytes the memory in the cgroup that the kernel cannot free
 * @param hardBytes the present hard limit
 */
export function memoryLimits(acu: number, mostAcu: number, pinnedBytes: number, hardBytes: number): MemoryLimits {
  const wanted = Math.max(acu, roundUpAcu(pinnedBytes / MEMORY_SHARE_MAX / ACU_BYTES)) * ACU_BYTES
  const hard = Math.max(mostAcu * ACU_BYTES, Math.min(hardBytes, wanted))
  return { softBytes: wanted < hard ? wanted : null, hardBytes: hard }
}
