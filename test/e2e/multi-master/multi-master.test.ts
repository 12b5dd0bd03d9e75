// e2e: always
/** A MySQL cluster with several writers. `test/e2e/multi-master/multi-master-kills.test.ts` and `test/e2e/multi-master/multi-master-features.test.ts` do more. */

import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { pause, printedSeed } from '../../support/harness/waiting.ts'
import { hasNumber, MultiMasterCluster, RECOVERY_MS_MAX } from '../../support/region/multi-master-cluster.ts'
import { RegionHome } from '../../support/region/region-home.ts'

const [A, B] = ['shop-1', 'shop-2']

describe('a multi-master cluster', { skip: (await mysqlProblem()) ?? false }, () => {
  let home: RegionHome
  let shop: MultiMasterCluster
  before(async () => {
    home = await RegionHome.make(['--no-demo', '--memory-mib', '256', '--copies', '1'])
    await home.up()
    shop = new MultiMasterCluster(home, 'shop')
    await shop.borealis('cluster', 'create', 'shop', '--engine', 'mysql', '--writers', '2')
    await shop.untilOnline()
  })
  after(() => home?.[Symbol.asyncDispose]())

  it('has only writers, each with its own volume', async () => {
    const { DBClusters: [cluster] = [] } = await home.api((rds) => rds.describeDBClusters({}))
    assert.equal(cluster?.EngineMode, 'multimaster')
    assert.deepEqual(
      cluster.DBClusterMembers?.map(({ IsClusterWriter }) => IsClusterWriter),
      [true, true],
    )
    assert.equal(new Set((await shop.members()).map(({ volume }) => volume)).size, 2)
    assert.match(await shop.borealis('status'), /shop +shop-2 +online +vol-/)
  })

  it('lets all members write a table as soon as one has created it', async () => {
    await shop.run(A, 'CREATE DATABASE shop', 'CREATE TABLE shop.orders (id int AUTO_INCREMENT PRIMARY KEY, n int)')
    for (const instance of [B, A]) await shop.run(instance, 'INSERT INTO shop.orders (n) VALUES (0)')
    for (const instance of [A, B])
      assert.deepEqual(await shop.read(instance, 'SELECT count(*) FROM shop.orders'), ['2'])
  })

  it('answers the later of two changes of a row with a deadlock', async () => {
    const [a, b] = [await shop.connect(A), await shop.connect(B)]
    for (const client of [a, b])
      for (const statement of ['BEGIN', 'UPDATE shop.orders SET n = n + 1']) await client.query(statement)
    await a.query('COMMIT')
    await assert.rejects(b.query('COMMIT'), hasNumber(1213))
    for (const client of [a, b]) client.drop()
    assert.deepEqual(await shop.read(B, 'SELECT sum(n) FROM shop.orders'), ['2'])
  })

  it('rolls back a transaction that has only locked a row, if another writer changes that row', async () => {
    await shop.run(A, 'CREATE TABLE shop.seats (id int PRIMARY KEY, n int)', 'INSERT INTO shop.seats VALUES (1, 0)')
    for (const lock of ['FOR UPDATE', 'FOR SHARE']) {
      await shop.read(B, 'SELECT n FROM shop.seats')
      const a = await shop.connect(A)
      for (const statement of ['BEGIN', `SELECT n FROM shop.seats ${lock}`]) await a.query(statement)
      await shop.run(B, 'UPDATE shop.seats SET n = n + 1')
      await shop.read(A, 'SELECT n FROM shop.seats')
      await assert.rejects(a.query('COMMIT'), hasNumber(1213))
      a.drop()
    }
  })

  it('kills the sessions whose metadata locks block a schema change, and no others', async () => {
    const sessionAfter = async (...statements: readonly string[]) => {
      const client = await shop.connect(A)
      for (const statement of statements) await client.query(statement)
      return client
    }
    const holders = [
      await sessionAfter('FLUSH TABLES shop.seats WITH READ LOCK'),
      await sessionAfter('LOCK TABLES shop.seats READ'),
      await sessionAfter('HANDLER shop.seats OPEN'),
      await sessionAfter('BEGIN', 'SELECT n FROM shop.seats'),
      // InnoDB does not know this transaction.
      await sessionAfter('BEGIN', 'SELECT n FROM shop.seats WHERE FALSE'),
    ]
    const others = [
      await sessionAfter('LOCK TABLES shop.orders READ'),
      await sessionAfter('BEGIN', 'SELECT n FROM shop.orders'),
    ]
    await shop.run(B, 'ALTER TABLE shop.seats ADD note int')
    await shop.run(A, 'INSERT INTO shop.seats VALUES (2, 0, 0)')
    for (const client of holders) await assert.rejects(client.query('SELECT 1'), /ended|reset/i)
    for (const client of others) await client.query('SELECT n FROM shop.orders').finally(() => client.drop())
  })

  it('refuses what the group cannot keep consistent, with the reason', async () => {
    const child = 'CREATE TABLE shop.items (id int PRIMARY KEY, o int, FOREIGN KEY (o) REFERENCES orders (id)'
    await assert.rejects(shop.run(A, 'CREATE TABLE shop.notes (n int)'), /without a primary key/)
    await assert.rejects(shop.run(B, `${child} ON DELETE CASCADE)`), /does not support foreign keys with CASCADE/)
    await assert.rejects(
      shop.run(B, 'SET TRANSACTION ISOLATION LEVEL SERIALIZABLE'),
      /does not support .* SERIALIZABLE/,
    )
    assert.match((await home.borealis('failover', 'shop')).output, /all its instances are writers/)
  })

  it('has the commits of all writers in a snapshot, also while one of them lags', async () => {
    const blocker = await shop.connect(A)
    await blocker.query('LOCK TABLES shop.orders READ')
    await shop.run(B, 'INSERT INTO shop.orders (n) VALUES (-7)')
    await Promise.all([shop.borealis('snapshot', 'create', 'shop', 'kept'), pause(4000).then(() => blocker.drop())])
    await shop.borealis('snapshot', 'restore', 'kept', 'copy')
    assert.match(await shop.borealis('mysql', 'copy', '-BNe', 'SELECT min(n) FROM shop.orders'), /^-7$/m)
    await home.deleteCluster('copy')
  })

  it('loses nothing under load, when the schema changes and all servers are killed at once', async () => {
    await shop.run(A, 'CREATE TABLE shop.of_a (id int PRIMARY KEY)', 'CREATE TABLE shop.of_b LIKE shop.of_a')
    const load = await shop.newLoad([A, B], printedSeed('multi-master'), 40)
    load.start()
    try {
      await load.progress(10, RECOVERY_MS_MAX)
      await shop.run(B, 'ALTER TABLE bank.ledger ADD note int INVISIBLE, ALGORITHM = COPY')
      await load.progress(10, RECOVERY_MS_MAX)
      const killed = (await shop.untilOnline()).map(({ enginePid }) => enginePid!)
      // Each keeps its applier from a table, and so lacks a commit of the other.
      const [a, b] = [await shop.connect(A), await shop.connect(B)]
      await a.query('LOCK TABLES shop.of_b READ')
      await b.query('LOCK TABLES shop.of_a READ')
      await shop.run(A, 'INSERT INTO shop.of_a VALUES (1)')
      await shop.run(B, 'INSERT INTO shop.of_b VALUES (1)')
      for (const pid of killed) process.kill(pid, 'SIGKILL')
      await shop.untilOnline(killed)
      await load.progress(10, RECOVERY_MS_MAX)
    } finally {
      await load.stop()
    }
    for (const instance of [A, B])
      assert.deepEqual(await shop.run(instance, 'SELECT count(*) FROM shop.of_a, shop.of_b'), ['1'])
    assert.deepEqual(await load.problems({ isolation: 'locking reads' }, RECOVERY_MS_MAX), [])
  })
})
