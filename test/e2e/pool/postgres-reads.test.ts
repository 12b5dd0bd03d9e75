// e2e: always
/** Which statements count as reads, with the catalogs of real servers. */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import type pg from 'pg'
import { type CatalogQuery, ReadClassifier } from '../../../src/engine/postgres/pool/reads/read-classifier.ts'
import { INSTALLABLE_MAJORS, installed, PostgresInstance } from '../../support/engines/postgres-instance.ts'
import { someOf } from '../../support/harness/cases.ts'

const LONG_NAME = 'n'.repeat(70)

const SCHEMA = `
  CREATE TABLE t (id serial PRIMARY KEY, n int, at timestamptz, share int, system text, "update" int);
  CREATE TABLE "Größe" (i int);
  CREATE UNLOGGED TABLE unlogged (i int);
  CREATE UNLOGGED TABLE "flüchtig" (i int);
  CREATE UNLOGGED TABLE ${LONG_NAME} (i int);
  CREATE TEMP TABLE scratch (i int);
  CREATE TABLE parted (i int) PARTITION BY LIST (i);
  CREATE TABLE part PARTITION OF parted DEFAULT;
  CREATE TABLE mixed (i int) PARTITION BY LIST (i);
  CREATE TABLE middle PARTITION OF mixed DEFAULT PARTITION BY LIST (i);
  CREATE UNLOGGED TABLE leaf PARTITION OF middle DEFAULT;
  CREATE FOREIGN DATA WRAPPER wrapper;
  CREATE SERVER elsewhere FOREIGN DATA WRAPPER wrapper;
  CREATE FOREIGN TABLE remote (i int) SERVER elsewhere;

  CREATE FUNCTION writes() RETURNS int LANGUAGE plpgsql
    AS 'BEGIN INSERT INTO t DEFAULT VALUES; RETURN 1; EXCEPTION WHEN OTHERS THEN RETURN 0; END';
  CREATE FUNCTION hides() RETURNS int STABLE LANGUAGE sql AS 'SELECT writes()';
  CREATE FUNCTION hides_twice(int, int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN hides(); END';
  CREATE FUNCTION dynamic(q text) RETURNS int STABLE LANGUAGE plpgsql AS 'BEGIN EXECUTE q; RETURN 1; END';
  CREATE FUNCTION defaulted(i int = writes()) RETURNS int STABLE LANGUAGE sql AS 'SELECT i';
  CREATE FUNCTION touch(t) RETURNS int LANGUAGE sql AS 'SELECT writes()';
  CREATE FUNCTION counts(depth int) RETURNS int STABLE LANGUAGE plpgsql AS 'DECLARE c int; BEGIN
    SELECT count(*) INTO c FROM t; IF (depth = 0) THEN RETURN c; ELSIF (depth > 0) THEN RETURN counts(depth - 1); END IF; END';
  CREATE FUNCTION pg_sleep_until(int) RETURNS int LANGUAGE sql AS 'SELECT writes()';
  CREATE OPERATOR <*> (LEFTARG = int, RIGHTARG = int, FUNCTION = hides_twice);
  CREATE AGGREGATE writing_sum(int) (SFUNC = hides_twice, STYPE = int);
  CREATE AGGREGATE plain_sum(int) (SFUNC = int4pl, STYPE = int);
  CREATE FUNCTION undeclared() RETURNS int LANGUAGE sql AS 'SELECT 1';
  CREATE DOMAIN audited AS int CHECK (undeclared() > 0);
  CREATE DOMAIN audited_too AS audited;
  CREATE TYPE audited_row AS (a audited[]);
  CREATE DOMAIN positive AS int CHECK (VALUE > 0);
  CREATE FUNCTION takes(audited) RETURNS int STABLE LANGUAGE sql AS 'SELECT 1';

  CREATE VIEW plain_view AS SELECT id, counts(1), random() FROM t;
  CREATE VIEW writing_view AS SELECT writes();
  CREATE VIEW outer_view AS SELECT (SELECT writes FROM writing_view);
  CREATE VIEW sequence_view AS SELECT nextval('t_id_seq');
  CREATE VIEW locking_view AS SELECT * FROM t FOR SHARE;
  CREATE VIEW operator_view AS SELECT 1 <*> 2 AS x;
  CREATE VIEW window_view AS SELECT writing_sum(n) OVER () AS x FROM t;
  CREATE VIEW unlogged_view AS TABLE unlogged;
  CREATE MATERIALIZED VIEW stored AS SELECT count(*) FROM unlogged;
  CREATE TABLE tenants (name text);
  CREATE POLICY own ON tenants USING (name = current_setting('app.tenant', true));
  CREATE POLICY added ON tenants FOR INSERT WITH CHECK (writes() > 0);
  CREATE TABLE watched (i int);
  CREATE POLICY logs ON watched USING (writes() > 0);
  ALTER TABLE tenants ENABLE ROW LEVEL SECURITY;
  ALTER TABLE watched ENABLE ROW LEVEL SECURITY;
  CREATE ROLE nobody`

