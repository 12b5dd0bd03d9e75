// e2e: if-time
/** Snapshots of real databases outlive their clusters and their region. */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { readParquet } from '../../support/api/parquet-rows.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { S3_CREDENTIALS, S3Server } from '../../support/fakes/s3-server.ts'
import { until } from '../../support/harness/waiting.ts'
import { clusterEvents } from '../../support/region/cluster-events.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { createValues, expectedTable, MYSQL_VALUES, POSTGRES_VALUES } from './exported-values.ts'

type Query = (home: RegionHome, cluster: string, statement: string) => Promise<string>

/** @returns the first column of the first row */
const postgres: Query = async (home, cluster, statement) => {
  const client = await home.connect(cluster)
  try {
    const { rows = [] } = await client.query<unknown[]>({ text: statement, rowMode: 'array' })
    return `${rows[0]?.[0]}`
  } finally {
    await client.end()
  }
}

const mysql: Query = async (home, cluster, statement) => {
  return (await home.succeeds('mysql', cluster, '-BN', '-e', statement)).trim()
}

const EXPIRY = '<Rule><ID>old</ID><Status>Enabled</Status><Filter/><Expiration><Days>30</Days></Expiration></Rule>'

const ENGINES = [
  {
    engine: 'postgres',
    query: postgres,
    service: 'Backblaze B2' as const,
    skip: false,
    create: `CREATE TABLE kept AS SELECT id, repeat('x', 500) AS text FROM generate_series(1, 20000) id;
      CREATE TABLE parts (id int) PARTITION BY HASH (id);
      CREATE TABLE part PARTITION OF parts FOR VALUES WITH (MODULUS 1, REMAINDER 0);
      ${createValues('odd "values"', POSTGRES_VALUES, '"')}`,
    count: "SELECT count(*) || '-' || sum(id) FROM kept",
    add: 'INSERT INTO kept VALUES (0, NULL)',
    other: 'CREATE TABLE other (id int)',
    values: POSTGRES_VALUES,
    folder: 'postgres/public',
  },
  {
    engine: 'mysql',
    query: mysql,
    service: 'a bucket with Object Lock' as const,
    skip: (await mysqlProblem()) ?? false,
    create: `CREATE DATABASE shop; USE shop; SET cte_max_recursion_depth = 20000;
      CREATE TABLE kept (id int PRIMARY KEY, text varchar(500));
      INSERT INTO kept WITH RECURSIVE n (id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM n WHERE id < 20000)
        SELECT id, REPEAT('x', 500) FROM n;
      CREATE TABLE parts (id int) PARTITION BY HASH (id);
      SET sql_mode = ''; ${createValues('odd "values"', MYSQL_VALUES, '`')}`,
    count: "SELECT CONCAT(COUNT(*), '-', SUM(id)) FROM shop.kept",
    add: 'INSERT INTO shop.kept VALUES (0, NULL)',
    other: 'CREATE TABLE shop.other (id int)',
    values: MYSQL_VALUES,
    folder: 'shop/shop',
  },
]

