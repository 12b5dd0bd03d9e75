// e2e: if-time
/** Imports of PostgreSQL that must not report success: the cluster would return other results, or allow more, than its source. */
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { withLocal } from '../../../src/engine/postgres/migration/connection/sessions.ts'
import { POSTGRES_IMPORTER as importer } from '../../../src/engine/postgres/migration/copy/importer.ts'
import { POSTGRES_FOLLOWER as follower } from '../../../src/engine/postgres/migration/follow/follower.ts'
import { CONTEXT } from '../../support/migration/postgres-following.ts'
import { PostgresSource } from '../../support/migration/postgres-source.ts'
import { INSPECTION, PostgresTarget, textsOf } from '../../support/migration/postgres-target.ts'

const VERSION = '17.12'

const FORCED = `
CREATE TABLE public.t (id int PRIMARY KEY, tenant text);
INSERT INTO public.t VALUES (1, 'a');
ALTER TABLE public.t ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
CREATE POLICY p ON public.t USING (tenant = current_setting('app.tenant', true));`
const TOTAL = `CREATE FUNCTION public.total() RETURNS bigint LANGUAGE sql SECURITY DEFINER AS 'SELECT count(*) FROM public.t';`

/** The function depends on the time zone of the session that writes. */
const DAYS = `
CREATE FUNCTION day_of(timestamptz) RETURNS date IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN $1::date; END';
CREATE TABLE visits (at timestamptz PRIMARY KEY, day date GENERATED ALWAYS AS (day_of(at)) STORED);`
const VISIT = `SET timezone = 'Asia/Shanghai'; INSERT INTO visits VALUES ('2024-01-02 01:00')`
const OTHER_DAY = /visits has different values .* computed day/

