// e2e: release
/** An ordinary user imports a base backup. Its temporary server is isolated from within a user namespace. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'node:test'
import { succeeds } from '../../support/global/paired-regions.ts'
import { PostgresSource } from '../../support/migration/postgres-source.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { OrdinaryUser } from '../../support/security/ordinary-user.ts'

it('imports a base backup in one file, without root', async (t) => {
  const found = await OrdinaryUser.find()
  if (typeof found === 'string') return t.skip(found)
  using user = found
  const source = await PostgresSource.start()
  t.after(() => source.remove())
  await source.query('CREATE TABLE kept AS SELECT 42')
  const file = join(source.folder, 'nightly.tgz')
  const options = ['-d', source.url, '--checkpoint=fast', '-D-', '-Ft', '-Xfetch', '-Z1']
  writeFileSync(file, await source.run('pg_basebackup', ...options), { mode: 0o644 })
  await using home = await RegionHome.makeFor(user, ['--no-demo', '--copies', '1'])
  await home.up()
  await succeeds(home, 'import', file, 'shop')
  assert.match(await succeeds(home, 'psql', 'shop', '-Atc', 'TABLE kept'), /^42$/m)
})
