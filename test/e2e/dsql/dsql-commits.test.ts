// e2e: always
/** The commit path of DSQL with two processors and a base, on plain PostgreSQL servers (docs/spec/dsql.md). */
import assert from 'node:assert/strict'
import { after, afterEach, before, describe, it } from 'node:test'
import type { CommitStep } from '../../../src/dsql/interface/server-options.ts'
import type { TextRow } from '../../../src/dsql/interface/transaction.ts'
import { type ClusterSession, DsqlCluster } from '../../support/dsql/dsql-cluster.ts'
import { until } from '../../support/harness/waiting.ts'

let cluster: DsqlCluster
let a: ClusterSession
let b: ClusterSession
/** Runs at the next commit that reaches the step, once. */
let atStep: { readonly step: CommitStep; readonly run: () => Promise<void> } | undefined

async function onStep(step: CommitStep): Promise<void> {
  if (atStep?.step !== step) return
  const { run } = atStep
  atStep = undefined
  await run()
}

/** Only the test with concurrent clients expects a statement to fail on a lock. */
const WAITING = { lock_timeout: '0' }

async function openSessions(): Promise<void> {
  ;[a, b] = await Promise.all([cluster.session(0, WAITING), cluster.session(1, WAITING)])
}

/** Returns the rows of a query, which must be the same on the base and on both processors. */
async function everywhere(sql: string): Promise<readonly TextRow[]> {
  await Promise.all([cluster.base.catchUp(), ...cluster.processors.map(({ processor }) => processor.catchUp())])
  const results = []
  for (const server of [cluster.baseServer, ...cluster.processors.map((each) => each.server)]) {
    const connection = await server.connect()
    results.push(await connection.query(sql))
    connection.close()
  }
  const [first = [], ...others] = results
  for (const rows of others) assert.deepEqual(rows, first)
  return first
}

const rowsOf = async (table: string): Promise<string[]> =>
  (await everywhere(`SELECT t::text FROM ${table} AS t ORDER BY 1`)).map(String)

const countOf = async (id: number): Promise<number> => Number(await everywhere(`SELECT n FROM counts WHERE id = ${id}`))

const increment = (id: number): string => `UPDATE counts SET n = n + 1 WHERE id = ${id}`

