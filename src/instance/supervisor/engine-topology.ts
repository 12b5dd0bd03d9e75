/** Passes the members of the cluster and of its global database on to the engine, and enforces `rds.global_db_rpo`. */
import { setTimeout as pause } from 'node:timers/promises'
import type { DatabaseEngine, EngineChanges, EngineEvents } from '../../engine/interface/database-engine.ts'
import { rpoSecondsOf } from '../../engine/interface/global-database.ts'
import { bootTimeMs } from '../../system/time/boot-clock.ts'
import type { InstanceCommand } from '../messages/instance-command.ts'
import type { InstanceSettingsFile } from '../messages/settings-file.ts'
import { mustHoldCommits, nextReplication, type Replication } from './loss-limit.ts'

/** Small against the lowest limit of 20 s. */
const CHECK_MS = 250
/** The region sends the topology at least every 5 s. Without it, a writer starts with held commits. */
const FIRST_TOPOLOGY_MS_MAX = 6000

type Topology = Extract<InstanceCommand, { readonly do: 'topology' }>
type Engine = Pick<DatabaseEngine, 'setMembers' | 'global'>
type Events = Pick<EngineEvents, 'onLimit' | 'onError'>

export class EngineTopology {
  #isWriter: boolean
  readonly #events: Events
  readonly #first = Promise.withResolvers<void>()
  #engine: Engine | undefined
  #topology: Topology | undefined
  #replication: Replication = { is: 'unknown' }
  #rpoSeconds: number | undefined
  #holdsCommits = false
  #changing: Promise<void> | undefined
  #timer: NodeJS.Timeout | undefined

  constructor({ role, parameters }: Pick<InstanceSettingsFile, 'role' | 'parameters'>, events: Events) {
    this.#isWriter = role === 'writer'
    this.#events = events
    this.configure({ parameters })
  }

  becomeWriter(changes: Partial<EngineChanges>): void {
    this.#isWriter = true
    this.configure(changes)
  }

  /** Whether commits wait for a secondary. */
  get holdsCommits(): boolean {
    return this.#holdsCommits
  }

  /** Resolves when the engine may start: then it knows whether commits have to wait. */
  async attach(engine: Engine): Promise<void> {
    if (this.#rpoSeconds !== undefined)
      await Promise.race([this.#first.promise, pause(FIRST_TOPOLOGY_MS_MAX, undefined, { ref: false })])
    this.#engine = engine
    this.#publish().catch((error: unknown) => this.#events.onError('setting the members of the cluster', error))
    await this.#check()
  }

  receive(topology: Topology): Promise<void> {
    this.#topology = topology
    const now = { wallMs: Date.now(), steadyMs: bootTimeMs() }
    this.#replication = nextReplication(this.#replication, topology.global, now)
    this.#first.resolve()
    void this.#check()
    return this.#publish()
  }

  /** Does not wait for the engine's own `configure`, which may be waiting for a commit. */
  configure({ parameters }: Partial<EngineChanges>): void {
    if (parameters === undefined || !this.#isWriter) return
    this.#rpoSeconds = rpoSecondsOf(parameters)
    if (this.#rpoSeconds !== undefined) this.#timer ??= setInterval(() => void this.#check(), CHECK_MS).unref()
  }

  async #publish(): Promise<void> {
    const [engine, topology] = [this.#engine, this.#topology]
    if (engine === undefined || topology === undefined) return
    await Promise.all([engine.setMembers(topology.members), engine.global.setStatus(topology.global?.status ?? null)])
  }

  /** Makes one change at a time. The next check repeats one that has failed. */
  async #check(): Promise<void> {
    const isHeld = mustHoldCommits(this.#replication, this.#rpoSeconds, bootTimeMs())
    if (this.#engine === undefined || isHeld === this.#holdsCommits) return
    this.#changing ??= this.#change(this.#engine, isHeld).finally(() => {
      this.#changing = undefined
    })
    await this.#changing
  }

  async #change(engine: Engine, isHeld: boolean): Promise<void> {
    const details = { seconds: `${this.#rpoSeconds}` }
    try {
      await engine.global.holdCommits(isHeld)
    } catch (error) {
      return this.#events.onError(isHeld ? 'holding commits' : 'releasing commits', error)
    }
    this.#holdsCommits = isHeld
    this.#events.onLimit(isHeld ? 'commitsHeld' : 'commitsReleased', isHeld ? details : {})
  }
}
