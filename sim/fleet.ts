/** The storage nodes of a run: their disks, and their processes, which are restarted after a crash. */
import { VolumeError } from '../src/protocol/errors.ts'
import { type Lsn, nodeId, type VolumeId } from '../src/protocol/lsn.ts'
import { DEFAULT_NODE_OPTIONS } from '../src/storage/context/node-options.ts'
import { NO_KEYS } from '../src/storage/encryption/volume-keys.ts'
import type { BlockRanges } from '../src/storage/layers/block-ranges.ts'
import type { SegmentIdentity } from '../src/storage/layers/layer-file.ts'
import { createStorageNode, StorageNode } from '../src/storage/node/storage-node.ts'
import type { Segment } from '../src/storage/segment/segment.ts'
import type { FleetNode } from '../src/volume/records/fleet-nodes.ts'
import { SimDisk } from './disk.ts'
import { blocksLost, flushedOnDisk, isLayerFile } from './disk-observer.ts'
import { SimCrash } from './effects.ts'
import type { Copy, FaultLimits } from './fault-limits.ts'
import type { Network } from './network.ts'
import { NodeHost } from './node-host.ts'
import type { Random } from './random.ts'
import { groupName, type RegistryWatch } from './registry-watch.ts'
import type { ScenarioDependencies } from './scenario.ts'
import type { Swarm } from './swarm.ts'
import type { SimVolumeKeys } from './volume-keys.ts'

export const ZONES = ['a', 'b', 'c'] as const

/** A node that has crashed is restarted within this time, as a supervisor would do. */
const RESTART_US_MAX = 100_000
/** Thresholds of free disk space (`storage/disk/space-level.ts`), small enough for small simulated disks. */
const SPACE = { lowBytes: 8 << 20, scarceBytes: 6 << 20, growthReserveBytes: 4 << 20, reserveBytes: 1 << 20 }

export interface FleetOptions {
  readonly dependencies: ScenarioDependencies
  readonly swarm: Swarm
  readonly network: Network
  readonly watch: RegistryWatch
  /** Undefined: volumes are not encrypted. */
  readonly volumeKeys: SimVolumeKeys | undefined
  readonly faultLimits: () => FaultLimits
  /** Returns the last acknowledged record of a group. */
  readonly groupEnd: (volume: VolumeId, group: number) => Lsn
  readonly onError: (error: unknown) => void
}

export class SimFleet {
  readonly hosts: NodeHost[] = []
  readonly #options: FleetOptions
  readonly #random: Random
  /** Nodes whose current disk was ever damaged. They may find that their state is lost. */
  readonly #damaged = new Set<NodeHost>()
  /** Nodes that stay down, for the phase in which only a quorum is left. */
  readonly #keptDown = new Set<NodeHost>()

  constructor(options: FleetOptions) {
    this.#options = options
    const { dependencies, swarm, network } = options
    this.#random = dependencies.random.fork('fleet')
    for (const zone of ZONES) {
      for (let i = 1; i <= swarm.nodesPerZone; i++) {
        const name = `${zone}${i}`
        const random = this.#random.fork(name)
        const volumeKeys = options.volumeKeys?.ofNode() ?? NO_KEYS
        this.hosts.push(
          new NodeHost({
            config: { node: nodeId(name), zone, address: name },
            create: (env, disk, config) =>
              createStorageNode({ ...env, volumeKeys }, disk, config, {
                ...DEFAULT_NODE_OPTIONS,
                ...swarm.node,
                ...SPACE,
              }),
            disk: new SimDisk(random.fork('disk'), swarm.disk),
            events: dependencies.events,
            network,
            random,
            trace: dependencies.trace,
            clockSkewMs: random.between(-5_000, 5_000),
            onStopped: (host, reason) => this.#stopped(host, reason),
          }),
        )
      }
    }
  }

  start(): void {
    for (const host of this.hosts) host.start()
  }

  hostOf(node: string): NodeHost {
    const host = this.hosts.find(({ name }) => name === node)
    if (host === undefined) throw new RangeError(`no node ${node}`)
    return host
  }

  /** The running node of a host; undefined while it is down. */
  nodeOf(host: NodeHost): StorageNode | undefined {
    return host.node instanceof StorageNode ? host.node : undefined
  }

  /** The registry records of all running nodes. */
  present(): FleetNode[] {
    return this.hosts.flatMap((host) => {
      const node = this.nodeOf(host)
      if (node === undefined) return []
      const { config } = host.options
      return [
        {
          node: config.node,
          incarnation: node.incarnation,
          zone: config.zone,
          address: config.address,
          state: 'ready' as const,
        },
      ]
    })
  }

