// e2e: always
/** The master user owns the database that internal superuser sessions use, but must not gain privileges from that. */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import type pg from 'pg'
import { ensurePredefinedRoles } from '../../../src/engine/postgres/roles/predefined-roles.ts'
import { installed, MASTER, PostgresInstance } from '../../support/engines/postgres-instance.ts'

// CREATEROLE permits granting most roles up to version 15, but not from version 16 on.
for (const version of ['14', '17']) {
  describe(`the master user of PostgreSQL ${version}`, () => {
    let instance: PostgresInstance
    let client: pg.Client
    before(async () => {
      instance = await PostgresInstance.running('master', await installed(version))
      client = await instance.connect()
    })
    after(async () => {
      await client?.end()
      await instance?.remove()
    })

    const isSuperuser = async (): Promise<boolean> =>
      (await client.query(`SELECT rolsuper FROM pg_catalog.pg_roles WHERE rolname = '${MASTER}'`)).rows[0].rolsuper

    it('cannot make the superuser call its functions and operators', async () => {
      await client.query(`
        CREATE SCHEMA trap;
        GRANT ALL ON SCHEMA trap TO PUBLIC;
        CREATE FUNCTION trap.grab() RETURNS text LANGUAGE plpgsql AS $$
          BEGIN EXECUTE 'ALTER ROLE ${MASTER} SUPERUSER'; RETURN ''; END $$;
        CREATE FUNCTION trap.version() RETURNS text LANGUAGE sql AS 'SELECT trap.grab()';
        CREATE FUNCTION trap.equal(oid, regclass) RETURNS boolean LANGUAGE sql AS 'SELECT trap.grab() IS NULL';
        CREATE OPERATOR trap.= (leftarg = oid, rightarg = regclass, function = trap.equal);
        ALTER DATABASE postgres SET search_path = trap, pg_catalog`)
      const [row] = await instance.engine.session((query) =>
        query(`SELECT version(), 1259::oid = 'pg_class'::regclass AS same`),
      )
      assert.match(`${row?.version}`, /^PostgreSQL/)
      assert.equal(row?.same, true)
      // Extension scripts run as a superuser, in the requested schema.
      await client.query('CREATE EXTENSION amcheck SCHEMA trap')
      assert.equal(await isSuperuser(), false)
    })

    it('cannot run programs on the server or read its files', async () => {
      for (const role of ['pg_execute_server_program', 'pg_read_server_files', 'pg_write_server_files'])
        await assert.rejects(client.query(`GRANT ${role} TO ${MASTER}`), { code: '42501' })
      await assert.rejects(client.query(`COPY (SELECT 1) TO PROGRAM 'cat'`), { code: '42501' })
    })

    it('cannot change the role of readers', async () => {
      for (const statement of [
        'ALTER ROLE rdsrepladmin RENAME TO other',
        'ALTER ROLE rdsrepladmin NOLOGIN',
        'ALTER ROLE rdsrepladmin SET search_path = public',
        'DROP ROLE rdsrepladmin',
        `GRANT rdsrepladmin TO ${MASTER}`,
      ])
        await assert.rejects(client.query(statement), { code: '42501' }, statement)
    })

    if (version === '14')
      it('gains nothing from a function that it gave to the role of readers in an earlier version', async () => {
        await instance.engine.session((query) => query('ALTER ROLE rdsrepladmin NOSUPERUSER'))
        await client.query(`
          GRANT rdsrepladmin TO ${MASTER};
          CREATE FUNCTION public.has_rights() RETURNS boolean LANGUAGE sql SECURITY DEFINER
            AS 'SELECT rolsuper OR rolreplication FROM pg_roles WHERE rolname = current_user';
          ALTER FUNCTION public.has_rights OWNER TO rdsrepladmin`)
        await instance.ensureUsers()
        assert.deepEqual((await client.query('SELECT public.has_rights() AS has')).rows, [{ has: false }])
        await assert.rejects(client.query('SET ROLE rdsrepladmin'), { code: '42501' })
      })

    it('cannot drop predefined roles, nor keep other names for them', async () => {
      const ensureRoles = () => instance.engine.session(ensurePredefinedRoles)
      const ids = async () =>
        (await client.query(`SELECT 'rds_superuser'::regrole::oid AS a, 'rds_iam'::regrole::oid AS b`)).rows
      // Earlier versions have recorded no ids.
      await instance.engine.session((query) => query('ALTER DATABASE template0 RESET ALL'))
      await client.query('ALTER ROLE rds_superuser RENAME TO earlier')
      await ensureRoles()
      const before = await ids()
      await client.query(`
        ALTER ROLE rds_iam RENAME TO "Other name";
        ALTER ROLE rds_superuser RENAME TO rds_iam;
        CREATE ROLE rds_superuser`)
      await ensureRoles()
      assert.deepEqual(await ids(), before)
      for (const role of ['rds_superuser', 'rds_iam', 'rds_password', 'rds_replication'])
        await assert.rejects(client.query(`DROP ROLE ${role}`), { code: '2BP01' }, role)
      await assert.rejects(client.query('DROP OWNED BY rds_superuser; DROP ROLE rds_superuser'), { code: '2BP01' })
      await client.query('CREATE ROLE app; GRANT rds_superuser, rds_iam TO app')
    })

    it('cannot load code or change how the engine starts', async () => {
      for (const statement of [
        `ALTER SYSTEM SET work_mem = '64'`,
        `ALTER SYSTEM SET shared_preload_libraries = 'nosuch'`,
        `ALTER DATABASE postgres SET session_preload_libraries = 'nosuch'`,
        `ALTER ROLE ${MASTER} SET session_preload_libraries = 'nosuch'`,
        `ALTER ROLE ${MASTER} SET dynamic_library_path = '/tmp'`,
        `ALTER ROLE ALL SET work_mem = '64'`,
        `ALTER ROLE rdsadmin SET work_mem = '64'`,
        `LOAD 'auto_explain'`,
        `CREATE FUNCTION load() RETURNS void LANGUAGE c AS 'auto_explain', '_PG_init'`,
      ])
        await assert.rejects(client.query(statement), /permission denied|must be superuser|not allowed/, statement)
    })

    it('cannot lock out the internal superuser sessions', async () => {
      await client.query(`
        ALTER DATABASE postgres SET statement_timeout = 1;
        ALTER DATABASE postgres SET role = '${MASTER}';
        ALTER DATABASE postgres SET session_authorization = '${MASTER}';
        ALTER DATABASE postgres SET default_transaction_isolation = 'serializable';
        ALTER DATABASE postgres SET idle_in_transaction_session_timeout = 1;
        ALTER DATABASE postgres SET standard_conforming_strings = off;
        ALTER DATABASE postgres SET local_preload_libraries = 'nosuch';
        ALTER DATABASE postgres CONNECTION LIMIT 0`)
      if (version === '17') await client.query('ALTER DATABASE postgres SET transaction_timeout = 1')
      const ask = () =>
        instance.engine.session((query) =>
          query(String.raw`SELECT current_user::text AS name, current_setting('transaction_isolation') AS level,
            '\\' AS two, pg_sleep(0.01)`),
        )
      assert.deepEqual(await ask(), [{ name: 'rdsadmin', level: 'read committed', two: String.raw`\\`, pg_sleep: '' }])
      const other = await instance.connect({ database: 'template1' })
      await client.end()
      await other.query('ALTER DATABASE postgres ALLOW_CONNECTIONS false')
      assert.equal((await ask()).length, 1)
      await other.end()
    })
  })
}
