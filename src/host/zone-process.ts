/** The process of a storage zone, with its storage nodes. */
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { SupervisedProcess } from '../ipc/supervised-process.ts'
import type { KeyTable } from '../storage/zone/key-board.ts'
import type { NodeFault } from '../storage/zone/node-faults.ts'
import { askZone } from '../storage/zone/real-zone-client.ts'
import { endAll, isAlive } from '../system/process/process-identity.ts'
import { messageOf } from '../system/user-error.ts'
import { type Home, logFile, registrySocket, zoneSocket } from './home/home.ts'
import type { ZoneRequest, ZoneStatus } from './interface/host-agent.ts'
import { NODE_HOST } from './machine/addresses.ts'
import type { ListedProcess, ProcessList } from './processes/process-list.ts'
import { findListener } from './processes/unlisted-process.ts'

const PROGRAM = join(import.meta.dirname, 'zone-process-main.ts')
const STOP_MS_MAX = 10_000
const ASK_PAUSE_MS = 250

export interface ZoneProcessOptions {
  readonly home: Home
  readonly list: ProcessList
  /** Processes that the last agent has left running. */
  readonly remaining: readonly ListedProcess[]
  readonly onChange: (status: ZoneStatus) => void
  readonly say: (line: string) => void
  /** Data keys of encrypted volumes; undefined: no manager has given them yet, and an adopted process keeps its own. */
  readonly volumeKeys: () => KeyTable | undefined
}

type Nodes = ZoneStatus['nodes']

const portOf = (address: string): number => Number(address.slice(address.lastIndexOf(':') + 1))

function commandOf(home: Home, { zone, nodes, settings }: ZoneRequest): readonly [string, ...string[]] {
  const folder = join(home.zones, zone)
  const args = ['--zone', zone, '--host', NODE_HOST, '--sockets', home.sockets]
  args.push('--control', zoneSocket(home, zone), '--faults', join(folder, 'faults.json'), '--keys')
  for (const { node, address } of nodes) args.push('--node', `${node}=${join(folder, node)}:${portOf(address)}`)
  for (const setting of settings) args.push('--set', setting)
  return [process.execPath, PROGRAM, home.registry, registrySocket(home, zone), ...args]
}

/** Ends the process of a zone that the last region has left running, if there is one. */
export async function endUnadoptedZone(remaining: readonly ListedProcess[], zone: string): Promise<void> {
  const running = remaining.filter((each) => each.kind === 'zone' && each.name === zone && isAlive(each))
  if (running.length > 0) await endAll(running, STOP_MS_MAX)
}

export class ZoneProcess {
  /** NAME=NUMBER, for the next start of the process. */
  settings: readonly string[]
  readonly #zone: string
  readonly #options: ZoneProcessOptions
  readonly #socket: string
  readonly #process: SupervisedProcess
  #nodes: Nodes
  #readySinceMs = 0
  /** The keys that the process has. */
  #keys: KeyTable | undefined

  constructor(request: ZoneRequest, options: ZoneProcessOptions) {
    const { zone, nodes } = request
    const { home, list, remaining, onChange, say } = options
    this.settings = request.settings
    this.#zone = zone
    this.#options = options
    this.#socket = zoneSocket(home, zone)
    this.#nodes = nodes.map((each) => ({ ...each, incarnation: null }))
    this.#process = new SupervisedProcess({
      findRunning: async () =>
        remaining.find((each) => each.kind === 'zone' && each.name === zone && isAlive(each)) ??
        // The agent that started it was killed before it had listed it.
        (await findListener(this.#socket)),
      onAdopted: () => void this.#askUntilReady(),
      command: () => commandOf(home, { ...request, nodes: this.#nodes, settings: this.settings }),
      input: () => {
        this.#keys = options.volumeKeys()
        return JSON.stringify(this.#keys ?? {})
      },
      log: logFile(home, `zone-${zone}`),
      channel: { onLine: (line) => this.#onReady((JSON.parse(line) as { readonly nodes: Nodes }).nodes) },
      onStart: (pid) => list.add('zone', zone, pid, this.#ports()),
      onEnd: () => list.remove('zone', zone),
      onFailure: (reason) => say(`zone ${zone}: ${reason}; it is being restarted`),
      onState: () => onChange(this.status()),
    })
  }

  #ports(): number[] {
    return this.#nodes.map(({ address }) => portOf(address))
  }

  /** An adopted process has reported that it is ready to its earlier supervisor. */
  async #askUntilReady(): Promise<void> {
    for (let said = ''; this.#process.state === 'starting'; await pause(ASK_PAUSE_MS)) {
      try {
        return this.#onReady((await askZone(this.#socket)).nodes)
      } catch (error) {
        const message = messageOf(error)
        if (message !== said) this.#options.say(`zone ${this.#zone}: ${message}; retrying`)
        said = message
      }
    }
  }

  #onReady(nodes: Nodes): void {
    this.#nodes = nodes
    this.#readySinceMs = performance.now()
    this.#process.ready()
    this.updateKeys().catch((error: unknown) => this.#options.say(`zone ${this.#zone}: ${messageOf(error)}`))
  }

  /** Sends changed volume keys to the process if it runs. */
  async updateKeys(): Promise<void> {
    const keys = this.#options.volumeKeys()
    if (this.#process.state !== 'running' || keys === undefined || this.#keys === keys) return
    await askZone(this.#socket, { do: 'keys', keys })
    this.#keys = keys
  }

  /** A zone that is busy, or has injected faults, still answers on its control socket, and is left alone. */
  async restartIfHung(runningMsMin: number): Promise<void> {
    const isOld = this.#process.state === 'running' && performance.now() - this.#readySinceMs > runningMsMin
    if (!isOld || (await this.#answers())) return
    this.#options.say(`zone ${this.#zone}: it hangs and is being restarted`)
    this.#process.signal('SIGKILL')
  }

  #answers(): Promise<boolean> {
    return askZone(this.#socket).then(
      () => true,
      () => false,
    )
  }

  async injectFault(node: string, fault: NodeFault): Promise<void> {
    await askZone(this.#socket, { do: 'fault', node, fault })
  }

  start(): void {
    this.#process.start()
  }

  stop(): Promise<void> {
    return this.#process.stop(STOP_MS_MAX)
  }

  status(): ZoneStatus {
    const { state, pid = null } = this.#process
    return { zone: this.#zone, state, pid, nodes: this.#nodes }
  }
}