const lines = (text: string): string[] => text.trim().split(/\n\s*/)

const READS = lines(`
  SELECT 1;
  /* update */ (select 'insert into', $$ writes() $$) UNION (VALUES ('a', E'\\' delete')) -- for share
  TABLE ONLY public.t
  SELECT share, t.system, t.update, "update" FROM t WHERE id IN (1, 2) AND n>=-1.5e3 ORDER BY n, id LIMIT (1)
  SELECT * FROM "Größe", parted p JOIN (t CROSS JOIN stored) ON true, LATERAL (SELECT 1) x (y), tenants
  WITH RECURSIVE a (i) AS (SELECT 1 UNION SELECT i FROM a), b AS MATERIALIZED (TABLE a) SELECT * FROM a, b
  SELECT extract(year FROM at), substring(system FROM n FOR 2), n IS DISTINCT FROM id, n::numeric(5, 2), at::timestamptz(3) FROM t
  SELECT count(*) FILTER (WHERE n > 0) OVER (PARTITION BY (n)), coalesce(n, 1), CAST(n AS varchar(3)) FROM t
  SELECT * FROM generate_series(1, 3) g (i), unnest(ARRAY[1, 2]) WITH ORDINALITY u (a, b), ROWS FROM (now()) r
  SELECT * FROM t JOIN t u ON t.n = ANY (ARRAY[u.id, u.n])
  SELECT random(), clock_timestamp(), pg_sleep(0), pg_is_in_recovery(), gen_random_uuid(), current_schema()
  SELECT counts(2), plain_sum(id), 1::positive FROM plain_view
  SELECT * FROM t TABLESAMPLE SYSTEM (10) REPEATABLE (1)
  SELECT count(*) FROM information_schema.columns WHERE table_name = 't'
  SELECT count(*) FROM pg_stat_activity, pg_locks, pg_settings
  EXPLAIN (ANALYZE, FORMAT JSON) SELECT * FROM t
  COPY public.t (id, n) TO STDOUT WITH (FORMAT csv, FORCE_QUOTE (n))
  COPY (SELECT * FROM t) TO STDOUT`)

const OTHERS = lines(`
  INSERT INTO t DEFAULT VALUES
  DO 'BEGIN END'
  SELECT 1; TRUNCATE t
  SELECT * FROM t FOR UPDATE
  SELECT * FROM (SELECT * FROM t FOR /**/ KEY SHARE) x
  SELECT * INTO copied FROM t
  SELECT 1into copied
  WITH gone AS (DELETE FROM t RETURNING *) SELECT * FROM gone
  WITH a AS (SELECT 1) UPDATE t SET n = 1
  EXPLAIN ANALYZE CREATE TABLE copied AS SELECT 1
  EXPLAIN ANALYZE EXECUTE prepared
  COPY t FROM STDIN
  COPY t TO 'file'
  COPY unlogged (i) TO STDOUT
  COPY (SELECT writes()) TO STDOUT
  SELECT WRITES /**/ ()
  SELECT DISTINCT ON (1) public."writes"()
  SELECT U&"\\0077rites"()
  WITH writes AS (SELECT 1) SELECT writes()
  SELECT hides()
  SELECT hides_twice(1, 2)
  SELECT dynamic('SELECT 1')
  SELECT defaulted()
  SELECT t.touch FROM t
  SELECT (7::bigint).pg_advisory_lock
  SELECT pg_sleep_until(1)
  SELECT 1<*>-2
  SELECT 1 OPERATOR(public.<*>) 2
  SELECT writing_sum(n) FROM t
  SELECT audited_too '1'
  SELECT '({1})'::audited_row
  SELECT takes(1)
  SELECT nextval('t_id_seq')
  SELECT lastval()
  SELECT txid_current()
  SELECT pg_current_xact_id()
  SELECT pg_current_wal_lsn()
  SELECT pg_notify('a', 'b')
  SELECT table_to_xml('writing_view', true, true, '')
  SELECT not_replicated_yet()
  SELECT * FROM t, public.not_replicated_yet
  SELECT * FROM t JOIN not_replicated_yet USING (id)
  SELECT * FROM pg_temp.t
  SELECT 'unterminated`)

const WRITER_RELATIONS =
  `unlogged flüchtig ${LONG_NAME} scratch mixed remote t_id_seq pg_sequences watched writing_view outer_view
  sequence_view locking_view operator_view window_view unlogged_view`.split(/\s+/)

