/**
 * Starts the storage processes of a fleet for process tests and benchmarks: three zones with two registered nodes each.
 * Their folders remain after they have ended.
 *
 *   const processes = await startStorageProcesses({ folder, registry })
 *   const fleet = openFleet(registry)
 *   ...
 *   await processes.stop()
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { type CopyCount, copyRules } from '../../../src/protocol/group.ts'
import { nodeId } from '../../../src/protocol/lsn.ts'
import type { NodeOptions } from '../../../src/storage/context/node-options.ts'
import { writeCopyCount } from '../../../src/volume/fleet/copy-count.ts'
import { registerNode } from '../../../src/volume/records/fleet-nodes.ts'
import type { Registry } from '../../../src/volume/registry/registry.ts'
import { endWithUs } from '../harness/child-processes.ts'

const PROGRAM = fileURLToPath(new URL('../../../src/storage/zone/zone-main.ts', import.meta.url))

export interface StartedNode {
  readonly node: string
  readonly address: string
  readonly incarnation: string
  readonly folder: string
}

export interface StorageProcessSettings {
  readonly zone: string
  /** Contains a folder for each node, named after it: zone `a` has `a1` and `a2`. */
  readonly folder: string
  /** The number of nodes; 2 by default. */
  readonly nodes?: number
  /** The names of the nodes; by default, the zone and a number from 1. */
  readonly names?: readonly string[]
  /** Settings of the nodes that differ from the defaults. */
  readonly options?: Partial<NodeOptions>
  /** Receives the process's stderr, which is otherwise written to the test's own. */
  readonly onStderr?: (text: string) => void
  /** The port of each node; 0, the default, selects a free one. */
  readonly ports?: readonly number[]
  /** URL of another module that exports `createStorageNode`. */
  readonly module?: string
}

/** A process with the nodes of a zone. */
export class StorageProcess {
  readonly zone: string
  readonly process: ChildProcess
  readonly nodes: readonly StartedNode[]
  /** The path of the control socket. */
  readonly control: string

  private constructor(zone: string, process: ChildProcess, nodes: readonly StartedNode[], control: string) {
    this.zone = zone
    this.process = process
    this.nodes = nodes
    this.control = control
  }

  /** Resolves when all nodes listen. */
  static async start(settings: StorageProcessSettings): Promise<StorageProcess> {
    const { zone, folder, nodes = 2, ports = [], module, options = {}, onStderr: complaint } = settings
    const names = settings.names ?? Array.from({ length: nodes }, (_, i) => `${zone}${i + 1}`)
    const args = ['--zone', zone, ...(module === undefined ? [] : ['--module', module])]
    for (const [name, value] of Object.entries(options)) args.push('--set', `${name}=${value}`)
    const control = join(folder, `${names[0]}.control`)
    args.push('--control', control, '--faults', join(folder, `${names[0]}.faults`))
    for (const [i, name] of names.entries()) args.push('--node', `${name}=${join(folder, name)}:${ports[i] ?? 0}`)
    const stderr = complaint === undefined ? 'inherit' : 'pipe'
    const process_ = endWithUs(spawn(process.execPath, [PROGRAM, ...args], { stdio: ['ignore', 'pipe', stderr] }))
    if (complaint !== undefined) process_.stderr?.setEncoding('utf8').on('data', complaint)
    const lines = createInterface({ input: process_.stdout as Readable })
    const line = await Promise.race([once(lines, 'line'), once(process_, 'exit').then(() => undefined)])
    if (line === undefined) throw new Error(`the process of zone ${zone} ended before it was ready`)
    const ready = JSON.parse(String(line[0])) as { nodes: Omit<StartedNode, 'folder'>[] }
    return new StorageProcess(
      zone,
      process_,
      ready.nodes.map((node) => ({ ...node, folder: join(folder, node.node) })),
      control,
    )
  }

  async register(registry: Registry): Promise<void> {
    for (const { node, incarnation, address } of this.nodes) {
      await registerNode(registry, { node: nodeId(node), incarnation, zone: this.zone, address, state: 'ready' })
    }
  }

  /** Stops the process, by default in order. Resolves when it has ended. */
  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    const { process } = this
    if (process.exitCode !== null || process.signalCode !== null) return
    const exit = once(process, 'exit')
    process.kill(signal)
    await exit
  }
}

export interface StorageProcesses {
  readonly processes: readonly StorageProcess[]
  stop(): Promise<void>
}

/** Starts a process for each zone and registers its nodes: as many as the number of copies needs. */
export async function startStorageProcesses({
  folder,
  registry,
  copies = 6,
  zones = ['a', 'b', 'c'].slice(0, copyRules(copies).zones),
}: {
  readonly folder: string
  readonly registry: Registry
  readonly copies?: CopyCount
  readonly zones?: readonly string[]
}): Promise<StorageProcesses> {
  await writeCopyCount(registry, copies)
  const nodes = copyRules(copies).kinds.length
  const started = await Promise.allSettled(zones.map((zone) => StorageProcess.start({ zone, folder, nodes })))
  const processes = started.flatMap((outcome) => (outcome.status === 'fulfilled' ? [outcome.value] : []))
  const stop = async () => {
    await Promise.all(processes.map((each) => each.stop()))
  }
  const failure = started.find((outcome) => outcome.status === 'rejected')
  if (failure !== undefined) {
    await stop()
    throw failure.reason
  }
  for (const each of processes) await each.register(registry)
  return { processes, stop }
}
