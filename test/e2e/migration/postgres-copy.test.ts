// e2e: always
/** The copy of a running PostgreSQL, as its users see it afterwards. */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import type { Finding, StepProgress } from '../../../src/engine/interface/migration.ts'
import { POSTGRES_IMPORTER } from '../../../src/engine/postgres/migration/copy/importer.ts'
import { authority } from '../../support/engines/postgres-instance.ts'
import { PostgresSource } from '../../support/migration/postgres-source.ts'
import { INSPECTION, PostgresTarget, textsOf } from '../../support/migration/postgres-target.ts'
import { createTraps, LATIN_DATABASE, TRAP_DATABASES, TRAP_PASSWORDS } from '../../support/migration/postgres-traps.ts'

const MORE_TRAPS = `
CREATE TABLE frozen AS SELECT i, i::money AS price FROM generate_series(1, 30000) i;
CREATE TABLE no_columns (); INSERT INTO no_columns DEFAULT VALUES;
REVOKE INSERT, TRUNCATE ON frozen FROM postgres;
CREATE FUNCTION sign_of(n int) RETURNS int SET app.depth = 1 BEGIN ATOMIC SELECT 1; SELECT CASE WHEN n < 0 THEN -1 ELSE 1 END; END;
CREATE PUBLICATION everything FOR ALL TABLES WITH (publish = 'insert');
CREATE ROLE deputy LOGIN PASSWORD 'deputy' IN ROLE postgres;
-- Its owner has no grant on the table: https://github.com/cloudnative-pg/cloudnative-pg/issues/10479
CREATE MATERIALIZED VIEW of_boss AS SELECT count(*) FROM sales.orders;
ALTER MATERIALIZED VIEW of_boss OWNER TO boss;
CREATE FUNCTION refuse() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''no views''; END';
CREATE EVENT TRIGGER no_views ON ddl_command_start WHEN TAG IN ('CREATE VIEW', 'GRANT') EXECUTE FUNCTION refuse();
ALTER DATABASE "${LATIN_DATABASE}" SET default_transaction_read_only = on;
ALTER DATABASE "${LATIN_DATABASE}" CONNECTION LIMIT 1`

describe('a copy of PostgreSQL', () => {
  const progress: StepProgress[] = []
  let source: PostgresSource
  let target: PostgresTarget
  let notes: readonly Finding[]
  const as = (user: keyof typeof TRAP_PASSWORDS, sql: string) =>
    target.query(sql, 'shop', { user, password: TRAP_PASSWORDS[user] })

  before(async () => {
    source = await PostgresSource.start({ settings: { timezone: 'Asia/Tokyo', search_path: 'public,sales' } })
    await createTraps(source)
    await source.query(MORE_TRAPS, 'shop')
    await source.query("ALTER SYSTEM SET app.key = 'k'")
    const server = { ...source.server, tls: 'verify-full', authority: authority.certificate } as const
    const inspection = await POSTGRES_IMPORTER.inspect(server, { ...INSPECTION, follows: false })
    assert.deepEqual(textsOf(inspection.findings, 'problem'), [])
    assert.match(textsOf(inspection.findings).join(), /left out: app\.key.*ACCESS SHARE/)
    target = await PostgresTarget.start(inspection.version, inspection.parameters)
    notes = await target.copy(server, { onProgress: (each) => progress.push(each) })
  })
  after(() => Promise.all([source?.remove(), target?.instance.remove()]))

  it('has all databases with their rows, owners and privileges, and no statement has failed on the source', async () => {
    assert.deepEqual(source.errors, [])
    for (const database of TRAP_DATABASES) await target.assertEquals(source, database)
    const databases = `SELECT datname, datdba::regrole, encoding, datlocprovider, datctype, datconnlimit,
      has_database_privilege('legacy', oid, 'TEMP') FROM pg_database WHERE NOT datistemplate ORDER BY 1`
    assert.deepEqual(await target.query(databases), (await source.query(databases)).map(Object.values))
  })

  it('lets roles log in with SCRAM and MD5 passwords, and gives them their settings and no more rights', async () => {
    assert.deepEqual(await as('app', 'INSERT INTO orders (customer) VALUES (1) RETURNING id'), [[201]])
    const settings = "SELECT current_setting(unnest('{work_mem,app.tenant,timezone,search_path}'::text[]))"
    assert.deepEqual((await as('legacy', settings)).flat(), ['7MB', "it's us", 'Asia/Tokyo', 'public,sales'])
    assert.deepEqual(await as('legacy', 'SELECT id, (SELECT count(*) FROM open_orders) FROM private'), [[1, '200']])
    await assert.rejects(as('legacy', 'TABLE ledger'), /permission denied/)
    await assert.rejects(
      target.query('CREATE TABLE public.t ()', 'shop', { user: 'legacy', password: 'no' }),
      /password/,
    )
    assert.deepEqual(await target.query(`SELECT has_schema_privilege('Odd ''Röle''', 'public', 'CREATE')`, 'shop'), [
      [false],
    ])
    assert.equal((await target.query('TABLE settings', 'postgres', { user: 'deputy', password: 'deputy' })).length, 2)
    assert.deepEqual(await target.query('SELECT rolname FROM pg_roles WHERE rolsuper OR rolbypassrls'), [['rdsadmin']])
  })

  it('has event triggers, publications and statistics', async () => {
    await assert.rejects(as('app', 'CREATE VIEW v AS SELECT 1'), /no views/)
    assert.deepEqual(await as('app', 'SELECT puballtables, pubupdate FROM pg_publication'), [[true, false]])
    assert.deepEqual(await as('app', "SELECT count(*) FROM pg_stats WHERE tablename = 'visits'"), [['2']])
  })

  it('lists what it has changed, and reports its progress', () => {
    assert.deepEqual(textsOf(notes), [
      'these roles need a password: boss, feed',
      'the superuser "boss" becomes a member of rds_superuser',
      'the role "feed" loses BYPASSRLS',
      `the role "postgres" is the master user, with the cluster's password`,
      'tables compared: 16, all equal',
    ])
    assert.ok(progress.every(({ doneBytes }, i) => doneBytes >= (progress[i - 1]?.doneBytes ?? 0)))
    assert.equal(progress.at(-1)?.doneBytes, progress.at(-1)?.totalBytes)
  })
})
