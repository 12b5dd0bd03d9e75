/**
 * The spare instance of this host: a process with its programs loaded that waits to become an instance
 * (`src/instance/supervisor/spare.ts`). The next start takes it instead of loading the programs, which is most of the time that a
 * failover needs before the volume is open. A spare that was not taken ends with the agent. Without one, instances are
 * started in the ordinary way.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import type { SpareAssignment } from '../instance/supervisor/spare.ts'
import { openLog } from '../ipc/child.ts'

/** A started instance has the machine to itself until it is available, or until the longer time is over. */
const PREPARE_AFTER_MS = 1500
const PREPARE_AFTER_MS_MAX = 5000
const LOOK_MS = 100
/** Loading takes less, even while many other programs start. A spare that hangs delays a start by as much. */
const READY_MS_MAX = 5000
const END_MS_MAX = 2000

interface Spare {
  readonly child: ChildProcess
  /** Resolves when its programs are loaded, or when it has ended. */
  readonly ready: Promise<void>
}

export class SpareInstance {
  readonly #command: readonly [string, ...string[]]
  readonly #log: string
  readonly #isStarting: () => boolean
  /** Otherwise none is started in advance. */
  isWanted = true
  #state: 'open' | 'ended' = 'open'
  #timer: NodeJS.Timeout | undefined
  #spare: Spare | undefined

  /** @param isStarting whether an instance of this host is starting */
  constructor(command: readonly [string, ...string[]], log: string, isStarting: () => boolean) {
    this.#command = command
    this.#log = log
    this.#isStarting = isStarting
  }

  /** Starts a spare after a pause, unless there is one by then, or none is wanted. */
  prepare(): void {
    if (this.isWanted) this.#startIn(PREPARE_AFTER_MS, performance.now() + PREPARE_AFTER_MS_MAX)
  }

  #startIn(ms: number, latestMs: number): void {
    clearTimeout(this.#timer)
    if (this.#state !== 'open') return
    const start = (): void => {
      if (this.#isStarting() && performance.now() < latestMs) this.#startIn(LOOK_MS, latestMs)
      else this.#startOrRetry()
    }
    this.#timer = setTimeout(start, ms).unref()
  }

  /** Starts a spare at once: an instance will be started soon, and still waits for something else. */
  startNow(): void {
    if (this.#state === 'open') this.#startOrRetry()
  }

  /** When a spare cannot be started, it is tried again later: instances are started without one until then. */
  #startOrRetry(): void {
    try {
      this.#start()
    } catch {
      this.prepare()
    }
  }

  #start(): void {
    if (this.#spare !== undefined) return
    const [program, ...args] = this.#command
    const log = openLog(this.#log)
    // Like an instance, it has a session of its own, and no working directory that could be unmounted.
    const child: ChildProcess = spawn(program, args, {
      stdio: ['ignore', log, log, 'ipc'],
      detached: true,
      cwd: '/',
    })
    closeSync(log)
    child.unref()
    child.channel?.unref()
    let isReady = false
    const ready = new Promise<void>((resolve) => {
      child.once('message', () => {
        isReady = true
        resolve()
      })
      const forget = (): void => {
        resolve()
        if (this.#spare?.child !== child) return
        this.#spare = undefined
        // A spare that never became ready would probably fail again, and would take processor time from other programs.
        if (isReady) this.prepare()
      }
      child.once('exit', forget)
      child.once('error', forget)
    })
    this.#spare = { child, ready }
  }

  #removeSpare(): Spare | undefined {
    const spare = this.#spare
    this.#spare = undefined
    return spare
  }

  /** Waits for a spare that is still loading, as another process would take as long. @returns the process that carries out the order */
  async take(assignment: SpareAssignment): Promise<ChildProcess | undefined> {
    const spare = this.#removeSpare()
    if (spare === undefined) return undefined
    const { child, ready } = spare
    const late = pause(READY_MS_MAX, 'late', { ref: false })
    if ((await Promise.race([ready, late])) === 'late' || !child.connected) {
      child.kill('SIGKILL')
      return undefined
    }
    // If it is gone, its end is reported.
    child.send(assignment, () => {})
    return child
  }

  /** Replaces the spare by one with the code that is on the disk now. */
  renew(): void {
    void this.#stop()
    this.prepare()
  }

  /** Allows spares again after `end`. */
  reopen(): void {
    this.#state = 'open'
  }

  /** Ends the spare and starts no other. Resolves when it is gone. */
  async end(): Promise<void> {
    this.#state = 'ended'
    clearTimeout(this.#timer)
    await this.#stop()
  }

  async #stop(): Promise<void> {
    const child = this.#removeSpare()?.child
    if (child?.connected !== true) return
    const exited = once(child, 'exit')
    // It ends when its channel is closed.
    child.disconnect()
    const late = setTimeout(() => child.kill('SIGKILL'), END_MS_MAX)
    await exited
    clearTimeout(late)
  }
}
