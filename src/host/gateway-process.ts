/** The process of the gateway. It outlives the agent, and the next agent adopts it. */

import { join } from 'node:path'
import type { FrontEndReport, FrontEndSettings } from '../gateway/front-end-messages.ts'
import type { BalancedEndpointSettings, GatewayReport } from '../gateway/gateway-command.ts'
import { hostTimeouts } from '../instance/failure-detection/host-stage.ts'
import { isAlive } from '../system/process/process-identity.ts'
import { gatewaySocket, type Home, logFile } from './home/home.ts'
import { Daemon } from './processes/daemon.ts'
import type { ListedProcess, ProcessList } from './processes/process-list.ts'
import { findListener } from './processes/unlisted-process.ts'

const PROGRAM = join(import.meta.dirname, '..', 'gateway', 'gateway-main.ts')
const NAME = 'gateway'
const RESTART_PAUSE_MS = 500
const STOP_MS_MAX = 5000
const FIXED_LIMITS = {
  /** The gateway reports every second once its program is loaded. */
  checkMs: 1000,
  /** The program that listens at an endpoint's address may be about to end, such as the gateway of an earlier region. */
  addressInUseMsMax: 5000,
}

const limitsOf = (home: Home) => {
  const { forwarderHungMs, startHungMs } = hostTimeouts(home.root)
  return { ...FIXED_LIMITS, silentMsMax: forwarderHungMs, startSilentMsMax: startHungMs }
}

export interface GatewayProcessOptions {
  readonly home: Home
  readonly list: ProcessList
  /** Processes that the last agent has left running. */
  readonly remaining: readonly ListedProcess[]
  readonly say: (line: string) => void
  /** Called before `configure` or `stop` resolves. @param endpoints null: the gateway has stopped */
  readonly onEndpoints?: (endpoints: readonly BalancedEndpointSettings[] | null) => void
  /** Called with each report that has front ends, and with the first one that has none. */
  readonly onFrontEnds?: (reports: readonly FrontEndReport[]) => void
  /** Another program listens where an endpoint should, and continues to do so. */
  readonly onAddressInUse: (address: string) => void
}

interface Problem {
  readonly text: string
  readonly sinceMs: number
}

export class GatewayProcess {
  readonly #options: GatewayProcessOptions
  readonly #limits: () => ReturnType<typeof limitsOf>
  #state: 'started' | 'stopping' | 'stopped' = 'stopped'
  #stopping: Promise<void> = Promise.resolve()
  #restarting: NodeJS.Timeout | undefined
  #starting: Promise<void> = Promise.resolve()
  #daemon: Daemon | undefined
  #endpoints: readonly BalancedEndpointSettings[] = []
  #frontEnds: readonly FrontEndSettings[] = []
  #hadFrontEnds = false
  readonly #problems = new Map<string, Problem>()
  #reportedAtMs = 0
  #hasReported = false
  #checkedMs = 0
  #timer: NodeJS.Timeout | undefined

  constructor(options: GatewayProcessOptions, limits = () => limitsOf(options.home)) {
    this.#options = options
    this.#limits = limits
  }

