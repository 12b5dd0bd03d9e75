/**
 * A fleet of real storage processes for tests that kill, freeze and damage them. They use a temporary home, fixed ports
 * and a SQLite registry. A process that is started again uses the same folders and ports.
 */
import assert from 'node:assert/strict'
import { chmodSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { NodeOptions } from '../../../src/storage/context/node-options.ts'
import { SqliteRegistry } from '../../../src/volume/registry/sqlite-registry.ts'
import { type Fleet, openFleet } from '../../../src/volume/tcp-fleet.ts'
import { whenWeEnd } from '../harness/child-processes.ts'
import { type StartedNode, StorageProcess } from './storage-processes.ts'

/** Small sizes, so that nodes flush, merge, collect and recycle often during a few seconds of writes. */
export const SMALL_NODES: Partial<NodeOptions> = {
  logFileBytes: 1 << 20,
  logRetainBytes: 4 << 20,
  flushBytes: 256 << 10,
  memoryBytesMax: 8 << 20,
  layerBytes: 1 << 20,
  indexCacheBytes: 1 << 20,
  lowBytes: 32 << 20,
  scarceBytes: 24 << 20,
  growthReserveBytes: 20 << 20,
  reserveBytes: 16 << 20,
  scrubBytesPerSecond: 8 << 20,
  gossipMs: 1000,
}

/**
 * Ports for nodes are below the range for outgoing connections. Otherwise a connection of another node could take the port
 * of a node that is down, or connect to itself.
 */
const EPHEMERAL_PORTS = '/proc/sys/net/ipv4/ip_local_port_range'
const PORT_MIN = 10_000

const taken = new Set<number>()

async function isFree(port: number): Promise<boolean> {
  const server = createServer()
  return new Promise((resolve) => {
    server.once('error', () => resolve(false))
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)))
  })
}

export async function freePort(): Promise<number> {
  const [low = ''] = readFileSync(EPHEMERAL_PORTS, 'utf8').trim().split(/\s+/)
  for (let tries = 0; tries < 1000; tries++) {
    const port = PORT_MIN + Math.floor(Math.random() * (Number(low) - PORT_MIN))
    if (taken.has(port) || !(await isFree(port))) continue
    taken.add(port)
    return port
  }
  throw new Error('there is no free port')
}

/** A storage process of the fleet, which can be stopped and started again. */
export class FleetProcess {
  readonly zone: string
  readonly names: readonly string[]
  readonly folder: string
  readonly ports: readonly number[]
  readonly options: Partial<NodeOptions>
  /** The stderr of all its runs. */
  stderr = ''
  /** The nodes of the last start. */
  nodes: readonly StartedNode[] = []
  #running: StorageProcess | undefined
  #starting: Promise<void> | undefined
  #isRetired = false

  constructor(place: Pick<FleetProcess, 'zone' | 'names' | 'folder' | 'ports' | 'options'>) {
    this.zone = place.zone
    this.names = place.names
    this.folder = place.folder
    this.ports = place.ports
    this.options = place.options
  }

  get isUp(): boolean {
    const process = this.#running?.process
    return process !== undefined && process.exitCode === null && process.signalCode === null
  }

  get pid(): number {
    const pid = this.#running?.process.pid
    assert(this.isUp && pid !== undefined, `the process of ${this.names.join(', ')} is not running`)
    return pid
  }

  /** Does nothing if it is running. */
  start(): Promise<void> {
    this.#starting ??= this.#start().finally(() => {
      this.#starting = undefined
    })
    return this.#starting
  }

  async #start(): Promise<void> {
    if (this.isUp || this.#isRetired) return
    const { zone, names, folder, ports, options } = this
    const onStderr = (text: string): void => {
      this.stderr += text
    }
    this.#running = await StorageProcess.start({ zone, names, folder, ports, options, onStderr })
    this.nodes = this.#running.nodes
  }

  async register(registry: SqliteRegistry): Promise<void> {
    await this.#running?.register(registry)
  }

  /** The control socket, which accepts faults to inject. */
  get control(): string {
    assert(this.#running !== undefined)
    return this.#running.control
  }

  /** Kills the process with SIGKILL. */
  async kill(): Promise<void> {
    await this.#starting
    await this.#running?.stop('SIGKILL')
  }

  /** Ends the process permanently: later starts do nothing. */
  async retire(): Promise<void> {
    this.#isRetired = true
    await this.#starting?.catch(() => undefined)
    await this.#running?.stop('SIGKILL')
  }

  /** Stops the process in order. */
  async stop(): Promise<void> {
    await this.#running?.stop()
    const status = this.#running?.process.exitCode ?? 0
    assert.equal(status, 0, `the process of ${this.names.join(', ')} ended with status ${status}: ${this.stderr}`)
  }

  /** Stops the process with SIGSTOP: it does not respond, but keeps its memory. */
  freeze(): void {
    process.kill(this.pid, 'SIGSTOP')
  }

  thaw(): void {
    if (this.isUp) process.kill(this.pid, 'SIGCONT')
  }

  /** The folder of a node. */
  folderOf(name: string): string {
    assert(this.names.includes(name))
    return join(this.folder, name)
  }

  /** Deletes all files of a node, as if its disk had been replaced. */
  wipe(name: string): void {
    assert(!this.isUp, `the process of ${name} is running`)
    rmSync(this.folderOf(name), { recursive: true, force: true })
  }
}

