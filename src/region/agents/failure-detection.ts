/**
 * Keeps all hosts in the region's stage of failure detection, and changes the preset (docs/spec/failure-detection.md):
 *
 *     dedicated <-> changing <-> shared
 *
 * The region leaves `changing` only when every host has confirmed it, so no two hosts ever have different presets.
 */
import type { DatabaseSync } from 'node:sqlite'
import { setTimeout as pause } from 'node:timers/promises'
import type { ObservedInstance } from '../../host/interface/observed-instance.ts'
import type { Machines } from '../../host/machines.ts'
import { AgentUnreachable } from '../../host/remote/remote-agent.ts'
import {
  leasesEndMs,
  PRESETS,
  type Preset,
  type Stage,
  TIMEOUTS,
  type Timeouts,
} from '../../instance/failure-detection/timeouts.ts'
import {
  type DetectionSetting,
  readDetectionSetting,
  saveDetectionSetting,
  stageOf,
} from '../../records/machines/detection-setting.ts'
import { oneOf } from '../../system/text/json-fields.ts'
import { messageOf, UserError } from '../../system/user-error.ts'

export interface FailureDetectionOptions {
  readonly database: DatabaseSync
  readonly machines: Machines
  /** The stage that this host has now. */
  readonly ownStage: Stage
  /** Whether leases exist. A single machine has none. */
  readonly hasLeases: boolean
  readonly say: (line: string) => void
  /** Replaces the wait for the end of long leases in tests. */
  readonly leasesEndMs?: number
}

/** A host's response to the current stage. */
type Delivery = { readonly is: 'confirmed' | 'older' } | { readonly is: 'failed'; readonly reason: string }

const CHECK_MS = 250
/** The response of agents to an operation that they do not know. */
const UNKNOWN_OPERATION = 'the agent has no operation'

function problemOf(machine: string, delivery: Delivery | undefined): string | undefined {
  if (delivery?.is === 'confirmed') return undefined
  if (delivery?.is === 'older') return `${machine} runs an older version of Borealis: upgrade it`
  if (delivery?.is === 'failed') return `${machine} cannot store the setting: ${delivery.reason}`
  return `${machine} does not respond: start it, or remove it if it is lost`
}

export class FailureDetection {
  readonly #options: FailureDetectionOptions
  /** Hosts that have not responded to the current setting are missing. */
  #deliveries = new Map<string, Delivery>()
  #setting: DetectionSetting
  /** The time since which all hosts have been in the stage `changing`. */
  #confirmedAtMs: number | undefined
  #state: 'new' | 'idle' | 'settling' | 'stopped' = 'new'

  constructor(options: FailureDetectionOptions) {
    const { database, machines, ownStage } = options
    this.#options = options
    const recorded = readDetectionSetting(database)
    // Records that were restored from a backup may be from before a change.
    const isOutdated = ownStage !== 'changing' && ownStage !== recorded.preset
    this.#setting = isOutdated ? { ...recorded, isChanging: true } : recorded
    machines.subscribe((machine, { event }) => {
      // The agent may have been replaced by one of another version.
      if (event !== 'state') return
      this.#deliveries.delete(machine)
      void this.#settle()
    })
  }

  get setting(): DetectionSetting {
    return this.#setting
  }