  /** Starts or adopts the process unless it runs. @throws Error when it cannot be started */
  async configure(endpoints: readonly BalancedEndpointSettings[]): Promise<void> {
    if (this.#state === 'stopping') await this.#stopping
    this.#endpoints = endpoints
    if (this.#state === 'stopped') {
      this.#state = 'started'
      this.#starting = this.#start(this.#options.remaining)
    } else this.#daemon?.send({ do: 'endpoints', endpoints })
    this.#options.onEndpoints?.(endpoints)
    return this.#starting
  }

  /** A gateway that does not run gets them when it starts. */
  setFrontEnds(frontEnds: readonly FrontEndSettings[]): void {
    this.#frontEnds = frontEnds
    this.#daemon?.send({ do: 'front-ends', frontEnds })
  }

  async #start(remaining: readonly ListedProcess[]): Promise<void> {
    const { home, list } = this.#options
    const socket = gatewaySocket(home)
    // A process that is not listed was started by an agent that was killed before it had listed it.
    const running = remaining.find((each) => each.kind === 'gateway' && isAlive(each)) ?? (await findListener(socket))
    const connection = {
      socket,
      onMessage: (message: unknown) => this.#onReport(message as GatewayReport),
      onGone: (reason: string) => this.#onEnd(reason),
    }
    this.#daemon =
      running === undefined
        ? await Daemon.start([process.execPath, PROGRAM, '--control', socket], logFile(home, NAME), connection)
        : Daemon.adopt(running, connection)
    this.#reportedAtMs = performance.now()
    this.#hasReported = false
    this.#timer ??= setInterval(() => this.#killIfHung(), this.#limits().checkMs).unref()
    list.add('gateway', NAME, this.#daemon.identity.pid, [])
    this.#daemon.send({ do: 'endpoints', endpoints: this.#endpoints })
    if (this.#frontEnds.length > 0) this.setFrontEnds(this.#frontEnds)
  }

  #onFrontEnds(reports: GatewayReport['frontEnds']): void {
    if (reports === undefined) {
      // The next gateway is of this version.
      if (this.#frontEnds.length > 0) this.#daemon?.signal('SIGTERM')
      return
    }
    if (reports.length > 0 || this.#hadFrontEnds) this.#options.onFrontEnds?.(reports)
    this.#hadFrontEnds = reports.length > 0
  }

  #onReport({ endpoints, frontEnds }: GatewayReport): void {
    this.#onFrontEnds(frontEnds)
    const nowMs = performance.now()
    this.#reportedAtMs = nowMs
    this.#hasReported = true
    const solved = new Set(this.#problems.keys())
    for (const { name, listen, problem } of endpoints ?? []) {
      if (problem === null) continue
      solved.delete(name)
      const known = this.#problems.get(name)
      if (known?.text !== problem) {
        this.#options.say(`endpoint ${name}: ${problem}`)
        this.#problems.set(name, { text: problem, sinceMs: nowMs })
      } else if (problem.includes('EADDRINUSE') && nowMs - known.sinceMs > this.#limits().addressInUseMsMax) {
        this.#problems.delete(name)
        this.#options.onAddressInUse(listen.address)
      }
    }
    for (const name of solved) this.#problems.delete(name)
  }

  /** A gateway that hangs still accepts connections, and clients wait for an answer. */
  #killIfHung(): void {
    const { checkMs, silentMsMax, startSilentMsMax } = this.#limits()
    const nowMs = performance.now()
    // This process was suspended itself: it has not read the reports of that time yet.
    if (nowMs - this.#checkedMs > 2 * checkMs) this.#reportedAtMs = nowMs
    this.#checkedMs = nowMs
    const silentMs = nowMs - this.#reportedAtMs
    if (this.#daemon === undefined || silentMs <= (this.#hasReported ? silentMsMax : startSilentMsMax)) return
    this.#options.say(`gateway: no report for ${Math.round(silentMs)} ms; it is being restarted`)
    this.#reportedAtMs = nowMs
    this.#daemon.signal('SIGKILL')
  }

  #onEnd(reason: string): void {
    this.#daemon = undefined
    if (this.#state !== 'started') return
    this.#options.say(`gateway: ${reason}; it is being restarted`)
    this.#restarting = setTimeout(() => {
      this.#starting = this.#start([])
      this.#starting.catch((error: unknown) => this.#onEnd(String(error)))
    }, RESTART_PAUSE_MS)
  }

  /** A later `configure` starts it again. */
  stop(): Promise<void> {
    if (this.#state === 'started')
      this.#stopping = this.#stop().finally(() => {
        this.#state = 'stopped'
        this.#options.onEndpoints?.(null)
      })
    return this.#stopping
  }

  async #stop(): Promise<void> {
    this.#state = 'stopping'
    clearTimeout(this.#restarting)
    // A process that is just being started would be left running.
    await this.#starting.catch(() => {})
    clearInterval(this.#timer)
    this.#timer = undefined
    const daemon = this.#daemon
    if (daemon === undefined) return
    daemon.signal('SIGTERM')
    const late = setTimeout(() => daemon.signal('SIGKILL'), STOP_MS_MAX)
    await daemon.gone
    clearTimeout(late)
    this.#options.list.remove('gateway', NAME)
  }
}
