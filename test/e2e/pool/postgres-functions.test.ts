// e2e: if-time
/** Session state that functions change, compared with a direct connection. `BOREALIS_PLAIN_VERSION` selects the version. */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import type pg from 'pg'
import { FACT_AGE_MS_MAX } from '../../../src/engine/pooling/catalog-cache.ts'
import { pause } from '../../support/harness/waiting.ts'
import { connect, PooledPostgres } from '../../support/pool/pooled-postgres.ts'

const plpgsql = (head: string, body: string) => `CREATE ${head} LANGUAGE plpgsql AS $f$BEGIN ${body}; END$f$`
const triggered = (table: string, event = 'INSERT', name = 'on_row') =>
  `CREATE TRIGGER t AFTER ${event} ON ${table} FOR EACH ROW EXECUTE FUNCTION ${name}()`

const servers = await PooledPostgres.start({ hasReader: true })
const asSuperuser = (sql: string) => servers.administer(sql, servers.writer, 'app')
const major = Number.parseInt((await asSuperuser('SHOW server_version'))[0].server_version, 10)
await asSuperuser(`CREATE EXTENSION pg_trgm; CREATE ROLE boss SUPERUSER ROLE app;
  ${plpgsql('FUNCTION as_replica() RETURNS void SECURITY DEFINER', 'SET session_replication_role = replica')};
  ${plpgsql('FUNCTION on_ddl() RETURNS event_trigger', `SET app.ddl = 'seen'`)};
  CREATE EVENT TRIGGER e ON ddl_command_end WHEN TAG IN ('COMMENT') EXECUTE FUNCTION on_ddl();
  ALTER ROLE app SET app.tenant = ''; ALTER ROLE app SET app.ddl = '';
  SET ROLE app;
  CREATE FUNCTION scoped() RETURNS int STABLE LANGUAGE sql AS 'SELECT 1';
  CREATE FUNCTION marks() RETURNS text LANGUAGE sql AS $$SELECT set_config('app.mark', 'm', true)$$;
  CREATE FUNCTION enter(t text) RETURNS text LANGUAGE sql AS $$SELECT set_config('app.tenant', t, false)$$;
  CREATE FUNCTION nested() RETURNS text STABLE LANGUAGE sql AS $$SELECT public."enter" ('b')$$;
  CREATE FUNCTION "入"(t text = enter('b')) RETURNS text LANGUAGE sql AS 'SELECT t';
  CREATE FUNCTION put(text, text) RETURNS text LANGUAGE sql AS 'SELECT set_config($1, $2, false)';
  CREATE FUNCTION claim() RETURNS bool LANGUAGE sql AS 'SELECT pg_try_advisory_lock(1)';
  CREATE FUNCTION unclaim() RETURNS bool LANGUAGE sql AS 'SELECT pg_advisory_unlock(1)';
  ${major >= 14 ? `CREATE FUNCTION standard() RETURNS text RETURN enter('b')` : ''};
  ${plpgsql('FUNCTION run(q text) RETURNS void', 'EXECUTE q')};
  ${plpgsql('FUNCTION run_p(OUT n int)', `EXECUTE 'EXECUTE p' INTO n`)};
  ${plpgsql('FUNCTION fill(t text) RETURNS void', `EXECUTE format('INSERT INTO %I VALUES (1)', t)`)};
  ${plpgsql('FUNCTION demote() RETURNS void', `IF true THEN SET ROLE staff; END IF; SET work_mem = '7MB'`)};
  ${plpgsql('FUNCTION scratch() RETURNS void', 'CREATE TEMP TABLE mine (); LISTEN news')};
  ${plpgsql('PROCEDURE commits()', `PERFORM enter('b'); COMMIT; RAISE 'late'`)};
  ${plpgsql('FUNCTION on_row() RETURNS trigger', `PERFORM enter('b'); RETURN NULL`)};
  ${plpgsql('FUNCTION audit() RETURNS trigger', `PERFORM set_config('a.b', '', true); UPDATE plain SET n = 1; RETURN NULL`)};
  CREATE TABLE plain (n int); CREATE TABLE orders (id serial, enter text); ${triggered('orders', 'INSERT', 'audit')};
  CREATE TABLE parted (n int) PARTITION BY LIST (n); CREATE TABLE part PARTITION OF parted DEFAULT; ${triggered('part')};
  CREATE VIEW updatable AS TABLE parted; CREATE VIEW calling AS SELECT nested(); CREATE VIEW above AS TABLE calling;
  CREATE TABLE parent (n int UNIQUE); CREATE TABLE child (n int REFERENCES parent (n) ON UPDATE CASCADE);
  INSERT INTO parent VALUES (1); INSERT INTO child VALUES (1); ${triggered('child', 'UPDATE')};
  CREATE TABLE deferring (); CREATE CONSTRAINT TRIGGER t AFTER INSERT ON deferring INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION on_row();
  CREATE TABLE defaulted (t text DEFAULT enter('b')); CREATE TABLE checked (t text CHECK (enter(t) > ''));
  CREATE DOMAIN entering AS text CHECK (enter(VALUE) > ''); CREATE TABLE typed (t entering[]);
  CREATE TABLE ruled (); CREATE RULE r AS ON INSERT TO ruled DO INSERT INTO part VALUES (1);
  CREATE TABLE guarded AS SELECT 1; CREATE POLICY p ON guarded USING (enter('b') > '');
  ALTER TABLE guarded ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
  RESET ROLE; ALTER FUNCTION scoped SET app.mark = 'm'`)