/** `zones`: three processes with two nodes each. `nodes`: six processes with one node each. */
export type Layout = 'zones' | 'nodes'

export class ProcessFleet {
  readonly home: string
  readonly registryPath: string
  readonly registry: SqliteRegistry
  readonly processes: FleetProcess[] = []
  readonly #options: Partial<NodeOptions>
  readonly #clients: Fleet[] = []
  readonly #forget: () => void

  private constructor(options: Partial<NodeOptions>) {
    this.#options = options
    this.home = mkdtempSync(join(tmpdir(), 'borealis-fleet-'))
    // Engines run as another user, which must be able to enter the folder.
    chmodSync(this.home, 0o711)
    this.registryPath = join(this.home, 'registry.sqlite')
    this.registry = SqliteRegistry.open(this.registryPath)
    this.#forget = whenWeEnd(() => rmSync(this.home, { recursive: true, force: true, maxRetries: 3 }))
  }

  /** @param prepare is called before the first start, to prepare the folders of nodes */
  static async start(
    layout: Layout,
    options: Partial<NodeOptions> = SMALL_NODES,
    prepare: (home: string) => void = () => {},
  ): Promise<ProcessFleet> {
    const fleet = new ProcessFleet(options)
    prepare(fleet.home)
    const zones = ['a', 'b', 'c'].map((zone) => ({ zone, names: [`${zone}1`, `${zone}2`] }))
    const places =
      layout === 'zones' ? zones : zones.flatMap(({ zone, names }) => names.map((name) => ({ zone, names: [name] })))
    try {
      await Promise.all(places.map(({ zone, names }) => fleet.addProcess(zone, names)))
    } catch (error) {
      await fleet.stop()
      throw error
    }
    return fleet
  }

  async addProcess(zone: string, names: readonly string[]): Promise<FleetProcess> {
    const ports = await Promise.all(names.map(freePort))
    const nodeProcess = new FleetProcess({ zone, names, folder: this.home, ports, options: this.#options })
    this.processes.push(nodeProcess)
    await nodeProcess.start()
    await nodeProcess.register(this.registry)
    return nodeProcess
  }

  processOf(name: string): FleetProcess {
    const nodeProcess = this.processes.find(({ names }) => names.includes(name))
    assert(nodeProcess !== undefined, `no process of ${name}`)
    return nodeProcess
  }

  addressOf(name: string): string {
    const nodeProcess = this.processOf(name)
    return `127.0.0.1:${nodeProcess.ports[nodeProcess.names.indexOf(name)]}`
  }

  /** Opens the fleet with separate connections, like another process. */
  client(): Fleet {
    const client = openFleet(this.registry)
    this.#clients.push(client)
    return client
  }

  async startAll(): Promise<void> {
    for (const nodeProcess of this.processes) nodeProcess.thaw()
    await Promise.all(this.processes.map((nodeProcess) => nodeProcess.start()))
  }

  /** Fails if a node ever stopped by itself, even if it was started again. */
  checkThatNoneStopped(): void {
    for (const { names, stderr: complaints } of this.processes) {
      assert.doesNotMatch(complaints, /^\S+Z node \S+ stopped: /m, `a node of ${names.join(', ')}`)
    }
  }

  /** Stops everything and removes the home. Prints the stderr of the processes, which is usually empty. */
  async stop(): Promise<void> {
    for (const client of this.#clients) client.close()
    await Promise.all(this.processes.map((nodeProcess) => nodeProcess.retire()))
    for (const { names, stderr: complaints } of this.processes) {
      if (complaints !== '') console.log(`process of ${names.join(', ')}: ${complaints.trimEnd()}`)
    }
    this.registry.close()
    rmSync(this.home, { recursive: true, force: true, maxRetries: 3 })
    this.#forget()
  }
}
