/** The process of the gateway. It outlives the agent, and the next agent adopts it. */

import { join } from 'node:path'
import type { FrontEndReport, FrontEndSettings } from '../gateway/front-end-messages.ts'
import type {
  BalancedEndpointSettings,
  GatewayReport,
  HealthSettings,
  ListenerReport,
} from '../gateway/gateway-command.ts'
import { hostTimeouts } from '../instance/failure-detection/host-stage.ts'
import { SupervisedProcess } from '../ipc/supervised-process.ts'
import { isAlive } from '../system/process/process-identity.ts'
import { gatewaySocket, type Home, logFile } from './home/home.ts'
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
  readonly #process: SupervisedProcess
  #state: 'started' | 'stopping' | 'stopped' = 'stopped'
  #stopping: Promise<void> = Promise.resolve()
  #endpoints: readonly BalancedEndpointSettings[] = []
  #frontEnds: readonly FrontEndSettings[] = []
  #hadFrontEnds = false
  #health: HealthSettings | undefined
  #reported = { listeners: [] as readonly ListenerReport[], atMs: 0 }
  readonly #problems = new Map<string, Problem>()
  #checkedMs = 0
  #timer: NodeJS.Timeout | undefined

  constructor(options: GatewayProcessOptions, limits = () => limitsOf(options.home)) {
    this.#options = options
    this.#limits = limits
    const { home, list, remaining, say } = options
    const socket = gatewaySocket(home)
    this.#process = new SupervisedProcess({
      // A process that is not listed was started by an agent that was killed before it had listed it.
      findRunning: async () =>
        remaining.find((each) => each.kind === 'gateway' && isAlive(each)) ?? (await findListener(socket)),
      command: () => [process.execPath, PROGRAM, '--control', socket],
      log: logFile(home, NAME),
      channel: { socket, onMessage: (message) => this.#onReport(message as GatewayReport) },
      restartPauseMs: RESTART_PAUSE_MS,
      onStart: (pid) => {
        list.add('gateway', NAME, pid, [])
        this.#process.send({ do: 'endpoints', endpoints: this.#endpoints })
        if (this.#frontEnds.length > 0) this.setFrontEnds(this.#frontEnds)
        if (this.#health !== undefined) this.setHealth(this.#health)
      },
      onFailure: (reason) => {
        this.#reported.listeners = []
        say(`gateway: ${reason}; it is being restarted`)
      },
    })
  }

  /** Starts or adopts the process unless it runs. @throws Error when it cannot be started */
  async configure(endpoints: readonly BalancedEndpointSettings[]): Promise<void> {
    if (this.#state === 'stopping') await this.#stopping
    this.#endpoints = endpoints
    if (this.#state === 'stopped') {
      this.#state = 'started'
      this.#process.start()
      this.#timer = setInterval(() => this.#killIfHung(), this.#limits().checkMs).unref()
    } else this.#process.send({ do: 'endpoints', endpoints })
    this.#options.onEndpoints?.(endpoints)
    return this.#process.launched
  }

  /** A gateway that does not run gets them when it starts. */
  setFrontEnds(frontEnds: readonly FrontEndSettings[]): void {
    this.#frontEnds = frontEnds
    this.#process.send({ do: 'front-ends', frontEnds })
  }

  /** A gateway that does not run gets them when it starts. */
  setHealth(settings: HealthSettings): void {
    this.#health = settings
    this.#process.send({ do: 'health', ...settings })
  }

  /** Returns the listeners of endpoints and health checks in the last report; none if that is overdue. */
  listeners(): readonly ListenerReport[] {
    const { listeners, atMs } = this.#reported
    return this.#state === 'started' && performance.now() - atMs < this.#limits().silentMsMax ? listeners : []
  }

  #onFrontEnds(reports: GatewayReport['frontEnds']): void {
    if (reports === undefined) {
      // The next gateway is of this version.
      if (this.#frontEnds.length > 0) this.#process.signal('SIGTERM')
      return
    }
    if (reports.length > 0 || this.#hadFrontEnds) this.#options.onFrontEnds?.(reports)
    this.#hadFrontEnds = reports.length > 0
  }

  #onReport({ endpoints, frontEnds, health }: GatewayReport): void {
    this.#onFrontEnds(frontEnds)
    // The next gateway is of this version.
    if (health === undefined && (this.#health?.servers.length ?? 0) > 0) this.#process.signal('SIGTERM')
    const nowMs = performance.now()
    this.#reported = { listeners: [...(endpoints ?? []), ...(health ?? [])], atMs: nowMs }
    this.#process.ready()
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
    const isLate = nowMs - this.#checkedMs > 2 * checkMs
    this.#checkedMs = nowMs
    if (isLate) return void this.#process.heard()
    const silentMs = this.#process.killIfHung(checkMs, silentMsMax, startSilentMsMax)
    if (silentMs !== undefined) this.#options.say(`gateway: no report for ${silentMs} ms; it is being restarted`)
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
    clearInterval(this.#timer)
    await this.#process.stop(STOP_MS_MAX)
    this.#options.list.remove('gateway', NAME)
  }
}
