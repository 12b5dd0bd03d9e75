// e2e: release
/** Major upgrades through `ModifyGlobalCluster`, in two real regions. */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { findCondaClient } from '../../../src/engine/packages/conda-forge.ts'
import { GLOBAL, GlobalDatabase, POSTGRES } from '../../support/global/global-database.ts'
import { MYSQL } from '../../support/global/global-mysql.ts'
import { until } from '../../support/harness/waiting.ts'
import { clusterEvents } from '../../support/region/cluster-events.ts'

const UPGRADE_MS_MAX = 400_000

/** `obstacle` has the columns of a table that the upgrade refuses. */
const UPGRADES = [
  { engine: POSTGRES, from: '17', to: '18', obstacle: 'id regproc', skip: false },
  {
    engine: MYSQL,
    from: '8.0',
    to: '8.4',
    obstacle: 'id double AUTO_INCREMENT KEY',
    skip: findCondaClient() === undefined && 'micromamba is not installed',
  },
]

for (const { engine, from, to, obstacle, skip } of UPGRADES)
  describe(`a global database of ${engine.name} ${from}`, { skip }, () => {
    let database: GlobalDatabase
    const test = (title: string, body: () => Promise<void>) => it(title, () => database.explaining(body))
    const write = (sql: string) => database.ask(() => database.connectTo(database.primary), sql)
    before(async () => {
      const upArguments = ['--no-demo', '--memory-mib', '256', '--copies', '1']
      database = await GlobalDatabase.start(engine, { upArguments })
      await database.explaining(() => database.create(from))
    })
    after(() => database[Symbol.asyncDispose]())

    /** Requests the upgrade in the secondary's region under load, and checks that all members then have a version and every row. */
    async function upgradeEndsWith(version: string): Promise<void> {
      const { primary, secondary } = database
      await database.untilConnected()
      await using load = database.load(secondary, 1)
      await load.commits()
      const { GlobalCluster: accepted } = await secondary.home.api((rds) =>
        rds.modifyGlobalCluster({ GlobalClusterIdentifier: GLOBAL, EngineVersion: to, AllowMajorVersionUpgrade: true }),
      )
      assert.equal(accepted?.Status, 'upgrading')
      const hasEnded = async () => (await database.describe(secondary)).Status === 'available'
      await until('the upgrade ends', hasEnded, UPGRADE_MS_MAX)
      const expected = new RegExp(`^(?:PostgreSQL )?${version}\\b`)
      for (const side of [secondary, primary]) {
        const { DBClusters: [cluster] = [] } = await side.home.api((rds) =>
          rds.describeDBClusters({ DBClusterIdentifier: side.cluster }),
        )
        assert.match(`${cluster?.EngineVersion}`, expected)
        assert.equal(cluster?.DBClusterParameterGroup, `default.${engine.name}${version}`)
        assert.equal((await database.describe(side)).EngineVersion, cluster?.EngineVersion)
      }
      await load.commits()
      for (const side of [primary, secondary]) {
        await database.untilHas(side, [...load.acknowledged.keys()])
        const [server] = await database.ask(() => database.connectTo(side), 'SELECT version() AS version')
        assert.match(`${server?.version}`, expected)
      }
      assert.deepEqual([...load.permanentErrors], [])
    }

    test('fails over before the upgrade, and keeps the lost transactions in a clone', async () => {
      const { branch } = await database.failOver()
      await database.secondary.home.deleteCluster(branch)
    })

    test('keeps its version and its secondary if the upgrade fails', async () => {
      const { primary, secondary } = database
      await write(`CREATE TABLE obstacle (${obstacle})`)
      await upgradeEndsWith(from).finally(() => write('DROP TABLE obstacle'))
      assert.equal((await clusterEvents(primary.home, primary.cluster, 'upgradeFailed')).length, 1)
      assert.deepEqual(await database.reseedsOf(secondary), [])
    })

    test(`upgrades all members to ${to}`, () => upgradeEndsWith(to))

    test('switches over afterwards, and the old primary follows without a reseed', async () => {
      await using load = database.load(database.primary, 1)
      await database.switchOver(load)
      await database.untilHas(database.secondary, [...load.acknowledged.keys()])
      assert.deepEqual(await database.reseedsOf(database.secondary), [])
    })
  })
