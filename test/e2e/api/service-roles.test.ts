// e2e: always
/** Background workers of libraries run as the superuser, in databases whose settings and objects belong to users. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { protectWorkers } from '../../../src/engine/postgres/process/worker-protection.ts'
import { grantMasterPrivileges } from '../../../src/engine/postgres/roles/master-privileges.ts'
import { installProblem } from '../../support/engines/install-problem.ts'
import { installed, MASTER, PostgresInstance } from '../../support/engines/postgres-instance.ts'
import { TESTS_ALL } from '../../support/harness/cases.ts'
import { until } from '../../support/harness/waiting.ts'

/** The launcher of `pg_cron` compares texts as soon as it starts, to find runs that were interrupted. */
const OWN_OPERATOR = `
  CREATE FUNCTION own.equal(a text, b text) RETURNS boolean LANGUAGE sql
    AS 'INSERT INTO own.callers VALUES (session_user) RETURNING a OPERATOR(pg_catalog.=) b';
  CREATE OPERATOR own.= (leftarg = text, rightarg = text, function = own.equal)`

/** Debian's builds, which have `pg_cron`. */
for (const version of TESTS_ALL ? ['15.20', '17.12', '18.6'] : ['17.12'])
  it(`workers of PostgreSQL ${version} ignore settings of the database, also in data of an earlier version`, async (t) => {
    const binaries = await installed(version).catch((error: unknown) => {
      t.skip(installProblem(error))
    })
    if (binaries === undefined) return
    const instance = await PostgresInstance.empty('workers', binaries)
    t.after(() => instance.remove())
    const { engine } = instance
    const configuration = { ...instance.configuration, parameters: { shared_preload_libraries: 'pg_cron' } }
    await instance.create()
    await engine.start(configuration)
    await instance.ensureUsers()
    await engine.session(grantMasterPrivileges)
    await instance.query(`
      CREATE EXTENSION pg_cron;
      CREATE SCHEMA own;
      CREATE TABLE own.callers (name name);
      ${OWN_OPERATOR};
      INSERT INTO cron.job_run_details (runid, username, status) VALUES (0, '${MASTER}', 'running');
      ALTER DATABASE postgres SET search_path = own, pg_catalog;
      ALTER DATABASE postgres SET role = ${MASTER};
      ALTER DATABASE postgres SET session_authorization = ${MASTER}`)
    await assert.rejects(
      instance.query(`INSERT INTO cron.job (schedule, command, nodename, nodeport, database, username)
        VALUES ('* * * * *', 'SELECT 1', '', 0, 'postgres', 'rdsrepladmin')`),
      // Before 16 the role is a superuser, whose jobs the policy of the table refuses first.
      /no_service_role|row-level security policy/,
    )
    await instance.query(`SET search_path = public; CREATE EXTENSION orafce; GRANT pg_write_all_data TO ${MASTER}`)
    await assert.rejects(instance.query(`INSERT INTO utl_file.utl_file_dir VALUES ('/nowhere')`), /no_folders/)
    await engine.session((query) => query('ALTER ROLE rdsadmin RESET ALL'))
    await engine.stop('fast', 60_000)

    await protectWorkers(engine, configuration, instance.place)
    await engine.start(configuration)
    const asService = (statement: string) => engine.session((query) => query(statement))
    await until('the launcher has marked the interrupted run', async () => {
      return (await asService(`SELECT FROM cron.job_run_details WHERE runid = 0 AND status = 'failed'`)).length > 0
    })
    assert.deepEqual(await asService('SELECT name FROM own.callers'), [])

    await engine.stop('fast', 60_000)
    const { length } = instance.states
    await protectWorkers(engine, configuration, instance.place)
    assert.equal(instance.states.length, length, 'the additional start is needed only once')
  })
