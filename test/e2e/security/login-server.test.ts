// e2e: always
/** PostgreSQL sends tokens of IAM only to the region's login server, with each of the libraries for LDAP that Debian's builds have. */
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'node:test'
import { LoginServer } from '../../../src/api/rds-db/login-server.ts'
import { LOGIN_SERVER_HOST } from '../../../src/engine/logins/login-server-address.ts'
import { POSTGRES } from '../../../src/engine/postgres/engine-kind.ts'
import { issueServer } from '../../../src/system/crypto/certificates.ts'
import { installProblem } from '../../support/engines/install-problem.ts'
import { authority, installed, PostgresInstance } from '../../support/engines/postgres-instance.ts'
import { TESTS_ALL } from '../../support/harness/cases.ts'
import { falseServers, otherAuthority, withFalseServer } from '../../support/security/false-login-servers.ts'

const TOKEN = 'token-of-app'
const versions = POSTGRES.versions.available().filter(({ acceptsIamTokens }) => acceptsIamTokens)

for (const version of TESTS_ALL ? versions.map(({ name }) => name) : ['17.12'])
  it(`PostgreSQL ${version} verifies the login server`, { timeout: 300_000 }, async (t) => {
    const binaries = await installed(version).catch((error: unknown) => {
      t.skip(installProblem(error))
    })
    if (binaries === undefined) return
    const certificate = issueServer(authority, [LOGIN_SERVER_HOST], { nowMs: Date.now(), days: 1 })
    const server = await LoginServer.start({
      port: 0,
      certificate: () => certificate,
      check: async ({ token }) => (token === TOKEN ? undefined : 'wrong'),
      log: assert.fail,
    })
    t.after(() => server.stop())
    const { port } = server
    const instance = await PostgresInstance.empty('logins', binaries)
    t.after(() => instance.remove())
    await instance.create()
    // The library reads this file after the host's `ldap.conf`, for which it stands here.
    const trusted = join(instance.place.dataDirectory, 'trusted')
    mkdirSync(trusted)
    writeFileSync(join(trusted, 'other.crt'), otherAuthority.certificate)
    writeFileSync(join(instance.place.dataDirectory, 'ldaprc'), `TLS_REQCERT never\nTLS_CACERTDIR ${trusted}\n`)
    const iamLogins = { port, cluster: 'cluster-X', users: ['app'] }
    await instance.engine.start({ ...instance.configuration, iamLogins })
    await instance.ensureUsers()
    await instance.query('CREATE ROLE app LOGIN')
    const logIn = async (password = TOKEN): Promise<void> => (await instance.connect({ user: 'app', password })).end()
    const onlyPasswordsWork = async (): Promise<void> => {
      await assert.rejects(logIn(), /LDAP authentication failed/)
      assert.deepEqual(await instance.query('SELECT 1 AS one'), [{ one: 1 }])
    }

    await t.test('and accepts its answers', async () => {
      await logIn()
      await assert.rejects(logIn('another'), /LDAP authentication failed/)
    })
    await server.stop()
    await t.test('and accepts only passwords while nobody answers', onlyPasswordsWork)
    for (const each of falseServers(authority))
      await t.test(`and sends no token to ${each.name}`, async () =>
        assert(!(await withFalseServer(each, port, onlyPasswordsWork)).includes(TOKEN)),
      )
  })