await servers.catchUp()
const pool = await servers.startPool(1)
after(async () => {
  await pool[Symbol.asyncDispose]()
  await servers[Symbol.asyncDispose]()
})

const STATE = `SELECT current_user, to_regclass('mine'), ${[
  'app.tenant',
  'app.ddl',
  'work_mem',
  'session_replication_role',
].map((name) => `coalesce(current_setting('${name}', true), '')`)}, show_limit(), ARRAY(SELECT pg_listening_channels())`
const ON_WRITER = 'txid_current() > 0'

const outcome = (client: pg.Client, text: string) =>
  client.query({ text, rowMode: 'array' }).then(
    ({ rows }) => `${rows}`,
    (error) => error.code ?? 'closed',
  )
const pins = async () => (await pool.report()).endpoints.reduce((sum, { counters }) => sum + counters.pins, 0)

/** Runs the steps and then a reset, and reads the state on both servers after each, when another client has had the connection. */
async function transcript(address: pg.ClientConfig, steps: readonly string[]): Promise<string[]> {
  await using client = await connect(address)
  await using other = await connect(address)
  const lines: string[] = []
  for (const step of [...steps, 'DISCARD ALL', `SET app.tenant = 'a'`]) {
    lines.push(await outcome(step.startsWith('/* other') ? other : client, step))
    for (const each of [other, client])
      lines.push(await outcome(each, STATE), await outcome(each, `${STATE}, ${ON_WRITER}`))
  }
  return lines
}

async function compare(steps: readonly string[], isPinned: boolean): Promise<void> {
  const expected = await transcript(servers.direct, steps)
  assert.deepEqual(
    expected.filter((line) => /^42\w{3}$/.test(line)),
    [],
  )
  const pinsBefore = await pins()
  for (const mode of ['read-write', 'split', 'forward'] as const) {
    // With one connection, each step needs a handover.
    const canShare = !isPinned && mode !== 'forward' && !steps.includes('BEGIN')
    await pool.configure({ limits: { connectionsPercent: canShare ? 1 : 2 } })
    assert.deepEqual(await transcript(pool.at(mode), steps), expected)
  }
  assert.equal((await pins()) > pinsBefore, isPinned, `${pool.log.at(-1)}`)
}

