// e2e: release, alone
/** What the clients of pools see when instances restart, on request or after a crash. */
import assert from 'node:assert/strict'
import { after, afterEach, before, describe, it, type TestContext } from 'node:test'
import { installProblem } from '../../support/engines/install-problem.ts'
import { installed } from '../../support/engines/postgres-instance.ts'
import { MASTER } from '../../support/global/global-database.ts'
import { until } from '../../support/harness/waiting.ts'
import { LedgerCluster } from '../../support/pool/ledger-cluster.ts'
import { PooledClients } from '../../support/pool/pooled-clients.ts'
import { PooledCluster, WAIT_MS_MAX } from '../../support/pool/pooled-cluster.ts'
import { DRIVERS, suiteOptions } from '../../support/pool/pooled-drivers.ts'
import { RegionHome } from '../../support/region/region-home.ts'

const FAILOVERS = 20
const RELEASES = { first: '17.10', later: '17.12' }

for (const driver of DRIVERS)
  describe(`the clients of a pool for ${driver.engine}`, suiteOptions(driver), () => {
    let home: RegionHome
    let shop: LedgerCluster
    const borealis = (...args: string[]) => shop.cluster.borealis(...args)
    const nameOf = async (role: 'writer' | 'reader') => (await shop.instance(role)).name

    before(async () => {
      home = await RegionHome.make(['--no-demo', '--copies', '1', '--memory-mib', '256'])
      await home.up()
      shop = new LedgerCluster(await PooledCluster.in(home, 'shop', driver.engine), driver)
      await borealis('failure-detection', 'shared')
      await shop.create(1, driver.engine === 'postgres' ? { EngineVersion: RELEASES.first } : {})
      await shop.createProxy()
    })
    afterEach((t) => (t as TestContext).passed || console.log(home.logs().slice(-8000)))
    after(() => home[Symbol.asyncDispose]())

    async function survives(t: TestContext, change: () => Promise<unknown>, times = 1): Promise<void> {
      using ledger = new PooledClients(driver)
      await shop.load(ledger)
      for (let i = 0; i < times; i++) t.diagnostic(await ledger.across(() => change().then(() => shop.settled())))
      await shop.check(ledger)
    }

    it(`see no error in ${FAILOVERS} failovers`, (t) => survives(t, () => shop.failOver(), FAILOVERS))

    for (const role of ['writer', 'reader'] as const)
      it(`see no error in a reboot of the ${role}`, (t) =>
        survives(t, async () => borealis('instance', 'reboot', await nameOf(role))))

    it('see no error after the same master password was set again, as after a backtrack', (t) =>
      survives(t, async () => {
        const change = { MasterUserPassword: MASTER.password, ApplyImmediately: true }
        await shop.cluster.rds.modifyDBCluster({ DBClusterIdentifier: 'shop', ...change })
        await borealis('instance', 'reboot', await nameOf('reader'))
      }))

    it('see no error in a change of class', (t) =>
      survives(t, async () => borealis('instance', 'modify', await nameOf('writer'), '--class', 'db.t4g.small')))

    // The tests install one release of each MySQL series.
    if (driver.engine === 'postgres')
      it('see no error in a minor upgrade', async (t) => {
        try {
          await installed(RELEASES.later)
        } catch (error) {
          return t.skip(installProblem(error))
        }
        await survives(t, () => borealis('cluster', 'modify', 'shop', '--engine-version', RELEASES.later))
      })

    async function replaceWriter(interrupt: () => Promise<unknown>): Promise<void> {
      using idle = await shop.proxied()
      using pinned = await shop.proxied()
      using open = await shop.proxied()
      const count = `SELECT ${driver.mark} AS mark, count(*) AS found FROM entries WHERE id = ?`
      await idle.query(driver.setMark(7))
      await idle.execute(count, -1)
      await pinned.query('CREATE TEMPORARY TABLE own (id int)')
      await open.query('BEGIN')
      await open.query('INSERT INTO entries VALUES (-1, 0)')
      const old = await nameOf('writer')
      await interrupt()
      await until('there is another writer', async () => (await nameOf('writer')) !== old, WAIT_MS_MAX)
      await idle.query('INSERT INTO entries VALUES (-2, 0)')
      await assert.rejects(open.query('COMMIT'))
      await assert.rejects(pinned.query('SELECT 1'))
      const [row] = await idle.execute(count, -1)
      assert.deepEqual([row?.mark, Number(row?.found)], [7, 0])
      await shop.settled()
    }

    it('fail in a failover only if they are pinned, or in a long transaction', (t) =>
      survives(t, () => replaceWriter(() => shop.failOver())))

    it('fail after a crash only if they are pinned, or in a transaction', () =>
      replaceWriter(async () => process.kill((await shop.instance('writer')).pid ?? assert.fail(), 'SIGKILL')))

    it('forward writes from a reader across failovers', async (t) => {
      await borealis('instance', 'create', 'shop')
      await shop.cluster.setForwarding(true)
      using ledger = new PooledClients(driver)
      for (const level of ['session', 'global'])
        await ledger.add(level, () => shop.forwarding('shop-3', level), 'statements', 'transactions')
      for (let i = 0; i < 2; i++) t.diagnostic(await ledger.across(() => shop.failOver()))
      await shop.check(ledger)
    })

    it('see no error when the writer is renamed, and deleted', (t) =>
      survives(t, async () => {
        await borealis('instance', 'modify', await nameOf('writer'), '--rename', 'renamed')
        await borealis('instance', 'delete', 'renamed')
      }))
  })
