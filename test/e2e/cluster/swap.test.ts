// e2e: if-time
/** An ordinary user restores a cluster, checks it, and swaps it into production while clients write by every way that they have. */
import assert from 'node:assert/strict'
import { existsSync, symlinkSync } from 'node:fs'
import { basename, join } from 'node:path'
import { it } from 'node:test'
import { engineNamed } from '../../../src/engine/engines.ts'
import { installMysql } from '../../../src/engine/mysql/installation/installation.ts'
import { ownPluginOptions } from '../../../src/engine/mysql/installation/own-plugins.ts'
import { Ledger, sessionOf } from '../../robustness/ledger.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { engineHome, installed } from '../../support/engines/postgres-instance.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { type Destination, POOLED_ENGINES, PooledCluster, WAIT_MS_MAX } from '../../support/pool/pooled-cluster.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { OrdinaryUser } from '../../support/security/ordinary-user.ts'
import { freePort } from '../../support/storage/process-fleet.ts'

const CLOSED = /pg_hba.conf rejects|offline mode/
const IDS = {
  postgres: `SELECT coalesce(string_agg(id::text, ','), '') FROM app.entries`,
  mysql: `SELECT coalesce(group_concat(id), '') FROM app.entries`,
}
const noMysql = await mysqlProblem()

/** The ordinary user cannot add them to the shared installation. */
async function mysqlWithPlugins(build: string) {
  const installation = await installMysql(engineHome, build, undefined)
  await ownPluginOptions(installation, 'any')
  return installation
}

