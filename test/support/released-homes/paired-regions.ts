/**
 * The homes of two paired regions with the global cluster `world`: the primary `shop-east`, and the secondary `shop-west`, which
 * lacks the last rows of `ledger`.
 */

import { EAST, succeeds, WEST } from '../global/paired-regions.ts'
import { until } from '../harness/waiting.ts'
import { RegionHome } from '../region/region-home.ts'
import { pack, SMALL_REGION } from './archive.ts'
import { createCluster, POSTGRES_CLUSTER } from './clusters.ts'
import { enterOwnNetwork } from './own-network.ts'

/** Creates two empty homes in a network of their own, as a pairing stores the ports of both regions. */
export async function isolatedHomes(): Promise<{ east: RegionHome; west: RegionHome } & AsyncDisposable> {
  const [east, west] = [await RegionHome.make(SMALL_REGION), await RegionHome.make(SMALL_REGION)]
  east.environment.BOREALIS_REGION = EAST
  west.environment.BOREALIS_REGION = WEST
  const stack = await enterOwnNetwork()
  stack.defer(async () => void (await Promise.all([east[Symbol.asyncDispose](), west[Symbol.asyncDispose]()])))
  return Object.assign(stack, { east, west })
}

/** Resolves when the first instance of a cluster has that many rows in `ledger`. */
export async function untilRows(home: RegionHome, cluster: string, count: number): Promise<void> {
  const hasRows = async (): Promise<boolean> =>
    (await home.borealis('psql', cluster, '-Atc', 'SELECT count(*) FROM ledger')).output.trim() === `${count}`
  await until(`${cluster} has ${count} rows`, hasRows, 240_000)
}

export async function pair(inviting: RegionHome, joining: RegionHome, ...options: readonly string[]): Promise<void> {
  const [token = ''] = /borealis-region1-\S+/.exec(await succeeds(inviting, 'region', 'invite', ...options)) ?? []
  await succeeds(joining, 'region', 'join', token, ...options)
}

/** Starts and pairs the regions, and creates `world` with 100 rows. */
export async function createWorld(east: RegionHome, west: RegionHome): Promise<void> {
  await east.up()
  await west.up()
  await pair(east, west)
  const { Engine, EngineVersion } = POSTGRES_CLUSTER
  const member = { GlobalClusterIdentifier: 'world', Engine, EngineVersion, StorageEncrypted: false }
  await east.api((rds) => rds.createGlobalCluster(member))
  await createCluster(east, 'shop-east', { ...POSTGRES_CLUSTER, ...member })
  await createCluster(west, 'shop-west', member)
  await succeeds(east, 'psql', 'shop-east', '-c', 'CREATE TABLE ledger AS SELECT generate_series(1, 100) AS id')
  await untilRows(west, 'shop-west', 100)
}

export async function packPairedRegions(file: string): Promise<void> {
  await using homes = await isolatedHomes()
  const { east, west } = homes
  await createWorld(east, west)
  await west.down()
  await succeeds(east, 'psql', 'shop-east', '-c', 'INSERT INTO ledger SELECT generate_series(101, 200)')
  await east.down()
  pack(file, { east: east.root, west: west.root })
}
