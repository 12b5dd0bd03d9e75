/** A region with a cluster under load: transfers by several clients, maintenance commands, and optional crashes. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import type pg from 'pg'
import { type Lsn, parseVolumeName, type VolumeId } from '../../../src/protocol/lsn.ts'
import { checkVolume } from '../../../src/volume/reading/volume-check.ts'
import { SqliteRegistry } from '../../../src/volume/registry/sqlite-registry.ts'
import { type Fleet, openFleet } from '../../../src/volume/tcp-fleet.ts'
import { checkDatabase } from '../engines/database-checks.ts'
import { ClusterLoad } from '../load/cluster-load.ts'
import { durableBounds } from '../load/durable-lsn-range.ts'
import { createMaintenanceSchema, MaintenanceLoad } from '../load/maintenance-load.ts'
import { createTpcb, presentTransfers } from '../load/tpcb.ts'
import { RegionHome } from './region-home.ts'

/**
 * Small sizes, so that layers are flushed, merged and recycled during the load. A log file must hold a write of 1 MiB.
 */
export const NODE_SETTINGS = [
  'logFileBytes=4194304',
  'logRetainBytes=8388608',
  'flushBytes=1048576',
  'layerBytes=4194304',
]
/** Arguments for `borealis up`. */
export const SMALL_REGION = ['--memory-mib', '128', ...NODE_SETTINGS.flatMap((setting) => ['--set', setting])]

export const CLUSTER = 'demo'

/** What repeated crashes need of a cluster, whatever its engine is. */
export interface CrashedCluster extends AsyncDisposable {
  readonly home: RegionHome
  readonly fleet: Fleet
  readonly volume: VolumeId
  /** The number of acknowledged transactions. */
  readonly acknowledged: number
  /** How often other statements succeeded, by their kind. */
  readonly counts: Readonly<Record<string, number>>
  /** Resolves when `count` more transactions have been acknowledged. */
  progress(count: number): Promise<unknown>
  start(): void
  stop(): Promise<void>
  /** Compares the newest content with what was acknowledged, when the load has stopped. @returns the problems */
  check(): Promise<string[]>
  /** Compares all copies of all blocks. @returns the problems */
  checkCopies(): Promise<string[]>
}

export async function copyProblems(check: ReturnType<typeof checkVolume>): Promise<string[]> {
  const { differences, missing } = await check
  return [
    ...differences.map(({ block }) => `block ${block} is not the same on all copies`),
    ...missing.map(({ node, group, error }) => `group ${group} of ${node} was not compared: ${error.message}`),
  ]
}

/** The next writer accepts sessions at its own address while it is promoted in place. */
async function writable(connecting: Promise<pg.Client>): Promise<pg.Client> {
  const client = await connecting
  if ((await client.query('SELECT WHERE pg_is_in_recovery()')).rowCount === 0) return client
  await client.end()
  throw new Error('it is still a reader')
}

export class LoadedCluster implements CrashedCluster {
  readonly home: RegionHome
  readonly fleet: Fleet
  readonly volume: VolumeId
  readonly load: ClusterLoad
  readonly upkeep: MaintenanceLoad
  /** The LSN from which on all tables exist. */
  readonly began: Lsn
  /** The version of PostgreSQL; undefined for the default of `borealis up`. */
  readonly engineVersion: string | undefined
  readonly #registry: SqliteRegistry

  private constructor(
    home: RegionHome,
    registry: SqliteRegistry,
    parts: Pick<LoadedCluster, 'fleet' | 'volume' | 'load' | 'upkeep' | 'began' | 'engineVersion'>,
  ) {
    this.home = home
    this.#registry = registry
    this.fleet = parts.fleet
    this.volume = parts.volume
    this.load = parts.load
    this.upkeep = parts.upkeep
    this.began = parts.began
    this.engineVersion = parts.engineVersion
  }

  static async make(seed: number, clients: number, engineVersion?: string): Promise<LoadedCluster> {
    const home = await RegionHome.make(SMALL_REGION)
    try {
      return await LoadedCluster.#fill(home, seed, clients, engineVersion)
    } catch (error) {
      await home[Symbol.asyncDispose]()
      throw error
    }
  }

  static async #fill(
    home: RegionHome,
    seed: number,
    clients: number,
    engineVersion: string | undefined,
  ): Promise<LoadedCluster> {
    await home.up()
    if (engineVersion !== undefined) await home.replaceCluster(CLUSTER, engineVersion)
    const client = await home.superuser()
    await createTpcb(client)
    await createMaintenanceSchema(client)
    await client.query('GRANT ALL ON ALL TABLES IN SCHEMA public TO postgres')
    await client.end()
    const { clusters } = await home.status()
    const volume = parseVolumeName(clusters[0]?.volume.id ?? '')
    assert(volume !== undefined)
    const registry = SqliteRegistry.open(join(home.root, 'region', 'registry.sqlite'))
    const fleet = openFleet(registry)
    const bounds = () => durableBounds(fleet, volume)
    const now = await bounds()
    assert(now !== undefined)
    const load = new ClusterLoad({ connect: () => writable(home.connect(CLUSTER)), bounds }, seed, clients, now.durable)
    const upkeep = new MaintenanceLoad(() => writable(home.superuser(CLUSTER)), seed)
    // The tables may be above the known durable LSN, but not above what the nodes store.
    return new LoadedCluster(home, registry, { fleet, volume, load, upkeep, began: now.reached, engineVersion })
  }

  get acknowledged(): number {
    return this.load.acknowledged
  }

  get counts(): Readonly<Record<string, number>> {
    return this.upkeep.counts
  }

  progress(count: number): Promise<unknown> {
    return this.load.progress(count)
  }

  start(): void {
    this.load.start()
    this.upkeep.start()
  }

  async stop(): Promise<void> {
    await Promise.all([this.load.stop(), this.upkeep.stop()])
  }

  /** Compares the newest content with what was acknowledged, when the load has stopped. @returns the problems */
  async check(): Promise<string[]> {
    const client = await this.home.superuser(CLUSTER)
    try {
      const present = await presentTransfers(client)
      const problems = [...this.load.judge(present), ...this.load.problems, ...this.upkeep.problems]
      this.load.settle(present)
      return [...problems, ...(await checkDatabase(client)).problems]
    } finally {
      await client.end()
    }
  }

  /** Compares all copies of all blocks. @returns the problems */
  checkCopies(volume = this.volume): Promise<string[]> {
    return copyProblems(checkVolume(this.fleet.dependencies, volume))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.fleet.close()
    this.#registry.close()
    await this.home[Symbol.asyncDispose]()
  }
}