  get timeouts(): Timeouts {
    return TIMEOUTS[stageOf(this.#setting)]
  }

  /** @param stopped ends all work. The next control plane continues a change */
  start(stopped: AbortSignal): void {
    this.#state = 'idle'
    stopped.addEventListener('abort', () => {
      this.#state = 'stopped'
    })
    void this.#settle()
  }

  /** Returns what an operator has to correct on a host that responds. */
  problemsOf(machine: string): string[] {
    const delivery = this.#deliveries.get(machine)
    const isHarmless = delivery === undefined || (delivery.is === 'older' && stageOf(this.#setting) === 'dedicated')
    const problem = isHarmless ? undefined : problemOf(machine, delivery)
    return problem === undefined ? [] : [`failure detection: ${problem}`]
  }

  /** Refuses to start an instance on a host that would not wait for long leases. @throws UserError */
  async checkStart(machine: string): Promise<void> {
    if (stageOf(this.#setting) === 'dedicated') return
    if (this.#deliveries.get(machine)?.is !== 'confirmed') await this.#deliver(machine)
    // Without a response, the start could reach another agent than the one that was asked.
    if (!this.#deliveries.has(machine)) throw new AgentUnreachable()
    const [problem] = this.problemsOf(machine)
    if (problem !== undefined) throw new UserError(problem)
  }

  /** Says what a change waits for; null unless one is under way. */
  get waitingFor(): string | null {
    if (!this.#setting.isChanging) return null
    return this.#hostProblem() ?? 'the longer leases have not ended yet'
  }

  /**
   * Resolves when the hosts that respond use the preset. The change continues if the client leaves.
   * @throws UserError, without a change, unless all hosts and instances can follow
   */
  async change(
    wanted: Preset,
    instances: Iterable<ObservedInstance>,
    say: (line: string) => void,
    client: AbortSignal,
  ): Promise<void> {
    const preset = oneOf(wanted, 'preset', PRESETS)
    if (this.#setting.preset !== preset) {
      const older = [...instances].find(({ phase, report }) => phase === 'running' && report?.hasPresets === false)
      await this.#deliverTo(this.#machines)
      const problem = this.#hostProblem() ?? (older && `${older.name} runs an older version of Borealis: reboot it`)
      if (problem !== undefined) throw new UserError(`failure detection cannot be changed now, as ${problem}`)
      this.#record({ preset, isChanging: true })
      await this.#deliverTo(this.#machines)
      void this.#settle()
    }
    for (
      let said: string | null = null;
      this.#setting.isChanging;
      await pause(CHECK_MS, undefined, { signal: client })
    ) {
      // Most changes need no wait.
      if (this.#confirmedAtMs === undefined ? this.#hostProblem() === undefined : this.#waitMs === 0) continue
      if (this.waitingFor !== said) say(`waiting, as ${this.waitingFor}`)
      said = this.waitingFor
    }
    if (this.#setting.preset !== preset) throw new UserError(`another command has chosen ${this.#setting.preset}`)
    await this.#deliverTo(this.#machines)
  }

  get #machines(): string[] {
    return this.#options.machines.list().map(({ name }) => name)
  }

  #hostProblem(): string | undefined {
    return this.#machines.map((name) => problemOf(name, this.#deliveries.get(name))).find((each) => each !== undefined)
  }

  #record(setting: DetectionSetting): void {
    saveDetectionSetting(this.#options.database, setting)
    this.#setting = setting
    this.#deliveries = new Map()
    this.#confirmedAtMs = undefined
  }

  async #deliver(machine: string): Promise<void> {
    // A response to an earlier setting goes to the map of that one.
    const deliveries = this.#deliveries
    try {
      await this.#options.machines.agent(machine).request('setFailureDetection', { stage: stageOf(this.#setting) })
      deliveries.set(machine, { is: 'confirmed' })
    } catch (error) {
      const reason = messageOf(error)
      if (error instanceof AgentUnreachable) deliveries.delete(machine)
      else deliveries.set(machine, reason.startsWith(UNKNOWN_OPERATION) ? { is: 'older' } : { is: 'failed', reason })
    }
  }

  async #deliverTo(machines: readonly string[]): Promise<void> {
    await Promise.all(machines.map((machine) => this.#deliver(machine)))
  }

  /** The hosts that respond, and may still accept the current stage. */
  get #due(): string[] {
    const isDue = (name: string): boolean => (this.#deliveries.get(name)?.is ?? 'failed') === 'failed'
    return this.#machines.filter((name) => isDue(name) && !this.#options.machines.isSilent(name))
  }

  /** The time for which all hosts stay in `changing`. Short waits are only safe when no long lease is left. */
  get #waitMs(): number {
    const { hasLeases, leasesEndMs: endMs = leasesEndMs(TIMEOUTS.shared) } = this.#options
    return hasLeases && this.#setting.preset === 'dedicated' ? endMs : 0
  }

  /** Runs until the change is complete, and all hosts that respond have the stage. */
  async #settle(): Promise<void> {
    if (this.#state !== 'idle') return
    this.#state = 'settling'
    while (this.#state === 'settling' && (this.#setting.isChanging || this.#due.length > 0)) {
      await this.#deliverTo(this.#due)
      if (this.#state === 'settling' && !this.#complete()) await pause(CHECK_MS, undefined, { ref: false })
    }
    if (this.#state === 'settling') this.#state = 'idle'
  }

  /** @returns whether it has completed a change */
  #complete(): boolean {
    const { preset, isChanging } = this.#setting
    if (!isChanging || this.#hostProblem() !== undefined) return false
    this.#confirmedAtMs ??= performance.now()
    if (performance.now() - this.#confirmedAtMs < this.#waitMs) return false
    try {
      this.#record({ preset, isChanging: false })
      this.#options.say(`failure detection: the preset is ${preset}`)
    } catch (error) {
      this.#options.say(`failure detection: ${messageOf(error)}`)
    }
    return !this.#setting.isChanging
  }
}
