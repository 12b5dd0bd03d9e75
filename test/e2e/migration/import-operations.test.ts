// e2e: if-time
/** Imports beside other operations, from files, when they are canceled, and in the console. */
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { gzipSync } from 'node:zlib'
import { engineNamed } from '../../../src/engine/engines.ts'
import { childrenOf } from '../../../src/system/process/processes.ts'
import { chromiumProblem, launchChromium } from '../../support/console/chromium.ts'
import { ConsoleTab } from '../../support/console/console-tab.ts'
import { succeeds } from '../../support/global/paired-regions.ts'
import { ENGINES, ImportSource, queryTarget } from '../../support/migration/import-source.ts'
import { RegionImport } from '../../support/migration/region-import.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { unpackBundle } from '../../support/region/support-bundle.ts'
import { filesWith } from '../../support/security/secret-leaks.ts'

/** Returns the arguments of a process and of its descendants. */
function argumentsBelow(pid: number): string[] {
  try {
    return [readFileSync(`/proc/${pid}/cmdline`, 'utf8'), ...childrenOf(pid).flatMap(argumentsBelow)]
  } catch {
    return []
  }
}

const skip = await chromiumProblem()

for (const engine of ENGINES)
  describe(engine, () => {
    let home: RegionHome
    let source: ImportSource
    before(async () => {
      home = await RegionHome.make(['--no-demo', '--copies', '1', '--memory-mib', '256'])
      source = await ImportSource.start(engine)
      await home.up()
    })
    after(() => Promise.all([home, source].map((each) => each?.[Symbol.asyncDispose]())))

    it('shows progress everywhere and the password nowhere, and ends with its cluster', { skip }, async () => {
      await using browser = await launchChromium()
      const tab = await ConsoleTab.open(browser, /http\S+/.exec(await succeeds(home, 'console'))![0])
      await tab.sees('Create cluster')
      const shop = new RegionImport(home, source, 'shown')
      const running = shop.run(source.url())
      await Promise.race([shop.copiesSlowly(), running])
      source.network.bytesPerSecond /= 4
      // All forms of the password begin alike.
      const secret = source.server.login.password.slice(0, 6)
      const processes = [process.pid, (await home.status()).agentPid!].flatMap(argumentsBelow).join('\n')
      assert.match(processes, /borealis import[\s\S]*step-main/)
      assert.ok(!processes.includes(secret))
      await tab.visit('clusters/shown')
      await tab.page.getByRole('progressbar', { name: 'Import progress' }).waitFor()
      assert.match(await succeeds(home, 'status'), /migrating[\s\S]*import of shown from 127.0.0.1:\d+: .*\d+% of/)
      assert.deepEqual(await tab.findings(), [])
      await shop.follows()
      await running
      await tab.sees('borealis import finish shown')
      await tab.close()

      const bundle = join(home.root, 'bundle.tar.gz')
      await succeeds(home, 'support-bundle', '--to', bundle)
      assert.ok(![...unpackBundle(bundle).values()].join().includes(secret))
      assert.deepEqual(filesWith(home, [secret]), [])
      await home.deleteCluster('shown')
      await shop.when('it is canceled', ({ state }) => state === 'canceled')
      assert.deepEqual(await source.server.leftovers(), [])
    })

    it('follows through a clone, a failover and a rename', async () => {
      const shop = new RegionImport(home, source, 'shop')
      await source.write()
      await shop.run(source.url(), ['--readers', '1'])
      for (const words of ['cluster stop shop', 'backtrack shop now'])
        assert.match((await home.borealis(...words.split(' '))).output, /is being imported/)
      await succeeds(home, 'cluster', 'branch', 'shop', 'rehearsal')
      const clone = new RegionImport(home, source, 'rehearsal')
      await clone.query('DELETE FROM ledger')
      await succeeds(home, 'failover', 'shop')
      await shop.follows()
      await assert.rejects(shop.query('DELETE FROM ledger'), /read.only/)
      assert.deepEqual(await clone.query('SELECT * FROM ledger'), [])
      await home.deleteCluster('rehearsal')
      await succeeds(home, 'cluster', 'modify', 'shop', '--rename', 'store')
      await new RegionImport(home, source, 'store').finish()
      await home.deleteCluster('store')
    })

    it('refuses a difference, and is canceled without its source', async () => {
      const shop = new RegionImport(home, source, 'canceled')
      await source.stopWrites()
      await shop.run(source.url())
      await source.server.query(
        `${engine === 'mysql' ? 'SET sql_log_bin = 0;' : ''} CREATE INDEX later ON ledger (entry)`,
      )
      const refusal = await shop.run('finish', [], 1)
      assert.match(refusal, /difference: table shop.ledger|DDL on the source has changed indexes/)
      const needsCleanup = (await source.server.leftovers()).length > 0
      source.network.cut()
      const output = await shop.run('cancel').finally(() => source.network.heal())
      assert.equal(/could not be cleaned up[\s\S]*pg_drop_replication_slot/.test(output), needsCleanup, output)
      await shop.when('the source is cleaned up', ({ cleanup }) => cleanup.length === 0)
      assert.deepEqual(await source.server.leftovers(), [])
    })

    it('copies once, with a password file as Windows saves it', async () => {
      const shop = new RegionImport(home, source, 'once')
      const { user, password } = source.server.login
      const [url, file] = [`${engine}://${user}@127.0.0.1:${source.port}`, join(home.root, 'password')]
      writeFileSync(file, 'wrong')
      assert.match(await shop.run(url, ['--password-file', file], 1), /password/)
      writeFileSync(file, `\uFEFF${password}\r\n`, 'utf16le')
      await source.stopWrites()
      assert.match(await shop.run(url, ['--password-file', file, '--check']), /no problem; nothing was changed/)
      await shop.run(url, ['--password-file', file, '--no-follow', '--master-user', 'boss'])
      assert.equal((await home.status()).clusters.find(({ name }) => name === 'once')?.master, 'boss')
      const { host, port } = await home.writer('once')
      await queryTarget(engine, { host, port, user, password }, 'SELECT 1')
      await source.check(shop.query)
      await home.deleteCluster('once')
    })

    it('loads a compressed dump, and leaves nothing of a truncated one', async () => {
      const shop = new RegionImport(home, source, 'loaded')
      await source.stopWrites()
      const [dump, file] = [readFileSync(await source.server.dump()), join(home.root, 'dump')]
      writeFileSync(file, 'Dear reader')
      assert.match(await shop.run(file, [], 1), /is not a PostgreSQL or MySQL dump/)
      writeFileSync(file, dump.subarray(0, dump.indexOf('\n', dump.length >> 1) + 1))
      assert.match(await shop.run(file, [], 1), /truncated|incomplete/)
      writeFileSync(file, gzipSync(dump))
      await shop.run(file, ['--database', 'shop'])
      const { host, port } = await home.writer('loaded')
      const login = {
        host,
        port,
        user: engineNamed(engine).logins.defaultMasterUser,
        password: await home.passwordOf('loaded'),
      }
      await source.check((sql) => queryTarget(engine, login, sql))
    })
  })
