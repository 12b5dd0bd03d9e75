/** Six storage nodes in three zones and their clients, with blocks, frames and timeouts of the real size. */
import { blockNumber, nodeId, type VolumeId } from '../../src/protocol/lsn.ts'
import { DEFAULT_NODE_OPTIONS } from '../../src/storage/context/node-options.ts'
import { createStorageNode, StorageNode } from '../../src/storage/node/storage-node.ts'
import type { Segment } from '../../src/storage/segment/segment.ts'
import { registerNode } from '../../src/volume/records/fleet-nodes.ts'
import type { VolumeWriter } from '../../src/volume/writing/writer.ts'
import { SimClient } from '../client.ts'
import { drainPromises } from '../determinism.ts'
import { SimDisk, SSD_COSTS } from '../disk.ts'
import { ZONES } from '../fleet.ts'
import { Network } from '../network.ts'
import { NodeHost } from '../node-host.ts'
import { Violation } from '../oracle.ts'
import type { Random } from '../random.ts'
import type { ScenarioDependencies } from '../scenario.ts'
import { CALM_REGISTRY, RegistryStore } from '../sim-registry.ts'

export const BLOCK_BYTES = 8192
const NETWORK = {
  ...{ delayUsMin: 100, delayUsMax: 300, tailChance: 0, tailFactor: 1 },
  ...{ lossChance: 0, duplicateChance: 0, reorderChance: 0, keepAliveUs: 5_000_000, reconnectUs: 200_000 },
}
const DISK = { capacityBytes: 64 * 2 ** 30, costs: SSD_COSTS, writeBackChance: 0, atomicBytes: 4096 } as const
/** Smaller log files take less time to simulate. They still hold the largest pull. */
const NODE = { ...DEFAULT_NODE_OPTIONS, logFileBytes: 2 << 20 }
/** As in the real transport. */
const BUFFERED_BYTES_MAX = 32 << 20

/** A volume whose blocks are each written once, with bytes that cannot be compressed. */
export class WrittenVolume {
  readonly id: VolumeId
  readonly blocks: Uint8Array[] = []
  writer: VolumeWriter

  constructor(id: VolumeId, writer: VolumeWriter) {
    this.id = id
    this.writer = writer
  }

  async write(count: number, random: Random): Promise<void> {
    for (let i = 0; i < count; i++) {
      const bytes = random.fill(new Uint8Array(BLOCK_BYTES))
      await this.writer.write([{ block: blockNumber(this.blocks.push(bytes) - 1), bytes }])
    }
  }
}

export class SimRegion {
  readonly network: Network
  readonly hosts: NodeHost[] = []
  readonly #dependencies: ScenarioDependencies
  readonly #store = new RegistryStore(() => {})
  #failure: { readonly error: unknown } | undefined
  #mustDrainPromises = false

  constructor(dependencies: ScenarioDependencies) {
    const { events, random, trace } = dependencies
    this.#dependencies = dependencies
    this.network = new Network(events, random.fork('network'), NETWORK)
    for (const zone of ZONES)
      for (const name of [`${zone}1`, `${zone}2`]) {
        const host = new NodeHost({
          ...{ events, trace, network: this.network, random: random.fork(name), clockSkewMs: 0 },
          config: { node: nodeId(name), zone, address: name },
          create: (env, disk, config) => createStorageNode(env, disk, config, NODE),
          disk: new SimDisk(random.fork(`disk of ${name}`), DISK),
          onStopped: (_, error) => this.fail(error),
        })
        this.hosts.push(host)
        host.start()
      }
  }

  get nowUs(): number {
    return this.#dependencies.events.nowUs
  }

  readonly fail = (error: unknown): void => {
    this.#failure ??= { error }
  }

  zone(zone: string): NodeHost[] {
    return this.hosts.filter(({ options }) => options.config.zone === zone)
  }

  nodeOf({ node, name }: NodeHost): StorageNode {
    if (!(node instanceof StorageNode)) throw new Error(`${name} is down`)
    return node
  }

  segmentsOf(zone: string): Segment[] {
    return this.zone(zone).flatMap((host) => [...this.nodeOf(host).table.all()])
  }

  client(name: string, zone: string): SimClient {
    const { events, random, trace } = this.#dependencies
    return new SimClient({
      ...{ name, zone, events, trace, network: this.network, random: random.fork(name), clockSkewMs: 0 },
      ...{ store: this.#store, registry: CALM_REGISTRY, bufferedBytesMax: BUFFERED_BYTES_MAX, onError: this.fail },
      onProgress: () => {
        this.#mustDrainPromises = true
      },
    })
  }

  async register({ registry }: SimClient): Promise<void> {
    for (const host of this.hosts)
      await registerNode(registry, {
        ...host.options.config,
        incarnation: this.nodeOf(host).incarnation,
        state: 'ready',
      })
  }

  /** Runs events until `work` has ended. @throws Violation of `rule` if that takes longer than `usMax` */
  async complete<T>(rule: string, usMax: number, work: () => Promise<T>): Promise<T> {
    const limitUs = this.nowUs + usMax
    const results: T[] = []
    work().then((result) => results.push(result), this.fail)
    for (this.#mustDrainPromises = true; results.length === 0; this.#dependencies.events.step()) {
      if (this.#mustDrainPromises) await drainPromises()
      this.#mustDrainPromises = false
      if (this.#failure !== undefined) throw this.#failure.error
      if (this.nowUs > limitUs) throw new Violation(rule, `not within ${Math.round(usMax / 1e6)} s`)
    }
    return results[0] as T
  }
}
