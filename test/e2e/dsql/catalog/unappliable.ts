import assert from 'node:assert/strict'
import { it } from 'node:test'
import { IMMEDIATE_JOB_ROWS_MAX } from '../../../../src/dsql/catalog/install.ts'
import { LIMITS } from '../../../../src/dsql/rules/limits.ts'
import { bothReturn, type Context } from './context.ts'

/** An immutable expression that raises an internal error (XX000) unless `kind` is `r`. */
const internalError = (kind: string): string => `cardinality(acldefault(${kind}::"char", 10))`

/** An entry that appliers cannot apply would stop every server of the cluster, also those that are started later. */
export function unappliableTests(c: Context): void {
  const jobOf = (jobId: string | undefined): string =>
    `SELECT concat_ws(': ', status, details) FROM sys.jobs WHERE job_id = '${jobId}'`

  it('values that PostgreSQL stores but does not read are refused', async () => {
    await c.a.ddl(
      'CREATE DOMAIN present AS int NOT NULL',
      'CREATE DOMAIN moment AS timestamp(0)',
      'CREATE TABLE extremes (p present DEFAULT 1, m moment, t timestamp(0), z timestamptz(0), i interval, j json)',
    )
    const refused = [
      ['p', '(SELECT p FROM extremes WHERE false)', '23502'],
      ...['m', 't', 'z'].map((column) => [column, `'294276-12-31 23:59:59.9+00'`, '22008']),
      ['i', `'-9223372036854775808 us'`, '22007'],
    ]
    for (const [column, value, code] of refused)
      await assert.rejects(c.a.run(`INSERT INTO extremes (${column}) VALUES (${value})`), { code }, column)
    await c.a.run(
      `INSERT INTO extremes (i, j) VALUES ('9223372036854775807 us', '${'['.repeat(600)}${']'.repeat(600)}')`,
    )
    await bothReturn(c, 'SELECT count(*) FROM extremes', ['1'])
  })

  it('values that would be read differently are refused', async () => {
    await c.a.ddl('CREATE TABLE shifts (id int PRIMARY KEY, starts timetz, code bpchar)')
    const inZone = `SET LOCAL TIME ZONE 'GMT+0100'; INSERT INTO shifts VALUES (1, '12:00')`
    await assert.rejects(c.a.run(inZone), { code: '22000', message: /column "starts"/ })
    await assert.rejects(c.a.run('INSERT INTO shifts VALUES (1, NULL, 0::"char"::bpchar)'), { code: '22000' })
    await assert.rejects(c.a.run('INSERT INTO shifts VALUES (1, NULL, (-56)::"char"::bpchar)'), { code: '22021' })
    await c.a.run(`SET LOCAL TIME ZONE 'GMT+01'; INSERT INTO shifts VALUES (1, '12:00')`)
    await bothReturn(c, `SELECT starts AT TIME ZONE 'UTC' FROM shifts`, ['13:00:00+00'])
  })

  it('a NaN has the same bits everywhere', async () => {
    await c.a.ddl('CREATE TABLE readings (f float8, bits bytea GENERATED ALWAYS AS (float4send(f::float4)) STORED)')
    await assert.rejects(c.a.run(`INSERT INTO readings VALUES ('-NaN')`), { code: '22000', message: /"bits"/ })
    await c.a.ddl('ALTER TABLE readings DROP bits')
    await c.a.run(`INSERT INTO readings VALUES ('-NaN'), ('inf'::float8 - 'inf')`)
    await bothReturn(c, `SELECT encode(float8send(f), 'hex') FROM readings`, ['7ff8000000000000', '7ff8000000000000'])
  })

  it('constraints and generated columns are evaluated with the settings of the appliers', async () => {
    const utc = `(at AT TIME ZONE 'IST' AT TIME ZONE 'UTC')`
    await c.a.ddl(
      `CREATE TABLE checked (at timestamp CHECK (at - ${utc} > '3 hours'))`,
      `CREATE TABLE derived (at timestamp, utc timestamp GENERATED ALWAYS AS ${utc} STORED)`,
    )
    const insert = (table: string): Promise<unknown> =>
      c.a.run(`SET LOCAL timezone_abbreviations = 'India'; INSERT INTO ${table} VALUES ('2030-01-01')`)
    await assert.rejects(insert('checked'), { code: '23514' })
    await assert.rejects(insert('derived'), { code: '22000' })
  })

  it('a row or an index entry that fits only while it is compressed is refused', async () => {
    await c.a.ddl(
      'CREATE TABLE drafts (id int PRIMARY KEY, body text)',
      'CREATE TABLE posts (id int PRIMARY KEY, body text STORAGE PLAIN)',
      'CREATE TABLE covered (id int, body text STORAGE EXTERNAL, PRIMARY KEY (id) INCLUDE (body))',
    )
    await c.a.run(`INSERT INTO drafts VALUES (1, repeat('lorem ipsum ', 1700))`)
    await assert.rejects(c.a.run('INSERT INTO posts TABLE drafts'), { code: '54000', message: /row is too big/ })
    await assert.rejects(c.a.run('INSERT INTO covered TABLE drafts'), { code: '54000', message: /covered_pkey/ })
    await c.a.run(`INSERT INTO posts VALUES (1, repeat('x', 8100)); INSERT INTO covered VALUES (1, repeat('x', 2650))`)
    await bothReturn(c, 'SELECT length(body) FROM posts UNION ALL SELECT length(body) FROM covered', ['8100', '2650'])
  })

  it('a row whose text is too large to decode is refused', async () => {
    await c.a.ddl('CREATE TABLE huge_numbers (j jsonb)')
    const insert = `INSERT INTO huge_numbers SELECT jsonb_agg(1e131071) FROM generate_series(1, 1030)`
    await c.a.session.begin()
    await assert.rejects(c.a.session.query(insert), { code: '54000', message: /transaction size/ })
    await c.a.session.rollback()
  })

  it('an index fails as a job, whatever the class of its error', async () => {
    await c.a.ddl('CREATE TABLE pages (id int PRIMARY KEY, url text STORAGE EXTERNAL)')
    await c.a.run(`INSERT INTO pages VALUES (0, repeat('/a/b', 800))`)
    const bothFail = async (): Promise<void> => {
      for (const [key, failure] of [
        ['url', 'index row size 3223 exceeds maximum 2704 (SQLSTATE 54000)'],
        [internalError('url'), 'a row has caused an error with SQLSTATE XX000'],
      ]) {
        const jobId = await c.a.ddl(`CREATE INDEX ASYNC ON pages (${key})`)
        await c.b.run(`CALL sys.wait_for_job('${jobId}')`)
        await bothReturn(c, jobOf(jobId), [`failed: ${failure}`])
      }
    }
    await bothFail()
    const rows = LIMITS.transactionRows
    for (let first = 1; first <= IMMEDIATE_JOB_ROWS_MAX; first += rows)
      await c.a.run(`INSERT INTO pages SELECT generate_series(${first}, ${first + rows - 1}), 'r'`)
    await bothFail()
  })

  it('an index fails everywhere because of a row that was committed after its trial', async () => {
    await c.a.ddl('CREATE TABLE raced (url text)')
    for (const key of ['url', internalError('url')]) {
      const prepared = await c.a.prepare(`CREATE INDEX ASYNC ON raced (${key})`)
      await c.b.run(`INSERT INTO raced VALUES (repeat('/a/b', 800))`)
      await prepared.commit()
      await bothReturn(c, `SELECT status FROM sys.jobs WHERE job_id = '${prepared.jobId}'`, ['failed'])
      await c.b.run('DELETE FROM raced')
    }
  })

  it('DDL whose trial was blocked fails at its commit, whatever the class of its error', async () => {
    const writer = await c.cluster.connect(0)
    await writer.session.begin()
    await writer.session.query(`INSERT INTO raced VALUES ('blocks the trial')`)
    const before = c.cluster.cluster.adjudicator.position
    const prepared = await c.a.prepare(`CREATE INDEX ASYNC ON raced ((length(url) + ${internalError(`'?'`)}))`)
    await assert.rejects(prepared.commit(), { code: 'XX000', message: /unrecognized object type/ })
    assert.equal(c.cluster.cluster.adjudicator.position, before)
    assert.equal(writer.session.doomedBy?.code, 'SchemaChanged')
  })

  it('rows that a function changes in a transaction with DDL are refused', async () => {
    await c.a.ddl(
      'CREATE TABLE shrinking (id int PRIMARY KEY, dropped int)',
      `CREATE FUNCTION fill_shrinking() RETURNS void LANGUAGE sql AS 'INSERT INTO shrinking VALUES (1, 1)'`,
    )
    const ddl = await c.a.prepare('ALTER TABLE shrinking DROP COLUMN dropped')
    await c.a.session.query('SELECT fill_shrinking()')
    await assert.rejects(ddl.commit(), { code: 'Unsupported' })
    await bothReturn(c, 'SELECT count(dropped) FROM shrinking', ['0'])
  })
}
