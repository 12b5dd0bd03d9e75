/** Follows which `ClientAccess` a server should have, and which one it enforces. */
import { SerialQueue } from '../../system/time/serial-queue.ts'
import { type AccessMode, type ClientAccess, INITIAL_ACCESS } from '../interface/client-access.ts'
import type { EngineEvents } from '../interface/database-engine.ts'

/** One run of the server. */
interface Run {
  /** undefined: unknown, as the mode has changed during the start, or a change has not completed. */
  mode: AccessMode | undefined
  isStarting: boolean
  revision?: number
}

type Events = Pick<EngineEvents, 'onReport' | 'onError'>

export class AccessEnforcer {
  readonly #enforce: (mode: AccessMode) => Promise<void>
  readonly #events: Events
  readonly #changes = new SerialQueue()
  #wanted = INITIAL_ACCESS
  #run: Run | undefined

  /** @param enforce changes the running server, and resolves when no session has more rights than the mode allows */
  constructor(enforce: (mode: AccessMode) => Promise<void>, events: Events) {
    this.#enforce = enforce
    this.#events = events
  }

  /** The mode for the server's configuration. */
  get mode(): AccessMode {
    return this.#wanted.mode
  }

  /** `EngineReport.accessRevision` */
  get revision(): number | undefined {
    return this.#run?.revision
  }

  /** Calling it again retries a change that has failed. */
  set(access: ClientAccess): Promise<void> {
    if (this.#run !== undefined && access.mode !== this.mode) this.#run.mode = undefined
    this.#wanted = access
    return this.#changes.refresh(() => this.#apply())
  }

  /** Runs a start that configures the server for `mode`, and then applies what has changed meanwhile. */
  async duringStart(start: () => Promise<void>): Promise<void> {
    const run: Run = { mode: this.mode, isStarting: true }
    this.#run = run
    await start()
    run.isStarting = false
    await this.set(this.#wanted).catch((error: unknown) => this.#events.onError('changing the access', error))
  }

  /** Call it during a start whose configuration does not suffice for `mode`. */
  enforceAfterStart(): void {
    if (this.#run !== undefined) this.#run.mode = undefined
  }

  /** Call it when the server has exited. A start may consist of several. */
  onEnded(): void {
    if (this.#run?.isStarting === false) this.#run = undefined
  }

  async #apply(): Promise<void> {
    const [run, wanted] = [this.#run, this.#wanted]
    if (run === undefined || run.isStarting || (run.revision === wanted.revision && run.mode === wanted.mode)) return
    if (run.mode !== wanted.mode) await this.#enforce(wanted.mode)
    // A later change waits in the queue.
    if (this.#wanted.revision !== wanted.revision) return
    run.mode = wanted.mode
    run.revision = wanted.revision
    this.#events.onReport()
  }
}