describe('state is replayed', () => {
  for (const steps of [
    [`SET app.tenant = 'a'`, `SELECT enter('b')`, `SET app.tenant = 'a'`, 'SELECT nested()', 'RESET ALL'],
    ['SELECT 入()'],
    ['SELECT demote()', 'RESET ROLE'],
    ['SELECT set_limit(0.9)'],
    ['CALL commits()'],
    ['DO $$BEGIN PERFORM nested(); END$$'],
    ['PREPARE p AS TABLE above', 'EXECUTE p'],
    ['PREPARE p AS SELECT 7', 'SELECT run_p()'],
    ['INSERT INTO updatable VALUES (1)'],
    [`SELECT fill('pa' || 'rt')`],
    ['UPDATE parent SET n = n + 1'],
    ['BEGIN', 'INSERT INTO deferring DEFAULT VALUES', 'COMMIT'],
    ['INSERT INTO defaulted DEFAULT VALUES', `INSERT INTO checked VALUES ('c')`, `INSERT INTO typed VALUES ('{d}')`],
    ['INSERT INTO ruled DEFAULT VALUES'],
    ['TABLE guarded'],
    [`COMMENT ON TABLE plain IS ''`],
    [triggered('plain'), 'INSERT INTO plain VALUES (1)', 'DROP TRIGGER t ON plain'],
    ['CREATE OPERATOR !! (RIGHTARG = text, FUNCTION = enter)', `SELECT !! 'b'`, 'DROP OPERATOR !! (NONE, text)'],
    [`SELECT nextval('orders_id_seq') > 0`, 'DISCARD ALL', 'SELECT lastval()'],
    ...(major >= 14 ? [['SELECT standard()']] : []),
  ])
    it(steps.join('; '), () => compare(steps, false))

  it('for a function that was just created without the pool', async () => {
    await using client = await connect(pool.at('split'))
    await client.query(`SELECT ${ON_WRITER}`)
    await asSuperuser(plpgsql('FUNCTION fresh() RETURNS void', 'SET app.fresh = 1'))
    await client.query('SELECT fresh()')
    assert.equal(await outcome(client, 'SHOW app.fresh'), '1')
  })
})

describe('a custom variable is null until the session itself has defined it', () => {
  const MARK = `SELECT quote_nullable(current_setting('app.mark', true))`

  async function marksAfter(address: pg.ClientConfig, steps: readonly (string | pg.QueryConfig)[]): Promise<string[]> {
    await using client = await connect(address)
    await using other = await connect(address)
    for (const step of steps) await client.query(step)
    const lines: string[] = []
    for (const each of [other, client])
      lines.push(await outcome(each, `${MARK}, ${ON_WRITER}`), await outcome(each, MARK))
    return lines
  }

  for (const steps of [
    ['SET app.mark = 1'],
    ['RESET app.mark'],
    ['BEGIN READ ONLY', 'SET LOCAL app.mark = 1', `SELECT ${ON_WRITER}`, 'ROLLBACK'],
    [{ text: `SELECT set_config($1, 'm', true)`, values: ['app.mark'] }],
    ['SELECT marks()'],
    ['SELECT scoped()'],
    ['SELECT marks() WHERE false'],
    [`SELECT set_config('app.' || 'mark', 'm', true)`],
    [`SELECT run('SET app.' || 'mark = 1')`, 'DISCARD ALL'],
  ])
    it(JSON.stringify(steps), async () => {
      const expected = await marksAfter(servers.direct, steps)
      await pool.configure({ limits: { connectionsPercent: 2 } })
      for (const mode of ['read-write', 'split', 'forward'] as const)
        assert.deepEqual(await marksAfter(pool.at(mode), steps), expected, mode)
    })

  it('and needs no connection of its own if the role, the client or InitQuery defines it', async (t) => {
    await pool.configure({ initQuery: `SET app.first = ''`, limits: { connectionsPercent: 1 } })
    t.after(() => pool.configure({ initQuery: '' }))
    const address = { ...pool.at(), options: '-c app.second=' }
    await using other = await connect(address)
    await using client = await connect(address)
    await client.query('SET app.first = 1; SET app.second = 1; SET app.tenant = 1')
    assert.equal(await outcome(client, 'SELECT pg_backend_pid()'), await outcome(other, 'SELECT pg_backend_pid()'))
  })
})

