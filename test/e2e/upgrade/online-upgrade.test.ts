// e2e: if-time
/** `borealis cluster upgrade` for clusters with default parameters, under writes. */
import assert from 'node:assert/strict'
import { chmodSync } from 'node:fs'
import { it } from 'node:test'
import { enginesFolder } from '../../../src/engine/installation/engines-folder.ts'
import { DeployedCluster, SMALL_REGION, UPGRADES } from '../../support/blue-green/deployed-cluster.ts'
import { DEFINITIONS } from '../../support/migration/postgres-traps.ts'
import { DRIVERS, type Driver, PG_DRIVER, suiteOptions } from '../../support/pool/pooled-drivers.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { OrdinaryUser } from '../../support/security/ordinary-user.ts'

async function createShop(home: RegionHome, driver: Driver): Promise<DeployedCluster> {
  await home.up()
  await home.borealis('failure-detection', 'shared')
  const shop = await DeployedCluster.in(home, driver)
  await shop.create(0)
  return shop
}

async function assertVersion(shop: DeployedCluster, major: string): Promise<void> {
  const [row] = await shop.query('SELECT version() AS version')
  assert.match(`${row?.version}`, new RegExp(`^(PostgreSQL )?${major}\\.`))
}

for (const driver of DRIVERS)
  it(`upgrades ${driver.engine} online, and survives the deletion of blue`, suiteOptions(driver), async (t) => {
    const { from, to } = UPGRADES[driver.engine]
    await using home = await RegionHome.make(SMALL_REGION)
    const shop = await createShop(home, driver)
    if (driver === PG_DRIVER) await shop.query(`DO $all$ BEGIN ${DEFINITIONS}; DROP PUBLICATION feed; END $all$`)
    using ledger = shop.startLedger()
    const output = await shop.cluster.borealis('cluster', 'upgrade', 'shop', '--engine-version', to, '--online')
    t.diagnostic(output)
    assert.equal(output.includes('rebooting the instances of shop'), driver === PG_DRIVER)
    await assertVersion(shop, to)
    if (driver === PG_DRIVER) {
      await shop.following()
      await assert.rejects(shop.query('BEGIN READ WRITE; DELETE FROM orders; COMMIT', 'shop-old1'), /read-only cluster/)
    }
    await shop.checkOrders(ledger)

    await shop.cluster.borealis('blue-green', 'switchback', 'shop')
    await assertVersion(shop, from)
    await shop.checkOrders(ledger)
    await shop.switchOver()

    await home.deleteCluster('shop-old1')
    await shop.when(({ stage }) => stage === 'ended')
    await shop.assertClean('shop')
    await shop.checkOrders(ledger)
  })

it('refuses a table without a key before any reboot, and upgrades it in place', async () => {
  await using home = await RegionHome.make(SMALL_REGION)
  const shop = await createShop(home, PG_DRIVER)
  using session = await shop.direct()
  await session.query('CREATE TABLE keyless (a int)')
  const upgrade = ['cluster', 'upgrade', 'shop', '--engine-version', UPGRADES.postgres.to]
  await assert.rejects(shop.cluster.borealis(...upgrade, '--online'), /problem: .*keyless/)
  await session.query('UPDATE keyless SET a = 1')
  await shop.cluster.borealis(...upgrade)
  await assertVersion(shop, UPGRADES.postgres.to)
  assert.match(await shop.cluster.borealis(...upgrade, '--online'), /has version [\d.]+ already/)
})

it('refuses a version that cannot be installed before any reboot', async (t) => {
  const found = await OrdinaryUser.find()
  if (typeof found === 'string') return t.skip(found)
  using user = found
  await using home = await RegionHome.makeFor(user, SMALL_REGION)
  const shop = await createShop(home, PG_DRIVER)
  using session = await shop.direct()
  chmodSync(enginesFolder(home.root), 0o555)
  const upgrade = await home.borealis(
    'cluster',
    'upgrade',
    'shop',
    '--engine-version',
    UPGRADES.postgres.to,
    '--online',
  )
  chmodSync(enginesFolder(home.root), 0o755)
  assert.match(upgrade.output, /permission denied/)
  await session.query('SELECT 1')
})

it('switches over without root, and cleans up when the primary is deleted', async (t) => {
  const found = await OrdinaryUser.find()
  if (typeof found === 'string') return t.skip(found)
  using user = found
  await using home = await RegionHome.makeFor(user, SMALL_REGION)
  const shop = await createShop(home, PG_DRIVER)
  using ledger = shop.startLedger()
  await shop.cluster.borealis('blue-green', 'create', 'shop')
  assert.match(await shop.cluster.borealis('blue-green', 'switchover', 'shop'), /shop-old1 follows it/)
  await shop.checkOrders(ledger)
  await home.deleteCluster('shop')
  await shop.when(({ stage }) => stage === 'ended')
  await shop.assertClean('shop-old1')
})