describe('the commits of a DSQL cluster', () => {
  before(async () => {
    cluster = await DsqlCluster.start({ faults: { onStep }, log: () => {} })
    await cluster.ddl('CREATE TABLE counts (id int PRIMARY KEY, n int NOT NULL)')
    await openSessions()
    await a.run('INSERT INTO counts SELECT id, 0 FROM generate_series(1, 30) AS id')
  })
  afterEach(async () => {
    assert.deepEqual(cluster.failures.splice(0), [])
    assert.deepEqual(await everywhere('SELECT gid FROM pg_prepared_xacts'), [])
  })
  after(() => cluster?.stop())

  describe('snapshots', () => {
    it('include every commit that another processor has acknowledged', async () => {
      for (let round = 0; round < 20; round++) {
        const [[written] = []] = await (round % 2 ? a : b).run(`${increment(1)} RETURNING n`)
        assert.deepEqual(await (round % 2 ? b : a).run('SELECT n FROM counts WHERE id = 1'), [[written]])
      }
    })

    it('are taken at BEGIN, and a transaction that only reads needs no entry', async () => {
      await a.begin()
      await b.run(increment(2))
      const end = await cluster.processor(0).processor.catchUp()
      assert.deepEqual(await a.query('SELECT n FROM counts WHERE id = 2'), [['0']])
      await a.commit()
      await a.run('SELECT pg_current_xact_id()')
      assert.equal(cluster.adjudicator.position, end)
    })
  })

  describe('conflicts', () => {
    it('refuse the second of two updates of a row, which is prepared and blocks the applier', async () => {
      await Promise.all([a.begin(), b.begin()])
      await Promise.all([a.query(increment(3)), b.query(increment(3))])
      const run = async (): Promise<void> => {
        await b.commit()
        await cluster.processor(0).processor.catchUp()
      }
      atStep = { step: 'prepared', run }
      await assert.rejects(a.commit(), { code: 'Conflict' })
      assert.equal(await countOf(3), 1)
    })

    it('end an open transaction that blocks the applier', async () => {
      await a.begin()
      await a.query(increment(4))
      await b.run(increment(4))
      assert.equal(await countOf(4), 1)
      assert.equal(a.doomedBy?.code, 'Conflict')
    })

    it('terminate the backend of a session that does not roll back', async () => {
      const deaf = await cluster.session(0)
      await deaf.begin({ onDoomed: () => {} })
      await deaf.query(increment(5))
      await b.run(increment(5))
      assert.equal(await countOf(5), 1)
      await assert.rejects(deaf.commit(), { code: 'Conflict' })
    })

    it('do not lose an accepted transaction whose lock was in the way', async () => {
      await a.begin()
      await a.query(`SELECT FROM counts WHERE id = 6 FOR SHARE; ${increment(7)}`)
      const run = async (): Promise<void> => {
        await b.run(increment(6))
        await cluster.processor(0).processor.catchUp()
      }
      atStep = { step: 'prepared', run }
      await a.commit()
      assert.deepEqual([await countOf(6), await countOf(7)], [1, 1])
    })

    it('include the keys that the caller adds', async () => {
      const other = await cluster.session(1)
      await Promise.all([a.begin(), b.begin(), other.begin()])
      await a.commit({ sharedKeys: ['parent'] })
      await b.commit({ sharedKeys: ['parent'] })
      await assert.rejects(other.commit({ writeKeys: ['parent'] }), { code: 'Conflict' })
    })

    it('refuse a writer from before a change of the schema, and end a reader that blocks it', async () => {
      await cluster.ddl('CREATE TABLE changing (id int PRIMARY KEY, v int)')
      await a.run('INSERT INTO changing VALUES (1, 1)')
      await Promise.all([a.begin(), b.begin()])
      await a.query(increment(8))
      await b.query('SELECT FROM changing')
      await cluster.ddl('DROP TABLE changing; CREATE TABLE changing (id text, v text PRIMARY KEY)', 1)
      assert.equal(b.doomedBy?.code, 'SchemaChanged')
      await assert.rejects(a.commit(), { code: 'SchemaChanged' })
      await a.run(`INSERT INTO changing VALUES ('x', 'y'), ('x', 'z'); DELETE FROM changing WHERE v = 'y'`)
      assert.deepEqual([await rowsOf('changing'), await countOf(8)], [['(x,z)'], 0])
    })

    it('lose no increment of clients that retry', async () => {
      const sessions = await Promise.all([0, 0, 1, 1].map((index) => cluster.session(index)))
      const isRetried = (error: { code: string }): false =>
        ['Conflict', '40001', '55P03', '40P01'].includes(error.code) ? false : assert.fail(error as never)
      const run = async (session: ClusterSession): Promise<void> => {
        for (let i = 0; i < 20; i++) await until('a commit', () => session.run(increment(9 + (i % 2))).catch(isRetried))
      }
      await Promise.all(sessions.map(run))
      assert.deepEqual([await countOf(9), await countOf(10)], [40, 40])
    })
  })

  describe('rows', () => {
    const VALUES: Readonly<Record<string, readonly string[]>> = {
      float8: ['0.1::float8 + 0.2', `'-0'`, `'NaN'`, '5e-324'],
      float4: ['1 / 3::float4', `'-Infinity'`],
      numeric: ['1.500', `'NaN'`, '1e-300'],
      timestamptz: [`'2024-03-04 05:06:07.891234+05:45'`, `'0044-03-15 12:00 BC'`, `'infinity'`],
      timestamp: [`'2024-03-04 05:06:07.000001'`],
      date: [`'2024-03-04'`],
      timetz: [`'05:06:07-03:30'`],
      interval: [`'-1 year +2 days -03:04:05.6'`, `'-1 day -1 hour'`],
      bytea: [`'\\x005c27ff'`, `''`],
      text: [`E'\\\\N "a", ''b''\\n\\t\\x01\\x7f ü 😀'`, `''`],
      'char(5)': [`'ab'`],
      'bit(3)': [`B'101'`],
      bool: ['true'],
      json: [`'{"b": 1,  "b": 2}'`],
      jsonb: [`'null'`],
      'text[]': [`ARRAY['NULL', NULL, 'a,b']`, `'[2:3]={a,b}'`],
      inet: [`'10.0.0.1'`],
      money: ['12.34'],
      point: [`'(0.1,2)'`],
      regclass: [`'counts'`],
      counts: ['ROW(NULL, NULL)'],
    }
    const ODD_SETTINGS = {
      DateStyle: 'SQL, DMY',
      IntervalStyle: 'sql_standard',
      TimeZone: 'Asia/Kathmandu',
      extra_float_digits: '-5',
      bytea_output: 'escape',
    }

    for (const key of ['PRIMARY KEY', ''])
      it(`arrive exactly for all types, whatever the settings, ${key === '' ? 'without' : 'with'} a primary key`, async () => {
        const table = `"Types ""${key}"""`
        const types = Object.entries(VALUES)
        const settings = Object.entries(ODD_SETTINGS).map(
          ([name, value]) => `ALTER DATABASE postgres SET ${name} = '${value}';`,
        )
        await cluster.ddl(
          `CREATE TABLE ${table} (id int ${key}, ${types.map(([type]) => `"${type}" ${type}`)}); ${settings.join('')}`,
        )
        await cluster.restartProcessor(0)
        await openSessions()
        const row = (i: number): string => types.map(([, values]) => values[i % (values.length + 1)] ?? 'NULL').join()
        for (let i = 0; i < 5; i++) await a.run(`INSERT INTO ${table} VALUES (${i}, ${row(i)}), (${i + 10}, ${row(i)})`)
        await b.run(`UPDATE ${table} SET (${types.map(([type]) => `"${type}"`)}) = (${row(1)}) WHERE id IN (0, 2)`)
        await a.run(`DELETE FROM ${table} WHERE id >= 10`)
        await a.run(
          `INSERT INTO ${table} SELECT 20 + n, ${types.map(([type]) => `"${type}"`)} FROM (SELECT *, row_number() OVER () AS n FROM ${table}, generate_series(1, 3)) AS tripled`,
        )
        await b.run(`DELETE FROM ${table} WHERE id > 20`)
        await cluster.ddl('ALTER DATABASE postgres RESET ALL')
        assert.equal((await rowsOf(table)).length, 5)
      })

    it('keep TOASTed values, generated columns and identities, and fire no trigger again', async () => {
      await cluster.ddl(`
        CREATE TABLE wide (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, big text, n int, twice int GENERATED ALWAYS AS (2 * n) STORED);
        CREATE FUNCTION bump() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.n = NEW.n + 1; RETURN NEW; END';
        CREATE TRIGGER bump BEFORE INSERT ON wide FOR EACH ROW EXECUTE FUNCTION bump()`)
      await a.run(`INSERT INTO wide (big, n) SELECT string_agg(md5(i::text), ''), 1 FROM generate_series(1, 9000) AS i`)
      await b.run('UPDATE wide SET n = n + 10')
      await a.run('UPDATE wide SET id = DEFAULT')
      assert.deepEqual(await everywhere('SELECT id, length(big), n, twice FROM wide'), [['2', '288000', '12', '24']])
    })

    it('are found by keys that change, are generated or are deferred, and among equal rows', async () => {
      await cluster.ddl(`
        CREATE TABLE pairs (v int, b varchar(9), a numeric, PRIMARY KEY (a, b) INCLUDE (v));
        CREATE TABLE derived (n int, id int GENERATED ALWAYS AS (n + 1) STORED PRIMARY KEY);
        CREATE TABLE swapped (id int PRIMARY KEY DEFERRABLE, v text);
        CREATE TABLE copies (image text, copy int);
        CREATE TABLE empty ()`)
      await a.run(`
        INSERT INTO pairs VALUES (NULL, 'x', 1.0), (2, 'y', 1.0); INSERT INTO derived VALUES (1), (5);
        INSERT INTO swapped VALUES (1, 'a'), (2, 'b'); INSERT INTO copies SELECT 'x', NULL FROM generate_series(1, 3);
        INSERT INTO empty SELECT FROM generate_series(1, 2)`)
      await b.run(`
        UPDATE pairs SET a = 2.50 WHERE b = 'x'; UPDATE pairs SET v = v; UPDATE derived SET n = 2 WHERE n = 1;
        UPDATE swapped SET id = 3 - id; UPDATE copies SET copy = 1 WHERE ctid = (SELECT min(ctid) FROM copies);
        DELETE FROM empty WHERE ctid = '(0,1)'; SAVEPOINT s; DELETE FROM pairs; ROLLBACK TO s`)
      const tables = []
      for (const table of ['pairs', 'derived', 'swapped', 'copies', 'empty'])
        tables.push((await rowsOf(table)).join(' '))
      assert.deepEqual(tables, ['(,x,2.50) (2,y,1.0)', '(2,3) (5,6)', '(1,b) (2,a)', '(x,) (x,) (x,1)', '()'])
    })

    it('are refused beyond the limits, and so is TRUNCATE', async () => {
      await cluster.ddl('CREATE TABLE bulk (id int PRIMARY KEY, v text)')
      const insert = (rows: number, bytes: number) =>
        a.run(`INSERT INTO bulk SELECT i, repeat('x', ${bytes}) FROM generate_series(1, ${rows}) AS i`)
      await assert.rejects(insert(3001, 1), { code: 'TooManyRows' })
      await assert.rejects(insert(11, 1_000_000), { code: 'TooManyBytes' })
      await insert(3000, 3400)
      await assert.rejects(a.run('TRUNCATE copies'), { code: 'Unsupported' })
      assert.deepEqual(await everywhere('SELECT count(*) FROM bulk'), [['3000']])
    })

    it('are not committed when a deferred constraint fails, or when a cursor writes at the end', async () => {
      await assert.rejects(a.run('SET CONSTRAINTS ALL DEFERRED; UPDATE swapped SET id = 1'), { code: '23505' })
      await cluster.ddl(`CREATE FUNCTION writes() RETURNS void LANGUAGE sql AS '${increment(11)}'`)
      await assert.rejects(a.run('DECLARE late CURSOR WITH HOLD FOR SELECT writes()'), { code: '25006' })
      assert.equal(await countOf(11), 0)
    })
  })

  describe('failures', () => {
    for (const moment of ['before', 'after'])
      it(`commit once when the adjudicator ends ${moment} its write`, async () => {
        const { journal, adjudicator } = cluster
        const append = journal.append.bind(journal)
        journal.append = async (entries) => {
          if (entries.length === 0 || moment === 'after') await append(entries)
          if (entries.length > 0) throw new Error('killed')
        }
        const earlier = await countOf(12)
        await Promise.all([a.run(increment(12)), adjudicator.ended.then(() => cluster.restartAdjudicator())])
        assert.equal(await countOf(12), earlier + 1)
        assert.deepEqual(cluster.failures.splice(0).map(String), ['Error: killed'])
      })

    const STEPS = { prepared: 0, journaled: 1, committed: 1 }
    for (const [step, count] of Object.entries(STEPS))
      it(`apply a commit ${count} times when its processor ends at the step ${step}`, async () => {
        const earlier = await countOf(13)
        await a.run(increment(13))
        atStep = { step: step as CommitStep, run: async () => cluster.processor(0).processor.close() }
        await a.run(`${increment(13)}; INSERT INTO copies VALUES ('${step}')`).catch(() => {})
        await cluster.restartProcessor(0)
        await openSessions()
        assert.equal(await countOf(13), earlier + 1 + count)
        assert.equal((await everywhere(`SELECT FROM copies WHERE image = '${step}'`)).length, count)
      })

    it('stop a processor on which a transaction bypasses the journal, and a new one has everything', async () => {
      await a.connection.query(increment(14))
      assert.match(String(await cluster.processor(0).processor.ended), /without the journal/)
      await b.run(increment(15))
      await cluster.replaceProcessor(0)
      assert.equal(cluster.failures.splice(0).length, 1)
      assert.deepEqual([await countOf(14), await countOf(15)], [0, 1])
    })

    it('stop a server whose rows differ, before it commits the entry', async () => {
      const onBase = async (sql: string) => (await cluster.baseServer.connect()).query(sql)
      await onBase('DELETE FROM counts WHERE id = 16')
      // The base gets both entries in one batch, and keeps the first.
      cluster.base.close()
      await b.run(increment(17))
      await b.run(`${increment(17)}; ${increment(16)}`)
      await cluster.restartBase()
      assert.match(
        String(await cluster.base.ended),
        new RegExp(`entry ${cluster.adjudicator.position} .* the rows differ`),
      )
      assert.deepEqual(await onBase('INSERT INTO counts VALUES (16, 0); SELECT n FROM counts WHERE id = 17'), [['1']])
      await cluster.restartBase()
      assert.equal(cluster.failures.splice(0).length, 1)
      assert.deepEqual([await countOf(16), await countOf(17)], [1, 2])
    })

    it('do not take from the base what it has reported as durable', async () => {
      await b.run(increment(19))
      const durable = await cluster.base.catchUp()
      await cluster.restartBase()
      assert.deepEqual([cluster.base.position, durable], [durable, cluster.adjudicator.position])
    })

    it('continue from the base alone with a new journal', async () => {
      const rows = await rowsOf('counts')
      await cluster.restore()
      await openSessions()
      assert.deepEqual(await rowsOf('counts'), rows)
      await a.run(increment(18))
      assert.deepEqual([await countOf(18), cluster.adjudicator.position], [1, 1])
    })

    it('are replayed from the snapshot of a failed base, around an entry that crashes its applier', async () => {
      const onBase = async (sql: string) => (await cluster.baseServer.connect()).query(sql)
      await cluster.base.catchUp()
      await onBase(`CREATE ROLE admin;
        CREATE FUNCTION crash() RETURNS boolean RETURN pg_terminate_backend(pg_backend_pid()) AND pg_sleep(60) IS NULL;
        ALTER TABLE counts ADD CONSTRAINT crashes CHECK (CASE WHEN n = -1 THEN crash() END) NOT VALID`)
      const before = await Promise.all([17, 18, 19].map((id) => countOf(id)))
      cluster.base.close()
      await a.run(increment(17))
      await b.run('UPDATE counts SET n = -1 WHERE id = 18')
      await a.run(increment(19))
      await b.run('UPDATE counts SET n = 7 WHERE id = 18')

      assert.equal((await cluster.rescue()).length, 2)
      await openSessions()
      const added = await Promise.all([17, 18, 19].map(async (id, i) => (await countOf(id)) - (before[i] ?? 0)))
      assert.deepEqual([added, cluster.base.unapplied], [[1, 0, 1], 2])
      const script = (await onBase('SELECT sql FROM dsql_commit.unapplied ORDER BY position')).join('\n')
      assert.match(
        script,
        /^-- entry 3 of the journal crashes PostgreSQL.*"n" = '-1'.*-- entry 5 .* must follow.*"n" = '7'/s,
      )
    })
  })
})