for (const engine of POOLED_ENGINES)
  it(`a restored ${engine} cluster takes the place of a damaged one`, {
    skip: engine === 'mysql' && noMysql,
  }, async (t) => {
    const found = await OrdinaryUser.find()
    if (typeof found === 'string') return t.skip(found)
    using user = found
    await using home = await RegionHome.makeFor(user, ['--no-demo', '--copies', '1', '--memory-mib', '256'])
    const { name: build } = engineNamed(engine).versions.select()
    const { folder } = await (engine === 'mysql' ? mysqlWithPlugins(build) : installed(build))
    const link = join(home.root, 'engines', basename(folder))
    if (!existsSync(link)) symlinkSync(folder, link)
    // The user cannot write to the checkout's cache, and every process would compile all modules.
    home.environment.NODE_COMPILE_CACHE = join(home.root, 'compiled')
    await home.up()
    let shop = await PooledCluster.in(home, 'shop', engine)
    await shop.borealis('failure-detection', 'shared')
    await shop.create(1)
    const on = async (cluster: string, ...statements: string[]) =>
      shop.run(await shop.endpoint('writer', cluster), {}, ...statements)
    const idsOf = async (cluster: string) => {
      const limit = engine === 'mysql' ? ['SET group_concat_max_len = 10000000'] : []
      return new Set((await on(cluster, ...limit, IDS[engine])).split(',').filter(Boolean).map(Number))
    }
    await on('shop', 'CREATE SCHEMA app', 'CREATE TABLE app.entries (id int)', 'INSERT INTO app.entries VALUES (-1)')
    const proxy = await shop.createProxy('front')
    const [port, readerPort] = [await freePort(), await freePort()]
    await shop.borealis('port', 'set', `${port}`, 'shop')
    await shop.borealis('port', 'set', `${readerPort}`, 'shop', '--instance', 'shop-2')
    const writer = await shop.endpoint('writer')
    const url = await shop.borealis('cluster', 'url', 'shop')
    const ways: Readonly<Record<string, Destination>> = {
      url: { ...writer, address: new URL(url).hostname },
      port: { ...writer, address: '127.0.0.1', port },
      proxy,
      'cached address': writer,
    }
    // The history has a resolution of one second.
    await pause(2000)
    const goodMs = Date.now()
    await pause(2000)
    await on('shop', 'DELETE FROM app.entries')
    await shop.borealis('cluster', 'branch', 'shop', 'restored', '--at', new Date(goodMs).toISOString(), '--ttl', '1h')
    await shop.borealis('cluster', 'modify', 'shop', '--set', 'max_connections=90')
    await shop.borealis('cluster', 'modify', 'restored', '--pause-jobs')
    const password = 'only-for-the-check'
    await shop.rds.modifyDBCluster({ DBClusterIdentifier: 'restored', MasterUserPassword: password })

    await t.test('lists what differs', async () => {
      const listed = await shop.borealis('cluster', 'swap', 'shop', 'restored', '--dry-run')
      t.diagnostic(listed)
      assert.match(listed, /^parameter max_connections +90 +default$/m)
      assert.match(listed, /without a counterpart.*: shop-2$/m)
      const sharedMs = Date.parse(/commits to shop after (.*) stay behind/.exec(listed)?.[1] ?? '')
      assert.ok(sharedMs > goodMs - 5000 && sharedMs <= goodMs + 2000, `${sharedMs - goodMs} ms`)
    })

    const restored = await shop.endpoint('writer', 'restored')
    await using checking = await until(
      'it has its password',
      () => shop.connect(restored, { password }).catch(() => undefined),
      WAIT_MS_MAX,
    )
    await using idle = await shop.connect(proxy)
    await idle.value('SELECT 1')
    const connect = async (way: string) => {
      const session = await shop.connect(ways[way] ?? assert.fail(way))
      return sessionOf(
        (sql) => session.value(sql).then(() => []),
        () => Promise.resolve(session[Symbol.asyncDispose]()).catch(() => {}),
      )
    }
    using ledger = new Ledger(connect, { table: 'app.entries' }).runOn(...Object.keys(ways))
    const acknowledged = (way: string, afterMs: number) =>
      ledger.writes.filter(({ id, client }) => client === way && (ledger.acknowledged.get(id) ?? 0) > afterMs)
    const allWrite = (names: readonly string[], afterMs: number) =>
      until('all clients write', () => names.every((way) => acknowledged(way, afterMs).length >= 5), WAIT_MS_MAX)
    await allWrite(Object.keys(ways), 0)
    const output = await shop.borealis('cluster', 'swap', 'shop', 'restored')
    t.diagnostic(output)
    assert.match(output, /jobs are paused in shop.*cluster modify shop --resume-jobs/)
    const swappedMs = Date.now()
    await allWrite(['url', 'port', 'proxy'], swappedMs)
    await ledger.stop()
    const current = await idsOf('shop')

    await t.test('applications write to the restored data, and to nothing else', async () => {
      assert.ok(current.has(-1))
      assert.deepEqual(
        [...ledger.acknowledged].filter(([id, atMs]) => atMs > swappedMs && !current.has(id)),
        [],
      )
      assert.deepEqual(acknowledged('cached address', swappedMs), [])
      assert.equal(await shop.borealis('cluster', 'url', 'shop'), url)
      await assert.rejects(checking.value('SELECT 1'))
      await assert.rejects(idle.value('SELECT 1'), 'a client of the proxy has not noticed the other data')
      assert.partialDeepStrictEqual(
        (await home.status()).clusters.find(({ name }) => name === 'shop'),
        { branchOf: null, expiresAt: null },
      )
    })

    await t.test('the old cluster stays closed through a restart, and its rows can be read', async () => {
      await home.down()
      await home.up()
      shop = await PooledCluster.in(home, 'shop', engine)
      await assert.rejects(shop.run(await shop.endpoint('writer', 'restored'), { password }, 'SELECT 1'), CLOSED)
      assert.match(await shop.borealis('status'), /restored was replaced, and is closed; to open it: .* restored-1/)
      assert.match(
        await shop.borealis('diff', 'restored', '--with', 'shop'),
        /app.entries: [1-9]\d* rows only in restored/,
      )
      const client = engine === 'mysql' ? ['mysql', '-e'] : ['psql', '-c']
      await shop.borealis(client[0]!, 'restored', '--at', 'now', client[1]!, 'SELECT count(*) FROM app.entries')
    })

    await t.test('swapping back shows each acknowledged write in one of the clusters', async () => {
      assert.match((await home.borealis('cluster', 'swap', 'shop', 'restored')).output, /add --back/)
      await shop.borealis('cluster', 'swap', 'shop', 'restored', '--back')
      const old = await idsOf('shop')
      assert.ok(old.size > 0 && old.isDisjointFrom(current))
      assert.deepEqual(
        [...ledger.acknowledged.keys()].filter((id) => !old.has(id) && !current.has(id)),
        [],
      )
      assert.equal(await shop.run({ ...ways.port!, port: readerPort }, {}, 'SELECT 1'), '1')
    })

    await t.test('a stopped cluster is replaced too, and deleting it leaves the data of its clone', async () => {
      await shop.borealis('cluster', 'stop', 'shop')
      await shop.borealis('cluster', 'swap', 'shop', 'restored', '--back')
      await shop.borealis('cluster', 'delete', 'restored')
      await shop.borealis('instance', 'reboot', 'shop-1')
      assert.deepEqual(await idsOf('shop'), current)
    })
  })
