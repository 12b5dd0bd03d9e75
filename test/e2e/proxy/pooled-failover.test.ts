// e2e: always
/** A requested failover behind a DB proxy, and the sessions of the promoted reader. `pooled-restarts.test.ts` is the long form. */
import { describe, it } from 'node:test'
import { LedgerCluster } from '../../support/pool/ledger-cluster.ts'
import { PooledClients } from '../../support/pool/pooled-clients.ts'
import { PooledCluster } from '../../support/pool/pooled-cluster.ts'
import { DRIVERS, suiteOptions } from '../../support/pool/pooled-drivers.ts'
import type { RegionHome } from '../../support/region/region-home.ts'
import { withSharedRegion } from '../../support/region/shared-region.ts'
import { freePort } from '../../support/storage/process-fleet.ts'

describe('a requested failover', () => {
  let home: RegionHome
  withSharedRegion((shared) => {
    home = shared
  })

  for (const driver of DRIVERS)
    it(`is only a pause for the clients of a proxy for ${driver.engine}`, suiteOptions(driver), async (t) => {
      const shop = new LedgerCluster(await PooledCluster.in(home, `held-${driver.engine}`, driver.engine), driver)
      await shop.create(1)
      await shop.createProxy()
      t.after(() => shop.cluster.rds.deleteDBProxy({ DBProxyName: shop.cluster.name }))
      using ledger = new PooledClients(driver)
      await shop.load(ledger)
      const fixed = { dnsName: 'localhost', address: '127.0.0.1', port: await freePort() }
      await shop.cluster.borealis('port', 'set', `${fixed.port}`, shop.cluster.name, '--reader')
      await shop.closesReaderSessions(async () => t.diagnostic(await ledger.across(() => shop.failOver())), fixed)
      await shop.check(ledger)
    })
})
