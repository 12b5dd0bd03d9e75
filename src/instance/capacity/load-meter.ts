/** Derives the load of an engine from two readings of its counters. Pure. */
import type { CacheUse } from '../../engine/interface/engine-memory.ts'
import type { Load } from './capacity-policy.ts'
import type { CgroupCounters } from './cgroup-files.ts'

/** The cache that grows with the capacity: the kernel's page cache, or the engine's own. */
export type CachePlace = 'kernel' | 'engine'

export interface CacheReading extends CacheUse {
  readonly atMs: number
}

export interface Reading extends CgroupCounters {
  readonly atMs: number
  /** Not used for the kernel's cache. It may have been read earlier than the rest. */
  readonly cache: CacheReading
}

export interface Conditions {
  readonly place: CachePlace
  /** The size that the cache may have now. For the kernel's, that of all memory. */
  readonly cacheBytesMax: number
  /** `EngineMemory.fixedBytes` */
  readonly fixedBytes: number
  /** The period of the processor limit; 0 without one. */
  readonly periodUs: number
  readonly sessions: number
}

/** Caches keep some space free. */
const FULL_SHARE = 0.85
/** Fixed buffers may be untouched so far, and an engine needs as much again to work with them. */
const FIXED_FACTOR = 2

export const pinnedBytes = ({ memoryBytes, reclaimableBytes }: CgroupCounters): number =>
  Math.max(0, memoryBytes - reclaimableBytes)

const cacheOf = (reading: Reading, place: CachePlace): CacheReading =>
  place === 'kernel'
    ? { atMs: reading.atMs, bytes: reading.memoryBytes, missedBytes: reading.refaultedBytes }
    : reading.cache

export function loadBetween(before: Reading, now: Reading, conditions: Conditions): Load {
  const { place, cacheBytesMax, fixedBytes, periodUs, sessions } = conditions
  const elapsedUs = (now.atMs - before.atMs) * 1000
  const [earlier, cache] = [cacheOf(before, place), cacheOf(now, place)]
  // A cache that is still filling reads data as well, but a larger one would not help.
  const isFull = cache.bytes >= FULL_SHARE * cacheBytesMax
  const missedBytes = isFull ? Math.max(0, cache.missedBytes - earlier.missedBytes) : 0
  return {
    atMs: now.atMs,
    vcpus: (now.processorUs - before.processorUs) / elapsedUs,
    throttledShare: ((now.throttledPeriods - before.throttledPeriods) * periodUs) / elapsedUs,
    workBytes: Math.max(pinnedBytes(now) - (place === 'engine' ? cache.bytes : 0), FIXED_FACTOR * fixedBytes),
    cacheBytes: place === 'engine' ? cache.bytes : 0,
    missedBytesPerSecond: missedBytes && (1000 * missedBytes) / (cache.atMs - earlier.atMs),
    sessions,
  }
}
