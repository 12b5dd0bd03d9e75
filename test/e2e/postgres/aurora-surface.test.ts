// e2e: if-time
/**
 * Aurora's functions, roles and settings in unmodified PostgreSQL.
 * BOREALIS_POSTGRES_VERSIONS=14,18 also tests other versions than 17.
 */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { promisify } from 'node:util'
import type pg from 'pg'
import { GlobalStatusFile } from '../../../src/engine/files/global-status-file.ts'
import type { ClusterMember } from '../../../src/engine/interface/database-engine.ts'
import type { FaultRequest } from '../../../src/engine/interface/fault-request.ts'
import { REPLICATION_ROLE } from '../../../src/engine/postgres/sql/role-names.ts'
import { RequestMailbox } from '../../../src/engine/postgres/surface/aurora-requests.ts'
import { AuroraSurface } from '../../../src/engine/postgres/surface/aurora-surface.ts'
import { installed, MASTER, PostgresInstance } from '../../support/engines/postgres-instance.ts'
import { until } from '../../support/harness/waiting.ts'
import { checkAuroraDump } from './aurora-dump.ts'
import { testAuroraMonitoring } from './aurora-monitoring.ts'
import { testAwsExtensions } from './aws-extensions.ts'

const run = promisify(execFile)
const NAME = 'demo-1'

const versions = ['17', ...(process.env.BOREALIS_POSTGRES_VERSIONS ?? '').split(',').filter((each) => each !== '')]

const member = (name: string, role: ClusterMember['role']): ClusterMember => ({
  name,
  role,
  state: 'available',
  run: 1,
  lagMs: role === 'writer' ? null : 4.5,
  walLsn: '1/2C',
  updatedAt: '2026-01-31T12:00:00.000Z',
  cpu: 12.5,
  endpoint: `${name}.example`,
  address: { host: '127.0.0.1', port: 3306 },
  zone: 'a',
})