describe('a copy or a dump', () => {
  let source: PostgresSource
  let target: PostgresTarget
  let dumps = 0
  const findings = async () => (await importer.inspect(source.server, { ...INSPECTION, follows: false })).findings

  async function saved(script: string | Buffer) {
    const dump = { path: join(source.folder, 'dump'), database: `dump${++dumps}` }
    await writeFile(dump.path, script)
    return {
      check: async () => textsOf((await importer.inspectDump(dump, INSPECTION))!.findings).join('\n'),
      load: async () => textsOf(await target.load(dump.path, dump.database)).join('\n'),
      query: (sql: string) => target.query(sql, dump.database),
    }
  }

  before(async () => {
    source = await PostgresSource.start()
    target = await PostgresTarget.start(VERSION)
  })
  after(() => Promise.all([source?.remove(), target?.instance.remove()]))

  it('is refused while row security would hide rows from views and functions', async () => {
    await source.query(`${FORCED} ${TOTAL}
      CREATE VIEW direct AS TABLE t; CREATE VIEW of_caller WITH (security_invoker) AS TABLE t;
      CREATE FUNCTION helper() RETURNS bigint LANGUAGE sql AS 'SELECT count(*) FROM public."of_caller"';
      CREATE MATERIALIZED VIEW stored AS SELECT helper();
      CREATE FUNCTION unrelated() RETURNS int LANGUAGE sql SECURITY DEFINER AS 'SELECT 1';
      CREATE TABLE unforced (); ALTER TABLE unforced ENABLE ROW LEVEL SECURITY; CREATE VIEW of_owner AS TABLE unforced;
      CREATE ROLE feed BYPASSRLS; CREATE VIEW of_feed AS TABLE unforced; ALTER VIEW of_feed OWNER TO feed`)
    const named = `${textsOf(await findings(), 'problem')}`.match(/(?<=public\.)\S+(?= of )/g)
    assert.deepEqual(named, ['total()', 'stored', 'direct', 'of_feed'])
    await source.query(
      'CREATE POLICY own ON t TO postgres USING (true); CREATE POLICY own ON unforced TO feed USING (true)',
    )
    assert.deepEqual(textsOf(await findings(), 'problem'), [])
    await target.copy(source.server)
    assert.deepEqual(await target.query('SELECT total(), helper, id FROM stored, direct'), [['1', '1', 1]])
  })

  it('is refused if the rows are hidden behind a trigger, or belong to a member of the master user', async (test) => {
    await source.query('CREATE DATABASE indirect')
    test.after(() => source.query('DROP DATABASE indirect').then(() => source.query('DROP ROLE deploy')))
    const definer = (name: string, body: string) =>
      `CREATE FUNCTION ${name}() RETURNS void LANGUAGE sql SECURITY DEFINER AS '${body}';`
    await source.query(
      `${FORCED} CREATE ROLE deploy IN ROLE postgres;
      CREATE TABLE docs (); ALTER TABLE docs OWNER TO deploy, ENABLE ROW LEVEL SECURITY; CREATE VIEW all_docs AS TABLE docs;
      CREATE FUNCTION take() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN DELETE FROM t; RETURN NULL; END';
      CREATE TABLE buyers (id int PRIMARY KEY);
      CREATE TABLE orders (id int REFERENCES buyers ON DELETE CASCADE) PARTITION BY LIST (id);
      CREATE TABLE part PARTITION OF orders DEFAULT; CREATE VIEW open_orders AS TABLE orders;
      CREATE TRIGGER take AFTER INSERT OR DELETE ON part FOR EACH ROW EXECUTE FUNCTION take();
      CREATE FUNCTION next_id() RETURNS int LANGUAGE sql AS 'SELECT max(id) FROM t';
      CREATE TABLE notes (id int DEFAULT next_id());
      ${definer('place', 'INSERT INTO open_orders VALUES (1)')} ${definer('forget', 'DELETE FROM buyers')}
      ${definer('remark', 'INSERT INTO notes DEFAULT VALUES')} ${definer('look', 'SELECT count(*) FROM orders')}`,
      'indirect',
    )
    const named = `${textsOf(await findings(), 'problem')}`.match(/(?<=public\.)\S+(?= of )/g)
    assert.deepEqual(named, ['forget()', 'place()', 'remark()', 'all_docs'])
  })

  it('names the objects that pg_dump skips', async (test) => {
    await using fresh = await PostgresTarget.start(VERSION)
    test.after(() => source.query('ALTER EXTENSION plpgsql DROP TABLE adopted; DROP TABLE adopted; DROP FUNCTION mine'))
    await source.query(`CREATE TABLE information_schema.kept (); CREATE FUNCTION pg_catalog.mine() RETURNS int RETURN 1;
      CREATE TABLE adopted (); ALTER EXTENSION plpgsql ADD TABLE adopted`)
    const found = await findings()
    await source.query('DROP TABLE information_schema.kept')
    assert.match(`${textsOf(found, 'problem')}`, /system schemas: table information_schema\.kept$/)
    assert.match(`${textsOf(found, 'note')}`, /system schemas.*: function pg_catalog\.mine\(\)/)
    assert.match(
      `${textsOf(await fresh.copy(source.server))}`,
      /only the source has: table public\.adopted of extension/,
    )
  })

  it('fails without following if a generated column gets other values', async () => {
    await using fresh = await PostgresTarget.start(VERSION)
    await source.query(DAYS + VISIT)
    await assert.rejects(fresh.copy(source.server), OTHER_DAY)
  })

  it('names the settings that it cannot read', async () => {
    await source.query(`ALTER ROLE postgres SET timezone = 'UTC'`)
    assert.match(`${textsOf(await findings())}`, /pg_hba\.conf.*hide the source's values: timezone/)
  })

  for (const [encoding, statement] of [
    ['utf16le', "SET NAMES 'LATIN1'"],
    ['utf8', "SET client_encoding = 'LATIN1'"],
  ] as const)
    it(`keeps the text of a LATIN1 script that was saved as ${encoding}`, async () => {
      const dump = await saved(
        Buffer.from(`\ufeff-- postgres\n${statement};\nCREATE TABLE w AS SELECT 'Grüße';`, encoding),
      )
      await dump.load()
      assert.deepEqual(await dump.query('TABLE w'), [['Grüße']])
    })

  it('is refused if all its tables would be left out', async () => {
    await assert.rejects((await saved('\\connect template1\nCREATE TABLE t ();')).check(), /template1 is reserved/)
  })

  it('names what a script leaves uncertain, and fails if it shows that the owner was a superuser', async () => {
    const dump = await saved(FORCED + TOTAL + DAYS)
    assert.match(await dump.check(), /hides rows from: function public\.total\n.*cut between two statements/)
    assert.match(await dump.load(), /hides rows from: function public\.total\(\).*\n.*settings: public\.visits\.day/)
    await assert.rejects(
      (await saved(`ALTER ROLE postgres WITH SUPERUSER; ${FORCED} ${TOTAL}`)).load(),
      /would hide rows/,
    )
  })
})

describe('an import that follows', () => {
  let source: PostgresSource
  let target: PostgresTarget
  const channel = () => ({ id: 'one', source: source.server, isManaged: false })
  const differences = async () => (await follower.compare(target.server, channel(), CONTEXT)).differences.join('\n')

  before(async () => {
    source = await PostgresSource.start()
    await source.query('CREATE DATABASE tenants')
    await source.query(FORCED, 'tenants')
    await source.query(`${DAYS} CREATE ROLE boss SUPERUSER; CREATE ROLE app; GRANT DELETE ON visits TO app;
      GRANT SET ON PARAMETER log_statement TO app`)
    target = await PostgresTarget.start(VERSION)
    await importer.copy(target.server, channel(), { follows: true, jobs: 1 }, CONTEXT)
  })
  after(() => Promise.all([source?.remove(), target?.instance.remove()]))

  it('keeps forced row security', async () => {
    await source.query(`INSERT INTO t VALUES (2, 'b')`, 'tenants')
    assert.equal(await differences(), '')
    assert.deepEqual(await target.query(`SET app.tenant = b; SELECT id FROM t`, 'tenants'), [[2]])
  })

  for (const [change, undo, difference] of [
    ['REVOKE DELETE ON visits FROM app', 'GRANT DELETE ON visits TO app', /changed tables/],
    ['ALTER ROLE boss NOSUPERUSER', 'ALTER ROLE boss SUPERUSER', /changed role privileges/],
    [
      'REVOKE SET ON PARAMETER log_statement FROM app',
      'GRANT SET ON PARAMETER log_statement TO app',
      /system privileges/,
    ],
    ['ALTER ROLE ALL SET work_mem = 999', 'ALTER ROLE ALL RESET ALL', /changed properties/],
    [`ALTER SYSTEM SET timezone = 'Asia/Tokyo'`, 'ALTER SYSTEM RESET ALL', /timezone has changed to Asia\/Tokyo/],
    [VISIT, 'DELETE FROM visits', OTHER_DAY],
  ] as const)
    it(`differs after ${change}`, async (test) => {
      const run = (sql: string) => source.query(sql).then(() => source.query('SELECT pg_reload_conf()'))
      test.after(() => run(undo))
      await run(change)
      assert.match(await differences(), difference)
    })

  it('differs after a grant on the target, but not after a new password', async () => {
    await target.query(`ALTER ROLE app PASSWORD 'for the cutover'`)
    assert.equal(await differences(), '')
    await target.query('GRANT boss TO app')
    assert.match(await differences(), /users have changed role/)
  })

  it('compares both catalogs if the first release with imports has begun it', async () => {
    const asReleased = `UPDATE pg_description SET description = description::jsonb - 'isSealed' #- '{baseline,settings}'
      #- '{baseline,definitions,properties}' #- '{baseline,definitions,role privileges}' #- '{baseline,definitions,system privileges}'
      WHERE classoid = 'pg_subscription'::regclass`
    for (const database of ['postgres', 'tenants'])
      await withLocal(target.server, database, ({ query }) => query(asReleased))
    await target.query('GRANT UPDATE ON visits TO app; ALTER FUNCTION day_of STRICT')
    assert.match(
      await differences(),
      /app in boss.*source has function public.day_of.*target has UPDATE on table public.visits/s,
    )
    await target.query(
      'REVOKE boss FROM app; REVOKE UPDATE ON visits FROM app; ALTER FUNCTION day_of CALLED ON NULL INPUT',
    )
    assert.equal(await differences(), '')
  })
})
