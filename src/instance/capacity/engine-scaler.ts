/**
 * Scales one run of an engine: measures its load with each heartbeat, and applies the decisions to its cgroup and its memory
 * settings. No decision waits for the engine, which is slowest when it most needs capacity.
 */
import type { EngineMemory } from '../../engine/interface/engine-memory.ts'
import { onHeartbeat } from '../../system/time/heartbeat.ts'
import type { CapacityTarget } from '../messages/capacity-messages.ts'
import { ACU_BYTES } from '../resources/capacity-units.ts'
import { type HostSize, mostAcu } from './capacity-bounds.ts'
import { memoryLimits, processorLimit } from './capacity-limits.ts'
import { type Bounds, type Capacity, decideCapacity, initialCapacity } from './capacity-policy.ts'
import type { CgroupFiles, MemoryLimits, ProcessorLimit } from './cgroup-files.ts'
import { LatestSetting } from './latest-setting.ts'
import { type CacheReading, loadBetween, pinnedBytes, type Reading } from './load-meter.ts'

export interface ScalerDependencies {
  /** Undefined: limits cannot be set, so the engine has the most that it can get. */
  readonly cgroup: CgroupFiles | undefined
  readonly memory: EngineMemory
  readonly host: HostSize
  target(): CapacityTarget
  sessions(): number
  onDecision(capacity: Capacity, nowMs: number): void
  onError(what: string, error: unknown): void
}

/** The interval while the capacity rises: seven doublings follow the first one within two seconds of the load's start. */
const RISING_MS = 200
/** A shorter interval has too few periods of the processor limit. */
const INTERVAL_MS_MIN = 150
/**
 * Processor time does not count as load in intervals that begin this soon after a fall. The engine works to adapt its memory,
 * PostgreSQL in every session, which would raise the capacity again.
 */
const ADAPTING_MS = 900
/** The engine's cache is read while the engine uses more processors than this, and otherwise at this interval. */
const CACHE_READ_VCPUS = 0.02
const CACHE_READ_MS = 10_000
const NO_CACHE: CacheReading = { atMs: Number.NEGATIVE_INFINITY, bytes: 0, missedBytes: 0 }

export class EngineScaler {
  readonly #dependencies: ScalerDependencies
  readonly #processorLimit: LatestSetting<ProcessorLimit>
  readonly #memoryLimits: LatestSetting<MemoryLimits>
  readonly #engineBytes: LatestSetting<number>
  readonly #endHeartbeats = onHeartbeat(() => this.#step())
  #timer: NodeJS.Timeout | undefined
  #capacity: Capacity
  #reading: Reading | undefined
  #fellAtMs = Number.NEGATIVE_INFINITY
  #periodUs = 0
  #hardBytes: number
  #engineCache = NO_CACHE
  /** When the last reading of the engine's cache ended; infinite while one is in progress. */
  #cacheReadAtMs = Number.NEGATIVE_INFINITY

  /** @param hardBytes the memory limit with which the engine was started */
  constructor(dependencies: ScalerDependencies, hardBytes: number) {
    const { cgroup, memory, onError } = dependencies
    this.#dependencies = dependencies
    this.#hardBytes = hardBytes
    this.#processorLimit = new LatestSetting('limiting CPUs', onError, (to) => cgroup?.limitProcessors(to))
    this.#memoryLimits = new LatestSetting('limiting memory', onError, (to) => cgroup?.limitMemory(to))
    this.#engineBytes = new LatestSetting("resizing the engine's memory", onError, (to) => memory.resize(to))
    this.#capacity = initialCapacity(this.#bounds(), performance.now())
    this.#step()
  }

