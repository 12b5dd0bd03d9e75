// e2e: if-time
/** The endpoints of write forwarding, and pools for each kind of cluster and region: pausing, cloned, volume-less, without root. */
import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { CloudWatch } from '@aws-sdk/client-cloudwatch'
import { isFree } from '../../../src/host/machine/addresses.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { until } from '../../support/harness/waiting.ts'
import { eventually } from '../../support/hosts/outside-machine.ts'
import { type Destination, POOLED_ENGINES, PooledCluster, WAIT_MS_MAX } from '../../support/pool/pooled-cluster.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { OrdinaryUser } from '../../support/security/ordinary-user.ts'

const UP = ['--no-demo', '--copies', '1']
const TABLE = ['CREATE SCHEMA app', 'CREATE TABLE app.entries (id int PRIMARY KEY)']
const READ_ONLY = /read.only/
const noMysql = await mysqlProblem()
let lastId = 0

/** Writes a row, and reads it in the same session. */
async function write(cluster: PooledCluster, to: Destination, first = cluster.forwarding): Promise<void> {
  const id = ++lastId
  const statements = [`INSERT INTO app.entries VALUES (${id})`, 'SELECT max(id) FROM app.entries']
  assert.equal(await cluster.run(to, {}, ...first, ...statements), `${id}`)
}

/** Fixed ports must be below those that Linux hands out, and outside of the ranges of Borealis. */
const freePort = (): Promise<number> =>
  until('a port is free', async () => {
    const port = 30_000 + Math.floor(Math.random() * 2000)
    return (await isFree('127.0.0.1', port)) && port
  })

for (const engine of POOLED_ENGINES)
  describe(`pools of ${engine}`, { skip: engine === 'mysql' && noMysql }, () => {
    let home: RegionHome
    let shop: PooledCluster
    const runs = async () => (await home.status()).instances.map(({ run, enginePid }) => [run, enginePid])

    before(async () => {
      home = await RegionHome.make(UP)
      await home.up()
      shop = await (await PooledCluster.in(home, 'shop', engine)).create(1)
      await shop.run(await shop.endpoint('writer'), {}, ...TABLE)
    })
    after(() => home?.[Symbol.asyncDispose]())

    it('forwarding begins without a restart, at every name and port of a reader', async () => {
      const [earlier, writer, port, health] = [
        await runs(),
        await shop.endpoint('writer'),
        await freePort(),
        await freePort(),
      ]
      await shop.rds.createDBClusterEndpoint({
        DBClusterIdentifier: 'shop',
        DBClusterEndpointIdentifier: 'reports',
        EndpointType: 'READER',
      })
      await shop.borealis('port', 'set', `${port}`, 'shop', '--reader', '--health-port', `${health}`)
      await assert.rejects(write(shop, await shop.endpoint('reader'), []), READ_ONLY)
      await shop.setForwarding(true)
      await shop.pool(null)
      const instance = await shop.endpoint('instance', 'shop-2')
      const fixed = { dnsName: 'localhost', address: '127.0.0.1', port }
      for (const to of [instance, await shop.endpoint('reader'), await shop.endpoint('custom', 'reports'), fixed])
        await write(shop, to)
      await until('the port is healthy', async () => (await fetch(`http://127.0.0.1:${health}/ports/${port}`)).ok)
      assert.equal((await home.status()).instances[1]?.host, instance.address)
      assert.deepEqual([await runs(), await shop.endpoint('writer')], [earlier, writer])
    })

    it('forwarding refuses clients without TLS, as the servers do', async () => {
      await assert.rejects(shop.whoIs(await shop.endpoint('reader'), { isPlain: true }), /TLS|SSL|insecure/)
    })

    it('forwarded statements are measured', async () => {
      const MetricName = `${engine === 'mysql' ? '' : 'Aurora'}ForwardingReplicaDMLLatency`
      const Dimensions = [{ Name: 'DBInstanceIdentifier', Value: 'shop-2' }]
      const metrics = new CloudWatch(shop.api)
      await until(
        MetricName,
        async () => (await metrics.listMetrics({ MetricName, Dimensions })).Metrics?.[0],
        WAIT_MS_MAX,
      )
    })

    it('after a failover, the former writer forwards', async () => {
      await shop.borealis('failover', 'shop')
      await shop.untilAvailable()
      await write(shop, await shop.endpoint('instance', 'shop-1'))
      assert.equal((await shop.endpoint('instance', 'shop-2')).address, (await shop.endpoint('writer')).address)
    })

    it('forwarding ends without a restart', async () => {
      const earlier = await runs()
      await shop.setForwarding(false)
      await until('the pool has exited', () => home.processes('pool-main.ts').length === 0)
      await assert.rejects(write(shop, await shop.endpoint('reader'), []), READ_ONLY)
      assert.deepEqual(await runs(), earlier)
    })

    it('a proxy moves to a clone', async () => {
      const proxy = await shop.createProxy('front')
      await write(shop, proxy, [])
      await using earlier = await shop.connect(proxy)
      await shop.borealis('cluster', 'branch', 'shop', 'copy')
      await shop.rds.deregisterDBProxyTargets({ DBProxyName: 'front', DBClusterIdentifiers: ['shop'] })
      await shop.rds.registerDBProxyTargets({ DBProxyName: 'front', DBClusterIdentifiers: ['copy'] })
      const copy = await PooledCluster.in(home, 'copy', engine)
      await copy.pool('front')
      await assert.rejects(earlier.value('SELECT 1'))
      await copy.run(proxy, { password: await home.passwordOf('copy') }, 'DELETE FROM app.entries')
      assert.equal(await shop.run(await shop.endpoint('writer'), {}, 'SELECT max(id) FROM app.entries'), `${lastId}`)
      for (const name of ['copy', 'shop']) await home.deleteCluster(name)
    })

    it('a cluster pauses behind an idle client of its proxy, and resumes for old, new and forwarding clients', async () => {
      const nap = await PooledCluster.in(home, 'nap', engine)
      await nap.create(1, {
        ServerlessV2ScalingConfiguration: { MinCapacity: 0, MaxCapacity: 1 },
        EnableLocalWriteForwarding: true,
      })
      const proxy = await nap.createProxy('nap')
      const pause = async (): Promise<void> => {
        await eventually('it pauses', () => nap.borealis('cluster', 'pause', 'nap'))
        assert.equal((await home.writer('nap')).state, 'paused')
      }
      await using session = await nap.connect(proxy)
      for (const statement of TABLE) await session.value(statement)
      await pause()
      assert.equal(await session.value('SELECT count(*) FROM app.entries'), '0')
      await pause()
      await write(nap, proxy, [])
      await pause()
      await write(nap, await nap.endpoint('reader'))
    })

    it('a proxy works in a region without volumes', async () => {
      await home.down()
      await using plain = await RegionHome.make(UP)
      mkdirSync(join(plain.root, 'databases'), { mode: 0o711 })
      await plain.up()
      const cluster = await (await PooledCluster.in(plain, 'shop', engine)).create()
      assert.equal(await cluster.whoIs(await cluster.createProxy('front')), 'boss')
    })
  })

it('a proxy and write forwarding work without root', async (t) => {
  const found = await OrdinaryUser.find()
  if (typeof found === 'string') return t.skip(found)
  using user = found
  await using home = await RegionHome.makeFor(user, UP)
  await home.up()
  const shop = await (await PooledCluster.in(home, 'shop', 'postgres')).create(1, { EnableLocalWriteForwarding: true })
  await shop.run(await shop.createProxy('front'), {}, ...TABLE)
  await shop.pool(null)
  await write(shop, await shop.endpoint('reader'))
})
