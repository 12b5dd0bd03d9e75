/** Measures the processor time and the memory that this machine has left. */
import { availableParallelism, cpus } from 'node:os'
import { setTimeout as pause } from 'node:timers/promises'
import { measureMemory } from '../system/sandbox/host-memory.ts'
import { UserError } from '../system/user-error.ts'
import type { HostHeadroom } from './interface/host-headroom.ts'

/** The kernel counts in ticks of 10 ms, so this gives whole percents on one processor. */
const MEASURE_MS = 1000
/** A reader on a busier host only takes time from the instances that run. */
const IDLE_PERCENT_MIN = 10

function idlePercentMin(): number {
  const percent = Number(process.env.BOREALIS_SCALING_IDLE_PERCENT || IDLE_PERCENT_MIN)
  if (percent >= 0 && percent <= 100) return percent
  throw new UserError('BOREALIS_SCALING_IDLE_PERCENT must be a number from 0 to 100')
}

export function processorTimes(): { readonly idleMs: number; readonly busyMs: number } {
  const times = cpus().map(({ times }) => times)
  return {
    idleMs: times.reduce((sum, { idle }) => sum + idle, 0),
    busyMs: times.reduce((sum, { user, nice, sys, irq }) => sum + user + nice + sys + irq, 0),
  }
}

async function measureIdlePercent(): Promise<number> {
  const before = processorTimes()
  await pause(MEASURE_MS)
  const after = processorTimes()
  const [idleMs, busyMs] = [after.idleMs - before.idleMs, after.busyMs - before.busyMs]
  return busyMs === 0 ? 100 : (100 * idleMs) / (idleMs + busyMs)
}

export async function measureHeadroom({ needsIdleCpus = false } = {}): Promise<HostHeadroom> {
  const needed = idlePercentMin()
  const idlePercent = needed > 0 || needsIdleCpus ? await measureIdlePercent() : undefined
  return {
    hasIdleProcessor: idlePercent === undefined || idlePercent >= needed,
    ...(idlePercent !== undefined && { idleCpus: (availableParallelism() * idlePercent) / 100 }),
    ...measureMemory(),
  }
}
