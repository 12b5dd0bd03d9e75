// e2e: if-time
/** Tries the tables of `test/e2e/security/forbidden` with the versions that are not the default. */
import { it } from 'node:test'
import { ENGINES } from '../../../src/engine/engines.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { startRegion, tryAllTables, UP_ARGUMENTS } from './forbidden/all-tables.ts'

it('forbidden actions in other versions', { skip: whyNoMount() ?? false }, async (test) => {
  await using home = await RegionHome.make(UP_ARGUMENTS)
  await startRegion(home)
  for (const engine of ENGINES)
    for (const version of engine.versions.available().filter(({ name }) => name !== engine.versions.select().name))
      await test.test(`${engine.productName} ${version.name}`, (t) => tryAllTables(t, home, engine, version))
})
