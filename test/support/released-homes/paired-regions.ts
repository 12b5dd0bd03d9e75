/**
 * The homes of two paired regions with the global cluster `world`: the primary `shop-east`, and the secondary `shop-west`, which
 * lacks the last rows of `ledger`.
 */

import { EAST, succeeds, WEST } from '../global/paired-regions.ts'
import { until } from '../harness/waiting.ts'
import { Network } from '../hosts/network.ts'
import { RegionHome } from '../region/region-home.ts'
import { pack, SMALL_REGION } from './archive.ts'
import { createCluster, POSTGRES_CLUSTER } from './clusters.ts'

/**
 * Creates two empty homes. A pairing stores the ports of both regions, so this thread moves to a network namespace, in which
 * they are free, until the result is disposed of.
 */
export async function isolatedHomes(): Promise<{ east: RegionHome; west: RegionHome } & AsyncDisposable> {
  const [east, west] = [await RegionHome.make(SMALL_REGION), await RegionHome.make(SMALL_REGION)]
  east.environment.BOREALIS_REGION = EAST
  west.environment.BOREALIS_REGION = WEST
  const network = await Network.create(1)
  const visit = network.host(1).namespace.visit()
  const dispose = async (): Promise<void> => {
    await Promise.all([east[Symbol.asyncDispose](), west[Symbol.asyncDispose]()])
    visit[Symbol.dispose]()
    await network.close()
  }
  return { east, west, [Symbol.asyncDispose]: dispose }
}

/** Resolves when the first instance of a cluster has that many rows in `ledger`. */
export async function untilRows(home: RegionHome, cluster: string, count: number): Promise<void> {
  const hasRows = async (): Promise<boolean> =>
    (await home.borealis('psql', cluster, '-Atc', 'SELECT count(*) FROM ledger')).output.trim() === `${count}`
  await until(`${cluster} has ${count} rows`, hasRows, 240_000)
}

export async function packPairedRegions(file: string): Promise<void> {
  await using homes = await isolatedHomes()
  const { east, west } = homes
  await east.up()
  await west.up()
  const [token = ''] = /borealis-region1-\S+/.exec(await succeeds(east, 'region', 'invite')) ?? []
  await succeeds(west, 'region', 'join', token)
  const { Engine, EngineVersion } = POSTGRES_CLUSTER
  const member = { GlobalClusterIdentifier: 'world', Engine, EngineVersion, StorageEncrypted: false }
  await east.api((rds) => rds.createGlobalCluster(member))
  await createCluster(east, 'shop-east', { ...POSTGRES_CLUSTER, ...member })
  await createCluster(west, 'shop-west', member)
  await succeeds(east, 'psql', 'shop-east', '-c', 'CREATE TABLE ledger AS SELECT generate_series(1, 100) AS id')
  await untilRows(west, 'shop-west', 100)
  await west.down()
  await succeeds(east, 'psql', 'shop-east', '-c', 'INSERT INTO ledger SELECT generate_series(101, 200)')
  await east.down()
  pack(file, { east: east.root, west: west.root })
}
