// e2e: if-time
/** `borealis import` with physical backups of databases that have all the traps. */
import assert from 'node:assert/strict'
import { mkdirSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { selectVersion } from '../../../src/engine/mysql/versions/versions.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { MysqlSource } from '../../support/engines/mysql-source.ts'
import { MYSQL_8_TRAPS, MYSQL_TRAPS } from '../../support/engines/mysql-traps.ts'
import { succeeds } from '../../support/global/paired-regions.ts'
import { shutDown } from '../../support/migration/physical-backups.ts'
import { PostgresSource } from '../../support/migration/postgres-source.ts'
import { createTraps, readContents, TRAP_DATABASES, TRAP_PASSWORDS } from '../../support/migration/postgres-traps.ts'
import type { RegionHome } from '../../support/region/region-home.ts'
import { withSharedRegion } from '../../support/region/shared-region.ts'

describe('borealis import', { skip: (await mysqlProblem()) ?? false }, () => {
  let home: RegionHome
  withSharedRegion((shared) => {
    home = shared
  })

  it('loads a base backup into a later version, without its superusers', async (t) => {
    const source = await PostgresSource.start({ major: 15 })
    t.after(() => source.remove())
    await createTraps(source)
    await source.run('pg_basebackup', '-d', source.url, '--checkpoint=fast', '--no-sync', '-Ft', '-D', 'backup')
    // Any recovery empties unlogged tables, and advances sequences.
    await source.kill()
    await source.start()
    // A killed import has left this copy.
    mkdirSync(join(home.root, 'imports/0123abcd/data'), { recursive: true })
    const output = await succeeds(home, 'import', join(source.folder, 'backup'), 'based', '--engine-version', '17')
    assert.match(output, /unlogged tables are empty/)
    assert.doesNotMatch(output, /rdsmigration|locks|fsync/)
    for (const database of TRAP_DATABASES)
      assert.deepEqual(
        await readContents(await home.connect('based', { database })),
        await readContents(await source.connect(database)),
      )
    const app = await home.connect('based', { user: 'app', password: TRAP_PASSWORDS.app })
    const { rows } = await app
      .query("SELECT rolname FROM pg_roles WHERE rolsuper OR rolname LIKE 'rds%backup'")
      .finally(() => app.end())
    assert.deepEqual(rows, [{ rolname: 'rdsadmin' }])
    assert.deepEqual(readdirSync(join(home.root, 'imports')), [])
  })

  it("loads MySQL's data directory once its server has stopped", async () => {
    await using source = await MysqlSource.start({ series: selectVersion().series })
    await source.query(`${MYSQL_TRAPS}; ${MYSQL_8_TRAPS}; INSERT INTO shop_main.ledger VALUES (1), (2)`)
    const refused = await home.borealis('import', join(source.folder, 'data'), 'moved')
    assert.match(refused.output, /is running.*shut it down cleanly/s)
    assert.equal(refused.status, 1)
    const output = await succeeds(home, 'import', await shutDown(source), 'moved')
    assert.match(output, /events run in the cluster/)
    assert.doesNotMatch(output, /note: .*(?:wait|will not run)/)
    const facts = `SELECT entries, (SELECT engine FROM shop_main.legacy), (SELECT super_priv FROM mysql.user WHERE user = 'dba'),
      (SELECT status FROM information_schema.events WHERE event_name = 'nightly'), @@event_scheduler FROM shop_main.doubled_totals`
    assert.equal((await succeeds(home, 'mysql', 'moved', '-BNe', facts)).trim(), '4\tMyISAM\tN\tENABLED\tON')
  })
})
