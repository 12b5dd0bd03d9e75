/** The capacity of a serverless instance, over all runs of its engine: what is reported, and why it is limited. */
import type { DatabaseEngine, EngineEvents, EngineReport } from '../../engine/interface/database-engine.ts'
import { messageOf } from '../../system/user-error.ts'
import type { CapacityReport, CapacityTarget } from '../messages/capacity-messages.ts'
import type { InstanceSettingsFile } from '../messages/settings-file.ts'
import { ACU_BYTES } from '../resources/capacity-units.ts'
import { hostSize, minimumAcu, mostAcu } from './capacity-bounds.ts'
import { processorLimit } from './capacity-limits.ts'
import { type Announced, scalingNotice } from './capacity-notices.ts'
import type { Capacity } from './capacity-policy.ts'
import { type CgroupFiles, cgroupFiles, isInCgroup } from './cgroup-files.ts'
import { EngineScaler } from './engine-scaler.ts'

export type CapacityDependencies = Pick<EngineEvents, 'onLimit' | 'onReport' | 'onError'>

type Settings = Pick<InstanceSettingsFile, 'name' | 'capacity' | 'cgroup' | 'cgroupProblem'>

interface RunningEngine extends Pick<DatabaseEngine, 'memory'> {
  readonly report: Pick<EngineReport, 'connections'>
}

/** A failing step is repeated twice a second. */
const ERROR_PAUSE_MS = 60_000

export class InstanceCapacity {
  readonly #settings: Settings
  readonly #dependencies: CapacityDependencies
  readonly #host = hostSize()
  #target: CapacityTarget
  #acu: number
  /** Undefined: limits cannot be set, for the reason in `#whyUnlimited`. */
  #cgroup: CgroupFiles | undefined
  #whyUnlimited: string
  #hardBytes = 0
  #scaler: EngineScaler | undefined
  #announced: Announced | undefined
  #announcedProblem: string | null = null
  #errorAtMs = Number.NEGATIVE_INFINITY

  /** @returns undefined for a provisioned instance */
  static of(settings: Settings, dependencies: CapacityDependencies): InstanceCapacity | undefined {
    return settings.capacity && new InstanceCapacity(settings, settings.capacity, dependencies)
  }

  private constructor(settings: Settings, target: CapacityTarget, dependencies: CapacityDependencies) {
    this.#settings = settings
    this.#dependencies = dependencies
    this.#target = target
    this.#cgroup = settings.cgroup === undefined ? undefined : cgroupFiles(settings.cgroup)
    this.#whyUnlimited = settings.cgroupProblem ?? 'its engine has no cgroup'
    this.#acu = (this.#cgroup === undefined ? mostAcu : minimumAcu)(target, this.#host)
  }

  get report(): CapacityReport {
    return { acu: this.#acu, target: this.#target, problem: this.#problem() }
  }

  /** Takes effect with the next decision. The report confirms it at once, so that it is not sent again. */
  setTarget(target: CapacityTarget): void {
    this.#target = target
    this.#dependencies.onReport()
  }

  #problem(): string | null {
    const most = mostAcu(this.#target, this.#host)
    const isSmall = most < this.#target.maxAcu
    const reasons = [
      ...(this.#cgroup === undefined
        ? [`it stays at ${most} ACUs, because limits cannot be set (${this.#whyUnlimited})`]
        : []),
      ...(isSmall
        ? [`it gets at most ${most} of ${this.#target.maxAcu} ACUs, which is half of its host's memory`]
        : []),
    ]
    return reasons.length === 0 ? null : reasons.join('; ')
  }

  #giveUpLimits(reason: string): void {
    this.#cgroup = undefined
    this.#whyUnlimited = reason
  }

  /** Ends scaling. Starts, recoveries, upgrades and shutdowns get the maximum, so that they are short. */
  async release(): Promise<void> {
    await this.#scaler?.stop()
    this.#hardBytes = Math.max(this.#hardBytes, mostAcu(this.#target, this.#host) * ACU_BYTES)
    try {
      this.#cgroup?.limitProcessors(processorLimit(this.#target.maxAcu, this.#host.vcpus))
      await this.#cgroup?.limitMemory({ softBytes: null, hardBytes: this.#hardBytes })
    } catch (error) {
      this.#giveUpLimits(messageOf(error))
    }
  }

  /** Scales a running engine until `release` is called. */
  scale(engine: RunningEngine, pid: number): void {
    const { memory } = engine
    const { cgroup } = this.#settings
    if (cgroup !== undefined && this.#cgroup !== undefined && !isInCgroup(cgroup, pid))
      this.#giveUpLimits('its engine may not enter its cgroup')
    this.#scaler = new EngineScaler(
      {
        ...{ cgroup: this.#cgroup, host: this.#host, memory },
        target: () => this.#target,
        sessions: () => engine.report.connections ?? 0,
        onDecision: (capacity, nowMs) => this.#publish(capacity, nowMs),
        onError: (what, error) => this.#logError(what, error),
      },
      this.#hardBytes,
    )
  }

  #logError(what: string, error: unknown): void {
    if (performance.now() - this.#errorAtMs < ERROR_PAUSE_MS) return
    this.#errorAtMs = performance.now()
    this.#dependencies.onError(what, error)
  }

  #publish(capacity: Capacity, nowMs: number): void {
    const { onLimit, onReport } = this.#dependencies
    const { name: instance } = this.#settings
    const { acu } = capacity
    const hasChanged = acu !== this.#acu
    this.#acu = acu
    if (hasChanged) onReport()
    const problem = this.#problem()
    if (problem !== null && problem !== this.#announcedProblem) onLimit('capacityLimited', { instance, problem })
    this.#announcedProblem = problem
    this.#announced ??= { acu, atMs: Number.NEGATIVE_INFINITY }
    const notice = scalingNotice(this.#announced, capacity, nowMs)
    if (notice === undefined) return
    this.#announced = { acu, atMs: nowMs }
    onLimit('capacityChanged', { instance, ...notice })
  }
}
