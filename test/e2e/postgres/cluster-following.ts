/** The engine's steps of a blue/green deployment, between two instances. Each test continues where the last one has ended. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import type { Channel } from '../../../src/engine/interface/migration.ts'
import { findClientProgram } from '../../../src/engine/postgres/installation/client-programs.ts'
import { withLocal } from '../../../src/engine/postgres/migration/connection/sessions.ts'
import { changedSince, readFingerprint } from '../../../src/engine/postgres/migration/follow/catalog/fingerprint.ts'
import { POSTGRES_CLUSTER_MIGRATION as migration } from '../../../src/engine/postgres/migration/follow/cluster-migration.ts'
import { POSTGRES_FOLLOWER as follower } from '../../../src/engine/postgres/migration/follow/follower.ts'
import { grantMasterPrivileges } from '../../../src/engine/postgres/roles/master-privileges.ts'
import { installed, type PostgresInstance } from '../../support/engines/postgres-instance.ts'
import {
  CONTEXT,
  crash,
  detachedCopy,
  ENTRIES,
  EntryWriter,
  guardOf,
  lead,
  localServer,
  runningLogical,
  untilFollowing,
} from '../../support/migration/postgres-following.ts'

const SHOP = "shop 'ü'"

const SCHEMA = `${ENTRIES};
CREATE TABLE items (id int PRIMARY KEY, name text CHECK (length(name) < 99), doubled int GENERATED ALWAYS AS (2 * id) STORED);
CREATE TABLE audit (id serial PRIMARY KEY);
CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO public.audit DEFAULT VALUES; RETURN NULL; END';
CREATE TRIGGER audit AFTER INSERT ON items FOR EACH ROW EXECUTE FUNCTION audit();
ALTER TABLE items ENABLE ALWAYS TRIGGER audit;
CREATE TABLE parts (id int PRIMARY KEY) PARTITION BY RANGE (id);
CREATE TABLE "Part 1" PARTITION OF parts FOR VALUES FROM (0) TO (10);
CREATE UNLOGGED TABLE cache (value text);
CREATE MATERIALIZED VIEW totals AS SELECT count(*) FROM items;
CREATE UNIQUE INDEX ON totals (count);
CREATE MATERIALIZED VIEW report AS TABLE totals;
CREATE SEQUENCE restarted;
CREATE SEQUENCE numbers;
CREATE MATERIALIZED VIEW numbered AS SELECT nextval('numbers');
CREATE VIEW names AS SELECT id FROM items;
SELECT lo_from_bytea(1, 'dropped'), lo_from_bytea(2, 'changed');
CREATE ROLE app LOGIN PASSWORD 'old';
CREATE FUNCTION unprivileged() RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$
BEGIN
  ASSERT NOT (SELECT rolsuper FROM pg_roles WHERE rolname = current_user), 'called by a superuser';
  RETURN 1;
END$$;
ALTER DATABASE postgres SET DateStyle = 'SQL, DMY'; ALTER DATABASE postgres SET extra_float_digits = -5`

const TENANTS = `
CREATE TABLE tenants (id int PRIMARY KEY);
ALTER TABLE tenants ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
CREATE POLICY visible ON tenants USING (id = 1) WITH CHECK (true)`

const LEFTOVERS = `
SELECT slot_name AS name FROM pg_replication_slots UNION ALL SELECT subname FROM pg_subscription
UNION ALL SELECT pubname FROM pg_publication UNION ALL SELECT evtname FROM pg_event_trigger
UNION ALL SELECT tgname FROM pg_trigger WHERE tgname ~ '^borealis'
UNION ALL SELECT proname FROM pg_proc WHERE proname ~ '^borealis_migration' OR proname = 'nextval' AND proacl IS NOT NULL
UNION ALL SELECT rolname FROM pg_roles WHERE rolname ~ '^rdsmigration_'`

const UNREPLICATED = `
SELECT (TABLE report) AS report, (SELECT md5(string_agg(value, '')) FROM cache) AS cache, nextval('restarted') AS restarted,
  nextval('entries_id_seq') AS entry, (SELECT count(*) FROM parts) AS parts,
  ARRAY(SELECT concat(oid, md5(lo_get(oid)), lomowner, lomacl) FROM pg_largeobject_metadata ORDER BY oid) AS objects`

const CHANGES: Readonly<Record<string, string>> = {
  'CREATE TABLE part2 PARTITION OF parts DEFAULT': 'tables',
  'GRANT SELECT ON items TO app': 'tables',
  'ALTER TABLE items ALTER name TYPE text USING upper(name)': 'columns',
  'CREATE INDEX ON items (name)': 'indexes',
  'ALTER SEQUENCE restarted INCREMENT 2': 'sequences',
  'ALTER FUNCTION audit SECURITY DEFINER': 'functions',
  'ALTER TABLE items DISABLE TRIGGER audit': 'triggers',
  'CREATE POLICY none ON items USING (false)': 'policies',
  'ALTER ROLE app NOLOGIN': 'roles',
  'ALTER DATABASE postgres SET work_mem = 999': 'databases',
}

const REJECTED = [
  ...['items', 'names', 'parts', '"Part 1"', 'cache'].map((table) => `INSERT INTO ${table} VALUES (7)`),
  ...['UPDATE items SET name = NULL', 'WITH gone AS (DELETE FROM items RETURNING id) TABLE gone', 'TRUNCATE parts'],
  ...['CREATE TABLE more ()', 'SELECT 1 AS a INTO more', 'DROP TABLE cache', 'GRANT SELECT ON items TO app'],
  ...['ALTER TABLE items DISABLE TRIGGER USER', 'REFRESH MATERIALIZED VIEW totals', 'ALTER SEQUENCE restarted RESTART'],
  ...['DROP OWNED BY postgres', 'ALTER LARGE OBJECT 1 OWNER TO app', "DO 'BEGIN DELETE FROM audit; END'"],
]
const DENIED = [
  ...[
    "nextval('restarted')",
    "setval('restarted', 5)",
    "setval('restarted', 5, false)",
    'lo_creat(-1)',
    'lo_create(9)',
  ],
  ...["lo_from_bytea(9, '')", "lo_put(1, 0, 'x')", 'lo_unlink(1)', "lowrite(lo_open(1, 131072), 'x')"],
  ...['lo_truncate(lo_open(1, 131072), 0)', 'lo_truncate64(lo_open(1, 131072), 0)'],
]
/** Writes that PostgreSQL cannot reject, with the statement that undoes each, and its report. */
const DIVERGENCES = [
  ['CREATE ROLE stray', 'DROP ROLE stray', /changed role/],
  ['GRANT pg_monitor TO app', 'REVOKE pg_monitor FROM app', /changed roles/],
  ['ALTER DATABASE empty CONNECTION LIMIT 9', 'ALTER DATABASE empty CONNECTION LIMIT -1', /changed databases/],
  ["BEGIN; PREPARE TRANSACTION 'stray'", "ROLLBACK PREPARED 'stray'", /prepared .*'stray'/],
] as const

