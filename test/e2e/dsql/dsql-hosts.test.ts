// e2e: release, alone
/**
 * DSQL clusters on other kinds of regions: three hosts, one of which is lost; that of an ordinary user; one without mounts.
 *
 *   node_modules/.bin/node --test test/e2e/dsql/dsql-hosts.test.ts
 */
import assert from 'node:assert/strict'
import { symlinkSync } from 'node:fs'
import { basename, join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { enginesFolder } from '../../../src/engine/installation/engines-folder.ts'
import { ENGINE_MAJOR } from '../../../src/records/clusters/dsql-records.ts'
import type { DsqlClusterStatus } from '../../../src/region/messages/dsql-messages.ts'
import { RegionDsqlCluster } from '../../support/dsql/dsql-region.ts'
import { installed } from '../../support/engines/postgres-instance.ts'
import type { RegionHost } from '../../support/hosts/hosts-region.ts'
import { hostsProblem, suiteHosts } from '../../support/hosts/loaded-hosts.ts'
import { eventually } from '../../support/hosts/outside-machine.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { OrdinaryUser } from '../../support/security/ordinary-user.ts'

const TABLE = 'CREATE TABLE entries (id int PRIMARY KEY)'
const UP = ['--no-demo', '--copies', '1', '--memory-mib', '256']

describe('a DSQL cluster on three hosts', { skip: await hostsProblem() }, async () => {
  const region = await suiteHosts(3)

  const sql = (host: RegionHost, statement: string, ...options: readonly string[]): Promise<string> =>
    host.borealis('dsql', 'psql', 'shop', ...options, '-Atc', statement)
  const statusOn = async (host: RegionHost): Promise<DsqlClusterStatus> =>
    (await host.home.status()).dsqlClusters?.[0] ?? assert.fail('there is no cluster')

  before(async () => {
    await region.host(1).up('--no-demo')
    await region.grow()
    await region.host(2).borealis('dsql', 'create', 'shop')
  })

  it('has each instance on another host, and all endpoints by name on every host', async () => {
    const { base, processors, endpoint } = await statusOn(region.host(3))
    assert.equal(new Set([base, ...processors].map((each) => each?.machine)).size, 3)
    assert.equal(endpoint.host, endpoint.dnsName)
    await sql(region.host(1), TABLE)
    await sql(region.host(2), 'INSERT INTO entries VALUES (1)', '--processor', '2')
    await sql(region.host(3), 'INSERT INTO entries VALUES (2)', '--processor', '1')
    assert.equal(await sql(region.host(1), 'SELECT sum(id) FROM entries'), '3')
  })

  it('continues with the same processors when the host of its base is lost', async () => {
    const before = await statusOn(region.host(1))
    const lost = region.host(before.base?.machine)
    const other = region.others(lost)[0]!
    await lost.machine.powerOff()
    await eventually('a commit', () => sql(other, 'INSERT INTO entries VALUES (4) ON CONFLICT DO NOTHING'))
    for (const processor of ['1', '2'])
      assert.equal(
        await eventually('a query', () => sql(other, 'SELECT sum(id) FROM entries', '--processor', processor)),
        '7',
      )
    const { base, processors } = await statusOn(other)
    assert.notEqual(base?.machine, lost.machine.name)
    const runs = (all: DsqlClusterStatus['processors']) => all.map(({ run }) => run)
    assert.deepEqual(runs(processors), runs(before.processors))
  })
})

describe('the region of an ordinary user', async () => {
  const user = await OrdinaryUser.find()
  if (typeof user === 'string') return void it('has DSQL clusters', { skip: user })
  after(() => user[Symbol.dispose]())

  it('has DSQL clusters', async () => {
    const { folder } = await installed(ENGINE_MAJOR)
    await using home = await RegionHome.makeFor(user, UP)
    symlinkSync(folder, join(enginesFolder(home.root), basename(folder)))
    await home.up()
    const cluster = await RegionDsqlCluster.create(home)
    await cluster.query(0, TABLE)
    await cluster.query(1, 'INSERT INTO entries VALUES (1)')
    assert.deepEqual(await cluster.query(0, 'SELECT id FROM entries'), [{ id: 1 }])
  })

  it('refuses them if it cannot mount file systems', async () => {
    await using home = await RegionHome.makeFor(user, UP, user.throughWithoutNamespaces)
    await home.up()
    const { status, output } = await home.borealis('dsql', 'create')
    assert.equal(status, 1)
    assert.match(output, /no DSQL clusters: data is in ordinary directories/)
  })
})
