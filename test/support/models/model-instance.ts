/** A simulated instance of `cluster-model.ts`: its start, its reports and its faults. */
import type { InstanceReport } from '../../../src/instance/messages/instance-report.ts'
import type { Address } from '../../../src/instance/messages/settings-file.ts'
import type { VolumeId } from '../../../src/protocol/lsn.ts'

interface ModelInstanceOptions {
  readonly name: string
  readonly run: number
  readonly role: 'writer' | 'reader'
  readonly primary: Address | null
  readonly volume: VolumeId
  readonly version: string
  /** It upgrades the data of its volume, and accepts no clients. */
  readonly converts: boolean
  /** When it opens the volume, and when it becomes available. */
  readonly openMs: number
  readonly readyMs: number
}

/** The time after which a fenced writer ends. */
const FENCED_MS = 300

export class ModelInstance {
  readonly name: string
  readonly run: number
  readonly role: 'writer' | 'reader'
  readonly volume: VolumeId
  readonly version: string
  readonly converts: boolean
  /** The volume epoch; null until the writer has opened the volume. */
  epoch: number | null = null
  /** All processes are frozen. */
  isSilent = false
  /** It cannot reach the storage nodes. */
  isCutOff = false
  /** The time from which on its engine does not respond. */
  hungSinceMs: number | null = null
  /** The end of the recovery after a crash of the engine. */
  recoveringUntilMs = 0
  needsRebuild = false
  /** Its WAL has diverged from the writer's, so that replication cannot continue. */
  isStranded = false
  #primary: Address | null
  #fencedMs: number | null = null
  readonly #openMs: number
  readonly #readyMs: number

  constructor({ name, run, role, primary, volume, version, converts, openMs, readyMs }: ModelInstanceOptions) {
    this.name = name
    this.run = run
    this.role = role
    this.volume = volume
    this.version = version
    this.converts = converts
    this.#primary = primary
    this.#openMs = openMs
    this.#readyMs = readyMs
  }

  get primary(): Address | null {
    return this.#primary
  }

  follow(primary: Address | null): void {
    if (!this.isSilent && this.role === 'reader') this.#primary = primary
  }

  #reaches(storageIsUp: boolean): boolean {
    return storageIsUp && !this.isCutOff
  }

  /** Whether it opens the volume now. */
  opensNow(nowMs: number, storageIsUp: boolean): boolean {
    const isDue = this.role === 'writer' && this.epoch === null && nowMs >= this.#openMs
    return isDue && !this.isSilent && this.#reaches(storageIsUp)
  }

  /** A writer ends when it learns that it was fenced. */
  noticeFencing(isFenced: boolean, nowMs: number): 'running' | 'ended' {
    if (!isFenced || this.isSilent || this.isCutOff) return 'running'
    this.#fencedMs ??= nowMs
    return nowMs - this.#fencedMs >= FENCED_MS ? 'ended' : 'running'
  }

  /** It is available and has no fault. */
  isHealthy(nowMs: number): boolean {
    return (
      this.state(nowMs) === 'available' &&
      !this.isSilent &&
      this.hungSinceMs === null &&
      !this.needsRebuild &&
      !this.isStranded
    )
  }

  state(nowMs: number): InstanceReport['state'] {
    if (this.#fencedMs !== null) return 'fenced'
    if (this.role === 'writer' && this.epoch === null) return 'opening'
    if (nowMs < this.#readyMs) return 'starting'
    if (this.converts) return 'upgraded'
    return nowMs < this.recoveringUntilMs ? 'recovering' : 'available'
  }

  report(nowMs: number, storageIsUp: boolean): Partial<InstanceReport> {
    const { run, role, primary } = this
    const state = this.state(nowMs)
    return {
      run,
      role,
      state,
      primary,
      storage: this.#reaches(storageIsUp) ? 'ok' : 'waiting',
      answeredMsAgo: state === 'available' ? nowMs - (this.hungSinceMs ?? nowMs) : 0,
      position: this.isStranded ? '0/0F00' : '0/1000',
      streaming: role === 'writer' ? null : !this.isStranded,
      rebuild: this.needsRebuild ? 'its overlay is full' : null,
    }
  }
}
