/**
 * A process that runs as long as the region does:
 *
 *     starting -> running -> restarting -> starting ...
 *                       \-> stopping -> stopped
 *
 * When it ends by itself it is restarted, each time after a longer pause. It prints lines of messages for its supervisor on
 * stdout; its stderr goes to a log file.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { CrashBudget } from '../../instance/supervisor/crash-budget.ts'
import { endAll, isAlive, type ProcessIdentity } from '../../system/process/process-identity.ts'
import { openLog } from '../../system/process/process-log.ts'
import { messageOf } from '../../system/user-error.ts'

export type ProcessState = 'starting' | 'running' | 'restarting' | 'stopping' | 'stopped'

export interface ProcessOptions {
  /** Looks for a process that an earlier supervisor has left running: it is watched, and no other is started. */
  readonly findRunning: () => Promise<ProcessIdentity | undefined>
  readonly onAdopted: () => void
  readonly command: () => readonly [program: string, ...args: string[]]
  /** Returns the text that the process gets on stdin, for secrets: arguments are visible to other users. */
  readonly input?: () => string
  readonly log: string
  readonly onLine: (line: string) => void
  readonly onStart: (pid: number) => void
  readonly onEnd: () => void
  /** The process could not be started, or has ended by itself. */
  readonly onFailure: (reason: string) => void
  readonly onState: () => void
}

/** The interval for checking an adopted process, whose end is not reported, as it is no child. */
const WATCH_MS = 100

export class SupervisedProcess {
  readonly #options: ProcessOptions
  readonly #budget = new CrashBudget(Number.POSITIVE_INFINITY)
  #state: ProcessState = 'starting'
  #child: ChildProcess | undefined
  #adopted: ProcessIdentity | undefined
  #timer: NodeJS.Timeout | undefined
  #starting: Promise<void> = Promise.resolve()

  constructor(options: ProcessOptions) {
    this.#options = options
  }

  get state(): ProcessState {
    return this.#state
  }

  #enter(state: ProcessState): void {
    this.#state = state
    this.#options.onState()
  }

  get pid(): number | undefined {
    return this.#child?.pid ?? this.#adopted?.pid
  }

  start(): void {
    this.#enter('starting')
    this.#starting = this.#start().catch((error: unknown) => this.#onEnd(messageOf(error)))
  }

  async #start(): Promise<void> {
    const running = await this.#options.findRunning()
    if (running !== undefined && isAlive(running)) return this.#adopt(running)
    if (this.#state !== 'starting') return
    const [program, ...args] = this.#options.command()
    const log = openLog(this.#options.log)
    let child: ChildProcess
    try {
      // It has a session of its own, so that Ctrl-C in the terminal reaches only the region, which shuts everything down cleanly.
      child = spawn(program, args, { stdio: ['pipe', 'pipe', log], detached: true })
      await once(child, 'spawn')
      this.#child = child
    } finally {
      closeSync(log)
    }
    child.stdin?.on('error', () => {})
    if (this.#options.input !== undefined) child.stdin?.end(this.#options.input())
    if (child.stdout !== null) createInterface({ input: child.stdout }).on('line', (line) => this.#options.onLine(line))
    child.once('close', (status, signal) => {
      this.#child = undefined
      this.#onEnd(signal === null ? `it ended with status ${status}` : `it was ended by ${signal}`)
    })
    this.#options.onStart(child.pid!)
    this.#options.onState()
    // `stop` was called while it was being started.
    if (this.#state !== 'starting') child.kill('SIGTERM')
  }

  #adopt(running: ProcessIdentity): void {
    this.#adopted = running
    this.#options.onStart(running.pid)
    this.#options.onState()
    this.#options.onAdopted()
    const timer = setInterval(() => {
      if (isAlive(running)) return
      clearInterval(timer)
      this.#adopted = undefined
      this.#onEnd('it ended')
    }, WATCH_MS).unref()
  }

  /** Notes that the process has reported that it is ready. */
  ready(): void {
    if (this.#state === 'starting') this.#enter('running')
  }

  #onEnd(reason: string): void {
    this.#options.onEnd()
    if (this.#state === 'stopping' || this.#state === 'stopped') {
      this.#enter('stopped')
      return
    }
    this.#enter('restarting')
    this.#options.onFailure(reason)
    this.#timer = setTimeout(() => this.start(), this.#budget.recordCrash(performance.now()) ?? 0)
  }

  signal(name: NodeJS.Signals): void {
    if (this.#adopted !== undefined && isAlive(this.#adopted)) process.kill(this.#adopted.pid, name)
    this.#child?.kill(name)
  }

  /** Shuts the process down cleanly, and kills it after `msMax`. Resolves when it is gone. */
  async stop(msMax: number): Promise<void> {
    clearTimeout(this.#timer)
    this.#enter('stopping')
    await this.#starting
    if (this.#adopted !== undefined) await endAll([this.#adopted], msMax)
    const child = this.#child
    if (child !== undefined) {
      const closed = once(child, 'close')
      child.kill('SIGTERM')
      const late = setTimeout(() => child.kill('SIGKILL'), msMax)
      await closed
      clearTimeout(late)
    }
    this.#enter('stopped')
  }
}
