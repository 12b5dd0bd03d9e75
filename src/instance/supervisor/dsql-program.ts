/** One run of the program of a DSQL instance, a child of the supervisor that ends with it. */
import { type ChildProcess, spawn } from 'node:child_process'
import { join } from 'node:path'
import { messageOf } from '../../system/user-error.ts'
import type { ProgramReport, ProgramSettings } from '../messages/dsql-messages.ts'
import type { Role } from '../messages/settings-file.ts'

const PROGRAMS: Readonly<Record<Role, string>> = { writer: 'adjudicator-main.ts', reader: 'processor-main.ts' }

/** Shortens the start of a program, for which clients wait. */
const OWN_IMPORTS = new URL('../../system/own-imports.ts', import.meta.url).href

/** The parts of a report that others wait for. */
const NEWS = ['isReady', 'isConnected', 'caughtUp'] as const

export interface ProgramEvents {
  /** Called when one of `NEWS` has changed. */
  onChange(): void
  /** Not called after `kill`. */
  onEnded(reason: string): void
}

export class DsqlProgram {
  /** undefined until the program has reported. */
  report: ProgramReport | undefined
  /** When it last reported; until then, when it was started. */
  reportedAtMs = performance.now()
  readonly #child: ChildProcess
  #isOver = false

  constructor(role: Role, settings: ProgramSettings, events: ProgramEvents) {
    const program = join(import.meta.dirname, '..', '..', 'dsql', PROGRAMS[role])
    // A program that hangs would not notice that its channel was closed, and would keep its port.
    this.#child = spawn('setpriv', ['--pdeathsig', 'KILL', '--', process.execPath, '--import', OWN_IMPORTS, program], {
      stdio: ['ignore', 2, 2, 'ipc'],
    })
    const end = (reason: string): void => {
      if (this.#isOver) return
      this.#isOver = true
      events.onEnded(reason)
    }
    this.#child.on('error', (error) => end(`cannot be started: ${messageOf(error)}`))
    this.#child.once('exit', (status, signal) =>
      end(signal ? `was killed by ${signal}` : `ended with status ${status}`),
    )
    this.#child.on('message', (report: ProgramReport) => {
      const before = this.report
      this.report = report
      this.reportedAtMs = performance.now()
      if (NEWS.some((name) => report[name] !== before?.[name])) events.onChange()
    })
    this.configure(settings)
  }

  get pid(): number | null {
    return this.#child.pid ?? null
  }

  /** The settings contain private keys, so they are no arguments. */
  configure(settings: ProgramSettings): void {
    if (this.#child.connected) this.#child.send(settings, () => {})
  }

  /** Ends the program at once: everything that it has acknowledged is in the journal. */
  kill(): void {
    this.#isOver = true
    this.#child.kill('SIGKILL')
  }
}
