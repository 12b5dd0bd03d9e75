// e2e: if-time
/** Checks and copies of PostgreSQL sources: of each version without a superuser, with extensions, and with changes meanwhile. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { withSource } from '../../../src/engine/postgres/migration/connection/sessions.ts'
import { POSTGRES_IMPORTER } from '../../../src/engine/postgres/migration/copy/importer.ts'
import { listRelations } from '../../../src/engine/postgres/migration/copy/source/source-catalog.ts'
import { planParts, rowsOf } from '../../../src/engine/postgres/migration/copy/source/table-parts.ts'
import { someOf } from '../../support/harness/cases.ts'
import { until } from '../../support/harness/waiting.ts'
import { PostgresSource } from '../../support/migration/postgres-source.ts'
import { INSPECTION, PostgresTarget, textsOf } from '../../support/migration/postgres-target.ts'
import { createTraps, DEFINITIONS, TRAP_DATABASES } from '../../support/migration/postgres-traps.ts'

const inspect = ({ server }: PostgresSource, version?: string) =>
  POSTGRES_IMPORTER.inspect(server, { ...INSPECTION, version, follows: false })

async function targetFor(source: PostgresSource, version?: string): Promise<PostgresTarget> {
  const inspection = await inspect(source, version)
  assert.deepEqual(textsOf(inspection.findings, 'problem'), [])
  return PostgresTarget.start(inspection.version, inspection.parameters)
}

describe('a source without a superuser', () => {
  for (const major of someOf([11, 12, 13, 14, 15, 16, 17, 18]))
    it(`is copied from ${major} without a failed statement`, async () => {
      await using source = await PostgresSource.start({ major, isLikeRds: true })
      await createTraps(source)
      await using target = await targetFor(source)
      const notes = textsOf(await target.copy(source.server))
      assert.deepEqual(source.errors, [])
      assert.equal(Number.parseInt(target.server.version, 10), Math.max(major, 13))
      assert.equal(notes[0], 'these roles need a password: app, boss, feed, legacy')
      assert.doesNotMatch(notes.join('\n'), major < 15 ? /left out(?!.*(?:app\.tenant|pg_read_all_data))/ : /left out/)
      for (const database of TRAP_DATABASES) {
        await target.assertEquals(source, database)
        const mayCreate = "SELECT has_schema_privilege('legacy', 'public', 'CREATE')"
        assert.deepEqual(
          await target.query(mayCreate, database),
          (await source.query(mayCreate, database)).map(Object.values),
        )
      }
    })

  it('has each problem named with a remedy', async () => {
    await using source = await PostgresSource.start({ major: 11, isLikeRds: true })
    await source.query('CREATE DATABASE private')
    await source.query('CREATE DATABASE crowded CONNECTION LIMIT 0')
    await source.query(`REVOKE CONNECT ON DATABASE private FROM PUBLIC;
      CREATE SCHEMA hidden CREATE TABLE secrets (id serial); SELECT lo_create(1);
      CREATE EXTENSION file_fdw; CREATE EXTENSION pageinspect;
      CREATE FUNCTION native(int) RETURNS int LANGUAGE internal AS 'int4abs';
      SET ROLE postgres;
      CREATE TYPE harmless AS RANGE (subtype = float8); CREATE AGGREGATE total(int) (sfunc = int4pl, stype = int);
      CREATE TABLE guarded (); ALTER TABLE guarded ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
      CREATE TABLE ancient (at abstime) WITH OIDS`)
    const { findings } = await inspect(source)
    const problems = findings.filter(({ is, remedy }) => is === 'problem' && remedy)
    assert.deepEqual(
      problems.map(({ text }) => text.split(': ')[1]),
      [
        'file_fdw',
        'private',
        'crowded',
        'sequence hidden.secrets_id_seq, table hidden.secrets',
        'table public.guarded',
        'rdsadmin',
        'function public.native(integer)',
        'table public.ancient',
        'table public.ancient',
      ],
    )
    assert.deepEqual(source.errors, [])
  })
})

describe('a source', () => {
  for (const major of someOf([11, 12, 13, 14, 15, 16, 17, 18]))
    it(`of ${major} has the same definitions in 18, and gives out no id again`, async () => {
      await using source = await PostgresSource.start({ major })
      await source.query(DEFINITIONS)
      await source.query('BEGIN; INSERT INTO kinds.votes DEFAULT VALUES; ROLLBACK')
      await using target = await targetFor(source, '18')
      assert.deepEqual(textsOf(await target.copy(source.server)).slice(1), ['tables compared: 7, all equal'])
      assert.deepEqual(await target.query('INSERT INTO kinds.votes DEFAULT VALUES RETURNING id, vote'), [[3, '👍']])
    })

  it('brings its locales, extensions and their data', async () => {
    const settings = { shared_preload_libraries: 'pg_cron', max_prepared_transactions: '3', lc_monetary: 'de_DE.UTF-8' }
    await using source = await PostgresSource.start({ settings })
    await source.query("CREATE DATABASE größe TEMPLATE template0 LOCALE 'sv_SE.UTF-8'")
    await source.query("CREATE DATABASE icu TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'de-u-kn'")
    await source.query(`CREATE EXTENSION vector; CREATE EXTENSION pg_cron; CREATE EXTENSION pg_partman; CREATE EXTENSION postgres_fdw;
      SELECT cron.schedule('0 0 30 2 *', 'SELECT 1'), lo_create(1);
      CREATE TABLE items AS SELECT '[1,2]'::vector(2) AS v, 1234.5::money AS price; CREATE INDEX ON items USING hnsw (v vector_l2_ops);
      CREATE TABLE parted (id int NOT NULL) PARTITION BY RANGE (id); SELECT create_parent('public.parted', 'id', '10');
      CREATE ROLE remote; CREATE SERVER other FOREIGN DATA WRAPPER postgres_fdw; ALTER SERVER other OWNER TO remote;
      CREATE USER MAPPING FOR remote SERVER other OPTIONS (password 'p'); CREATE FOREIGN TABLE far (i int) SERVER other;
      CREATE TYPE span AS RANGE (subtype = float8)`)
    assert.match(textsOf((await inspect(source, '16')).findings, 'problem').join(), /downgrade.*pg_cron/)
    await using target = await targetFor(source, '17.12')
    assert.deepEqual(textsOf(await target.copy(source.server)).slice(1), [
      'the rows of "cron"."job" in database "postgres" are left out',
      'tables compared: 8, all equal',
    ])
    for (const sql of [
      'SELECT datname, datcollate, datlocprovider, datlocale FROM pg_database WHERE NOT datistemplate ORDER BY 1',
      'SELECT * FROM items, part_config',
      'SELECT srvowner::regrole, usename FROM pg_foreign_server, pg_user_mappings',
      'SHOW max_prepared_transactions',
    ])
      assert.deepEqual(await target.query(sql), (await source.query(sql)).map(Object.values))
  })

  // https://github.com/dimitri/pgcopydb/issues/484
  it('gets its indexes and materialized views whose functions rely on search_path', async () => {
    await using source = await PostgresSource.start({ major: 15 })
    await source.query(`CREATE EXTENSION unaccent; CREATE TABLE names AS SELECT 'Zoë' AS name;
      CREATE FUNCTION plain(text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT unaccent($1)';
      CREATE INDEX ON names (plain(name)); ALTER TABLE names ADD size int GENERATED ALWAYS AS (length(name)) STORED;
      CREATE MATERIALIZED VIEW words AS SELECT word FROM ts_stat('SELECT to_tsvector(name) FROM names')`)
    await using target = await targetFor(source)
    await target.copy(source.server)
    assert.deepEqual(await target.query("SELECT count(*), 'names_plain_idx'::regclass FROM words"), [
      ['1', 'names_plain_idx'],
    ])
  })

  it('gets the values of materialized views that a cast from text would change', async () => {
    await using source = await PostgresSource.start({ major: 15 })
    await source.query(`CREATE TYPE mood AS ENUM ('sad', 'ok');
      CREATE FUNCTION guess(text) RETURNS mood RETURN 'sad'::mood; CREATE CAST (text AS mood) WITH FUNCTION guess;
      CREATE MATERIALIZED VIEW odd AS SELECT 'ok'::mood, 0::regclass, '' AS empty, ' "(a,\\' AS quoted, B'101' AS bits`)
    await using target = await targetFor(source)
    await target.copy(source.server)
    assert.deepEqual(await target.query('TABLE odd'), [['ok', '-', '', ' "(a,\\', '101']])
  })

  it('has each row of a large table in one part', async () => {
    await using source = await PostgresSource.start()
    await source.query('CREATE TABLE big AS SELECT generate_series(1, 50000) AS i')
    const parts = planParts(await withSource(source.server, null, listRelations), 3, source.major, 1)
    assert.equal(parts.length, 3)
    const counts = `SELECT count(*)::int AS all, count(DISTINCT i)::int AS distinct FROM (${parts.map(rowsOf).join(' UNION ALL ')}) p`
    assert.deepEqual(await source.query(counts), [{ all: 50_000, distinct: 50_000 }])
  })
})

describe('a change during the copy', () => {
  /** Holds the copy between its snapshot and its rows, with a table of the same name in an open transaction. */
  async function copyAround(source: PostgresSource, target: PostgresTarget, change: () => Promise<unknown>) {
    await source.query('CREATE TABLE a AS SELECT 1 AS i; CREATE TABLE b AS SELECT 1 AS i')
    const blocker = await target.instance.connect()
    await blocker.query('BEGIN; CREATE TABLE a ()')
    const copied = target.copy(source.server)
    copied.catch(() => {})
    await until('the copy waits', async () => (await target.query('SELECT FROM pg_locks WHERE NOT granted')).length > 0)
    await change()
    await blocker.end()
    return copied
  }

  it('is not copied', async () => {
    await using source = await PostgresSource.start()
    await using target = await PostgresTarget.start('17')
    await copyAround(source, target, () => source.query('DELETE FROM a; INSERT INTO b VALUES (2)'))
    assert.deepEqual(await target.query('SELECT * FROM a, b'), [[1, 1]])
  })

  it('is an error if it empties the snapshot', async () => {
    await using source = await PostgresSource.start()
    await using target = await PostgresTarget.start('17')
    await assert.rejects(
      copyAround(source, target, () => source.query('ALTER TABLE b ALTER i TYPE bigint')),
      /"b" was truncated or rewritten/,
    )
  })

  it('can be retried if the source crashes within a table', async () => {
    await using source = await PostgresSource.start()
    await using target = await PostgresTarget.start('17')
    await source.query(`CREATE TABLE big AS SELECT repeat('x', 1000) FROM generate_series(1, 30000);
      ALTER TABLE big ADD CHECK (pg_advisory_xact_lock_shared(1)::text = '')`)
    const blocker = await target.instance.connect()
    await blocker.query('SELECT pg_advisory_lock(1)')
    const failed = assert.rejects(target.copy(source.server), { code: 'Unreachable' })
    const isHeldBack = "SELECT FROM pg_stat_activity WHERE wait_event = 'ClientWrite' AND query LIKE 'COPY%'"
    await until('the source waits for the target', async () => (await source.query(isHeldBack)).length > 0)
    await source.kill()
    await blocker.end()
    await failed
  })
})
