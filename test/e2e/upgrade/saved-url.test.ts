// e2e: if-time
/** An ordinary user's application knows nothing but the URL of `borealis cluster url`, and keeps writing. */

import assert from 'node:assert/strict'
import { existsSync, symlinkSync } from 'node:fs'
import { basename, join } from 'node:path'
import { it } from 'node:test'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { engineNamed } from '../../../src/engine/engines.ts'
import { selectVersion } from '../../../src/engine/mysql/versions/versions.ts'
import { resolveUpgrade } from '../../../src/engine/versions/version-names.ts'
import { startClusterWith } from '../../../src/testing/test-cluster.ts'
import { Ledger } from '../../robustness/ledger.ts'
import { CREATE_ORDERS, ORDERS, UPGRADES } from '../../support/blue-green/deployed-cluster.ts'
import { mysqlWithPlugins } from '../../support/engines/mysql-with-plugins.ts'
import { engineHome, installed } from '../../support/engines/postgres-instance.ts'
import { succeeds } from '../../support/global/paired-regions.ts'
import { pause } from '../../support/harness/waiting.ts'
import { DRIVERS, MYSQL_DRIVER, suiteOptions } from '../../support/pool/pooled-drivers.ts'
import { queryUrl } from '../../support/pool/proxy-urls.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { OrdinaryUser } from '../../support/security/ordinary-user.ts'

async function connect(url: string) {
  if (url.startsWith('postgresql:')) {
    const client = new pg.Client(url).on('error', () => {})
    await client.connect()
    return {
      query: async (sql: string) => (await client.query(sql)).rows,
      [Symbol.dispose]: () => void client.connection.stream.destroy(),
    }
  }
  const client = await mysql.createConnection(url.replace('/?', '/app?'))
  client.on('error', () => {})
  return {
    query: async (sql: string) => (await client.query<mysql.RowDataPacket[]>(sql))[0],
    [Symbol.dispose]: () => client.destroy(),
  }
}

for (const driver of DRIVERS)
  it(`the URL of a ${driver.engine} cluster follows its writer`, suiteOptions(driver), async (t) => {
    const found = await OrdinaryUser.find()
    if (typeof found === 'string') return t.skip(found)
    using user = found
    const { engine } = driver
    const { from, to } = UPGRADES[engine]
    await using home = await RegionHome.makeFor(user, ['--no-demo', '--copies', '1', '--memory-mib', '256'])
    const kind = engineNamed(engine)
    const build = kind.versions.select(from).name
    // An upgrade from npm's build also installs Debian's build of the old version.
    for (const version of [
      build,
      ...(engine === 'postgres' ? ['17.12'] : []),
      resolveUpgrade(kind, { name: build, build }, to)?.build,
    ]) {
      const { folder } = await (engine === 'mysql' ? mysqlWithPlugins(selectVersion(version).name) : installed(version))
      const link = join(home.root, 'engines', basename(folder))
      if (!existsSync(link)) symlinkSync(folder, link)
    }
    // The user cannot write to the checkout's cache, and every process would compile all modules.
    home.environment.NODE_COMPILE_CACHE = join(home.root, 'compiled')
    const run = (...args: string[]) => succeeds(home, ...args)
    await home.up()
    await run('failure-detection', 'shared')
    const created = await run(
      'cluster',
      'create',
      'demo',
      '--engine',
      engine,
      '--engine-version',
      from,
      '--readers',
      '1',
    )
    const url = (await run('cluster', 'url', 'demo')).trim()
    const { host, hostname } = new URL(url)
    assert(created.includes(`available at ${host}:`), created)
    if (engine === 'mysql') await queryUrl(url, 'CREATE DATABASE app')
    {
      using session = await connect(url)
      await session.query(CREATE_ORDERS)
    }
    // The history has a resolution of one second.
    await pause(2000)
    const empty = new Date().toISOString()
    await pause(2000)

    const keepsWriting = (through: string, change: () => Promise<unknown>) =>
      t.test(`through ${through}`, async () => {
        using ledger = new Ledger(() => connect(url), ORDERS).run()
        await ledger.commits(5).then(() => ledger.check())
        await change()
        await ledger.commits(5).then(() => ledger.check())
        assert.equal((await run('cluster', 'url', 'demo')).trim(), url)
      })

    await keepsWriting('a failover', () => run('failover', 'demo'))
    await run('instance', 'delete', 'demo-1')
    await t.test('after a backtrack', async () => {
      await run('backtrack', 'demo', empty)
      using session = await connect(url)
      assert.deepEqual(await session.query('SELECT id FROM orders'), [])
    })
    await keepsWriting('a restart of the region', async () => {
      await home.down()
      assert.match(await home.up(), new RegExp(`host +${hostname}\n`))
    })
    await keepsWriting('an online upgrade', async () => {
      await run('cluster', 'upgrade', 'demo', '--engine-version', to, '--online')
      assert.match(await queryUrl(url, 'SELECT version()'), new RegExp(`^(PostgreSQL )?${to}\\.`))
      // Unlike the two drivers, these clients compare the address with the certificate.
      const check = engine === 'mysql' ? ['mysql', 'demo', '--ssl-mode=VERIFY_IDENTITY', '-e'] : ['psql', 'demo', '-c']
      await run(...check, 'SELECT 1', `--host=${hostname}`)
    })
  })

it("the testing library's MySQL URL works in mysql2", suiteOptions(MYSQL_DRIVER), async (t) => {
  process.env.BOREALIS_CACHE = engineHome
  const db = await startClusterWith(join(import.meta.dirname, '../../../src/testing/region-main.ts'), {
    engine: 'mysql',
  })
  t.after(() => db.stop())
  assert.equal(await queryUrl(db.url, 'SELECT @@read_only'), '0')
})
