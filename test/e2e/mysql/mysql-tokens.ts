/** Tests of logins with tokens of IAM on a MySQL server without a region: the region's login server runs in this process. */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { LoginServer } from '../../../src/api/rds-db/login-server.ts'
import { refusalOfLogin } from '../../../src/api/rds-db/login-token.ts'
import type { RegionControl } from '../../../src/control/region-control.ts'
import { LOGIN_SERVER_HOST } from '../../../src/engine/logins/login-server-address.ts'
import { loginServerSettings, MYSQL_PROXY } from '../../../src/engine/mysql/proxy/proxy-settings.ts'
import { accessKeys, accountDatabase } from '../../../src/records/accounts/account.ts'
import { issueServer } from '../../../src/system/crypto/certificates.ts'
import { loginToken } from '../../support/api/login-token.ts'
import { authority, type MysqlInstance } from '../../support/engines/mysql-instance.ts'
import { FakeRegion } from '../../support/fakes/fake-region.ts'
import { until } from '../../support/harness/waiting.ts'
import { falseServers, withFalseServer } from '../../support/security/false-login-servers.ts'

const CLUSTER = 'cluster-TOKENS'
/** Clients send tokens only if they are told to. */
const CLEARTEXT = '--enable-cleartext-plugin'
const HOST = 'shop.example'

/** @param instance a running server */
export function testMysqlTokens(instance: () => MysqlInstance): void {
  describe('logins with tokens of IAM', () => {
    let region: FakeRegion
    let plane: RegionControl
    let logins: LoginServer

    before(async () => {
      region = await FakeRegion.start()
      plane = region.control
      const check = (login: Parameters<typeof refusalOfLogin>[1]) =>
        refusalOfLogin(plane, login, new Set([HOST]), Date.now())
      const certificate = issueServer(authority, [LOGIN_SERVER_HOST], { nowMs: Date.now(), days: 1 })
      logins = await LoginServer.start({ port: 0, certificate: () => certificate, check, log: assert.fail })
      const parameters = { ...MYSQL_PROXY.settings, ...loginServerSettings(logins.port, CLUSTER) }
      await instance().engine.configure({ parameters, tokenPassword: 'password-of-the-region' })
      await until('the proxy accepts clients', () => instance().engine.report.proxy === true, 60_000)
    })
    after(async () => {
      await instance().engine.configure({ parameters: {} })
      await logins?.stop()
      await region?.[Symbol.asyncDispose]()
    })

    const token = (user: string) => {
      const [{ id = '', secret = '' } = {}] = accessKeys(accountDatabase(plane.database, undefined))
      return loginToken({ accessKeyId: id, secretAccessKey: secret }, HOST, user, plane.region)
    }
    const run = (statements: string, login = instance().master): Promise<string> =>
      instance().run(statements, login, [CLEARTEXT, `--host=${MYSQL_PROXY.address(instance().address.host)}`])
    const asJane = (password: string, statements = 'SELECT CURRENT_USER()') =>
      run(statements, { name: 'jane', password })

    it('need an account with the plugin of AWS', async () => {
      await run("CREATE USER IF NOT EXISTS 'jane' IDENTIFIED WITH AWSAuthenticationPlugin AS 'RDS' COMMENT 'of IAM'")
      await run("ALTER USER 'jane'@'%' REQUIRE SSL")
      assert.equal(await asJane(await token('jane')), 'jane@%')
      // The server has recognised the password before.
      assert.equal(await asJane(await token('jane'), 'SELECT 1; SELECT 2'), '1\n2')
    })

    it('are refused with anything else', async () => {
      for (const password of [await token('admin'), 'password-of-the-region', ''])
        await assert.rejects(asJane(password), /Access denied for user 'jane'/)
      // Not through the proxy.
      const direct = instance().run('SELECT 1', { name: 'jane', password: await token('jane') }, [CLEARTEXT])
      await assert.rejects(direct, /Access denied for user 'jane'/)
    })

    it('have statements of Aurora that the server does not know', async () => {
      assert.equal(await run('SHOW VOLUME STATUS; SELECT 1'), 'Disks\t6\nNodes\t6\n1')
      assert.equal(await run('SELECT count(server_id) >= 0 FROM information_schema.replica_host_status'), '1')
      assert.equal(await run('SELECT aurora_version() = @@aurora_version, @@innodb_read_only'), '1\t0')
      const fault = 'ALTER SYSTEM CRASH'
      await assert.rejects(asJane(await token('jane'), fault), /you need the rights of the master user/)
    })

    it('leave accounts with passwords as they are', async () => {
      assert.match(await run('SELECT CURRENT_USER()'), /^admin@/)
      await run("ALTER USER jane IDENTIFIED BY 'secret-of-jane'")
      await until('jane has a password', () =>
        asJane('secret-of-jane').then(
          () => true,
          () => false,
        ),
      )
      await assert.rejects(asJane(await token('jane')), /Access denied/)
    })

    it('continue in the data of another region', async () => {
      await run("ALTER USER jane IDENTIFIED WITH 'AWSAuthenticationPlugin' AS 'RDS'")
      await instance().engine.configure({ tokenPassword: 'password-of-another-region' })
      assert.equal(await asJane(await token('jane')), 'jane@%')
    })

    it('fail while the region does not answer, whoever has its port, and passwords work', async () => {
      const { port } = logins
      await logins.stop()
      const onlyPasswordsWork = async (): Promise<void> => {
        await assert.rejects(asJane(await token('jane')), /Access denied for user 'jane'/)
        assert.match(await run('SELECT CURRENT_USER()'), /^admin@/)
      }
      await onlyPasswordsWork()
      for (const each of falseServers(authority))
        assert.doesNotMatch(await withFalseServer(each, port, onlyPasswordsWork), /DBUser/, each.name)
    })
  })
}
