import assert from 'node:assert/strict'
import { it } from 'node:test'
import { IMMEDIATE_JOB_ROWS_MAX } from '../../../../src/dsql/catalog/install.ts'
import { LIMITS } from '../../../../src/dsql/rules/limits.ts'
import { bothReturn, type Context, conflicts } from './context.ts'

export function ddlTests(c: Context): void {
  it('DDL runs everywhere with the role and the settings of its session', async () => {
    await c.a.ddl('CREATE ROLE builder LOGIN', 'CREATE SCHEMA site', 'GRANT ALL ON SCHEMA site TO builder')
    const builder = await c.cluster.connect(1, { user: 'builder', search_path: 'site', TimeZone: 'Asia/Tokyo' })
    await builder.ddl(
      `CREATE TABLE plan (at timestamptz DEFAULT '2030-01-01 09:00', id uuid DEFAULT gen_random_uuid())`,
    )
    await builder.ddl('GRANT ALL ON plan TO admin')
    await bothReturn(c, `SELECT schemaname || tableowner FROM pg_tables WHERE tablename = 'plan'`, ['sitebuilder'])
    const [id = ''] = await c.a.values('INSERT INTO site.plan DEFAULT VALUES RETURNING id')
    await bothReturn(c, `SELECT id FROM site.plan WHERE at = '2030-01-01 00:00+00'`, [id])
    await assert.rejects(builder.ddl('CREATE TABLE public.denied ()'), { code: '42501' })
    await assert.rejects(builder.run(`SELECT nextval('public.block')`), { code: '42501' })
  })

  it('errors and notices arrive at once, and need no entry', async () => {
    const before = await c.cluster.cluster.processor(0).processor.catchUp()
    await assert.rejects(c.a.ddl('CREATE TABLE typo (a nope)'), (error: { fields: Record<string, string> }) => {
      assert.deepEqual([error.fields.C, error.fields.P, error.fields.W], ['42704', '22', undefined])
      return true
    })
    const skipped = await c.a.prepare('DROP TABLE IF EXISTS typo')
    await skipped.commit()
    assert.deepEqual(
      skipped.notices.map(({ M }) => M),
      ['table "typo" does not exist, skipping'],
    )
    assert.equal(await c.cluster.cluster.processor(0).processor.catchUp(), before)
  })

  it('an earlier transaction gets OC001, and does not delay DDL', async () => {
    await c.a.ddl('CREATE TABLE stock (id int PRIMARY KEY, n int)')
    const reader = await c.cluster.connect(0)
    await Promise.all([reader.session.begin(), c.b.session.begin()])
    await reader.session.query('TABLE stock')
    await c.b.session.query('INSERT INTO site.plan DEFAULT VALUES')
    await c.a.ddl('ALTER TABLE stock ADD note text')
    await assert.rejects(c.b.session.commit(), { code: 'SchemaChanged' })
    await assert.rejects(reader.session.commit(), { code: 'SchemaChanged' })
  })

  it('DDL fails on all servers alike because of a row that was committed after its trial', async () => {
    const prepared = await c.a.prepare('ALTER TABLE stock ADD CHECK (n > 0)')
    await c.b.run('INSERT INTO stock VALUES (1, -1)')
    await assert.rejects(prepared.commit(), { code: '23514' })
    await bothReturn(c, `SELECT count(*) FROM pg_constraint WHERE conrelid = 'stock'::regclass`, ['1'])
  })

  it('what could differ between servers is refused', async () => {
    await c.a.ddl(`CREATE FUNCTION own(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN $1; END'`)
    await c.a.ddl(`CREATE TABLE accepted (a varchar(9) DEFAULT 'now' CHECK (a IN ('x', 'y') AND a ~ '^\\w'),
      b int CHECK (b::text LIKE '1%'), c timestamptz DEFAULT now() CHECK (c > '2020-01-01'))`)
    for (const [statement, message] of Object.entries({
      'CREATE TABLE t (a timestamptz CHECK (a < now()))': /must not use the function now/,
      'CREATE TABLE t (a date CHECK (a < current_date))': /current time/,
      'CREATE TABLE t (a float8 CHECK (length(a::text) < 5))': /cast through text/,
      'CREATE TABLE t (a int, b int GENERATED ALWAYS AS (own(a)) STORED)': /public.own/,
      'CREATE TABLE t (a float8 CHECK (textin(float8out(a)) > $$1$$))': /float8out/,
      'CREATE TABLE t (a int CHECK (a > $$stock$$::regclass::int))': /type regclass/,
      'CREATE DOMAIN d int CHECK (own(VALUE) > 0)': /public.own/,
      'CREATE INDEX ASYNC ON stock (own(n))': /public.own/,
      'CREATE TABLE "ü" (a timestamp DEFAULT \'now\')': /constants now/,
      "CREATE TABLE t (a date CHECK (a < E'\\x6eow'))": /constants now/,
      "CREATE TABLE t (a date CHECK (a < U&'!006eow' UESCAPE '!'))": /constants now/,
      "CREATE TABLE t (a date CHECK (a < 'no' -- '\n 'w'))": /constants now/,
      [`CREATE TABLE t (a date CHECK (a < '${' '.repeat(300)}now'))`]: /constants now/,
      "CREATE VIEW v AS SELECT date 'tomorrow'": /constants now/,
      'ALTER TABLE stock ADD r float8 DEFAULT random()': /rewrite/,
      'ALTER TABLE stock ADD r timestamptz DEFAULT now()': /default value/,
      'CREATE TABLE t (a int, EXCLUDE (a WITH =))': /exclusion/,
      'CREATE TABLE t (a int) PARTITION BY LIST (a)': /partitions/,
      'CREATE TABLE t (a regclass)': /object identifier/,
      'CREATE UNLOGGED TABLE t ()': /unlogged/,
      'CREATE TABLE t AS SELECT random()': /CREATE TABLE AS is not/,
      'CREATE EXTENSION citext': /CREATE EXTENSION is not/,
      'ALTER TABLE stock ENABLE ROW LEVEL SECURITY': /row-level/,
    }))
      await assert.rejects(c.a.ddl(statement), { code: '0A000', message }, statement)
  })

  it('the limits of the schema and of sizes hold', async () => {
    const list = (count: number, item: (i: number) => string): string =>
      Array.from({ length: count }, (_, i) => item(i)).join()
    await c.a.ddl(`CREATE TABLE wide (${list(LIMITS.tableColumns, (i) => `c${i} text`)})`)
    await assert.rejects(c.a.ddl('ALTER TABLE wide ADD more int'), { code: '54011' })
    await assert.rejects(
      c.a.ddl(`CREATE TABLE t (${list(LIMITS.tableIndexes + 1, (i) => `c${i} int UNIQUE`)})`),
      /24 indexes/,
    )
    // The schemas public and site count too.
    for (let i = 2; i < LIMITS.schemas; i++) await c.a.ddl(`CREATE SCHEMA s${i}`)
    await assert.rejects(c.a.ddl('CREATE SCHEMA more'), /10 schemas/)
    await c.a.ddl('CREATE INDEX ASYNC ON wide (c0)')
    await c.a.run(`INSERT INTO wide VALUES (repeat('k', ${LIMITS.keyBytes}))`)
    await assert.rejects(c.a.run(`INSERT INTO wide VALUES (repeat('k', ${LIMITS.keyBytes + 1}))`), /key size/)
    const noise = (bytes: number): string =>
      `(SELECT string_agg(md5(i::text), '') FROM generate_series(1, ${bytes / 32}) i)`
    await c.a.run(`UPDATE wide SET c1 = ${noise(LIMITS.columnBytes)}`)
    await assert.rejects(c.a.run(`UPDATE wide SET c1 = c1 || 'too long'`), /column size/)
    await assert.rejects(c.a.run('UPDATE wide SET c2 = c1, c3 = c1'), /row size/)
  })
}

