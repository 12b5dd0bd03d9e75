/**
 * One region for suites that need no special settings, and that neither end it nor change what other suites rely on. `npm test`
 * runs all files that import this one in one process, one after the other (`scripts/checks/shared-process.ts`).
 */
import { after, before } from 'node:test'
import { until } from '../harness/waiting.ts'
import { RegionHome } from './region-home.ts'

const DELETE_MS_MAX = 120_000

let running: Promise<RegionHome> | undefined
let suitesLeft = 0

async function start(): Promise<RegionHome> {
  const home = await RegionHome.make(['--no-demo', '--copies', '1'])
  // Other tests keep the processors busy.
  home.environment.BOREALIS_SCALING_IDLE_PERCENT = '0'
  try {
    await home.up()
    return home
  } catch (error) {
    await home[Symbol.asyncDispose]()
    throw error
  }
}

async function deleteResources(home: RegionHome): Promise<void> {
  const { DBClusters = [] } = await home.api((rds) => rds.describeDBClusters({}))
  await Promise.all(DBClusters.map(({ DBClusterIdentifier: name = '' }) => home.deleteCluster(name)))
  // Only `status` shows the temporary clones of exports and recommendations, which the region deletes itself.
  await until('no cluster is left', async () => (await home.status()).clusters.length === 0, DELETE_MS_MAX)
  await home.api(async (rds) => {
    const { DBClusterSnapshots = [] } = await rds.describeDBClusterSnapshots({ SnapshotType: 'manual' })
    for (const { DBClusterSnapshotIdentifier } of DBClusterSnapshots)
      await rds.deleteDBClusterSnapshot({ DBClusterSnapshotIdentifier })
  })
}

async function release(): Promise<void> {
  const home = await running?.catch(() => undefined)
  let isKept = false
  try {
    if (--suitesLeft === 0 || home === undefined) return
    await deleteResources(home)
    isKept = true
  } finally {
    // A suite that has broken the region does not make the next one fail.
    if (!isKept) {
      running = undefined
      await home?.[Symbol.asyncDispose]()
    }
  }
}

/**
 * Gives a suite a running region with one copy of storage, and without clusters and snapshots. Call it in the body of `describe`.
 * @param setUp runs before its tests
 */
export function withSharedRegion(setUp: (home: RegionHome) => unknown): void {
  suitesLeft++
  before(async () => {
    running ??= start()
    await setUp(await running)
  })
  after(release)
}
