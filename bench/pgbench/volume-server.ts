/** A database server on a volume: zone processes, by default three with two nodes each, and an instance process. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { engineNamed } from '../../src/engine/engines.ts'
import { generatePassword } from '../../src/engine/logins/generated-password.ts'
import { type InstanceReport, parseReport } from '../../src/instance/messages/instance-report.ts'
import { serverMemoryMibFor } from '../../src/instance/messages/server-command.ts'
import { writeSettings } from '../../src/instance/messages/settings-file.ts'
import type { CopyCount } from '../../src/protocol/group.ts'
import { nodeId, volumeName } from '../../src/protocol/lsn.ts'
import { askZone } from '../../src/storage/zone/real-zone-client.ts'
import { createAuthority, issueServer } from '../../src/system/crypto/certificates.ts'
import { registerNode } from '../../src/volume/records/fleet-nodes.ts'
import { SqliteRegistry } from '../../src/volume/registry/sqlite-registry.ts'
import { type Fleet, openFleet } from '../../src/volume/tcp-fleet.ts'
import { engineHome } from '../../test/support/engines/postgres-instance.ts'
import { endWithUs } from '../../test/support/harness/child-processes.ts'
import { type StorageProcesses, startStorageProcesses } from '../../test/support/storage/storage-processes.ts'
import type { Delays } from './delays.ts'
import type { Reach } from './load.ts'

const PROGRAM = join(import.meta.dirname, '..', '..', 'src', 'instance', 'instance-main.ts')
const STATUS_MS_MAX = 5000

export interface VolumePlace {
  readonly folder: string
  readonly copies: CopyCount
  readonly engine: {
    /** `EngineKind.name` */
    readonly name: string
    readonly version: string
    readonly memoryMib: number
    /** The superuser's name. It needs no password on the engine's socket. */
    readonly administrator: string
  }
  readonly address: string
  readonly port: number
  /** Adds a delay between zones; undefined for direct connections. */
  readonly delays: Delays | undefined
  readonly allowsWriteBack?: boolean
}

export class VolumeServer {
  readonly #place: VolumePlace
  readonly #registry: SqliteRegistry
  readonly #processes: StorageProcesses
  readonly #fleet: Fleet
  readonly #settings: string
  #instance: ChildProcess
  #report: InstanceReport | undefined
  #changed: () => void = () => {}

  private constructor(
    place: VolumePlace,
    registry: SqliteRegistry,
    processes: StorageProcesses,
    fleet: Fleet,
    volume: string,
  ) {
    this.#place = place
    this.#registry = registry
    this.#processes = processes
    this.#fleet = fleet
    this.#settings = this.#writeSettings(volume)
    this.#instance = this.#start()
  }

  static async start(place: VolumePlace): Promise<VolumeServer> {
    const { folder, copies, delays } = place
    mkdirSync(folder, { recursive: true })
    const registry = SqliteRegistry.open(join(folder, 'registry.sqlite'))
    const processes = await startStorageProcesses({ folder, registry, copies })
    // The writer is in zone a, so connections to nodes of other zones are delayed.
    for (const { zone, nodes } of delays === undefined ? [] : processes.processes.filter((each) => each.zone !== 'a')) {
      for (const { node, incarnation, address } of nodes) {
        const far = await delays?.to('node', address)
        await registerNode(registry, { node: nodeId(node), incarnation, zone, address: far ?? address, state: 'ready' })
      }
    }
    const fleet = openFleet(registry)
    let server: VolumeServer | undefined
    try {
      server = new VolumeServer(place, registry, processes, fleet, volumeName(await fleet.volumes.create()))
      await server.#available()
      return server
    } catch (error) {
      await (server?.stop() ?? processes.stop())
      throw error
    }
  }