for (const version of versions) {
  describe(`PostgreSQL ${version} with Aurora's functions`, () => {
    let instance: PostgresInstance
    let surface: AuroraSurface
    let client: pg.Client
    const problems: string[] = []

    before(async () => {
      instance = await PostgresInstance.running(NAME, await installed(version))
      const { run: folder } = instance.place.folders
      surface = new AuroraSurface({ folder, port: instance.configuration.port }, (what, error) =>
        problems.push(`${what}: ${error}`),
      )
      const startedMs = performance.now()
      await surface.install()
      const first = performance.now() - startedMs
      await surface.install()
      console.log(
        `first installation ${first.toFixed(0)} ms, second ${(performance.now() - startedMs - first).toFixed(1)} ms`,
      )
      client = await instance.connect()
    })
    after(async () => {
      await client?.end()
      await instance?.remove()
      assert.deepEqual(problems, [])
    })

    const rows = async (statement: string) => (await client.query(statement)).rows
    const value = async (statement: string) => Object.values((await rows(statement))[0] ?? {})[0]
    const topology = (content: string) =>
      writeFile(join(instance.place.folders.run, 'topology.json'), content, { mode: 0o644 })
    const writers = async () =>
      (await rows(`SELECT server_id FROM aurora_replica_status() WHERE session_id = 'MASTER_SESSION_ID'`)).map(
        ({ server_id }) => server_id,
      )

    it('returns the Aurora version that belongs to the PostgreSQL release, with patch level 0', async () => {
      assert.equal(await value('SELECT aurora_version()'), `${instance.place.binaries.version.name}.0`)
      assert.equal(await value('SELECT pg_catalog.aurora_db_instance_identifier()'), NAME)
    })

    it('lists itself as the writer if the topology file is missing or invalid', async () => {
      for (const content of [undefined, '', '[{"name":"x"', '{"name":1}', '[{"name":"x","lagMs":"slow"}]', '[1]']) {
        if (content !== undefined) await topology(content)
        const found = await rows('SELECT server_id, session_id FROM aurora_replica_status()')
        assert.deepEqual(found, [{ server_id: NAME, session_id: 'MASTER_SESSION_ID' }], content ?? 'no file')
      }
    })

    it('lists all instances with the columns of Aurora, one of them as the writer', async () => {
      await topology(JSON.stringify([member(NAME, 'writer'), member('demo-2', 'reader'), member('demo-3', 'reader')]))
      const { rows: found, fields } = await client.query('SELECT * FROM aurora_replica_status() ORDER BY server_id')
      assert.deepEqual(
        fields.map(({ name }) => name),
        [
          ...['server_id', 'session_id', 'durable_lsn', 'highest_lsn_rcvd', 'current_read_lsn'],
          ...['cur_replay_latency_in_usec', 'active_txns', 'is_current', 'last_transport_error'],
          ...['last_error_timestamp', 'last_update_timestamp', 'feedback_xmin', 'feedback_epoch'],
          ...['replica_lag_in_msec', 'log_stream_speed_in_kib_per_second', 'log_buffer_sequence_number'],
          ...['oldest_read_view_trx_id', 'oldest_read_view_lsn', 'pending_read_ios', 'read_ios', 'iops', 'cpu'],
        ],
      )
      assert.deepEqual(
        found.map(({ server_id, replica_lag_in_msec }) => [server_id, replica_lag_in_msec]),
        [
          [NAME, null],
          ['demo-2', 4.5],
          ['demo-3', 4.5],
        ],
      )
      assert.deepEqual(await writers(), [NAME])
      const [, reader] = found
      assert.match(reader.session_id, /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/)
      assert.equal(reader.durable_lsn, `${2 ** 32 + 0x2c}`)
      assert.equal(reader.cpu, 12.5)
      assert.equal(reader.last_update_timestamp.toISOString(), '2026-01-31T12:00:00.000Z')
    })

    it('reports itself as the writer before the topology file does', async () => {
      await topology(JSON.stringify([member(NAME, 'reader'), member('demo-2', 'writer')]))
      assert.deepEqual(await writers(), [NAME])
    })

    it('has a current time of the last update', async () => {
      const time = () => value(`SELECT last_update_timestamp FROM aurora_replica_status() WHERE server_id = '${NAME}'`)
      const first = (await time()) as Date
      await pause(5)
      assert.ok(((await time()) as Date) > first)
    })

    it('belongs to no global database', async () => {
      const { fields, rowCount } = await client.query('SELECT * FROM aurora_global_db_status()')
      assert.equal(rowCount, 0)
      assert.deepEqual(fields.map(({ name }) => name).slice(0, 2), ['aws_region', 'highest_lsn_written'])
      assert.deepEqual(await rows('SELECT visibility_lag_in_msec FROM aurora_global_db_instance_status()'), [])
    })

    it('shows the members of a global database while the instance knows them', async () => {
      const file = new GlobalStatusFile(instance.place.folders.run, instance.place.account)
      const primary = { region: 'a', isPrimary: true, lsn: 9, lagMs: null, calculatedAt: null }
      await file.write({
        clusters: [primary, { ...primary, region: 'b', isPrimary: false, lagMs: 70 }],
        instances: [{ name: 'far', region: 'b', role: 'reader', run: 1, position: '0/10', lagMs: 90 }],
      })
      const lags = "SELECT string_agg(aws_region || ' ' || rpo_lag_in_msec, ', ') FROM aurora_global_db_status()"
      assert.equal(await value(lags), 'a -1, b 70')
      assert.deepEqual(
        await rows('SELECT durable_lsn, visibility_lag_in_msec FROM aurora_global_db_instance_status()'),
        [{ durable_lsn: '16', visibility_lag_in_msec: 90 }],
      )
      await file.write(null)
      assert.equal(await value(lags), null)
    })

    it('lists its functions', async () => {
      const found = await rows(`SELECT "Name", "Description" FROM aurora_list_builtins()`)
      assert.deepEqual(
        found.map(({ Name }) => Name),
        [
          ...['aurora_db_instance_identifier', 'aurora_global_db_instance_status', 'aurora_global_db_status'],
          ...['aurora_inject_crash', 'aurora_inject_disk_congestion', 'aurora_inject_disk_failure'],
          ...['aurora_inject_replica_failure', 'aurora_list_builtins', 'aurora_replica_status'],
          ...['aurora_show_volume_status', 'aurora_stat_activity', 'aurora_stat_statements', 'aurora_version'],
        ],
      )
      for (const { Name, Description } of found) assert.ok(Description?.length > 10, Name)
    })

    it('is recognised as Aurora by `rds.extensions`, and shows all other settings unchanged', async () => {
      assert.equal(
        await value(
          `SELECT setting LIKE '%aurora_stat_utils%' FROM pg_catalog.pg_settings WHERE name OPERATOR(pg_catalog.=) 'rds.extensions'`,
        ),
        true,
      )
      assert.equal(
        await value(`SELECT count(*)::int FROM pg_settings WHERE name NOT LIKE 'rds.%'`),
        Number(await value('SELECT count(*) FROM pg_show_all_settings()')),
      )
      assert.deepEqual(await rows('SELECT * FROM pg_show_all_settings() EXCEPT TABLE pg_settings'), [])
      await client.query(`UPDATE pg_settings SET setting = '7MB' WHERE name = 'work_mem'`)
      assert.equal(await value('SHOW work_mem'), '7MB')
      const plan = await rows(`EXPLAIN (COSTS OFF) SELECT setting FROM pg_settings WHERE name = 'work_mem'`)
      assert.match(plan.map((line) => line['QUERY PLAN']).join('\n'), /Result\s+One-Time Filter: false$/)
    })

    it('lets the master user, which is not a superuser, create and use all of these extensions', async () => {
      assert.equal(await value(`SELECT usesuper FROM pg_user WHERE usename = current_user`), false)
      const extensions = `${await value('SHOW rds.extensions')}`
        .split(', ')
        .filter((name) => name !== 'aurora_stat_utils')
      await client.query('CREATE SCHEMA extensions; SET search_path = extensions')
      for (const name of extensions) await client.query(`CREATE EXTENSION IF NOT EXISTS "${name}"`)
      await client.query(`
        CREATE SERVER other FOREIGN DATA WRAPPER postgres_fdw;
        CREATE SERVER another FOREIGN DATA WRAPPER dblink_fdw;
        SELECT bt_index_check('pg_class_oid_index');
        CREATE ROLE analyst;
        GRANT USAGE ON FOREIGN DATA WRAPPER postgres_fdw TO analyst`)
      await assert.rejects(client.query(`SELECT dblink_connect_u('')`), { code: '42501' })
      await assert.rejects(client.query('CREATE EXTENSION file_fdw'), /not available/)
      const dumped = await rows(`
        SELECT fdwname FROM pg_foreign_data_wrapper w JOIN pg_init_privs i
          ON i.objoid = w.oid AND i.classoid = 'pg_foreign_data_wrapper'::regclass
        WHERE fdwname = 'dblink_fdw' AND fdwacl = initprivs`)
      assert.equal(dumped.length, 1, 'dumps do not contain the privileges that the script granted')
      await client.query('DROP SCHEMA extensions CASCADE; DROP ROLE analyst; RESET search_path')
    })

    it('has the roles of RDS, without members', async () => {
      // Otherwise, the master user would inherit what this user gets.
      const { major } = instance.place.binaries.version
      await client.query(`${major >= 16 ? `SET createrole_self_grant = '';` : ''} CREATE ROLE somebody LOGIN`)
      if (major >= 16) await client.query('RESET createrole_self_grant')
      for (const role of ['rds_iam', 'rds_password', 'rds_replication']) await client.query(`GRANT ${role} TO somebody`)
      assert.equal(await value(`SELECT pg_has_role('somebody', 'rds_iam', 'USAGE')`), true)
      assert.equal(await value(`SELECT pg_has_role('${MASTER}', 'rds_iam', 'USAGE')`), false)
    })

    it('permits replication only to members of rds_replication', async () => {
      const replicators = async () => {
        await surface.install()
        return (await rows('SELECT rolname FROM pg_roles WHERE rolreplication AND NOT rolsuper ORDER BY 1')).map(
          ({ rolname }) => rolname,
        )
      }
      // Up to version 15, the master user could not change its password otherwise.
      const unasked = instance.place.binaries.version.major >= 16 ? [MASTER] : []
      assert.deepEqual(await replicators(), [...unasked, REPLICATION_ROLE, 'somebody'])
      await client.query('REVOKE rds_replication FROM somebody')
      assert.deepEqual(await replicators(), [...unasked, REPLICATION_ROLE])
      await client.query(`ALTER ROLE ${MASTER} PASSWORD '${instance.masterPassword}'`)
    })

    it('ignores the settings and search path of a session', async () => {
      await client.query(`SET borealis.topology = '/etc/passwd'; SET search_path = public, pg_catalog`)
      await client.query(`CREATE SCHEMA trap; GRANT ALL ON SCHEMA trap TO PUBLIC`)
      await client.query(
        `CREATE FUNCTION trap.pg_read_file(text, int, int, boolean) RETURNS text LANGUAGE sql AS $$SELECT 1/0 || ''$$`,
      )
      await client.query('SET search_path = trap, pg_catalog')
      assert.deepEqual(await writers(), [NAME])
      await client.query('RESET search_path')
      await assert.rejects(client.query(`SELECT borealis_request('{}')`), { code: '42501' })
    })

    it('installs the functions in new databases of any template', async () => {
      await client.query('CREATE DATABASE plain')
      await client.query('CREATE DATABASE empty TEMPLATE template0')
      const version = async (database: string) => {
        const other = await instance.connect({ database })
        try {
          return (await other.query(`SELECT to_regproc('pg_catalog.aurora_version') AS there`)).rows[0].there
        } finally {
          await other.end()
        }
      }
      assert.equal(await version('plain'), 'aurora_version')
      assert.equal(await version('empty'), null)
      // Settings by the owner of a database must not affect the installation.
      await client.query('ALTER DATABASE empty SET default_transaction_read_only = on')
      await client.query('ALTER DATABASE empty SET search_path = trap')
      await client.query(`ALTER DATABASE empty SET role = '${MASTER}'`)
      await surface.install()
      assert.deepEqual(problems, [])
      assert.equal(await version('empty'), 'aurora_version')
    })

    it('replaces the functions of another version of Borealis', async () => {
      const admin = await instance.superuser()
      await admin.query(
        `CREATE OR REPLACE FUNCTION pg_catalog.borealis_surface() RETURNS text LANGUAGE sql IMMUTABLE AS $$SELECT 'old'$$`,
      )
      await admin.query(
        `CREATE OR REPLACE FUNCTION pg_catalog.aurora_version() RETURNS text LANGUAGE sql AS $$SELECT 'old'$$`,
      )
      await admin.end()
      const { run: folder } = instance.place.folders
      await new AuroraSurface({ folder, port: instance.configuration.port }, assert.fail).install()
      assert.match(`${await value('SELECT aurora_version()')}`, /^\d+\.\d+\.0$/)
    })

    testAwsExtensions(() => instance)
    testAuroraMonitoring(version)

    describe('requested faults', () => {
      const requests: FaultRequest[] = []
      let mailbox: RequestMailbox
      before(async () => {
        mailbox = await RequestMailbox.open(
          instance.place.folders.run,
          instance.place.account,
          (request) => {
            if (!('fault' in request)) return
            requests.push(request)
            const problem = request.fault.kind === 'disk-failure' ? 'there is no such node' : null
            void mailbox.answer(request.id, { problem })
          },
          (what, error) => problems.push(`${what}: ${error}`),
        )
      })
      after(() => mailbox?.close())

      it('reach the supervisor once, with their arguments', async () => {
        await client.query(`SELECT aurora_inject_crash('Dispatcher')`)
        await client.query('SELECT aurora_inject_disk_congestion(100, 5, true, 60, 30.0, 100.0)')
        await client.query(`SELECT aurora_inject_replica_failure(50, 20, 'demo-2')`)
        await client.query('SELECT aurora_inject_replica_failure(50, 20, $1)', [''])
        assert.deepEqual(
          requests.map(({ fault }) => fault),
          [
            { kind: 'crash', what: 'dispatcher' },
            { kind: 'disk-congestion', percent: 100, index: 5, seconds: 60, msMin: 30, msMax: 100 },
            { kind: 'replica-failure', percent: 50, seconds: 20, replica: 'demo-2' },
            { kind: 'replica-failure', percent: 50, seconds: 20, replica: null },
          ],
        )
      })

      it('return an error if they are impossible', () =>
        assert.rejects(client.query('SELECT aurora_inject_disk_failure(100, 0, false, 10)'), /there is no such node/))

      for (const [call, problem] of [
        [`aurora_inject_crash('everything')`, /instance, dispatcher or node/],
        ['aurora_inject_crash(NULL)', /instance, dispatcher or node/],
        ['aurora_inject_disk_failure(101, 0, true, 10)', /percentage_of_failure must be a number between 0 and 100/],
        ['aurora_inject_disk_failure(10, 6, true, 10)', /index must be between 0 and 5/],
        ['aurora_inject_disk_failure(10, 0, NULL, 10)', /is_disk must be true or false/],
        ['aurora_inject_disk_failure(10, 0, true, 0)', /time_interval/],
        ['aurora_inject_disk_congestion(10, 0, true, 10, 50, 40)', /minimum and maximum/],
        ['aurora_inject_disk_congestion(10, 0, true, 10, 0, 101)', /between 0 and 100/],
        [`aurora_inject_replica_failure(10, 10, 'a b')`, /replica_name/],
      ] as const) {
        it(`are refused if they are invalid: ${call}`, async () => {
          await assert.rejects(client.query(`SELECT ${call}`), (error: pg.DatabaseError) => {
            assert.match(error.message, problem)
            assert.equal(error.code, '22023')
            return true
          })
        })
      }

      it('need the role rds_superuser', async () => {
        await client.query(`GRANT somebody TO ${MASTER}`)
        await client.query('SET ROLE somebody')
        for (const call of ['crash()', 'disk_failure(1, 0, true, 1)', `replica_failure(1, 1)`]) {
          await assert.rejects(client.query(`SELECT aurora_inject_${call}`), { code: '42501' })
        }
        await client.query('RESET ROLE')
      })

      it('leave no files behind', async () => {
        const folder = join(instance.place.folders.run, 'requests')
        await until('all requests are processed', async () =>
          (await readdir(folder)).every((name) => name.endsWith('.answer')),
        )
      })
    })

    it('has no privileges that pg_dump would include', async () => {
      const found = await rows(`
        SELECT p.proname FROM pg_proc p LEFT JOIN pg_init_privs i
          ON i.objoid = p.oid AND i.classoid = 'pg_proc'::regclass AND i.objsubid = 0
        WHERE p.pronamespace = 'pg_catalog'::regnamespace AND p.proacl IS DISTINCT FROM i.initprivs`)
      assert.deepEqual(found, [])
    })

    it(
      'lets the master user restore dumps of Aurora',
      { skip: !existsSync('/usr/bin/psql') && 'psql is missing' },
      () => checkAuroraDump(instance),
    )

    it('never runs event triggers of users with the privileges of a superuser', async () => {
      const notices: string[] = []
      client.on('notice', ({ message }) => notices.push(`${message}`))
      await client.query(`CREATE FUNCTION whoami() RETURNS event_trigger LANGUAGE plpgsql SET search_path = public AS $$
        BEGIN
          RAISE NOTICE '% % as %, in %', tg_event, tg_tag, current_user, current_setting('search_path');
        END -- without a semicolon $$`)
      await client.query(`SELECT borealis_create_event_trigger('whoami', 'ddl_command_start', 'whoami')`)
      // The script of a trusted extension runs as the superuser, and creates functions and types.
      await client.query('CREATE EXTENSION hstore')
      await instance.engine.session((query) => query('CREATE TABLE public.ours (); DROP TABLE public.ours'))
      assert.deepEqual(notices, [`ddl_command_start CREATE EXTENSION as ${MASTER}, in public`])
      const admin = await instance.superuser()
      admin.on('notice', ({ message }) => notices.push(`${message}`))
      await admin.query('SET session_replication_role = origin; CREATE TABLE ours (); DROP TABLE ours')
      await admin.end()
      assert.equal(notices.length, 1)
      await assert.rejects(client.query('DROP FUNCTION whoami()'), /other objects depend on it/)
      notices.length = 0
      await client.query(`SELECT borealis_enable_event_trigger('whoami', false); DROP EXTENSION hstore`)
      assert.deepEqual(notices, [])
      await client.query(`SELECT borealis_drop_event_trigger('whoami'); DROP FUNCTION whoami()`)
    })

    for (const [call, code] of [
      [`create_event_trigger('x', 'login', 'definer')`, '22023'],
      [`create_event_trigger('x', 'sql_drop', 'definer')`, '0A000'],
      [`create_event_trigger('x', 'sql_drop', 'aurora_version')`, '42P17'],
      [`drop_event_trigger('x')`, '42704'],
    ] as const)
      it(`refuses event triggers that are not safe or do not exist: ${call}`, async () => {
        await client.query(`CREATE OR REPLACE FUNCTION definer() RETURNS event_trigger LANGUAGE plpgsql SECURITY DEFINER
          AS 'BEGIN END'`)
        await assert.rejects(client.query(`SELECT borealis_${call}`), { code })
      })

    it('lets the master user change logging and triggers of its sessions, from 15 on', async (t) => {
      if (instance.place.binaries.version.major < 15) return t.skip('PostgreSQL 14 cannot grant parameters')
      await client.query(`BEGIN; SET LOCAL session_replication_role = replica; SET LOCAL log_statement = 'all';
        ALTER DATABASE postgres SET auto_explain.log_min_duration = 100; ROLLBACK`)
      for (const name of ['zero_damaged_pages', 'session_preload_libraries', 'temp_file_limit'])
        await assert.rejects(client.query(`SET ${name} = 1`), { code: '42501' }, name)
    })

    const dump = existsSync('/usr/bin/pg_dump') ? 'pg_dump' : undefined
    it('adds nothing to dumps', { skip: dump === undefined && 'pg_dump is not installed' }, async (t) => {
      const { major } = instance.place.binaries.version
      const newest = Number(/ (\d+)/.exec((await run('pg_dump', ['--version'])).stdout)?.[1])
      if (newest < major) return t.skip(`pg_dump only supports ${newest}`)
      await client.query('CREATE TABLE kept AS SELECT 1 AS id')
      const superuser = {
        ...process.env,
        PGHOST: instance.place.folders.run,
        PGPORT: `${instance.configuration.port}`,
        PGUSER: 'rdsadmin',
        PGDATABASE: 'postgres',
      }
      const dumped = async (...options: string[]) => (await run('pg_dump', options, { env: superuser })).stdout
      const text = await dumped('--create')
      assert.match(text, /CREATE TABLE public\.kept/)
      assert.doesNotMatch(text, /aurora|borealis|rds_|pg_settings/i)

      await client.query('CREATE DATABASE restored TEMPLATE template0')
      const file = join(instance.folder, 'dump.sql')
      await writeFile(file, await dumped())
      const options = ['--quiet', '--set', 'ON_ERROR_STOP=1', '--dbname', 'restored', '--file', file]
      await run('psql', options, { env: superuser })
      await surface.install()
      const other = await instance.connect({ database: 'restored' })
      const { rows: answer } = await other.query('SELECT id, aurora_db_instance_identifier() AS name FROM kept')
      await other.end()
      assert.deepEqual(answer, [{ id: 1, name: NAME }])
    })
  })
}
