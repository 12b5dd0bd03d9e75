// e2e: if-time
/** The life of a blue/green deployment through AWS's SDK, under writes that go directly and through a DB proxy. */
import assert from 'node:assert/strict'
import { after, afterEach, before, describe, it, type TestContext } from 'node:test'
import {
  DeployedCluster,
  type OrdersLedger,
  SMALL_REGION,
  STAGE_MS_MAX,
} from '../../support/blue-green/deployed-cluster.ts'
import { MASTER } from '../../support/global/global-database.ts'
import { until } from '../../support/harness/waiting.ts'
import { PooledClients } from '../../support/pool/pooled-clients.ts'
import { DRIVERS, suiteOptions } from '../../support/pool/pooled-drivers.ts'
import { RegionHome } from '../../support/region/region-home.ts'

const TWO_PHASE = {
  postgres: { prepare: ['BEGIN', "PREPARE TRANSACTION 'x'"], finish: "COMMIT PREPARED 'x'" },
  mysql: {
    prepare: ["XA START 'x'", 'INSERT INTO entries VALUES (-1, 0)', "XA END 'x'", "XA PREPARE 'x'"],
    finish: "XA COMMIT 'x'",
  },
}

for (const driver of DRIVERS)
  describe(`a blue/green deployment of ${driver.engine}`, suiteOptions(driver), () => {
    let home: RegionHome
    let shop: DeployedCluster
    let direct: OrdersLedger
    let green: string
    const checkLedger = () => shop.checkOrders(direct)

    before(async () => {
      home = await RegionHome.make(SMALL_REGION)
      await home.up()
      await home.borealis('failure-detection', 'shared')
      shop = await DeployedCluster.in(home, driver)
      await shop.create(1, {
        DBClusterParameterGroupName: await shop.createGroup('from', { max_prepared_transactions: '1' }),
      })
      await shop.createProxy()
      direct = shop.startLedger()
    })
    afterEach((t) => (t as TestContext).passed || console.log(home.logs()))
    after(async () => {
      direct?.[Symbol.dispose]()
      await home[Symbol.asyncDispose]()
    })

    it('has a read-only green that gets the DDL of blue', async () => {
      await shop.deploy({ TargetDBInstanceClass: 'db.t4g.small' })
      green = (await shop.following()).green ?? ''
      await assert.rejects(shop.query('DELETE FROM orders', green), /read.only/)
      assert.match(await shop.cluster.borealis('status'), /bgd-\w+ +shop +shop-green-\w+ +AVAILABLE +replicating/)
      await shop.query('ALTER TABLE orders ADD note text')
      const hasColumn = () => shop.query('SELECT note FROM orders LIMIT 1', green).catch(() => false)
      await until('green has the column', hasColumn, STAGE_MS_MAX)
      await shop.following()
    })

    it('continues after failovers of both sides, and leaves nothing in a clone', async () => {
      await shop.failOver()
      await (await DeployedCluster.in(home, driver, green)).failOver()
      await shop.query('INSERT INTO orders (entry) VALUES (-1)')
      const hasRow = async () => (await shop.query('SELECT 1 FROM orders WHERE entry = -1', green)).length === 1
      await until('green has the row', hasRow, STAGE_MS_MAX)
      await shop.cluster.borealis('cluster', 'branch', 'shop', 'copy')
      await shop.assertClean('copy')
      await home.deleteCluster('copy')
    })

    it('gives green a new master password', async () => {
      const { cluster } = shop
      for (const password of ['another-horse', MASTER.password]) {
        await cluster.rds.modifyDBCluster({ DBClusterIdentifier: 'shop', MasterUserPassword: password })
        for (const name of ['shop', green]) {
          const logsIn = async () =>
            cluster.whoIs(await cluster.endpoint('writer', name), { password }).catch(() => false)
          await until(`${name} has the password`, logsIn, STAGE_MS_MAX)
        }
      }
    })

    it('is rolled back if blue has a prepared transaction', async () => {
      const { prepare, finish } = TWO_PHASE[driver.engine]
      using session = await shop.direct()
      for (const statement of prepare) await session.query(statement)
      await assert.rejects(shop.switchOver(), /the switchover was canceled: transactions are still open/)
      await shop.query(finish)
      await checkLedger()
    })

    it('switches over and back without losing a commit, and without an error through the proxy', async (t) => {
      using pooled = new PooledClients(driver)
      await shop.load(pooled)
      t.diagnostic(await pooled.across(() => shop.switchOver()))
      assert.equal((await shop.instance('writer')).instanceClass, 'db.t4g.small')
      await checkLedger()
      t.diagnostic(await pooled.across(() => shop.cluster.borealis('blue-green', 'switchback', 'shop')))
      assert.equal((await shop.instance('writer')).instanceClass, 'db.t4g.micro')
      await checkLedger()
      await shop.check(pooled)
    })

    it('leaves no slot or login when it is deleted', async () => {
      const output = await shop.cluster.borealis('blue-green', 'delete', 'shop')
      assert.match(output, new RegExp(`^${green} was not compared.*\nnot brought up to date: `, 'm'))
      await shop.assertClean('shop', green)
      await assert.rejects(shop.query('DELETE FROM orders', green), /read.only/)
      await checkLedger()
    })
  })
