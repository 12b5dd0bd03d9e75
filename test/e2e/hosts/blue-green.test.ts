// e2e: release, alone
/** A blue/green deployment whose writers are on different hosts, with clients on a third one. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { DeployedCluster } from '../../support/blue-green/deployed-cluster.ts'
import { HostsRegion } from '../../support/hosts/hosts-region.ts'
import { hostsProblem } from '../../support/hosts/loaded-hosts.ts'
import { apiOf } from '../../support/hosts/outside-machine.ts'
import { PooledClients } from '../../support/pool/pooled-clients.ts'
import { PooledCluster } from '../../support/pool/pooled-cluster.ts'
import { DRIVERS, suiteOptions } from '../../support/pool/pooled-drivers.ts'

const problem = await hostsProblem()

for (const driver of DRIVERS)
  it(`${driver.engine} switches between hosts`, { skip: problem || suiteOptions(driver).skip }, async (t) => {
    await using region = await HostsRegion.create(3)
    await region.host(1).up('--no-demo')
    await region.host(1).borealis('failure-detection', 'shared')
    await region.grow(region.hosts.slice(1))
    const host = region.host(3)
    const cluster = new PooledCluster(host.home, 'shop', driver.engine, await apiOf(host))
    const shop = new DeployedCluster(cluster, driver, host.machine)
    await shop.create(1, { DBClusterParameterGroupName: await shop.createGroup('from') })
    await shop.createProxy()
    using direct = shop.startLedger()
    await shop.deploy()
    await shop.following()
    await shop.failOver()
    const { machine } = await shop.instance('writer')

    using pooled = new PooledClients(driver)
    await shop.load(pooled)
    t.diagnostic(await pooled.across(() => shop.switchOver()))
    assert.notEqual((await shop.instance('writer')).machine, machine)
    t.diagnostic(await pooled.across(() => host.borealis('blue-green', 'switchback', 'shop')))
    await host.borealis('blue-green', 'delete', 'shop', '--delete-green')
    await shop.assertClean('shop')
    await shop.check(pooled)
    await shop.checkOrders(direct)
  })