for (const { engine, query, service, skip, create, count, add, other, values, folder } of ENGINES)
  describe(`snapshots of a ${engine} cluster`, { skip }, () => {
    let server: S3Server
    let home: RegionHome
    /** What the queries returned before the snapshots. */
    const results: string[] = []
    let key = ''

    const startRegion = async (upArguments: readonly string[]): Promise<RegionHome> => {
      const started = await RegionHome.make(['--memory-mib', '256', '--copies', '1', ...upArguments])
      Object.assign(started.environment, {
        BOREALIS_BACKUP_STORE: server.location,
        AWS_ACCESS_KEY_ID: S3_CREDENTIALS.accessKeyId,
        AWS_SECRET_ACCESS_KEY: S3_CREDENTIALS.secretAccessKey,
      })
      await started.up()
      return started
    }

    const run = async (...args: readonly string[]) => (await home.succeeds(...args)).trim()

    before(async () => {
      server = await S3Server.start(service)
      server.lifecycleRules = EXPIRY
      home = await startRegion(['--engine', engine])
    })
    after(async () => {
      await home?.[Symbol.asyncDispose]()
      await server?.[Symbol.asyncDispose]()
    })

    it('are created while the database is used, and when it is deleted', async () => {
      await query(home, 'demo', create)
      results.push(await query(home, 'demo', count))
      await run('snapshot', 'create', 'demo', 'first')
      await query(home, 'demo', add)
      results.push(await query(home, 'demo', count))
      const refused = await home.borealis('cluster', 'delete', 'demo', '--final-snapshot', 'first')
      assert.match(refused.output, /already exists/)
      assert.equal(await query(home, 'demo', count), results.at(-1))
      await run('cluster', 'delete', 'demo', '--final-snapshot', 'last')
      assert.match(await run('snapshot', 'list'), /first +demo .* available .*\n.*last +demo .* available/)
    })

    it('are in danger from a lifecycle rule of their bucket', async () =>
      assert.match(await run('status'), /lifecycle rules destroy the backups in .*"old" deletes objects after 30 days/))

    it('restore clusters with all data and the master user', async () => {
      await run('snapshot', 'restore', 'first', 'one')
      assert.equal(await query(home, 'one', count), results[0])
      await query(home, 'one', add)
      await run('snapshot', 'restore', 'last', 'two')
      assert.equal(await query(home, 'two', count), results[1])
      key = await run('snapshot', 'key')
    })

    it('can be exported, as clusters can', async () => {
      await run('export', 'one', '--to', server.location, '--name', 'all')
      const filesOf = (table: string): Buffer[] =>
        [...server.objects.entries()]
          .filter(([key]) => key.startsWith(`some/prefix/all/${folder}.${table}/1/`) && key.endsWith('.parquet'))
          .map(([, content]) => content)
      const kept = (await readParquet(filesOf('kept'))).rows.map(({ id }) => Number(id))
      // With the row that was added after the snapshot.
      assert.equal(`${kept.length}-${kept.reduce((sum, id) => sum + id, 0)}`, results[1])
      assert.deepEqual(await readParquet(filesOf('odd__values_')), expectedTable(values))
      assert.deepEqual(await readParquet(filesOf('parts')), { types: { id: 'INT32 INT_32' }, rows: [] })
      assert.ok(server.objects.has('some/prefix/all/export_info_all.json'))
    })

    it('are complemented by a continuous backup', async () => {
      await query(home, 'one', add.replace('(0,', '(-1,'))
      results.push(await query(home, 'one', count))
      const writtenMs = Date.now()
      // The log gets the time with the next change.
      await query(home, 'one', other)
      await until(
        'the store has the last change',
        async () => {
          const { clusters } = await home.status()
          return Date.parse(clusters.find(({ name }) => name === 'one')?.backup?.latest ?? '') > writtenMs
        },
        60_000,
      )
      const verified = async () => (await home.status()).clusters.find(({ name }) => name === 'one')?.backup?.verified
      await until('it was compared with the volume', async () => (await verified()) ?? undefined, 60_000)
      assert.deepEqual(await clusterEvents(home, 'one', 'backupDamaged'), [])
    })

    it('can be restored from the store alone, when the home is lost', async () => {
      await home[Symbol.asyncDispose]()
      home = await startRegion(['--no-demo'])
      const wrong = await home.borealis('restore', '--from', server.location)
      assert.match(wrong.output, /the recovery key opens none of the \d+ snapshots/)
      home.environment.BOREALIS_RECOVERY_KEY = key
      const manifest = [...server.objects.keys()].find((name) => name.includes('/snapshots/'))
      server.objects.set(`${manifest}0`, Buffer.from('damaged'))
      const listed = await run('restore', '--from', server.location)
      assert.match(listed, /^warning: a backup is left out: .*demo +first .*demo +last /s)
      await run('restore', 'demo', '--from', server.location)
      assert.equal(await query(home, 'demo', count), results[1])
      await run('restore', 'demo', 'older', '--from', server.location, '--snapshot', 'first')
      assert.equal(await query(home, 'older', count), results[0])
      await run('restore', 'one', '--from', server.location)
      assert.equal(await query(home, 'one', count), results[2])
    })
  })
