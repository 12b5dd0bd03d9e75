/** The accounts and roles of the service in MySQL, with and without the proxy. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { MysqlInstance } from '../../support/engines/mysql-instance.ts'
import { withProxy } from '../../support/engines/mysql-proxy.ts'
import { until } from '../../support/harness/waiting.ts'

const RESTORED_MS_MAX = 60_000

export function testMysqlAccounts(instance: () => MysqlInstance): void {
  const run: MysqlInstance['run'] = (...args) => instance().run(...args)
  const asAdministrator = (...statements: readonly string[]) =>
    instance().asAdministrator(async (query) => {
      for (const statement of statements) await query(statement)
    })
  const restart = async (): Promise<void> => {
    await instance().engine.stop('clean', 60_000)
    await instance().engine.start()
  }
  const ACCOUNTS = ['rdsiam@localhost', 'rdsrepladmin', 'rdsrepladmin_priv_checks_user@localhost', 'rds_superuser_role']
  const allRights = () =>
    run(`${[...ACCOUNTS, 'AWS_LOAD_S3_ACCESS'].map((name) => `SHOW GRANTS FOR ${name};`).join('')}
      SELECT user, host, account_locked, authentication_string = '' FROM mysql.user
        WHERE user IN ('rdsiam', 'rdsrepladmin', 'rdsrepladmin_priv_checks_user', 'rds_superuser_role') ORDER BY 1, 2;
      SELECT * FROM mysql.role_edges WHERE from_user LIKE 'rds%' OR from_user LIKE 'AWS%' ORDER BY 2, 4`)

  describe("the service's accounts", () => {
    it('are restored with their members when users drop or change them', async () => {
      const login = { name: 'operator', password: 'secret-of-operator' }
      await run(`CREATE USER operator IDENTIFIED BY '${login.password}'; GRANT rds_superuser_role TO operator`)
      const before = await allRights()
      const isRestored = async () => (await allRights().catch(() => '')) === before
      for (const statements of [
        // Once this is undone, the new member is known.
        'REVOKE PROCESS, ROLE_ADMIN ON *.* FROM rds_superuser_role',
        `CREATE USER rdsrepladmin@'127.%'; DROP USER rdsrepladmin_priv_checks_user@localhost;
          DROP ROLE AWS_LOAD_S3_ACCESS, rds_superuser_role`,
      ]) {
        await run(statements)
        await until('the accounts are restored', isRestored, RESTORED_MS_MAX)
      }
      await run('CREATE DATABASE restored; DROP DATABASE restored', login)
      await assert.rejects(run("INSERT INTO mysql.component VALUES (9, 9, 'x')", login), /denied/)
      await run('DROP USER operator')
    })

    it('are taken back from a master user who created them, and other accounts keep working', async () => {
      const before = await allRights()
      const other = { name: 'rds_reports', password: 'secret-of-reports' }
      await asAdministrator(
        `CREATE USER rds_reports IDENTIFIED BY '${other.password}'`,
        'CREATE DATABASE planted',
        'CREATE DEFINER = rdsiam@localhost PROCEDURE planted.p() GRANT rdsadmin@localhost TO admin',
        'CREATE DEFINER = rdsiam@localhost VIEW planted.v AS SELECT 1',
        'CREATE DEFINER = rds_reports VIEW planted.kept AS SELECT 1',
        'GRANT ALL ON planted.* TO rdsiam@localhost',
        'GRANT CREATE USER ON *.* TO rdsiam@localhost WITH GRANT OPTION',
        'GRANT rds_superuser_role TO rdsiam@localhost',
        'GRANT rdsiam@localhost TO admin',
        "ALTER USER rdsiam@localhost IDENTIFIED BY 'known' ACCOUNT UNLOCK",
        'REVOKE SYSTEM_USER ON *.* FROM rdsiam@localhost',
      )
      await restart()
      assert.equal(await allRights(), before)
      const routines = "SELECT routine_name FROM information_schema.routines WHERE routine_schema = 'planted'"
      assert.equal(await run(`SHOW TABLES FROM planted; ${routines}`), 'kept')
      assert.equal(await run('SELECT CURRENT_USER()', other), 'rds_reports@%')
      await withProxy(instance(), async (options) => {
        await run('GRANT SELECT ON planted.* TO rds_reports; DROP USER rds_reports', undefined, options)
      })
      await run('DROP DATABASE planted')
    })

    it('are not written at a start, and a new password does not grant the privileges again', async () => {
      const position = () => run('SELECT @@gtid_executed')
      const before = await position()
      await restart()
      assert.equal(await position(), before)
      const grants = () => run("SHOW GLOBAL STATUS LIKE 'Com_grant'")
      const granted = await grants()
      await instance().engine.setPassword(instance().master)
      // That would lift the restrictions for the schema `mysql` for a moment.
      assert.equal(await grants(), granted)
    })

    it('have names that the proxy reserves', () =>
      withProxy(instance(), async (options) => {
        for (const statement of ['CREATE USER rdsnew', 'DROP ROLE rds_superuser_role'])
          await assert.rejects(run(statement, undefined, options), /ERROR 1227 .* the service/, statement)
      }))
  })
}