  #stopped(host: NodeHost, reason: unknown): void {
    const { dependencies } = this.#options
    if (reason instanceof SimCrash) dependencies.count('node crashed at an effect')
    else if (reason instanceof VolumeError && reason.code === 'Corrupt' && this.#damaged.has(host)) {
      dependencies.count('node lost its state')
      this.replaceDisk(host)
    } else if (reason instanceof VolumeError && reason.code === 'DiskFull' && host.options.disk.ballastBytes > 0) {
      dependencies.count('node stopped because of a full disk')
    } else {
      this.#options.onError(reason)
      return
    }
    this.startLater(host, this.#random.below(RESTART_US_MAX))
  }

  startLater(host: NodeHost, us: number): void {
    this.#options.dependencies.events.after(us, () => {
      if (host.state === 'down' && !this.#keptDown.has(host)) host.start()
    })
  }

  /** Call it when a node's disk was damaged, or its next write will be misdirected. */
  markDamaged(host: NodeHost): void {
    this.#damaged.add(host)
    this.#options.faultLimits().markDamaged(host.options.config.node)
  }

  /** Replaces the disk of a stopped node by an empty one. */
  replaceDisk(host: NodeHost): void {
    this.markDamaged(host)
    this.#damaged.delete(host)
    host.options.disk.erase()
    host.options.disk.losePower()
  }

  keepDown(hosts: readonly NodeHost[]): void {
    for (const host of hosts) {
      host.crash('power')
      this.#keptDown.add(host)
    }
  }

  isKeptDown(host: NodeHost): boolean {
    return this.#keptDown.has(host)
  }

  /** The unreadable blocks of a copy, whether its node is running or not. */
  blocksLost(segment: SegmentIdentity, copy: Copy): BlockRanges {
    return blocksLost(this.hostOf(copy.node).options.disk, segment)
  }

  /**
   * Whether a full copy has all acknowledged log, or can get the rest from one of these tails. Other full copies do not
   * count, as they may delete log that is in their layers.
   */
  canCatchUp(segment: SegmentIdentity, copy: Copy, tails: readonly Copy[]): boolean {
    const end = this.#options.groupEnd(segment.volume, segment.group)
    // For a stopped node, only layers are considered.
    const at = this.#segmentOf(segment, copy)?.scl ?? flushedOnDisk(this.hostOf(copy.node).options.disk, segment)
    if (at >= end) return true
    return tails.some((tail) => {
      const held = this.#segmentOf(segment, tail)
      return held !== undefined && held.log.from <= at && held.scl >= end
    })
  }

  /** Whether a group cannot recover, because too many of its copies were created on damaged disks. */
  get hasGroupLostToEarlierDamage(): boolean {
    return this.#options.watch.groups().some((group) =>
      this.#options.faultLimits().isLostToEarlierDamage(group, (copy) => {
        const segment = this.#segmentOf(group.segment, copy)
        return segment !== undefined && segment.state !== 'suspect'
      }),
    )
  }

  /** Whether a group cannot recover, because the last intact copy of a block has fallen behind the log of all others. */
  get hasBlockLostToStaleCopy(): boolean {
    return this.#options.watch.groups().some((group) => {
      // A new member that has got nothing yet has neither blocks nor log.
      const members = group.config.members.filter((copy) => this.#segmentOf(group.segment, copy)?.scl !== 0)
      return this.#options.faultLimits().isLostToStaleCopy(group, members, (copy) => {
        const own = this.#segmentOf(group.segment, copy)
        const others = members.filter(({ node }) => node !== copy.node)
        // An empty copy has no intact blocks.
        if (own === undefined || own.layers.refs.length === 0) return false
        return others.every((other) => (this.#segmentOf(group.segment, other)?.log.from ?? 0) > own.scl)
      })
    })
  }

  /** The segment of a copy; undefined while its node is down. */
  #segmentOf({ volume, group }: SegmentIdentity, { node, incarnation }: Copy): Segment | undefined {
    const found = this.nodeOf(this.hostOf(node))
    return found?.incarnation === incarnation ? found.table.get(volume, group) : undefined
  }

  /**
   * Whether a disk has no damage and no pending misdirected write. Damaged layers do not count: they affect only
   * blocks.
   */
  isSound({ options: { disk } }: NodeHost): boolean {
    return !disk.isMisdirecting && disk.damage((path) => !isLayerFile(path)).length === 0
  }

  /** Finds copies that have recovered. */
  updateGoodCopies(): void {
    const { watch } = this.#options
    const faultLimits = this.#options.faultLimits()
    for (const record of watch.records.values()) {
      for (const group of record.groups.keys()) {
        const config = watch.configOf(record, group)
        if (config === undefined) continue
        const name = groupName(record.id, group)
        for (const member of config.members) {
          if (faultLimits.isGood(name, member)) continue
          const host = this.hostOf(member.node)
          const node = this.nodeOf(host)
          if (node === undefined || node.incarnation !== member.incarnation) continue
          const segment = node.table.get(record.id, group)
          if (segment?.state !== 'active' || !this.isSound(host)) continue
          if (segment.scl >= this.#options.groupEnd(record.id, group)) faultLimits.markGood(name, member)
        }
      }
    }
  }
}