  /** Resolves when no limit is being written any more. */
  async stop(): Promise<void> {
    this.#endHeartbeats()
    clearTimeout(this.#timer)
    void this.#engineBytes.close()
    this.#dependencies.memory.close()
    await Promise.all([this.#processorLimit.close(), this.#memoryLimits.close()])
  }

  #bounds(): Bounds {
    const { cgroup, memory, host } = this.#dependencies
    const target = this.#dependencies.target()
    const most = mostAcu(target, host)
    return {
      leastAcu: cgroup === undefined ? most : Math.max(target.minAcu, target.writerAcu),
      mostAcu: most,
      cacheBytesFor: (bytes) => memory.cache?.bytesFor(bytes) ?? bytes,
    }
  }

  #step(): void {
    const { cgroup, onDecision, onError } = this.#dependencies
    const nowMs = performance.now()
    try {
      if (cgroup !== undefined) this.#decide(cgroup, nowMs)
      else {
        const bounds = this.#bounds()
        if (bounds.mostAcu !== this.#capacity.acu) this.#capacity = initialCapacity(bounds, nowMs)
        this.#resizeCaches()
      }
      onDecision(this.#capacity, nowMs)
    } catch (error) {
      onError('scaling', error)
    }
  }

  #decide(cgroup: CgroupFiles, atMs: number): void {
    const { memory, sessions } = this.#dependencies
    const place = memory.cache === undefined ? 'kernel' : 'engine'
    const before = this.#reading
    if (before !== undefined && atMs - before.atMs < INTERVAL_MS_MIN) return
    const reading = { ...cgroup.read(), atMs, cache: this.#engineCache }
    this.#reading = reading
    const { acu } = this.#capacity
    const bounds = this.#bounds()
    const conditions = { fixedBytes: memory.fixedBytes, periodUs: this.#periodUs, sessions: sessions() }
    const cacheBytesMax = bounds.cacheBytesFor(acu * ACU_BYTES)
    const load = before && loadBetween(before, reading, { ...conditions, place, cacheBytesMax })
    const isAdapting = before !== undefined && before.atMs < this.#fellAtMs + ADAPTING_MS
    if (load !== undefined)
      this.#capacity = decideCapacity(
        this.#capacity,
        isAdapting ? { ...load, vcpus: 0, throttledShare: 0 } : load,
        bounds,
      )
    if (this.#capacity.acu < acu) this.#fellAtMs = atMs
    this.#setLimits(bounds, pinnedBytes(reading))
    clearTimeout(this.#timer)
    // Each resizing of a buffer pool holds up transactions, so it waits for the end of the rise.
    if (this.#capacity.acu > acu) this.#timer = setTimeout(() => this.#step(), RISING_MS).unref()
    else this.#resizeCaches()
    this.#readEngineCache(load?.vcpus ?? 0, atMs)
  }

  #setLimits(bounds: Bounds, pinned: number): void {
    const { host, target } = this.#dependencies
    const { acu } = this.#capacity
    // A host that lacks the memory for the maximum may still have its processors.
    const limit = processorLimit(acu < bounds.mostAcu ? acu : Math.max(acu, target().maxAcu), host.vcpus)
    this.#periodUs = limit?.periodUs ?? 0
    this.#processorLimit.set(limit)
    const limits = memoryLimits(acu, bounds.mostAcu, pinned, this.#hardBytes)
    this.#hardBytes = limits.hardBytes
    this.#memoryLimits.set(limits)
  }

  #resizeCaches(): void {
    this.#engineBytes.set(this.#capacity.acu * ACU_BYTES)
  }

  #readEngineCache(vcpus: number, nowMs: number): void {
    const { cache } = this.#dependencies.memory
    const waitMs = vcpus > CACHE_READ_VCPUS ? 0 : CACHE_READ_MS
    if (cache === undefined || nowMs - this.#cacheReadAtMs < waitMs) return
    this.#cacheReadAtMs = Number.POSITIVE_INFINITY
    void cache
      .read()
      .then((use) => {
        this.#engineCache = { ...use, atMs: performance.now() }
      })
      // The supervisor notices by itself when the engine does not answer.
      .catch(() => {})
      .finally(() => {
        this.#cacheReadAtMs = performance.now()
      })
  }
}