for (const major of someOf(INSTALLABLE_MAJORS))
  describe(`reads of PostgreSQL ${major}`, () => {
    let instance: PostgresInstance
    let client: pg.Client
    const query: CatalogQuery = async (text) => {
      assert.match(text, /^[\n -~]*$/)
      return (await client.query({ text, rowMode: 'array' })).rows
    }
    const isRead = (sql: string) => new ReadClassifier().classify('', sql, query)

    async function rolledBack(sql: string, check: () => Promise<unknown>): Promise<void> {
      await client.query(`BEGIN; ${sql}`)
      await check().finally(() => client.query('ROLLBACK'))
    }

    async function expectAll(statements: readonly string[], expected: boolean): Promise<void> {
      const classifier = new ReadClassifier()
      const wrong: string[] = []
      for (const sql of statements) if ((await classifier.classify('', sql, query)) !== expected) wrong.push(sql)
      assert.deepEqual(wrong, [])
    }

    before(async () => {
      instance = await PostgresInstance.running('reads', await installed(`${major}`))
      client = await instance.superuser()
      await client.query(SCHEMA)
    })
    after(() => instance?.remove())

    it('knows reads, also as a user without privileges', async () => {
      await rolledBack('SET TRANSACTION READ ONLY', () => client.query(READS.join('\n;')))
      await rolledBack('SET ROLE nobody', () => expectAll([...READS, 'SELECT * FROM t WHERE id = $1'], true))
    })

    it('leaves all else to the writer', () =>
      rolledBack('SET ROLE nobody', () =>
        expectAll([...OTHERS, ...WRITER_RELATIONS.map((name) => `TABLE ${name}`)], false),
      ))

    if (major >= 14)
      it('looks into SQL-standard function bodies', () =>
        rolledBack(
          'CREATE FUNCTION a() RETURNS int STABLE RETURN writes(); CREATE FUNCTION b() RETURNS int STABLE RETURN abs(1)',
          async () => assert.deepEqual([await isRead('SELECT a()'), await isRead('SELECT b()')], [false, true]),
        ))

    it('follows casts and operators that a statement does not name', async () => {
      const cast = 'CREATE CAST (t AS int) WITH FUNCTION touch(t)'
      await rolledBack(cast, () => expectAll(['SELECT t::integer FROM t', 'SELECT CAST(t AS int) FROM t'], false))
      await rolledBack(cast, () => expectAll(['TABLE t'], true))
      await rolledBack(`${cast} AS IMPLICIT`, () => expectAll(['SELECT abs(t) FROM t'], false))
      await rolledBack('CREATE OPERATOR ~~ (LEFTARG = int, RIGHTARG = int, FUNCTION = hides_twice)', () =>
        expectAll(['SELECT 1 LIKE 2'], false),
      )
    })

    it('follows domains and operator classes that a statement does not name', async () => {
      await rolledBack('CREATE DOMAIN logged AS int CHECK (hides() > 0); CREATE TABLE l (n logged)', () =>
        expectAll([`SELECT json_populate_record(l, '{"n": 1}') FROM l`, 'SELECT $1'], false),
      )
      await rolledBack(
        `CREATE FUNCTION compare(point, point) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT writes()';
        CREATE OPERATOR CLASS ordered DEFAULT FOR TYPE point USING btree AS OPERATOR 1 <<, OPERATOR 3 ~=, FUNCTION 1 compare`,
        () => expectAll(['SELECT point(id, n) FROM t ORDER BY 1'], false),
      )
    })

    it("depends neither on the session's search path nor on locks", async () => {
      const other = await instance.superuser()
      await other.query('BEGIN; LOCK t, plain_view, writing_view, tenants')
      await rolledBack(
        `CREATE OPERATOR = (LEFTARG = name, RIGHTARG = name, FUNCTION = namene); CREATE TABLE public.pg_class ();
        SET search_path = public, pg_catalog; SET lock_timeout = 1`,
        async () => {
          await expectAll(['SELECT * FROM plain_view, tenants'], true)
          await expectAll(['TABLE writing_view'], false)
        },
      ).finally(() => other.end())
    })

    it('copes with huge and deeply nested texts', async () => {
      const columns = (count: number) => Array.from({ length: count }, (_, i) => `t.c${i}`).join()
      assert.equal(await isRead(`SELECT ${'('.repeat(30_000)}1${')'.repeat(30_000)}`), true)
      assert.equal(await isRead(`SELECT ${columns(1600)} FROM t`), true)
      for (const list of [columns(5000), '+'.repeat(60_000), '1,'.repeat(10_000_000)])
        assert.equal(await isRead(`SELECT ${list}`), false)
    })
  })