it("dynamic SQL does not find another client's prepared statement", async () => {
  await pool.configure({ limits: { connectionsPercent: 1 } })
  await using other = await connect(pool.at())
  await using client = await connect(pool.at())
  await other.query({ name: 'theirs', text: 'SELECT 1' })
  assert.equal(await outcome(client, `SELECT run('EXECUTE the' || 'irs')`), '26000')
})

describe('DDL that has just bypassed the pool', () => {
  const define = (body: string) =>
    asSuperuser(`CREATE OR REPLACE FUNCTION changing() RETURNS text STABLE LANGUAGE sql AS $$SELECT ${body}$$`)
  const SETS = `set_config('app.tenant', 'b', false)`
  const READ = 'SELECT changing()'
  const TENANT = `SELECT current_setting('app.tenant')`

  /** Runs a statement before and after DDL. */
  async function surprised(address: pg.ClientConfig, sql: string, change: () => Promise<unknown>) {
    await define(`''`)
    await servers.catchUp()
    await pool.configure({ limits: { connectionsPercent: 2 } })
    // The pool's own DDL makes it read the catalog.
    await using migration = await connect(pool.at())
    await migration.query(`COMMENT ON TYPE entering IS ''`)
    if (sql === READ) await pause(FACT_AGE_MS_MAX)
    const client = await connect(address)
    for (const each of [`SET app.tenant = 'a'`, sql, sql]) await client.query(each)
    await change()
    await servers.catchUp()
    await client.query(sql)
    return client
  }

  /** Leaves the other client no choice but the first one's connection. */
  async function takeOver(other: pg.Client): Promise<void> {
    await using holder = await connect(pool.at())
    await holder.query('BEGIN')
    await other.query(`SELECT ${ON_WRITER}`)
  }

  for (const [what, sql, change, undo] of [
    ['a function', `SELECT changing(), ${ON_WRITER}`, () => define(SETS), ''],
    ['a trigger', 'INSERT INTO plain VALUES (1)', () => asSuperuser(triggered('plain')), 'DROP TRIGGER t ON plain'],
  ] as const)
    for (const mode of ['read-write', 'split', 'forward'] as const)
      it(`loses no setting of ${what}: ${mode}`, async (t) => {
        await using other = await connect(pool.at())
        await other.query(`SET app.tenant = 'o'`)
        await using client = await surprised(pool.at(mode), sql, change)
        t.after(() => asSuperuser(undo))
        if (mode === 'read-write') await takeOver(other)
        assert.deepEqual([await outcome(client, TENANT), await outcome(other, TENANT)], ['b', 'o'])
      })

  describe('loses no write behind an exception handler', () => {
    before(() =>
      asSuperuser(`SET ROLE app; CREATE TABLE visits ();
        ${plpgsql('FUNCTION visit() RETURNS text', `INSERT INTO visits DEFAULT VALUES; RETURN 'kept'; EXCEPTION WHEN OTHERS THEN RETURN 'lost'`)}`),
    )
    const secured = (table: string) => `ALTER TABLE ${table} ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY`
    const stable = (name: string, body: string) =>
      `CREATE OR REPLACE FUNCTION ${name}() RETURNS text STABLE LANGUAGE sql AS $$SELECT ${body}$$`

    /** Passes a client whose pool has cached that `sql` only reads. */
    async function withStaleRouting(
      create: string,
      sql: string,
      change: string,
      use: (client: pg.Client) => Promise<void>,
    ) {
      await asSuperuser(`SET ROLE app; TRUNCATE visits; ${create}`)
      await servers.catchUp()
      await using fresh = await servers.startPool(1)
      await using client = await connect(fresh.at('split'))
      for (const each of [sql, sql]) await client.query(each)
      assert.ok((await fresh.report()).endpoints.every(({ counters }) => counters.forwardedStatements === 0))
      await asSuperuser(`SET ROLE app; ${change}`)
      await servers.catchUp()
      await use(client)
    }
    const visits = async () => (await asSuperuser('TABLE visits')).length

    for (const [what, create, sql, change] of [
      [
        'function',
        `${stable('inner_f', `''`)}; ${stable('outer_f', 'inner_f()')}`,
        'SELECT outer_f()',
        stable('inner_f', 'visit()'),
      ],
      ['view', `CREATE VIEW v AS SELECT '' t`, 'TABLE v', 'CREATE OR REPLACE VIEW v AS SELECT visit() t'],
      [
        'policy',
        `CREATE TABLE s AS SELECT 'kept' t; ${secured('s')}`,
        'TABLE s',
        'CREATE POLICY p ON s USING (t = visit())',
      ],
    ] as const)
      it(`of a ${what}`, () =>
        withStaleRouting(create, sql, change, async (client) =>
          assert.deepEqual([await outcome(client, sql), await visits()], ['kept', 1]),
        ))

    // On a slow machine, the cache expires first, and the write succeeds.
    it('but fails a statement whose result has been streamed', () => {
      const sql = `SELECT long_f(), repeat('x', 500000)`
      return withStaleRouting(stable('long_f', `''`), sql, stable('long_f', 'visit()'), async (client) => {
        assert.match(`${(await outcome(client, sql)).slice(0, 5)} ${await visits()}`, /^(?:40001 0|kept, 1)$/)
        assert.match(await outcome(client, sql), /^kept/)
      })
    })

    it('but ends a session whose plain table has become a view', () =>
      withStaleRouting(
        'CREATE TABLE w ()',
        'TABLE w',
        'DROP TABLE w; CREATE VIEW w AS SELECT visit()',
        async (client) => {
          const results = [await outcome(client, 'TABLE w'), await outcome(client, `SELECT ${ON_WRITER}`)]
          assert.match(`${results}`, /^(?:lost,(?:08006|closed)|kept,true)$/)
        },
      ))

    it('and keeps a session whose table was dropped', () =>
      withStaleRouting('CREATE TABLE gone ()', 'TABLE gone', 'DROP TABLE gone', async (client) =>
        assert.equal(await outcome(client, `SELECT ${ON_WRITER}`), 'true'),
      ))
  })

  it('loses no setting that a reader has made', async () => {
    await using client = await surprised(pool.at('forward'), READ, () => define(SETS))
    assert.equal(await outcome(client, `${TENANT}, ${ON_WRITER}`), 'b,true')
  })

  for (const mode of ['read-write', 'split'] as const)
    it(`loses no lock: ${mode}`, async () => {
      await using other = await connect(pool.at())
      await using client = await surprised(pool.at(mode), `SELECT changing(), ${ON_WRITER}`, () =>
        define('claim()::text'),
      )
      if (mode === 'split') await client.query('SELECT 1')
      assert.equal(await outcome(other, 'SELECT claim()'), 'false')
      assert.equal(await outcome(client, 'SELECT unclaim()'), 'true')
    })

  it('ends a session whose connection was closed with such state', async () => {
    await using client = await surprised(pool.at(), 'SELECT changing(), 1', () => define(SETS))
    const { writer } = pool.settings
    for (const each of [null, writer]) await pool.configure({ writer: each })
    // The periodic check may have come first.
    assert.match(await outcome(client, TENANT), /^(?:08006|b)$/)
  })
})