export function jobTests(c: Context): void {
  const wait = (jobId: string | undefined): Promise<(string | null)[]> =>
    c.b.values(`CALL sys.wait_for_job('${jobId}')`)
  const job = (jobId: string | undefined): string =>
    `SELECT concat_ws(' ', status, job_type, object_name, details) FROM sys.jobs WHERE job_id = '${jobId}'`
  const isValid = (index: string): string => `SELECT indisvalid FROM pg_index WHERE indexrelid = '${index}'::regclass`

  it('an index on a large table is built by a job, and then finds rows and conflicts', async () => {
    // Autovacuum could make a trial be skipped.
    await c.a.ddl('CREATE TABLE large (id int PRIMARY KEY, code int, kind int) WITH (autovacuum_enabled = false)')
    const fill = (first: number, count: number): string =>
      `INSERT INTO large SELECT i, i, 1 FROM generate_series(${first}, ${first + count - 1}) i`
    await assert.rejects(c.a.run(fill(0, LIMITS.transactionRows + 1)), { code: '54000', message: /row limit/ })
    for (let first = 0; first <= IMMEDIATE_JOB_ROWS_MAX; first += LIMITS.transactionRows)
      await c.a.run(fill(first, LIMITS.transactionRows))
    const jobId = await c.a.ddl('CREATE UNIQUE INDEX ASYNC by_code ON large (code)')
    assert.deepEqual(await wait(jobId), ['t'])
    await bothReturn(c, job(jobId), ['completed INDEX_BUILD public.by_code'])
    await bothReturn(c, isValid('by_code'), ['t'])
    await bothReturn(c, 'SET LOCAL enable_seqscan = off; SELECT id FROM large WHERE code = 77', ['77'])
    await conflicts(c, 'INSERT INTO large VALUES (-1, -1)', 'INSERT INTO large VALUES (-2, -1)')
    assert.equal(await c.a.ddl('CREATE INDEX ASYNC IF NOT EXISTS by_code ON large (code)'), undefined)
    await assert.rejects(wait('nonsense'), { code: '22P02' })
  })

  it('a unique index on duplicates fails, and stays invalid until it is dropped', async () => {
    const jobId = await c.a.ddl('CREATE UNIQUE INDEX ASYNC by_kind ON large (kind)')
    assert.deepEqual(await wait(jobId), ['f'])
    assert.match(`${await c.a.values(job(jobId))}`, /^failed .* duplicate key/)
    await bothReturn(c, isValid('by_kind'), ['f'])
    await c.a.ddl('DROP INDEX by_kind')
  })

  it('a deleted row that only one server still has does not make an index fail there', async () => {
    await c.a.ddl('CREATE TABLE "Divisors" (n int)')
    await c.a.run('INSERT INTO "Divisors" VALUES (0), (1)')
    const create = (name: string): string => `CREATE INDEX ASYNC ${name} ON "Divisors" ((100 / n))`
    await bothReturn(c, job(await c.a.ddl(create('early'))), [
      'failed INDEX_BUILD public.early a row has caused an error with SQLSTATE 22012',
    ])
    const reader = await c.cluster.connect(1)
    await reader.session.begin()
    await c.a.run('DELETE FROM "Divisors" WHERE n = 0')
    await bothReturn(c, job(await c.a.ddl(create('late'))), ['completed INDEX_BUILD public.late'])
    await assert.rejects(reader.session.query('SELECT'))
  })

  it('a constraint is validated by a job', async () => {
    await c.a.ddl('ALTER TABLE large ADD CONSTRAINT positive CHECK (id >= 0) NOT VALID')
    const validate = 'ALTER TABLE ASYNC large VALIDATE CONSTRAINT positive'
    assert.deepEqual(await wait(await c.a.ddl(validate)), ['f'])
    await c.a.run('DELETE FROM large WHERE id < 0')
    assert.deepEqual(await wait(await c.a.ddl(validate)), ['t'])
    await bothReturn(c, `SELECT convalidated FROM pg_constraint WHERE conname = 'positive'`, ['t'])
    await assert.rejects(c.a.ddl('ALTER TABLE ASYNC large VALIDATE CONSTRAINT missing'), { code: '42704' })
    await c.a.ddl('ALTER TABLE large ADD CONSTRAINT stocked FOREIGN KEY (kind) REFERENCES stock NOT VALID')
    assert.deepEqual(await wait(await c.a.ddl('ALTER TABLE ASYNC large VALIDATE CONSTRAINT stocked')), ['t'])
    await c.a.ddl('ALTER TABLE stock ADD CONSTRAINT filled CHECK (n > 0) NOT VALID')
    assert.deepEqual(await wait(await c.a.ddl('ALTER TABLE ASYNC stock VALIDATE CONSTRAINT filled')), ['f'])
    const builder = await c.cluster.connect(0, { user: 'builder' })
    await assert.rejects(builder.ddl(validate), { code: '42501' })
  })

  it('DROP INDEX cancels a job, and other jobs outlive the processor that has submitted them', async () => {
    // Without their services, the processors start no job.
    for (const services of c.cluster.services) services.close()
    const cancelled = await c.a.ddl('CREATE INDEX ASYNC dropped ON large (kind)')
    const resumed = await c.a.ddl('CREATE INDEX ASYNC resumed ON large (kind)')
    await c.a.ddl('DROP INDEX dropped')
    await bothReturn(c, job(resumed), ['submitted INDEX_BUILD public.resumed'])
    await bothReturn(c, isValid('resumed'), ['f'])
    await c.cluster.restartServices()
    ;[c.a, c.b] = await Promise.all([c.cluster.connect(0), c.cluster.connect(1)])
    assert.deepEqual([await wait(cancelled), await wait(resumed)], [['f'], ['t']])
  })
}
