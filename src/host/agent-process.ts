/**
 * The process of this host's agent, as the holder of the home's lock sees it: it starts or adopts the agent, restarts it when it
 * ends or hangs, and has a client of it.
 */

import { readFileSync, readlinkSync, rmSync } from 'node:fs'
import { hostTimeouts } from '../instance/failure-detection/host-stage.ts'
import { connectLocally } from '../ipc/local-stream.ts'
import { SupervisedProcess } from '../ipc/supervised-process.ts'
import { endAll, type ProcessIdentity } from '../system/process/process-identity.ts'
import { signal } from '../system/process/processes.ts'
import { HEARTBEAT_MS, onHeartbeat } from '../system/time/heartbeat.ts'
import { messageOf, UserError } from '../system/user-error.ts'
import { type AgentInput, agentCommand } from './agent-settings.ts'
import { agentFiles, type Home, logFile } from './home/home.ts'
import type { LocalAgentOptions } from './local-agent.ts'
import { AGENT_STOP_MS_MAX, findAgent } from './processes/find-agent.ts'
import { endLeftovers } from './processes/leftovers.ts'
import { ProcessList } from './processes/process-list.ts'
import { RemoteAgent } from './remote/remote-agent.ts'

export interface AgentProcessOptions extends LocalAgentOptions {
  /** Takes messages for users about the process. Those of the agent are `notice` events. */
  readonly say: (line: string) => void
}

const NAME = 'agent'
/** An agent that ends so often before its first answer cannot start. */
const FIRST_STARTS_MAX = 3

/** Whether a process has the command, the environment and the namespaces that this process would give it. */
function isStartedLike({ pid }: ProcessIdentity, command: readonly string[]): boolean {
  const wordsOf = (file: string): string[] => readFileSync(`/proc/${pid}/${file}`, 'utf8').split('\0').slice(0, -1)
  const environment = Object.entries(process.env).map(([name, value]) => `${name}=${value}`)
  try {
    return (
      wordsOf('cmdline').join('\0') === command.join('\0') &&
      wordsOf('environ').sort().join('\0') === environment.sort().join('\0') &&
      ['mnt', 'net'].every((name) => readlinkSync(`/proc/${pid}/ns/${name}`) === readlinkSync(`/proc/self/ns/${name}`))
    )
  } catch {
    return false
  }
}

export class AgentProcess {
  /** Requests wait while the agent starts or restarts. */
  readonly agent: RemoteAgent
  /** Resolves when the agent has answered for the first time. Rejects with a UserError when it cannot start. */
  readonly ready: Promise<void>
  /** Resolves when the agent's process runs. Rejects like `ready`. */
  readonly launched: Promise<void>
  readonly #home: Home
  readonly #say: (line: string) => void
  readonly #process: SupervisedProcess
  readonly #stopWatching: () => void
  #hasAnswered = false

  /** Starts or adopts the agent. The caller holds the lock of the home. */
  constructor({ home, mounting, databases, memoryMib, nodeSettings, say }: AgentProcessOptions) {
    this.#home = home
    this.#say = say
    const files = agentFiles(home)
    const log = logFile(home, NAME)
    const command = agentCommand({
      home: home.root,
      mountingPrefix: mounting(['']).slice(0, -1),
      databases,
      memoryMib,
      nodeSettings,
    })
    const list = new ProcessList(files.process, (error) => say(`the agent cannot be listed: ${messageOf(error)}`))
    const ready = Promise.withResolvers<void>()
    this.ready = ready.promise
    const launched = Promise.withResolvers<void>()
    this.launched = Promise.race([launched.promise, this.ready])
    this.launched.catch(() => {})
    let failures = 0
    this.#process = new SupervisedProcess({
      findRunning: () => this.#findSuitable(command),
      command: () => command,
      input: () => JSON.stringify({ isRestart: this.#hasAnswered } satisfies AgentInput),
      log,
      onStart: (pid) => {
        list.add('agent', NAME, pid, [])
        launched.resolve()
      },
      onFailure: (reason) => {
        say(`agent: ${reason}; it is being restarted`)
        if (++failures >= FIRST_STARTS_MAX) ready.reject(new UserError(`the agent does not start: see ${log}`))
      },
    })
    this.#process.start()
    this.agent = new RemoteAgent({
      // Until then the socket may be that of an agent which is being replaced.
      connect: () => launched.promise.then(() => connectLocally(files.socket)),
      // Requests of this host wait for the restart of an agent that hangs: no other host could take them.
      silentAfterMs: () => 2 * hostTimeouts(home.root).startHungMs,
    })
    this.agent.subscribe(({ event }) => {
      if (event !== 'state') return
      this.#hasAnswered = true
      this.#process.ready()
      ready.resolve()
    })
    this.#stopWatching = onHeartbeat(() => this.#killIfHung())
  }

  /** Ends an agent of another version or with other settings, as it would pass them on to the processes that it starts. */
  async #findSuitable(command: readonly string[]): Promise<ProcessIdentity | undefined> {
    const running = await findAgent(this.#home)
    if (running === undefined || isStartedLike(running, command)) return running
    await endAll([running], AGENT_STOP_MS_MAX)
    return undefined
  }

  #killIfHung(): void {
    if (!this.agent.isQuiet) return void this.#process.heard()
    const { serviceHungMs, startHungMs } = hostTimeouts(this.#home.root)
    const quietMs = this.#process.killIfHung(HEARTBEAT_MS, serviceHungMs, startHungMs)
    if (quietMs !== undefined) this.#say(`agent: no response for ${quietMs / 1000} s; it is being killed`)
  }

  /** Passes Ctrl-C on to the programs that install an engine, for which a stop would wait. They are in the agent's process group. */
  interrupt(): void {
    const { state, pid } = this.#process
    if (state === 'running' && pid !== undefined) signal(-pid, 'SIGINT')
  }

  /** Stops everything of this host: its instances cleanly, then its other processes, and the agent. */
  async stop(): Promise<void> {
    try {
      await this.ready
      await this.agent.request('stopHost', {})
    } catch (error) {
      this.#say(`agent: ${messageOf(error)}`)
    }
    await this.leave()
    // Whatever the agent has not stopped, or had not adopted.
    await endLeftovers(this.#home)
    rmSync(this.#home.state, { force: true })
  }

  /** Ends only the agent. Instances, zones and the gateway continue, and the next agent adopts them. */
  async leave(): Promise<void> {
    this.#stopWatching()
    this.agent.close()
    await this.#process.stop(AGENT_STOP_MS_MAX)
    rmSync(agentFiles(this.#home).process, { force: true })
  }
}
