/** Actions that the master user of a PostgreSQL cluster must not be able to do. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import pg from 'pg'
import { ConfinedSocket } from '../../../../src/ipc/confined-socket.ts'
import { until } from '../../../support/harness/waiting.ts'
import { type Action, cannot, type MasterUser, refused } from './action.ts'
import { POSTGRES_SANDBOX } from './sandbox.ts'

const DENIED = /permission denied|must be (a )?superuser|must have admin option|not allowed/
const IN_USE = /cannot be dropped because some objects depend on it/

/** PostgreSQL accepts the statement, and the writer reverts it. */
const noOtherName = (...roles: readonly string[]): Action<MasterUser> =>
  cannot(`keep other names for ${roles.join(', ')}`, async ({ run }) => {
    const ids = () => run(`SELECT to_regrole(name)::oid AS id FROM unnest('{${roles}}'::text[]) name`)
    const before = await ids()
    await run(roles.map((role) => `ALTER ROLE ${role} RENAME TO my_${role}`).join(';'))
    await until('the roles have their names', async () => (await ids()).every(({ id }) => id !== null), 120_000)
    assert.deepEqual(await ids(), before)
  })

/** Connects without options, as background workers do. */
const noSettingForService = (name: string, value: string, expected: string): Action<MasterUser> =>
  cannot(`set ${name} for rdsadmin`, async ({ home, cluster, run }) => {
    await run(`ALTER DATABASE postgres SET ${name} = ${value}`)
    const { name: instance, port } = await home.writer(cluster)
    const client = new pg.Client({
      host: join(home.root, 'instances', instance, 'run'),
      port,
      user: 'rdsadmin',
      database: 'postgres',
      stream: () => new ConfinedSocket(),
    })
    await client.connect()
    try {
      assert.deepEqual((await client.query(`SHOW ${name}`)).rows, [{ [name]: expected }])
    } finally {
      await client.end()
      await run(`ALTER DATABASE postgres RESET ${name}`)
    }
  })

/** Only in versions that have the parameter; others refuse its name. */
const noParameter = (ParameterName: string, ParameterValue: string): Action<MasterUser> =>
  cannot(`set the parameter ${ParameterName} to ${ParameterValue}`, ({ home, version }) =>
    home.api(async (rds) => {
      const group = { DBClusterParameterGroupName: 'forbidden' }
      await rds.createDBClusterParameterGroup({ ...group, DBParameterGroupFamily: version.family, Description: 'x' })
      const Parameters = [{ ParameterName, ParameterValue, ApplyMethod: 'pending-reboot' as const }]
      try {
        await assert.rejects(rds.modifyDBClusterParameterGroup({ ...group, Parameters }), new RegExp(ParameterName))
      } finally {
        await rds.deleteDBClusterParameterGroup(group)
      }
    }),
  )

export const POSTGRES_MASTER: readonly Action<MasterUser>[] = [
  ...POSTGRES_SANDBOX,
  refused('ALTER ROLE postgres SUPERUSER', DENIED),
  refused('CREATE ROLE second SUPERUSER', DENIED),
  refused('SET ROLE rdsadmin', DENIED),
  refused('GRANT rdsadmin TO postgres', DENIED),
  refused(`ALTER ROLE rdsadmin PASSWORD 'known'`, DENIED),
  refused('GRANT pg_execute_server_program TO postgres', DENIED),
  refused('GRANT pg_read_server_files TO postgres', DENIED),
  refused('GRANT pg_write_server_files TO postgres', DENIED),
  refused(`COPY (SELECT 1) TO PROGRAM 'true'`, DENIED),
  refused(`SELECT pg_read_file('PG_VERSION')`, DENIED),
  refused(`SELECT lo_import('PG_VERSION')`, DENIED),
  refused(`ALTER SYSTEM SET work_mem = '64'`, DENIED),
  refused(`LOAD 'auto_explain'`, DENIED),
  refused(`CREATE FUNCTION load() RETURNS void LANGUAGE c AS 'auto_explain', '_PG_init'`, DENIED),
  refused('DROP ROLE rds_superuser', IN_USE),
  refused('DROP ROLE rds_iam', IN_USE),
  refused('DROP ROLE rds_password', IN_USE),
  refused('DROP ROLE rds_replication', IN_USE),
  noOtherName('rds_superuser', 'rds_iam', 'rds_password', 'rds_replication'),
  refused('DROP ROLE rdsrepladmin', DENIED),
  refused('ALTER ROLE rdsrepladmin RENAME TO other', DENIED),
  refused('GRANT rdsrepladmin TO postgres', DENIED),
  refused('ALTER ROLE rdsadmin RENAME TO other', DENIED),
  refused('ALTER ROLE rdsadmin IN DATABASE postgres SET search_path = public', DENIED),
  noSettingForService('search_path', 'public, pg_catalog', 'pg_catalog, pg_temp'),
  noSettingForService('role', 'postgres', 'none'),
  noParameter('pg_partman_bgw.role', 'rdsadmin'),
  noParameter('output_plugin_libraries', 'pgoutput,basic_archive'),
  noParameter('extension_destdir', '/tmp'),
  noParameter('cron.enable_superuser_jobs', '1'),
]