export function describeClusterFollowing(version: string): void {
  describe(`a clone of PostgreSQL ${version}`, () => {
    const appliesAsOwner = Number(version) >= 16
    const instances: PostgresInstance[] = []
    let blue: PostgresInstance
    let green: PostgresInstance
    let channel: Channel
    let writer: EntryWriter

    async function sql(instance: PostgresInstance, statement: string, database = 'postgres') {
      const client = await instance.connect({ database, password: blue.masterPassword })
      return [await client.query(statement).finally(() => client.end())].flat().at(-1)!.rows
    }

    async function clone(original: PostgresInstance): Promise<PostgresInstance> {
      const copy = await detachedCopy(original)
      instances.push(copy)
      return copy
    }

    async function dumpSchema(instance: PostgresInstance): Promise<string> {
      const { home, version, host, port } = localServer(instance)
      const program = (await findClientProgram(home, version, 'pg_dump', () => {})) ?? 'pg_dump'
      const env = { PGHOST: host, PGPORT: `${port}`, PGUSER: 'postgres', PGPASSWORD: blue.masterPassword }
      const dump = execFileSync(program, ['--schema-only', '--no-subscriptions'], { env, encoding: 'utf8' })
      return dump.replace(/^\\(un)?restrict .*/gm, '')
    }

    const problems = async (target = version): Promise<string> =>
      (await migration.check(localServer(blue), target))
        .flatMap(({ is, text }) => (is === 'problem' ? [text] : []))
        .join('\n')
    const differences = async (target: PostgresInstance) =>
      (await follower.compare(localServer(target), channel, CONTEXT)).differences
    const observe = async (target: PostgresInstance) =>
      Object.values(await follower.observe(localServer(target), channel)).join(': ')

    before(async () => {
      blue = await runningLogical('blue', await installed(version))
      instances.push(blue)
      await blue.engine.session(grantMasterPrivileges)
      for (const statement of [SCHEMA, `CREATE DATABASE "${SHOP}"`, 'CREATE DATABASE empty']) await sql(blue, statement)
      await sql(blue, TENANTS, SHOP)
      if (appliesAsOwner) await sql(blue, 'CREATE INDEX ON items ((id + unprivileged()))')
    })
    after(async () => {
      await writer?.stop()
      for (const instance of instances) await instance.remove()
    })

    it('is refused for tables that cannot be replicated safely', async () => {
      await sql(
        blue,
        `CREATE SCHEMA bad CREATE TABLE keyless (a int) CREATE TABLE deferred (a int PRIMARY KEY DEFERRABLE)
        CREATE TABLE documents (a json[]) CREATE TABLE checked (a int PRIMARY KEY CHECK (a > unprivileged()))
        CREATE UNLOGGED TABLE scratch (a int CHECK (a > unprivileged()));
        ALTER TABLE bad.documents REPLICA IDENTITY FULL`,
      )
      const found = await problems('15')
      assert.match(found, /replica identity.*: postgres.bad.deferred, postgres.bad.documents, postgres.bad.keyless\./)
      assert.match(found, /In PostgreSQL 15, .*bad.checked \(function public.unprivileged\)/)
      assert.match(found, /copies these tables.*bad.scratch/)
      assert.match(JSON.stringify(await migration.check(localServer(blue), '18')), /empty search_path[^"]*bad.checked/)
      await assert.rejects(lead(blue, 'refused'), /no usable replica identity/)
      await sql(blue, 'UPDATE bad.keyless SET a = 1; DROP SCHEMA bad CASCADE')
      await migration.resign(localServer(blue), 'refused')
      assert.deepEqual(await sql(blue, LEFTOVERS, SHOP), [])
      assert.equal(await problems(), '')
    })

    it('inherits nothing of the channel, and follows from where its data ends', async () => {
      writer = new EntryWriter(() => blue.connect())
      channel = await lead(blue, 'one')
      await writer.writesMore()
      await lead(blue, 'one')
      await sql(blue, `BEGIN; INSERT INTO entries DEFAULT VALUES; PREPARE TRANSACTION 'cloned'`)
      green = await clone(blue)
      await sql(blue, `COMMIT PREPARED 'cloned'`)
      assert.deepEqual(await sql(green, LEFTOVERS), [])
      const position = await migration.adopt(localServer(green), 'one')
      assert.deepEqual(await sql(green, 'TABLE pg_prepared_xacts'), [])
      for (let repeat = 0; repeat < 2; repeat++) {
        await writer.writesMore()
        await migration.follow(localServer(green), channel, position, CONTEXT)
        await untilFollowing(localServer(green), channel)
      }
      const catalog = await withLocal(localServer(green), 'postgres', ({ query }) => query('TABLE pg_subscription'))
      assert.doesNotMatch(JSON.stringify(catalog), /secret/)
    })

    it('does not let the master user connect with the password file', async () => {
      const { host, certificateName, port, user } = channel.source
      const passfile = join(green.place.folders.run, 'source-one.pgpass')
      const connection = `$$host=${certificateName} hostaddr=${host} port=${port} user=${user} dbname=postgres passfile=${passfile} password=''$$`
      const attempts = [
        `CREATE EXTENSION dblink; SELECT dblink_connect(${connection})`,
        `CREATE EXTENSION dblink; SELECT dblink_connect_u(${connection})`,
        `CREATE EXTENSION postgres_fdw;
          CREATE SERVER blue FOREIGN DATA WRAPPER postgres_fdw
            OPTIONS (host '${certificateName}', hostaddr '${host}', port '${port}', passfile '${passfile}');
          CREATE USER MAPPING FOR CURRENT_USER SERVER blue OPTIONS (user '${user}', password '');
          IMPORT FOREIGN SCHEMA public FROM SERVER blue INTO public`,
        `CREATE SUBSCRIPTION own CONNECTION ${connection} PUBLICATION own WITH (create_slot = false)`,
        `SELECT pg_read_file('${passfile}')`,
      ]
      for (const attempt of attempts)
        await assert.rejects(sql(green, attempt, 'empty'), /password.* required|denied for function|must be superuser/)
    })

    it('resumes after a crash of either side, without its password file', async () => {
      await crash(blue)
      await writer.writesMore()
      await rm(join(green.place.folders.run, 'source-one.pgpass'))
      await crash(green)
      await untilFollowing(localServer(green), channel)
    })

    it('is compared while clients write', async () => {
      await sql(blue, `INSERT INTO items VALUES (1, E'a\\nb'), (2, NULL); INSERT INTO parts VALUES (1)`)
      await sql(blue, 'INSERT INTO tenants VALUES (1), (2)', SHOP)
      assert.deepEqual(await follower.compare(localServer(green), channel, CONTEXT), { tables: 5, differences: [] })
      await sql(green, `UPDATE items SET name = '' WHERE id = 2; INSERT INTO parts VALUES (9)`)
      assert.deepEqual(await differences(green), [
        'Table postgres.public.Part 1 has 1 rows on the source and 2 on the target.',
        'Table postgres.public.items has different values on the source and the target, which has computed doubled itself.',
      ])
      await sql(green, 'UPDATE items SET name = NULL WHERE id = 2; DELETE FROM parts WHERE id = 9')
    })

    it('keeps row security, and refuses DDL where a superuser applies changes', async () => {
      assert.deepEqual(await sql(green, 'TABLE tenants', SHOP), [{ id: 1 }])
      await assert.rejects(sql(green, 'CREATE INDEX ON tenants (id)', SHOP), /while this cluster follows another/)
    })

    it('has guards that dumps do not contain', async () => {
      assert.doesNotMatch(await dumpSchema(blue), /EVENT TRIGGER/)
      const unguarded = await dumpSchema(green)
      for (let repeat = 0; repeat < 2; repeat++) await (await guardOf(green)).install()
      assert.equal(await dumpSchema(green), unguarded)
    })

    it('rejects writes whatever the session sets', async (test) => {
      const client = await green.connect({ password: blue.masterPassword })
      test.after(() => client.end())
      const write = (statement: string) =>
        client.query(`BEGIN READ WRITE; ${statement}`).finally(() => client.query('ROLLBACK'))
      for (const role of Number(version) >= 15 ? ['', 'replica', 'local'] : ['']) {
        if (role !== '') await client.query(`SET session_replication_role = ${role}`)
        for (const statement of REJECTED) await assert.rejects(write(statement), { code: '25006' }, statement)
        for (const call of DENIED) await assert.rejects(write(`SELECT ${call}`), /permission denied for function/, call)
      }
      await write('SELECT lo_get(1), last_value FROM items, restarted')
    })

    it('reports the writes that it cannot reject, and does not take over with them', async () => {
      for (const [change, undo, report] of DIVERGENCES) {
        await sql(green, change)
        assert.match(await observe(green), report)
        await assert.rejects(follower.complete(localServer(green), channel, CONTEXT), report)
        await sql(green, undo)
      }
      await sql(green, `ALTER ROLE app PASSWORD 'lost'`)
      assert.match(await observe(green), /^interrupted: .*passwords of app/)
      await sql(blue, `ALTER ROLE app PASSWORD 'lost'`)
      assert.match(await observe(green), /^following/)
    })

    it('does not take over with a writer of an earlier release, which would keep the guard', async (test) => {
      const { engine, configuration } = green
      test.after(() => engine.reconfigure(configuration))
      const parameters = { ...configuration.parameters, default_transaction_read_only: 'on' }
      await engine.reconfigure({ ...configuration, parameters })
      await assert.rejects(follower.complete(localServer(green), channel, CONTEXT), /earlier release/)
      await engine.reconfigure({ ...configuration, access: 'read-only' })
      assert.match(await observe(green), /^following/)
    })

    it('differs while it lacks a later change of a parameter', async () => {
      const changeOn = ({ engine, configuration }: PostgresInstance) =>
        engine.reconfigure({
          ...configuration,
          parameters: Object.assign(configuration.parameters, { timezone: 'Asia/Tokyo' }),
        })
      await changeOn(blue)
      assert.match(`${await differences(green)}`, /^Parameter timezone has changed to Asia\/Tokyo/)
      await changeOn(green)
      assert.deepEqual(await differences(green), [])
    })

    it('tells DDL from maintenance', async () => {
      const client = await blue.connect()
      await client.query(
        `CREATE TEMP TABLE own (id serial PRIMARY KEY); CREATE TEMP VIEW seen AS TABLE own; TRUNCATE parts`,
      )
      for (const statement of ['VACUUM (FULL, ANALYZE) items', 'REINDEX TABLE CONCURRENTLY items'])
        await client.query(statement)
      assert.match(await observe(green), /^following/)
      await client.end()
      await withLocal(localServer(blue), 'postgres', async (session) => {
        const baseline = await readFingerprint(session, 'one')
        for (const [statement, kind] of Object.entries(CHANGES)) {
          await session.query(
            `BEGIN; SET ROLE postgres; SET search_path = public; ${statement}; RESET ROLE; RESET search_path`,
          )
          assert.ok((await changedSince(session, 'one', baseline)).includes(kind), statement)
          await session.query('ROLLBACK')
        }
      })
    })

    it('reports prepared transactions', async () => {
      await writer.stop()
      await sql(blue, `BEGIN; INSERT INTO parts VALUES (2); PREPARE TRANSACTION 'open'`)
      const { writers } = await follower.activity(localServer(green), channel)
      await sql(blue, `COMMIT PREPARED 'open'`)
      assert.deepEqual(writers, ["transaction 'open' in database postgres is prepared"])
    })

    it('takes over with all that is not replicated', async (test) => {
      await sql(
        blue,
        `SET synchronous_commit = off; INSERT INTO parts VALUES (3);
        INSERT INTO cache SELECT repeat('x', 999) || n FROM generate_series(1, 6000) n;
        REFRESH MATERIALIZED VIEW CONCURRENTLY totals; REFRESH MATERIALIZED VIEW report; REFRESH MATERIALIZED VIEW numbered;
        SELECT setval('restarted', 9007199254740993, false), lo_unlink(1), lo_put(2, 1500000, 'end'), lo_from_bytea(3, '');
        GRANT SELECT ON LARGE OBJECT 3 TO app; ALTER ROLE app PASSWORD 'new'`,
      )
      const startMs = performance.now()
      await follower.complete(localServer(green), channel, CONTEXT)
      await follower.takeOver(localServer(green), 'one')
      channel = await lead(green, 'two')
      test.diagnostic(`complete, takeOver and lead: ${Math.round(performance.now() - startMs)} ms`)
      await assert.rejects(sql(green, `SELECT nextval('numbers')`), /permission denied/)
      const reader = await green.connect({ password: blue.masterPassword })
      await reader.query('BEGIN; TABLE items')
      await (await guardOf(green)).remove()
      await reader.query('COMMIT; DELETE FROM items WHERE false').finally(() => reader.end())
      writer.check(await sql(green, 'TABLE entries'))
      assert.deepEqual(await sql(green, UNREPLICATED), await sql(blue, UNREPLICATED))
      await (await green.connect({ user: 'app', password: 'new' })).end()
      assert.doesNotMatch(`${await readdir(green.place.folders.run)}`, /source-/)
    })

    it('is followed by its original', async () => {
      assert.deepEqual(await sql(green, 'INSERT INTO items VALUES (3); SELECT count(*)::int FROM audit'), [
        { count: 3 },
      ])
      await migration.resign(localServer(blue), 'one')
      assert.deepEqual(await sql(blue, LEFTOVERS), [])
      await (await guardOf(blue)).install()
      await migration.follow(localServer(blue), channel, null, CONTEXT)
      await assert.rejects(sql(blue, 'DELETE FROM items'), /read-only cluster/)
      assert.deepEqual(await differences(blue), [])
      const copy = await clone(blue)
      for (const each of [copy, blue]) await (await guardOf(each)).remove()
      assert.deepEqual(await sql(copy, LEFTOVERS, SHOP), [])
    })

    it('keeps accepting updates after a key is dropped, and makes its follower outdated', async () => {
      await sql(
        green,
        `ALTER TABLE items DROP CONSTRAINT items_pkey; UPDATE items SET name = 'c';
        CREATE TABLE keyless AS SELECT 1 AS a; UPDATE keyless SET a = 2`,
      )
      assert.match(await observe(blue), /^outdated: DDL on the source/)
      await assert.rejects(follower.complete(localServer(blue), channel, CONTEXT), /DDL on the source/)
      await sql(blue, 'CREATE SCHEMA mine', 'empty')
      assert.match(await observe(blue), /^broken: .*users have changed schemas on the target/)
    })

    it('removes the channel while it is in use', async () => {
      for (let repeat = 0; repeat < 2; repeat++) {
        await migration.resign(localServer(green), 'two')
        await follower.takeOver(localServer(blue), 'two')
      }
      for (const side of [blue, green]) assert.deepEqual(await sql(side, LEFTOVERS, SHOP), [])
    })
  })
}