describe('a routine that no check of the catalog finds', () => {
  for (const call of ['SELECT public.passing()', 'DO $$BEGIN PERFORM passing(); END$$'])
    it(`loses no state: ${call}`, async () => {
      await using client = await connect(pool.at('split'))
      await client.query('BEGIN')
      await asSuperuser(plpgsql('FUNCTION passing() RETURNS void', 'SET app.passing = 1'))
      await client.query(call)
      await asSuperuser('DROP FUNCTION passing')
      await client.query('COMMIT')
      assert.equal(await outcome(client, `SELECT current_setting('app.passing', true)`), '1')
    })

  it(`does not pin if it is temporary, as in Sequelize's findOrCreate`, async () => {
    await using client = await connect(pool.at('split'))
    const pinsBefore = await pins()
    const run = (body: string) =>
      client.query(`${plpgsql('OR REPLACE FUNCTION pg_temp.testfunc(OUT n int)', body)};
        SELECT * FROM pg_temp.testfunc(); DROP FUNCTION IF EXISTS pg_temp.testfunc()`)
    await run(`PERFORM enter('b')`)
    assert.equal(await outcome(client, `SELECT current_setting('app.tenant')`), 'b')
    assert.equal(await pins(), pinsBefore, `${pool.log.at(-1)}`)
    await run(`PERFORM set_config('app.' || 'computed', 'c', false)`)
    assert.equal(await outcome(client, `SELECT current_setting('app.computed')`), 'c')
  })

  it('is not confused with typos, aliases, types and keywords', async () => {
    await using client = await connect(pool.at())
    const pinsBefore = await pins()
    assert.equal(await outcome(client, 'SELECT typo()'), '42883')
    await client.query(`WITH a1 (n) AS (SELECT 1), a2 (n) AS (SELECT greatest(1)) SELECT inet('::1') FROM plain a3 (m);
      UPDATE plain SET n = m FROM (VALUES (1)) a4 (m), unnest('{1}'::int[]) a5 (k) WHERE similarity('a', 'b') > 1;
      INSERT INTO parent AS a6 (n) SELECT 1 WHERE false ON CONFLICT (n) DO NOTHING`)
    await client.query('SELECT')
    assert.equal(await pins(), pinsBefore, `${pool.log.at(-1)}`)
  })
})

