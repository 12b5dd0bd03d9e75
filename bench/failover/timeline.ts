/** Records the phases of a failover by polling the region's status. */
import { isAlive, type ProcessIdentity } from '../../src/system/process/process-identity.ts'
import { pause } from '../../test/support/harness/waiting.ts'
import { instanceProcesses } from '../../test/support/region/instance-processes.ts'
import type { RegionHome } from '../../test/support/region/region-home.ts'

/** The phases in their order. */
export const PHASES = ['decided', 'old ended', 'started', 'opening', 'starting', 'available', 'written'] as const
export type Phase = (typeof PHASES)[number]

/** Rare enough not to slow down the region. */
const LOOK_MS = 100

/** The start of each phase, in ms since the failure. */
export type Timeline = Partial<Record<Phase, number>>

export class FailoverWatch {
  readonly #home: RegionHome
  readonly #cluster: string
  readonly #seen: Timeline = {}
  readonly #startedMs = performance.now()
  readonly #running: Promise<void>
  #isStopped = false

  /** @param old the current writer, which is about to fail */
  constructor(home: RegionHome, cluster: string, old: Parameters<typeof instanceProcesses>[0]) {
    this.#home = home
    this.#cluster = cluster
    this.#running = this.#watch(old.name, instanceProcesses(old))
  }

  #note(phase: Phase): void {
    this.#seen[phase] ??= performance.now() - this.#startedMs
  }

  async #watch(old: string, processes: readonly ProcessIdentity[]): Promise<void> {
    const before = new Map((await this.#home.status()).instances.map(({ name, pid }) => [name, pid]))
    while (!this.#isStopped) {
      const status = await this.#home.status().catch(() => undefined)
      const writer = status?.instances.find(({ cluster, role }) => cluster === this.#cluster && role === 'writer')
      if (writer !== undefined && writer.name !== old) {
        this.#note('decided')
        const isNew = writer.pid !== null && writer.pid !== before.get(writer.name)
        if (isNew) {
          this.#note('started')
          if (writer.state === 'opening' || writer.state === 'starting') this.#note(writer.state)
        }
        if (writer.state === 'available') this.#note('available')
      }
      if (this.#seen['old ended'] === undefined && !processes.some(isAlive)) this.#note('old ended')
      await pause(LOOK_MS)
    }
  }

  /** @param writtenMs the time of the first successful write */
  async end(writtenMs: number): Promise<Timeline> {
    this.#isStopped = true
    await this.#running
    return { ...this.#seen, written: writtenMs }
  }
}
