/** The state that all parts of a storage node share: its disk, settings, identity, clock, counters and calls to other nodes. */
import type { Disk } from '../disk/disk.ts'
import { VolumeEncryption } from '../encryption/volume-encryption.ts'
import { NO_KEYS } from '../encryption/volume-keys.ts'
import { loadIdentity, type NodeIdentity } from './node-identity.ts'
import type { NodeOptions } from './node-options.ts'
import type { NodeConfig, NodeDependencies } from './node-port.ts'
import { PeerCalls } from './peer-calls.ts'

export class NodeContext {
  readonly disk: Disk
  readonly options: NodeOptions
  readonly identity: NodeIdentity
  readonly encryption: VolumeEncryption
  readonly peers: PeerCalls
  /** Events since the node started, by name: the call `status` reports them. */
  readonly counters: Record<string, number> = {}
  readonly #dependencies: NodeDependencies

  /** @throws VolumeError as `loadIdentity` */
  constructor(dependencies: NodeDependencies, disk: Disk, config: NodeConfig, options: NodeOptions) {
    this.#dependencies = dependencies
    this.disk = disk
    this.options = options
    this.identity = loadIdentity(dependencies, disk, config)
    this.encryption = new VolumeEncryption(disk, dependencies.volumeKeys ?? NO_KEYS)
    this.peers = new PeerCalls(
      (address, message) => dependencies.sendTo(address, message),
      () => dependencies.now(),
    )
  }

  /** Milliseconds of a monotonic clock. */
  now(): number {
    return this.#dependencies.now()
  }

  random(): number {
    return this.#dependencies.random()
  }

  reply(connection: number, message: readonly Uint8Array[]): void {
    this.#dependencies.reply(connection, message)
  }

  count(name: string, by = 1): void {
    this.counters[name] = (this.counters[name] ?? 0) + by
  }
}
