// e2e: if-time
/** Tests replication before and after a failover with every version of PostgreSQL. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import type pg from 'pg'
import { installProblem } from '../../support/engines/install-problem.ts'
import {
  connectAsSuperuser,
  INSTALLABLE_MAJORS,
  installed,
  untilReplayed,
} from '../../support/engines/postgres-instance.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { someOf } from '../../support/harness/cases.ts'
import { until } from '../../support/harness/waiting.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { checkQueryPlans } from './query-plans.ts'

const DEBIAN_RELEASE = '17.12'
const LATEST_RELEASE = '18.6'
/** Searches for each character separately. @param step every how many */
const countWords = (step: number): string =>
  `SET enable_hashjoin = off; SET enable_mergejoin = off;
  SELECT count(*)::int AS count FROM (SELECT i FROM generate_series(160, 55000, ${step}) i) i JOIN words ON word = chr(i) || 'x'`

describe('a cluster of any version', { skip: whyNoMount() ?? false }, () => {
  let home: RegionHome
  before(async () => {
    home = await RegionHome.make(['--no-demo', '--memory-mib', '128', '--copies', '1'])
    await home.up()
  })
  after(async () => home?.[Symbol.asyncDispose]())

  /** Asks the engine whether it is streaming, because a reader can also get WAL from the volume, with more lag. */
  async function streams(cluster: string): Promise<boolean> {
    const { instances } = await home.status()
    const reader = instances.find((each) => each.cluster === cluster && each.role === 'reader')
    if (reader?.state !== 'available') return false
    const client = await connectAsSuperuser(join(home.root, 'instances', reader.name, 'run'), reader.port)
    try {
      return (await client.query(`SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming'`)).rowCount === 1
    } finally {
      await client.end()
    }
  }

  for (const major of someOf(INSTALLABLE_MAJORS)) {
    it(`has a reader that follows the writer, also after a failover: ${major}`, async () => {
      const name = `v${major}`
      await home.succeeds('cluster', 'create', name, '--engine-version', `${major}`, '--readers', '1')
      await until('the reader follows', () => streams(name))
      await home.succeeds('failover', name)
      await until('the old writer follows the new one', () => streams(name))
      await home.succeeds('cluster', 'delete', name)
    })
  }

  it('has extensions and the order of text of Aurora with the build from Debian, also after a crash', async (t) => {
    try {
      await installed(DEBIAN_RELEASE)
    } catch (error) {
      return t.skip(installProblem(error))
    }
    await home.succeeds('cluster', 'create', 'debian', '--engine-version', DEBIAN_RELEASE, '--readers', '1')
    const master = await home.connect('debian')
    try {
      for (const statement of [
        'CREATE EXTENSION vector',
        'CREATE TABLE items (name text PRIMARY KEY, place vector(2))',
        `INSERT INTO items VALUES ('b', '[1,1]'), ('A', '[5,5]'), ('C', '[9,9]')`,
        'CREATE INDEX ON items USING hnsw (place vector_l2_ops)',
        `CREATE DATABASE laden TEMPLATE template0 LOCALE 'de_DE.UTF-8'`,
      ])
        await master.query(statement)
    } finally {
      await master.end()
    }
    // The recovery ends by promotion, which has to recognise the processes of this build.
    const { enginePid } = await home.writer('debian')
    process.kill(enginePid!, 'SIGKILL')
    await until('the writer and the reader answer', async () => {
      const { instances } = await home.status()
      const members = instances.filter((each) => each.cluster === 'debian')
      return members.every((each) => each.state === 'available' && each.enginePid !== enginePid) && streams('debian')
    })
    for (const { name, port, role } of (await home.status()).instances.filter((each) => each.cluster === 'debian')) {
      const client = await connectAsSuperuser(join(home.root, 'instances', name, 'run'), port)
      try {
        if (role === 'reader') {
          const writer = await home.connect('debian')
          await untilReplayed(writer, client).finally(() => writer.end())
        }
        const sorted = await client.query('SELECT name FROM items ORDER BY name')
        assert.deepEqual(
          sorted.rows.map((row) => row.name),
          ['A', 'b', 'C'],
          name,
        )
        const nearest = await client.query(`SELECT name FROM items ORDER BY place <-> '[4,6]' LIMIT 1`)
        assert.equal(nearest.rows[0].name, 'A', name)
      } finally {
        await client.end()
      }
    }
  })

  it('keeps approved query plans although statistics change', async (t) => {
    const { clusters } = await home.status()
    if (!clusters.some(({ name }) => name === 'debian')) return t.skip("Debian's build is not installed")
    await checkQueryPlans(home, 'debian', 'aurora-postgresql17')
  })

  it('can be upgraded to a later release, with its data and extensions', async (t) => {
    try {
      await installed(DEBIAN_RELEASE)
    } catch (error) {
      return t.skip(installProblem(error))
    }
    await home.succeeds('cluster', 'create', 'old', '--engine-version', '17.10', '--readers', '1')
    const before = await home.connect('old')
    try {
      for (const statement of [
        'CREATE EXTENSION hstore',
        'CREATE TABLE words (word text COLLATE "und-x-icu" PRIMARY KEY, more hstore)',
        // Characters from all of Unicode: another version of ICU sorts some of them in another order.
        `INSERT INTO words SELECT chr(i) || 'x', hstore('code', i::text) FROM generate_series(160, 55000) i`,
      ])
        await before.query(statement)
    } finally {
      await before.end()
    }
    // Times of the past are exact to a second.
    await pause(1100)
    const beforeUpgrade = new Date().toISOString()
    await home.succeeds('cluster', 'modify', 'old', '--engine-version', DEBIAN_RELEASE)
    await until('the reader follows', () => streams('old'))
    const instances = (await home.status()).instances.filter((each) => each.cluster === 'old')
    assert.equal(instances.length, 2)
    for (const { name, port } of instances) {
      const client = await connectAsSuperuser(join(home.root, 'instances', name, 'run'), port)
      try {
        const { rows } = await client.query(`SELECT split_part(current_setting('server_version'), ' ', 1) AS release`)
        assert.equal(rows[0].release, DEBIAN_RELEASE, name)
        const found = (await client.query(countWords(1))) as unknown as pg.QueryResult[]
        assert.equal(found.at(-1)?.rows[0].count, 55000 - 160 + 1, `the index of ${name} finds all rows`)
      } finally {
        await client.end()
      }
    }
    // These indexes are sorted in the earlier way.
    const past = await home.borealis('psql', 'old', '--at', beforeUpgrade, '-qAtc', countWords(300))
    assert.match(past.output, /^183$/m)
  })

  it('can be upgraded to another major version, and keeps its data and version when that fails', async (t) => {
    try {
      for (const release of [LATEST_RELEASE, '15.20']) await installed(release)
    } catch (error) {
      return t.skip(installProblem(error))
    }
    const upgrade = ['cluster', 'modify', 'major', '--engine-version', '18', '--allow-major-version-upgrade']
    const ask = async (statement: string): Promise<pg.QueryResult> => {
      const client = await home.connect('major')
      try {
        return await client.query(statement)
      } finally {
        await client.end()
      }
    }
    await home.succeeds('cluster', 'create', 'major', '--engine-version', '14', '--readers', '1')
    for (const statement of [
      'CREATE EXTENSION hstore',
      'CREATE TABLE words (id serial, word text COLLATE "und-x-icu" PRIMARY KEY, more hstore, length int)',
      `INSERT INTO words (word, more, length) SELECT chr(i) || 'x', hstore('code', i::text), 2 FROM generate_series(160, 55000) i`,
      'CREATE INDEX ON words (length) WHERE length > 1',
      'CREATE VIEW versions AS SELECT aurora_version()',
      `CREATE ROLE app LOGIN PASSWORD 'apples-and-pears'`,
      'GRANT SELECT ON words TO app',
      `SELECT lo_from_bytea(4711, 'a large object')`,
    ])
      await ask(statement)
    const { name, port } = await home.writer('major')
    const superuser = await connectAsSuperuser(join(home.root, 'instances', name, 'run'), port)
    // There is no extension that only the old version has.
    const rename = (from: string, to: string) =>
      superuser.query('UPDATE pg_extension SET extname = $2 WHERE extname = $1', [from, to])
    await rename('hstore', 'own_type')
    await superuser.query(`CREATE SUBSCRIPTION news CONNECTION '' PUBLICATION news WITH (connect = false)`)

    const refused = await home.borealis(...upgrade)
    assert.match(
      refused.output,
      /drop the extensions that PostgreSQL 18\.\d+ does not have: own_type \(database postgres\); drop the subscriptions news/,
    )
    // The writer did not stop.
    await rename('own_type', 'hstore')
    await superuser.query('ALTER SUBSCRIPTION news SET (slot_name = NONE)')
    await superuser.query('DROP SUBSCRIPTION news')
    await superuser.end()
    await ask('CREATE TABLE functions (f regproc)')
    const failed = await home.borealis(...upgrade)
    assert.match(failed.output, /continues with version 14\.\d+: pg_upgrade failed: .*reg\* data types.*functions\.f/s)
    assert.equal(failed.status, 1)
    await until('the reader follows', () => streams('major'))
    assert.match((await ask('SELECT version()')).rows[0].version, /^PostgreSQL 14/)
    await ask('DROP TABLE functions')
    await ask(`INSERT INTO words (word) VALUES ('last')`)

    await pause(1100)
    const beforeUpgrade = new Date().toISOString()
    await pause(1100)
    await home.succeeds(...upgrade)
    await until('the reader follows', () => streams('major'))
    const instances = (await home.status()).instances.filter((each) => each.cluster === 'major')
    assert.equal(instances.length, 2)
    for (const each of instances) {
      const client = await connectAsSuperuser(join(home.root, 'instances', each.name, 'run'), each.port)
      try {
        assert.match((await client.query('SELECT version()')).rows[0].version, /^PostgreSQL 18/)
        const found = (await client.query(countWords(1))) as unknown as pg.QueryResult[]
        assert.equal(found.at(-1)?.rows[0].count, 55000 - 160 + 1, `the index of ${each.name} finds all rows`)
        const { rows } = await client.query(`SELECT convert_from(lo_get(4711), 'UTF8') AS text, more->'code' AS code,
          (SELECT aurora_version FROM versions) AS version FROM words WHERE word = 'ax' OR word = chr(160) || 'x'`)
        const values = rows.map(({ text, code, version }) => [text, code, /^18\.\d+\.0$/.test(version)])
        assert.deepEqual(values, [['a large object', '160', true]])
      } finally {
        await client.end()
      }
    }
    assert.equal((await ask(`INSERT INTO words (word) VALUES ('next') RETURNING id`)).rows[0].id > 54_842, true)
    // Only its owner can do this.
    await ask('DROP EXTENSION hstore CASCADE')
    const { host } = new URL((await home.borealis('cluster', 'url', 'major')).output.trim())
    assert.notEqual(host, '')
    const past = await home.borealis(
      'psql',
      'major',
      '--at',
      beforeUpgrade,
      '-qAtc',
      'SELECT version(), count(*) FROM words',
    )
    assert.match(past.output, /^PostgreSQL 14.*\|54842$/m)
    const rewound = await home.borealis('backtrack', 'major', beforeUpgrade)
    assert.match(rewound.output, /had version 14\.\d+ then, and cannot return to it/)
  })
})
