// e2e: always
/** A requested failover behind a DB proxy, and the sessions of the promoted reader. `pooled-restarts.test.ts` is the long form. */

import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { pause } from '../../support/harness/waiting.ts'
import { LedgerCluster } from '../../support/pool/ledger-cluster.ts'
import { PooledClients } from '../../support/pool/pooled-clients.ts'
import { PooledCluster } from '../../support/pool/pooled-cluster.ts'
import { DRIVERS, suiteOptions } from '../../support/pool/pooled-drivers.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { freePort } from '../../support/storage/process-fleet.ts'

for (const driver of DRIVERS)
  describe(`the clients of a proxy for ${driver.engine}`, suiteOptions(driver), () => {
    let home: RegionHome
    let shop: LedgerCluster
    /** The API has another port after each start. */
    async function startRegion(): Promise<void> {
      await home.up()
      shop = new LedgerCluster(await PooledCluster.in(home, 'shop', driver.engine), driver)
    }
    before(async () => {
      home = await RegionHome.make(['--no-demo', '--copies', '1', '--memory-mib', '256'])
      await startRegion()
      await shop.cluster.borealis('failure-detection', 'shared')
      await shop.create(1)
      await shop.createProxy()
    })
    after(() => home[Symbol.asyncDispose]())

    it('only pause in a requested failover', async (t) => {
      using clients = new PooledClients(driver)
      await shop.load(clients)
      const fixed = { dnsName: 'localhost', address: '127.0.0.1', port: await freePort() }
      await shop.cluster.borealis('port', 'set', `${fixed.port}`, 'shop', '--reader')
      await shop.closesReaderSessions(async () => t.diagnostic(await clients.across(() => shop.failOver())), fixed)
      await shop.check(clients)
    })

    it('see no error when the region is killed during a hold', async () => {
      using clients = new PooledClients(driver)
      await shop.load(clients)
      await clients.across(async () => {
        using open = await shop.proxied()
        await open.query('BEGIN')
        await open.query('INSERT INTO entries VALUES (-3, 0)')
        const { pid } = await home.status()
        await shop.cluster.rds.failoverDBCluster({ DBClusterIdentifier: 'shop' })
        process.kill(pid, 'SIGKILL')
        await startRegion()
        await shop.settled()
      })
      await shop.check(clients)
    })

    it('are disconnected by a backtrack', async () => {
      using client = await shop.proxied('split')
      const time = new Date().toISOString()
      // Times of the past are exact to a second.
      await pause(2000)
      await client.query('INSERT INTO entries VALUES (-4, 0)')
      await shop.cluster.borealis('backtrack', 'shop', time)
      await assert.rejects(client.query('SELECT 1'))
      using next = await shop.proxied('split')
      assert.deepEqual(await next.query('SELECT id FROM entries WHERE id = -4'), [])
    })
  })
