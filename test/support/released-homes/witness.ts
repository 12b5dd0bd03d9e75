/** The homes of two regions and their witness. Their etcd has the primary lease of `world`, and the journal of the DSQL cluster `orders`. */
import { installed } from '../engines/postgres-instance.ts'
import { succeeds } from '../global/paired-regions.ts'
import { until } from '../harness/waiting.ts'
import { testEtcdProgram } from '../region/etcd-cluster.ts'
import { RegionHome } from '../region/region-home.ts'
import { pack, SMALL_REGION } from './archive.ts'
import { createWorld, isolatedHomes, pair } from './paired-regions.ts'

const WITNESS = 'local-3'
const PATIENCE_MS = 240_000

/** Creates three empty homes in a network of their own. */
export async function witnessedHomes() {
  const etcd = await testEtcdProgram()
  await installed('16')
  const stack = new AsyncDisposableStack()
  const { east, west } = stack.use(await isolatedHomes())
  const witness = stack.use(await RegionHome.make(SMALL_REGION))
  witness.environment.BOREALIS_REGION = WITNESS
  for (const { environment } of [east, west, witness]) environment.BOREALIS_ETCD = etcd
  return Object.assign(stack, { east, west, witness })
}

export async function untilProtected(...homes: readonly RegionHome[]): Promise<void> {
  for (const home of homes) {
    const isProtected = async (): Promise<boolean> => {
      const { autoFailover } = (await home.status()).globalClusters?.[0] ?? {}
      return autoFailover?.state === 'enabled' && autoFailover.problem === null
    }
    await until('automatic failover has no problem', isProtected, PATIENCE_MS)
  }
}

/** Waits until `orders` responds in a region, and runs a statement there. */
export async function queryOrders(home: RegionHome, sql: string): Promise<string> {
  const psql = ['dsql', 'psql', 'orders', '-qAtc']
  await until('orders responds', async () => (await home.borealis(...psql, 'SELECT 1')).status === 0, PATIENCE_MS)
  return (await succeeds(home, ...psql, sql)).trim()
}

async function createOrders(east: RegionHome, west: RegionHome): Promise<void> {
  const create = async (home: RegionHome, ...more: readonly string[]): Promise<string> =>
    /arn:aws:dsql:\S+\/\w+/.exec(await succeeds(home, 'dsql', 'create', 'orders', '--witness', WITNESS, ...more))![0]
  await succeeds(east, 'dsql', 'peer', 'orders', await create(west, '--peer', await create(east)))
  await queryOrders(east, 'CREATE TABLE ledger (id int PRIMARY KEY)')
  await queryOrders(west, 'INSERT INTO ledger VALUES (1)')
}

export async function packWitness(file: string): Promise<void> {
  await using homes = await witnessedHomes()
  const { east, west, witness } = homes
  await createWorld(east, west)
  await witness.up()
  for (const home of [east, west]) await pair(home, witness, '--witness')
  await createOrders(east, west)
  await succeeds(east, 'global', 'modify', 'world', '--witness', WITNESS, '--auto-failover')
  await untilProtected(east, west)
  await west.down()
  // West can get this row only from the journal.
  await queryOrders(east, 'INSERT INTO ledger VALUES (2)')
  await east.down()
  await witness.down()
  pack(file, { east: east.root, west: west.root, witness: witness.root })
}