  /** @returns the path of the instance's settings */
  #writeSettings(volume: string): string {
    const { folder, engine, address, port } = this.#place
    const own = join(folder, 'instance')
    mkdirSync(own, { recursive: true, mode: 0o755 })
    const validity = { nowMs: Date.now(), days: 1 }
    const authority = createAuthority('Borealis bench', validity)
    const settings = join(own, 'settings.json')
    writeSettings(settings, {
      name: 'bench-1',
      cluster: 'bench',
      run: 0,
      role: 'writer',
      folder: own,
      home: engineHome,
      registry: join(folder, 'registry.sqlite'),
      volume,
      engine: engine.name,
      version: engine.version,
      address,
      port,
      memoryMib: engine.memoryMib,
      serverMemoryMib: serverMemoryMibFor(engine.memoryMib),
      ...issueServer(authority, [address], validity),
      authorityCertificate: authority.certificate,
      master: { name: engineNamed(engine.name).logins.defaultMasterUser, password: generatePassword() },
      allowsWriteBack: this.#place.allowsWriteBack === true,
      primary: null,
      parameters: {},
      control: null,
    })
    return settings
  }

  #start(): ChildProcess {
    const { folder } = this.#place
    const args = [PROGRAM, '--settings', this.#settings]
    const log = openSync(join(folder, 'instance.log'), 'a')
    const child = endWithUs(spawn(process.execPath, args, { stdio: ['pipe', 'pipe', log], cwd: folder }))
    createInterface({ input: child.stdout! }).on('line', (line) => {
      this.#report = parseReport(line) ?? this.#report
      this.#changed()
    })
    child.once('exit', () => this.#changed())
    return child
  }

  async #available(): Promise<void> {
    while (this.#report?.state !== 'available') {
      if (this.#instance.exitCode !== null) {
        const log = readFileSync(join(this.#place.folder, 'instance.log'), 'utf8')
        throw new Error(`the instance ended: ${this.#report?.reason ?? log.trim().split('\n').at(-1)}`)
      }
      await new Promise<void>((resolve) => {
        this.#changed = resolve
      })
    }
  }

  get reach(): Reach {
    return {
      socketFolder: join(this.#place.folder, 'instance', 'run'),
      port: this.#place.port,
      user: this.#place.engine.administrator,
    }
  }

  get enginePid(): number {
    return this.#report?.enginePid ?? 0
  }

  get serverPid(): number {
    return this.#report?.serverPid ?? 0
  }

  /** Delays every operation of all disks. */
  async slowDisksDown(delayMs: number, forMs: number): Promise<void> {
    const fault = {
      kind: 'slow-disk',
      percent: 100,
      msMin: delayMs,
      msMax: delayMs,
      untilMs: Date.now() + forMs,
    } as const
    for (const { control, nodes } of this.#processes.processes)
      for (const { node } of nodes) await askZone(control, { do: 'fault', node, fault })
  }

  get instancePid(): number {
    return this.#instance.pid ?? 0
  }

  get zonePids(): readonly number[] {
    return this.#processes.processes.map(({ process }) => process.pid ?? 0)
  }

  /** The length of the log, which every copy receives, without message headers; and the number of commits of one node. */
  async counters(): Promise<Readonly<Record<string, number>>> {
    const { address } = this.#processes.processes[0]!.nodes[0]!
    const { value } = await this.#fleet.dependencies.client.call(address, 'status', {}, STATUS_MS_MAX)
    const log = value.volumes.flatMap(({ segments }) => segments.map(({ scl }) => scl as number))
    return { 'log bytes': Math.max(0, ...log), 'node commits': value.counters.commits ?? 0 }
  }

  async #stopInstance(): Promise<void> {
    if (this.#instance.exitCode === null && this.#instance.signalCode === null) {
      const exit = once(this.#instance, 'exit')
      this.#instance.kill('SIGTERM')
      await exit
    }
  }

  /** Restarts the instance; the storage nodes continue. @param whileStopped runs while no engine has files open */
  async restart(whileStopped: () => Promise<void>): Promise<void> {
    await this.#stopInstance()
    await whileStopped()
    this.#report = undefined
    this.#instance = this.#start()
    await this.#available()
  }

  async stop(): Promise<void> {
    await this.#stopInstance()
    this.#fleet.close()
    await this.#processes.stop()
    this.#registry.close()
  }
}
