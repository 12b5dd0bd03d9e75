/** The shippers of all primary clusters of a region, and the limit of the log that they keep together. */
import { existsSync, readdirSync, rmSync, statfsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import type { SourceCluster } from '../../backup/secondary/piece-source.ts'
import { type VolumeId, volumeName } from '../../protocol/lsn.ts'
import { sizeText } from '../../system/text/size-text.ts'
import type { Fleet } from '../../volume/tcp-fleet.ts'
import type { Secondary, SecondaryProgress } from '../interface/region-links.ts'
import { KEPT_LOG_LIMITS } from './kept-log.ts'
import { LogShipper, notShipped, type ShippingCalls } from './log-shipper.ts'
import { FolderSpool } from './real-spool.ts'
import type { SecondaryClaim } from './shipping-messages.ts'

export interface ShippedCluster {
  /** The cluster's resource id. */
  readonly source: string
  readonly volume: VolumeId
  readonly description: SourceCluster
  /** Encrypts its spool. null while it cannot be used: nothing is shipped, and the spool stays. */
  readonly key: Uint8Array | null
  readonly secondaries: readonly Secondary[]
}

export interface ShippersOptions {
  /** Has a spool for each volume. */
  readonly folder: string
  readonly fleet: Pick<Fleet, 'volumes' | 'dependencies'>
  /** The size of all spools; undefined: a tenth of the disk. */
  readonly keptBytesMax: number | undefined
  onLogLost(secondary: Secondary, reason: string): void
  onProgress(): void
  onProblem(source: string, message: string): void
}

export class Shippers {
  readonly #options: ShippersOptions
  readonly #running = new Map<string, { readonly volume: VolumeId; readonly shipper: LogShipper }>()
  /** Shippers that are closing, by the name of their volume. They may wait long for storage. */
  readonly #closing = new Map<string, Promise<void>>()
  #wanted: readonly ShippedCluster[] = []

  constructor(options: ShippersOptions) {
    this.#options = options
  }

  /** Serves these secondaries from now on, and no others. */
  update(clusters: readonly ShippedCluster[]): void {
    this.#wanted = clusters
    for (const [source, { volume, shipper }] of this.#running) {
      if (clusters.some((each) => each.source === source && each.volume === volume && each.key !== null)) continue
      this.#running.delete(source)
      const closed = shipper.close().finally(() => {
        this.#closing.delete(volumeName(volume))
        this.update(this.#wanted)
      })
      this.#closing.set(volumeName(volume), closed)
    }
    for (const { source, volume, key, secondaries } of clusters) {
      const running = this.#running.get(source)
      if (running !== undefined) running.shipper.setSecondaries(secondaries)
      else if (key !== null && !this.#closing.has(volumeName(volume))) this.#start(source, volume, key, secondaries)
    }
    this.#options.onProgress()
  }

  #start(source: string, volume: VolumeId, key: Uint8Array, secondaries: readonly Secondary[]): void {
    const { folder, fleet, onLogLost, onProgress, onProblem } = this.#options
    const dependencies = {
      ...{ volume, volumes: fleet.volumes, clock: fleet.dependencies.clock, pause, onLogLost, onProgress },
      spool: new FolderSpool(join(folder, volumeName(volume)), key),
      describe: () => (this.#wanted.find((each) => each.source === source) as ShippedCluster).description,
      limits: KEPT_LOG_LIMITS,
      onProblem: (message: string) => onProblem(source, message),
    }
    this.#running.set(source, { volume, shipper: new LogShipper(dependencies, secondaries) })
  }

  get #shippers(): LogShipper[] {
    return [...this.#running.values()].map(({ shipper }) => shipper)
  }

  /** @throws LinkError `Forbidden` */
  callsOf(region: string, { source, id, term }: SecondaryClaim): ShippingCalls {
    const running = this.#running.get(source)
    if (running === undefined) throw notShipped()
    return running.shipper.callsOf({ region, id, term })
  }

  progress(): SecondaryProgress[] {
    return this.#shippers.flatMap((shipper) => shipper.progress())
  }

  /** Enforces the limit, and removes spools that are not needed. Call it every second, after the first `update`. */
  maintain(): void {
    const { folder, keptBytesMax } = this.#options
    if (!existsSync(folder)) return
    const needed = new Set([...this.#wanted.map(({ volume }) => volumeName(volume)), ...this.#closing.keys()])
    for (const name of readdirSync(folder))
      if (!needed.has(name)) rmSync(join(folder, name), { recursive: true, force: true })
    const { blocks, bsize } = statfsSync(dirname(folder))
    const bytesMax = keptBytesMax ?? (blocks * bsize) / 10
    for (;;) {
      const sizes = this.#shippers.map((shipper) => ({ shipper, bytes: shipper.spooledBytes }))
      if (sizes.reduce((sum, { bytes }) => sum + bytes, 0) <= bytesMax) return
      const { shipper } = sizes.reduce((largest, each) => (each.bytes > largest.bytes ? each : largest))
      shipper.discardOldest(`the log that is kept for secondaries has reached its limit of ${sizeText(bytesMax)}`)
    }
  }

  async close(): Promise<void> {
    this.update(this.#wanted.map((cluster) => ({ ...cluster, key: null })))
    await Promise.all(this.#closing.values())
  }
}
