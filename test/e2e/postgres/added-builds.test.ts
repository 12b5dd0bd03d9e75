// e2e: if-time
/** `borealis engine add postgres`, in a home with engines of its own. */
import assert from 'node:assert/strict'
import { globSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { dirname } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { enginesFolder } from '../../../src/engine/installation/engines-folder.ts'
import { findCondaClient } from '../../../src/engine/packages/conda-forge.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { RegionHome } from '../../support/region/region-home.ts'

const UP = ['--no-demo', '--memory-mib', '128', '--copies', '1']
const [SERVER] = globSync('/usr/lib/postgresql/1[4-8]/bin/postgres')

/** Finds each character in the index, whose order depends on the version of ICU. */
const FIND_WORDS = `SET enable_hashjoin = off; SET enable_mergejoin = off;
  SELECT count(*) FROM generate_series(160, 55000) i JOIN words ON word = chr(i) || 'x'`

describe('a build of PostgreSQL that is added', { skip: whyNoMount() ?? false }, () => {
  let home: RegionHome
  function useHome(next: RegionHome): void {
    home = next
    delete home.environment.BOREALIS_POSTGRES_PACKAGES
  }
  before(async () => {
    useHome(await RegionHome.make(UP))
    rmSync(enginesFolder(home.root))
    await home.up()
  })
  after(() => home?.[Symbol.asyncDispose]())

  async function run(expected: number, line: string, ...more: string[]): Promise<string> {
    const { status, output } = await home.borealis(...line.split(' '), ...more)
    assert.equal(status, expected, output)
    return output.trim()
  }
  const sql = (cluster: string, statement: string) => run(0, `psql ${cluster} -qAtc`, statement)
  const builds = () => readdirSync(enginesFolder(home.root)).filter((name) => name.includes('postgres-build-'))

  it("from an installed server replaces npm's", { skip: !SERVER && 'postgresql is not installed' }, async () => {
    const from = dirname(dirname(SERVER!))
    const add = `engine add postgres --from ${from}`
    const major = from.slice(-2)
    const list = await run(0, 'engine list')
    const [, npm = ''] = new RegExp(`^postgres +(${major}\\.\\d+) .* npm$`, 'm').exec(list) ?? []
    assert.match(list, /^warning: PostgreSQL .* from npm.*engine add postgres/m)
    await run(0, `cluster create shop --engine-version ${npm}`)
    await sql(
      'shop',
      `CREATE TABLE words (word text COLLATE "und-x-icu" PRIMARY KEY);
      INSERT INTO words SELECT chr(i) || 'x' FROM generate_series(160, 55000) i`,
    )
    assert.match(await run(0, 'doctor'), new RegExp(`^warning +PostgreSQL ${npm}.* from npm.*engine add`, 'm'))

    const [, name = ''] = /get (\d+\.\d+\.local)/.exec(await run(0, add)) ?? []
    await run(0, `cluster create fresh --engine-version ${major} --readers 1`)
    const versions = (await home.status()).clusters.map((each) => [each.name, each.engineVersion])
    assert.deepEqual(Object.fromEntries(versions), { shop: npm, fresh: name })
    await sql('fresh', 'CREATE EXTENSION pg_stat_statements; CREATE EXTENSION aws_s3 CASCADE')
    await run(0, 'failover fresh')
    const change = { DBClusterIdentifier: 'fresh', EnableIAMDatabaseAuthentication: true }
    await home.api((rds) => rds.modifyDBCluster(change))
    const before = builds()
    assert.match(await run(1, add), /in use by cluster fresh/)
    assert.match(await run(1, `engine remove postgres ${name}`), /needed by cluster fresh/)
    assert.deepEqual(builds(), before)

    // A host's release can be older than npm's.
    if (Number(name.split('.')[1]) >= Number(npm.split('.')[1])) {
      await run(0, `cluster modify shop --engine-version ${name}`)
      assert.equal(await sql('shop', FIND_WORDS), '54841')
    }
    for (const cluster of ['shop', 'fresh']) await home.deleteCluster(cluster)
    for (const each of [name, npm]) await run(0, `engine remove postgres ${each}`)
    assert.deepEqual(builds(), [])
  })

  const skip = findCondaClient() === undefined && 'micromamba is not installed'
  it('from conda-forge says what it lacks, takes over earlier data, and is installed again when the home has moved', {
    skip,
  }, async () => {
    await run(0, 'cluster create forge --engine-version 13')
    await sql('forge', 'CREATE TABLE kept AS SELECT 7 AS n')
    const added = await run(0, 'engine add postgres --from conda-forge --engine-version 16')
    assert.match(added, /get 16\.\d+\.conda;.*\nthis build lacks ICU collations, IAM database authentication/)
    await run(0, 'cluster modify forge --engine-version 16 --allow-major-version-upgrade')
    await run(0, 'engine remove postgres 13.23')
    await home.down()
    const [root, before] = [home.root, builds()]
    renameSync(root, `${root}-moved`)
    useHome(RegionHome.existing(`${root}-moved`, UP))
    await home.up()
    assert.equal(await sql('forge', 'CREATE EXTENSION pg_stat_statements; SELECT n FROM kept'), '7')
    assert.ok(!builds().some((name) => before.includes(name)))
    assert.match(await run(0, 'engine list'), /^postgres +16\.\d+\.conda +16\.\d+ +1 +0 +conda-forge$/m)
  })

  it('without syncfs runs clusters, and recovers', { skip }, async () => {
    await run(0, 'engine add postgres --from conda-forge --engine-version 16.2')
    await run(0, 'cluster create early --engine-version 16.2.conda --readers 1')
    await sql('early', 'CREATE TABLE kept AS SELECT 7 AS n')
    await run(0, 'failover early')
    await run(0, 'cluster branch early recovered')
    assert.equal(await sql('recovered', "SELECT n, current_setting('recovery_init_sync_method') FROM kept"), '7|fsync')
    for (const cluster of ['recovered', 'early']) await home.deleteCluster(cluster)
    await run(0, 'engine remove postgres 16.2.conda')
  })

  it('also runs new DSQL clusters', { skip }, async () => {
    await run(0, 'dsql create ledger')
    for (const statement of ['CREATE TABLE t (id int PRIMARY KEY)', 'INSERT INTO t VALUES (7)'])
      await run(0, 'dsql psql ledger --processor 1 -c', statement)
    assert.equal(await run(0, 'dsql psql ledger --processor 2 -qAtc', 'SELECT id FROM t'), '7')
    assert.match(await run(0, 'engine list'), /^postgres +16\.\d+\.conda +16\.\d+ +2 /m)
  })
})