describe('state pins', () => {
  // From here on, `fill` pins too, as it may use any relation.
  before(() => asSuperuser(`SET ROLE app; CREATE VIEW built_in AS SELECT set_config('app.tenant', 'b', false)`))
  for (const steps of [
    ['SELECT claim()', '/* other */ SELECT claim()', 'SELECT unclaim()'],
    ['SELECT scratch()'],
    [`SELECT put('app.' || 'tenant', 'b')`, 'RESET ALL'],
    ['SET ROLE staff', `SELECT run('SET app.' || 'tenant = b')`, 'RESET apg_write_forward.consistency_mode'],
    [`DO $$BEGIN EXECUTE format('SET app.%I = %L', 'tenant', 'x'); END$$`],
    [`SELECT set_config('seed', '0.5', true)`, 'SELECT random()'],
    ['TABLE built_in'],
    ['SELECT as_replica()'],
    ['SET ROLE boss', 'SET session_replication_role = replica', 'RESET ROLE'],
  ])
    it(steps.join('; '), () => compare(steps, true))
})

it('ordinary statements need no pin, and only one check of the catalog a second', async () => {
  await asSuperuser(`ALTER ROLE app SET log_statement = 'all'`)
  await using client = await connect({ ...pool.at(), options: '-c work_mem=5MB' })
  const run = async (n: number) => {
    await client.query(`INSERT INTO orders (enter) VALUES ('run word${n} (x)')`)
    await client.query('SELECT count(*) FROM updatable, defaulted WHERE n = $1', [n])
  }
  for (const n of [0, 0]) await run(n)
  const [pinsBefore, { length }, startMs] = [await pins(), servers.writer.log, performance.now()]
  for (let n = 1; n <= 100; n++) await run(n)
  const log = servers.writer.log.slice(length)
  assert.equal(log.match(/INSERT INTO orders/g)?.length, 100)
  assert.ok((log.match(/rdsproxy/g)?.length ?? 0) <= 2 + (performance.now() - startMs) / 1000, log.slice(-2000))
  assert.equal(await pins(), pinsBefore)
})
