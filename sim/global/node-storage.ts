/** The storage of a region with the real code of nodes, writers and views. A seed takes about ten times as long as with the model. */
import type { CopyCount } from '../../src/protocol/group.ts'
import { nodeId } from '../../src/protocol/lsn.ts'
import { DEFAULT_NODE_OPTIONS } from '../../src/storage/context/node-options.ts'
import { NO_KEYS } from '../../src/storage/encryption/volume-keys.ts'
import { createStorageNode, type StorageNode } from '../../src/storage/node/storage-node.ts'
import { writeCopyCount } from '../../src/volume/fleet/copy-count.ts'
import { registerNode } from '../../src/volume/records/fleet-nodes.ts'
import { SimClient } from '../client.ts'
import { SimDisk, SSD_COSTS } from '../disk.ts'
import { ZONES } from '../fleet.ts'
import { Network, type NetworkOptions } from '../network.ts'
import { NodeHost } from '../node-host.ts'
import type { Random } from '../random.ts'
import { CALM_REGISTRY, RegistryStore } from '../sim-registry.ts'
import type { RegionStorage, SimProcess, Timeline } from './timeline.ts'

/** The other scenario has the faults of this network. */
const NETWORK: NetworkOptions = {
  ...{ delayUsMin: 100, delayUsMax: 1000, tailChance: 0.01, tailFactor: 20 },
  ...{ lossChance: 0, duplicateChance: 0, reorderChance: 0, keepAliveUs: 200_000, reconnectUs: 20_000 },
}
const DISK = { capacityBytes: 256 << 20, costs: SSD_COSTS, writeBackChance: 0.01, atomicBytes: 4096 } as const
/** Sizes for small disks. */
const NODE = {
  ...DEFAULT_NODE_OPTIONS,
  ...{ logFileBytes: 256 << 10, logRetainBytes: 8 << 20, flushBytes: 30_000, layerBytes: 60_000 },
  ...{ lowBytes: 8 << 20, scarceBytes: 6 << 20, growthReserveBytes: 4 << 20, reserveBytes: 1 << 20 },
}
const DOWN_MS_MAX = 1500

export class NodeStorage implements RegionStorage {
  readonly #timeline: Timeline
  readonly #random: Random
  readonly #region: string
  readonly #copies: CopyCount
  readonly #skewMs: number
  readonly #network: Network
  readonly #store = new RegistryStore(() => {})
  readonly #hosts: readonly NodeHost[]
  #processes = 0

  constructor(timeline: Timeline, region: string, skewMs: number, copies: CopyCount) {
    const { events, trace } = timeline
    this.#timeline = timeline
    this.#random = timeline.random.fork(`storage of ${region}`)
    this.#region = region
    this.#copies = copies
    this.#skewMs = skewMs
    this.#network = new Network(events, this.#random.fork('network'), NETWORK)
    this.#hosts = Array.from({ length: copies }, (_, index) => {
      const zone = ZONES[index % ZONES.length]!
      const name = `${region}-${zone}${index}`
      const random = this.#random.fork(name)
      return new NodeHost({
        ...{ events, trace, random, network: this.#network, clockSkewMs: skewMs },
        config: { node: nodeId(name), zone, address: name },
        create: (dependencies, disk, config) =>
          createStorageNode({ ...dependencies, volumeKeys: NO_KEYS }, disk, config, NODE),
        disk: new SimDisk(random.fork('disk'), DISK),
        onStopped: (_host, reason) => timeline.fail(reason),
      })
    })
  }

  async start(): Promise<void> {
    for (const host of this.#hosts) host.start()
    const client = this.#newClient('setup')
    await writeCopyCount(client.registry, this.#copies)
    for (const { node, options } of this.#hosts)
      await registerNode(client.registry, {
        ...options.config,
        incarnation: (node as StorageNode).incarnation,
        state: 'ready',
      })
    client.crash(false)
  }

  #newClient(kind: string): SimClient {
    const { events, trace, noteProgress: onProgress, fail: onError } = this.#timeline
    const name = `${this.#region}-${kind}${++this.#processes}`
    return new SimClient({
      ...{ name, zone: ZONES[0], events, trace, onProgress, onError, clockSkewMs: this.#skewMs },
      ...{ network: this.#network, store: this.#store, registry: CALM_REGISTRY, random: this.#random.fork(name) },
    })
  }

  newProcess(name: string): SimProcess {
    const client = this.#newClient(name)
    const { clock, pause } = client.dependencies
    return {
      ...{ volumes: client.volumes, clock, crash: () => client.crash(false) },
      pause: async (ms) => void (await pause(ms)),
      get isUp() {
        return client.state === 'up'
      },
    }
  }

  disturb(): void {
    const host = this.#random.pick(this.#hosts)
    if (host.state === 'down') return
    host.crash(this.#random.pick(['process', 'power']))
    this.#timeline.after(this.#random.below(DOWN_MS_MAX), () => host.start())
  }
}
