// e2e: always
/** `borealis import` from the check to the cutover, under live writes. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ImportSource } from '../../support/migration/import-source.ts'
import { RegionImport } from '../../support/migration/region-import.ts'
import type { RegionHome } from '../../support/region/region-home.ts'
import { withSharedRegion } from '../../support/region/shared-region.ts'
import { filesWith } from '../../support/security/secret-leaks.ts'

describe('borealis import', () => {
  let home: RegionHome
  withSharedRegion((shared) => {
    home = shared
  })

  it('checks a server, follows it, and opens the cluster once the source is idle', async () => {
    await using source = await ImportSource.start('postgres')
    const shop = new RegionImport(home, source, 'imported')
    await source.server.query('CREATE TABLE keyless (id int)')
    assert.match(await shop.run(source.url(), [], 1), /problem: .*keyless.*\n {2}remedy: [\s\S]*nothing was changed/)
    assert.deepEqual([(await home.status()).clusters, await source.server.leftovers()], [[], []])
    await source.server.query('DROP TABLE keyless')

    await source.write()
    await shop.run(source.url())
    await shop.follows()
    await assert.rejects(shop.query('DELETE FROM ledger'), /read-only/)
    assert.deepEqual(filesWith(home, [source.server.login.password.slice(0, 6)]), [])
    assert.match(await shop.run('finish', [], 1), /the source (?:still writes|has written)/)
    await shop.finish()
  })
})
