// e2e: release, alone
/** Imports without root, without volumes, and with several hosts. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdirSync, symlinkSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { basename, join } from 'node:path'
import { it } from 'node:test'
import { installMysql } from '../../../src/engine/mysql/installation/installation.ts'
import { selectVersion } from '../../../src/engine/mysql/versions/versions.ts'
import { spliceTcp } from '../../../src/ipc/splice.ts'
import { engineHome } from '../../support/engines/postgres-instance.ts'
import { HostsRegion } from '../../support/hosts/hosts-region.ts'
import { networkProblem } from '../../support/hosts/network.ts'
import { ENGINES, ImportSource, type Query, queryTarget } from '../../support/migration/import-source.ts'
import { RegionImport } from '../../support/migration/region-import.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { OrdinaryUser } from '../../support/security/ordinary-user.ts'

const SMALL = ['--no-demo', '--copies', '1', '--memory-mib', '256']
const SOURCE_PORT = 7654

async function importBoth(home: RegionHome): Promise<void> {
  await home.up()
  for (const engine of ENGINES) {
    await using source = await ImportSource.start(engine)
    const shop = new RegionImport(home, source, engine)
    await source.write()
    await shop.run(source.url())
    await shop.follows()
    await shop.finish()
    await home.deleteCluster(engine)
  }
}

it('imports without root', async (t) => {
  const found = await OrdinaryUser.find()
  if (typeof found === 'string') return t.skip(found)
  using user = found
  await using home = await RegionHome.makeFor(user, SMALL)
  const { folder } = await installMysql(engineHome, selectVersion().name, undefined)
  symlinkSync(folder, join(home.root, 'engines', basename(folder)))
  await importBoth(home)
  assert.doesNotMatch(home.logs(), /has no sandbox/)
})

it('imports without volumes', async () => {
  await using home = await RegionHome.make(SMALL)
  mkdirSync(join(home.root, 'databases'), { mode: 0o711 })
  await importBoth(home)
})

it('imports with several hosts, and loses the one with manager and writer', {
  skip: await networkProblem(),
}, async () => {
  await using region = await HostsRegion.create(3)
  await using source = await ImportSource.start('postgres')
  const [first, second] = [region.host(1), region.host(2)]
  await first.up('--no-demo')
  await first.borealis('failure-detection', 'shared')
  await region.grow()
  // The source appears at an address of the second host.
  const entrance = createServer({ allowHalfOpen: true }, (client) =>
    spliceTcp(client, connect(source.port, '127.0.0.1')),
  )
  await once(
    second.machine.namespace.inside(() => entrance.listen(SOURCE_PORT).unref()),
    'listening',
  )

  await second.borealis('import', await source.server.dump(), 'loaded')
  assert.equal((await second.home.writer('loaded')).machine, 'host-2')
  await second.borealis('cluster', 'delete', 'loaded')
  await assert.rejects(first.borealis('import', source.url(), 'shop'), /another server on each host/)

  await source.write()
  await first.borealis('import', source.url(`${second.machine.address}:${SOURCE_PORT}`), 'shop')
  const { machine, port } = await second.home.writer('shop')
  assert.equal(machine, 'host-1')
  let address = ''
  const forwarded = await second.machine.forward(() => address, port)
  const target: Query = async (sql) => {
    address = (await second.home.writer('shop')).host
    return queryTarget('postgres', { host: '127.0.0.1', port: forwarded }, sql)
  }
  await first.machine.kill()
  await new RegionImport(second.home, source, 'shop').follows(target)
  await source.stopWrites()
  await second.borealis('import', 'finish', 'shop')
  await source.check(target)
  assert.deepEqual(await source.server.leftovers(), [])
})
