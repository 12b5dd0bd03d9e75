// e2e: always
/** Logins to PostgreSQL through a pool: with secrets, with IAM tokens, and as at the server. Option: `--all-versions`. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { hash } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { after, before, beforeEach, describe, it } from 'node:test'
import { promisify } from 'node:util'
import pg from 'pg'
import { LoginServer } from '../../../src/api/rds-db/login-server.ts'
import type { PoolLogins, SecretLogin } from '../../../src/engine/interface/pool-protocol.ts'
import { LOGIN_SERVER_HOST } from '../../../src/engine/logins/login-server-address.ts'
import type { Configuration } from '../../../src/engine/postgres/parameters/configuration.ts'
import { IAM_LOGIN_SERVER } from '../../../src/engine/postgres/parameters/iam-logins.ts'
import { POOL_ROLE } from '../../../src/engine/postgres/sql/role-names.ts'
import { AuroraSurface } from '../../../src/engine/postgres/surface/aurora-surface.ts'
import { programOf } from '../../../src/engine/postgres/upgrade/pg-upgrade.ts'
import { readLoginMessage } from '../../../src/engine/postgres/wire/authentication.ts'
import { encodeStartup } from '../../../src/engine/postgres/wire/handshake.ts'
import { int32, message, readErrorFields } from '../../../src/engine/postgres/wire/messages.ts'
import {
  createAuthority,
  createKey,
  issueClient,
  issueServer,
  poolName,
  replicationName,
} from '../../../src/system/crypto/certificates.ts'
import {
  authority,
  INSTALLABLE_MAJORS,
  installed,
  PostgresInstance,
  VOLUME,
} from '../../support/engines/postgres-instance.ts'
import { until } from '../../support/harness/waiting.ts'
import { TestPool } from '../../support/pool/pool-process.ts'

const validity = { nowMs: Date.now(), days: 1 }
const clientCredentials = issueClient(authority, poolName(VOLUME), validity)
const WRONG_PASSWORD = { code: '28P01' }

const secret = (user: string, passwords: string[], options: Partial<SecretLogin> = {}): SecretLogin => ({
  ...{ user, passwords, needsToken: false, passwordAuthType: null },
  ...options,
})

// Up to 15, the master user can alter the pool's role. 17.12 is a build with LDAP.
const VERSIONS = process.argv.includes('--all-versions') ? INSTALLABLE_MAJORS.map(String) : ['14', '17.12', '18']

for (const version of VERSIONS)
  describe(`logins to PostgreSQL ${version} through a pool`, () => {
    let server: PostgresInstance
    let master: pg.Client
    let surface: AuroraSurface
    let pool: TestPool
    let writer: { name: string; address: string; port: number }

    before(async () => {
      server = await PostgresInstance.running('logins', await installed(version))
      const { address, port } = server.configuration
      writer = { name: 'writer', address, port }
      surface = new AuroraSurface({ folder: server.place.folders.run, port }, (_, error) => assert.ifError(error))
      await surface.install()
      master = await server.connect()
      await master.query('CREATE DATABASE shop')
      pool = await TestPool.start('aurora-postgresql', { writer, authority: authority.certificate })
    })
    after(async () => {
      await pool?.[Symbol.asyncDispose]()
      await server?.remove()
    })
    beforeEach(async () => {
      await master.query(`DROP ROLE IF EXISTS app; CREATE ROLE app LOGIN PASSWORD 'one'`)
      await pool.configure({ clientCredentials, logins: { secrets: [], others: 'database' } })
    })

    const useSecrets = (secrets: SecretLogin[], others: PoolLogins['others'] = 'refused') =>
      pool.configure({ logins: { secrets, others } })
    const closeConnections = () => pool.configure({ writer: null }).then(() => pool.configure({ writer }))
    const direct = (options: pg.ClientConfig = {}) =>
      server.connect({ user: 'app', password: 'one', database: 'shop', ...options })
    const pooled = (options: pg.ClientConfig = {}) =>
      direct({ ...pool.at(), ssl: { ca: pool.ca, host: pool.host }, ...options })

    async function ask(connecting: Promise<pg.Client>, text = 'SELECT session_user'): Promise<unknown> {
      const client = await connecting
      return (await client.query({ text, rowMode: 'array' }).finally(() => client.end())).rows[0]?.[0]
    }
    const logIn = async (options: pg.ClientConfig = {}) =>
      assert.equal(await ask(pooled(options)), options.user ?? 'app')
    const outcome = (connecting: Promise<pg.Client>): Promise<string> =>
      connecting.then(
        (client) => client.end().then(() => 'accepted'),
        (error) => `${error.code} ${error.message}`,
      )
    const reconfigure = (changes: Partial<Configuration>) =>
      server.engine.reconfigure({ ...server.configuration, ...changes })

    it('are refused at once as by the server, although a connection is open', async () => {
      for (const [change, undo] of [
        [`ALTER ROLE app PASSWORD 'two'`, `ALTER ROLE app PASSWORD 'one'`],
        ['ALTER ROLE app PASSWORD NULL', `ALTER ROLE app PASSWORD 'one'`],
        ['ALTER ROLE app NOLOGIN', 'ALTER ROLE app LOGIN'],
        [`ALTER ROLE app VALID UNTIL '2001-01-01'`, `ALTER ROLE app VALID UNTIL 'infinity'`],
        ['ALTER ROLE app CONNECTION LIMIT 0', 'ALTER ROLE app CONNECTION LIMIT -1'],
        ['ALTER ROLE app RENAME TO other', 'ALTER ROLE other RENAME TO app'],
        ['REVOKE CONNECT ON DATABASE shop FROM PUBLIC', 'GRANT CONNECT ON DATABASE shop TO PUBLIC'],
        ['ALTER DATABASE shop ALLOW_CONNECTIONS false', 'ALTER DATABASE shop ALLOW_CONNECTIONS true'],
        ['ALTER DATABASE shop CONNECTION LIMIT 0', 'ALTER DATABASE shop CONNECTION LIMIT -1'],
      ] as const) {
        await logIn()
        await master.query(change)
        const expected = await outcome(direct())
        await useSecrets([secret('app', ['one'])])
        await assert.rejects(pooled(), { code: expected.slice(0, 5) }, change)
        await useSecrets([], 'database')
        assert.equal(await outcome(pooled()), expected)
        await master.query(undo)
      }
      for (const options of [{ database: 'none' }, { database: 'none', password: 'wrong' }, { user: "o'\\" }])
        assert.equal(await outcome(pooled(options)), await outcome(direct(options)))
      await assert.rejects(pooled({ ssl: false }), /no encryption/)
      for (const user of ['rdsadmin', 'rdsrepladmin', POOL_ROLE])
        await assert.rejects(pooled({ user }), { code: '28000' })
    })

    it('get the current default settings, and no connection of an earlier role with the name', async () => {
      await logIn()
      await master.query(`ALTER ROLE app IN DATABASE shop SET work_mem = '7MB'`)
      assert.equal(await ask(pooled(), 'SHOW work_mem'), '7MB')
      await master.query(`ALTER ROLE app RENAME TO earlier; CREATE ROLE app LOGIN PASSWORD 'one'`)
      await logIn()
    })

    it('get no connection that has started with a role that is now revoked', async () => {
      await master.query('CREATE ROLE staff ROLE app')
      const options = '-c role=staff'
      assert.equal(await ask(pooled({ options }), 'SELECT current_user'), 'staff')
      await master.query('REVOKE staff FROM app')
      assert.equal(await outcome(pooled({ options })), await outcome(direct({ options })))
    })

    async function terminate(user: string): Promise<void> {
      const sql = `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '${user}'`
      await until('no backend is left', async () => (await master.query(sql)).rowCount === 0)
      await pool.report()
    }

    for (const kind of ['SCRAM', 'MD5', 'secret'])
      it(`outlive a change of the password until their backends are terminated: ${kind}`, async () => {
        const setPassword = async (password: string) => {
          const stored = kind === 'MD5' ? `md5${hash('md5', `${password}app`)}` : password
          await master.query(`ALTER ROLE app PASSWORD '${stored}'`)
          if (kind === 'secret') await useSecrets([secret('app', [password])])
        }
        await setPassword('one')
        const client = await pooled()
        await setPassword('two')
        await client.query('SELECT')
        await terminate('app')
        await logIn({ password: 'two' })
        await assert.rejects(client.query('SELECT'), { ...WRONG_PASSWORD, severity: 'FATAL' })
        assert.equal((await pool.report()).targets[0]?.health, 'available')
      })

    it('do not reveal by the salt whether a user exists', async () => {
      const saltAt = async (address: { host: string; port: number }, user: string): Promise<string> => {
        const client = new pg.Client({
          ...address,
          user,
          password: 'wrong',
          ssl: { ca: [pool.ca, authority.certificate], host: address.host },
        })
        let salt = ''
        client.connection.on('authenticationSASLContinue', ({ data }) => {
          salt = data.slice(data.indexOf(',s='))
        })
        await assert.rejects(client.connect(), WRONG_PASSWORD)
        assert.match(salt, /i=4096/)
        return salt
      }
      for (const user of ['app', 'unknown'])
        assert.equal(await saltAt(pool.at(), user), await saltAt({ host: writer.address, port: writer.port }, user))
    })

    it('use a look-up that users can neither call nor break', async () => {
      const lookUp = `SELECT borealis_login('app', 'shop', true)`
      await assert.rejects(master.query(lookUp), { code: '42501' })
      await assert.rejects(master.query(`DROP ROLE ${POOL_ROLE}`))
      const asPool = ({ certificate: cert, key } = clientCredentials, database = 'postgres') =>
        direct({ user: POOL_ROLE, database, ssl: { ca: authority.certificate, host: writer.address, cert, key } })
      for (const name of [poolName('vol-0000002b'), replicationName(VOLUME)])
        await assert.rejects(asPool(issueClient(authority, name, validity)), { code: '28000' })
      await assert.rejects(asPool(clientCredentials, 'shop'), { code: '28000' })
      await assert.rejects(ask(asPool(), 'TABLE pg_authid'), { code: '42501' })
      const app = await direct()
      const renamed = master.query(
        `ALTER ROLE ${POOL_ROLE} NOLOGIN; ALTER ROLE ${POOL_ROLE} RENAME TO moved; ALTER ROLE app RENAME TO ${POOL_ROLE}`,
      )
      await (Number.parseInt(version, 10) < 16 ? renamed : assert.rejects(renamed, { code: '42501' }))
      await assert.rejects(ask(Promise.resolve(app), lookUp), { code: '42501' })
      await master.query(`CREATE ROLE later LOGIN PASSWORD 'one'; REVOKE CONNECT ON DATABASE postgres FROM PUBLIC;
        ALTER DATABASE postgres SET local_preload_libraries = missing; ALTER DATABASE postgres SET search_path = public, pg_catalog;
        CREATE FUNCTION public.borealis_login(text, text, boolean) RETURNS json LANGUAGE sql AS 'SELECT NULL::json'`)
      await closeConnections()
      await surface.install()
      await logIn({ user: 'later' })
    })

    it('take over a role of that name from a restored dump', async () => {
      await server.engine.session((query) => query(`DROP OWNED BY ${POOL_ROLE}; DROP ROLE ${POOL_ROLE}`))
      await master.query(`CREATE ROLE ${POOL_ROLE} CREATEDB PASSWORD 'known'; GRANT ${POOL_ROLE} TO app, CURRENT_USER`)
      await surface.install()
      assert.equal(
        (await master.query(`SELECT FROM pg_auth_members WHERE roleid = '${POOL_ROLE}'::regrole`)).rowCount,
        0,
      )
      await closeConnections()
      await logIn()
    })

    // The rest is the same for all versions.
    if (version !== '17.12') return

    it('check the password of a secret with SCRAM or MD5, and refuse other users', async () => {
      for (const passwordAuthType of [null, 'POSTGRES_MD5']) {
        await useSecrets([secret('app', ['one'], { passwordAuthType })])
        await logIn()
        await logIn({ ssl: false })
        await assert.rejects(pooled({ password: 'wrong' }), WRONG_PASSWORD)
        for (const password of ['one', server.masterPassword])
          await assert.rejects(pooled({ user: 'postgres', password }), WRONG_PASSWORD)
      }
    })

    it('accept an imported MD5 password, also after it is set again with SCRAM', async () => {
      for (const passwordAuthType of [undefined, null, 'POSTGRES_MD5']) {
        await master.query(`ALTER ROLE app PASSWORD 'md5${hash('md5', 'oneapp')}'`)
        await useSecrets(
          passwordAuthType === undefined ? [] : [secret('app', ['one'], { passwordAuthType })],
          'database',
        )
        await closeConnections()
        await logIn()
        await assert.rejects(pooled({ password: 'wrong' }), WRONG_PASSWORD)
        await master.query(`ALTER ROLE app PASSWORD 'md5${hash('md5', 'twoapp')}'`)
        await assert.rejects(pooled(), WRONG_PASSWORD)
        await master.query(`ALTER ROLE app PASSWORD 'one'`)
        await closeConnections()
        await logIn()
      }
    })

    it("accept libpq's channel binding and SASLprep", async () => {
      const { serverCredentials } = pool.settings
      // The second password has a prohibited character, and is not normalised.
      for (const [keyType, password] of [
        ['ecc256', 'Ⅸ\u00a0a\u00ad'],
        ['ecc384', 'Ⅸ\u{1f600}'],
      ] as const) {
        await master.query(`ALTER ROLE app PASSWORD '${password}'`)
        await useSecrets([secret('app', [password])])
        await pool.configure({
          serverCredentials: issueServer(
            createAuthority('other', validity, await createKey(keyType)),
            [pool.host],
            validity,
          ),
        })
        await closeConnections()
        const url = `postgresql://app@${pool.host}:${pool.at().port}/shop?channel_binding=require`
        const psql = programOf(server.place.binaries, 'psql')
        const { stdout } = await promisify(execFile)(psql, ['-XAtc', 'SELECT user', url], {
          env: { PGPASSWORD: password },
        })
        assert.equal(stdout, 'app\n')
      }
      await pool.configure({ serverCredentials })
    })

    for (const hasLookups of [true, false])
      it(`follow the rotation of a secret, ${hasLookups ? 'with' : 'without'} look-ups`, async () => {
        if (!hasLookups) await pool.configure({ clientCredentials: null })
        await useSecrets([secret('app', ['one'])])
        const client = await pooled()
        await useSecrets([secret('app', ['one', 'two'])])
        await assert.rejects(pooled({ password: 'two' }), WRONG_PASSWORD)
        await master.query(`ALTER ROLE app PASSWORD 'two'`)
        await closeConnections()
        await logIn()
        if (hasLookups) await logIn({ password: 'two' })
        await useSecrets([secret('app', ['two'])])
        await assert.rejects(pooled(), WRONG_PASSWORD)
        await client.query('SELECT')
        await closeConnections()
        await assert.rejects(client.query('SELECT'), /no longer accepts its login/)
        await master.query(`ALTER ROLE app PASSWORD 'three'`)
        await closeConnections()
        await assert.rejects(logIn({ password: 'two' }), WRONG_PASSWORD)
      })

    it('need a secret at a server without the look-up function', async () => {
      const rename = (from: string, to: string) =>
        server.engine.session((query) => query(`ALTER FUNCTION ${from} RENAME TO ${to}`))
      await rename('borealis_login', 'hidden')
      await closeConnections()
      await assert.rejects(pooled(), /reboot instances that an earlier release/)
      await useSecrets([secret('app', ['one'])])
      await logIn()
      await rename('hidden', 'borealis_login')
    })

    it("need a secret at a server with an earlier release's pg_hba.conf", async () => {
      const file = join(server.place.folders.run, 'pg_hba.conf')
      writeFileSync(file, readFileSync(file, 'utf8').replace(/.*rdsproxyadmin.*/g, ''))
      await server.engine.session((query) => query('SELECT pg_reload_conf()'))
      await until('the look-up is refused', async () =>
        /reboot instances/.test(await closeConnections().then(() => outcome(pooled()))),
      )
      await useSecrets([secret('app', ['one'])])
      await logIn()
      await reconfigure({})
    })

    it('refuse malformed and oversized responses', async () => {
      await useSecrets([secret('app', ['one'])])
      for (const response of [message('Q', 'SELECT'), message('p', 'PLAIN', int32(-1)), Buffer.from('p\x7f\0\0\0')]) {
        const socket = connect(pool.at())
        socket.write(Buffer.concat([encodeStartup([['user', 'app']]), response]))
        await readLoginMessage(socket, 1000)
        assert.equal(readErrorFields(await readLoginMessage(socket, 1000)).C, '08P01')
        socket.destroy()
      }
    })

    it('wait while the instance admits no users', async () => {
      await reconfigure({ isClosed: true })
      await until('the server is closed', async () => (await outcome(direct())) !== 'accepted')
      await closeConnections()
      const waiting = logIn()
      await until('the pool has tried', async () => (await pool.report()).targets[0]?.problem?.includes('pg_hba.conf'))
      await reconfigure({})
      await waiting
    })

    it('accept IAM tokens over TLS, for secrets that need them and for members of rds_iam', async (t) => {
      const certificate = issueServer(authority, [LOGIN_SERVER_HOST], validity)
      let revoked = ''
      const logins = await LoginServer.start({
        port: 0,
        certificate: () => certificate,
        check: async ({ user, cluster, token }) =>
          token !== revoked && token === (cluster === 'prx' ? `token of ${user}` : 'token of the pool')
            ? undefined
            : 'wrong',
        log: assert.fail,
      })
      t.after(() => logins.stop())
      const { port } = logins
      await master.query(`CREATE ROLE robot LOGIN PASSWORD 'one' IN ROLE rds_iam`)
      await logIn({ user: 'robot' })
      await reconfigure({
        iamLogins: { port, cluster: 'db', users: ['robot'] },
        parameters: { [IAM_LOGIN_SERVER]: `${port} db` },
      })
      await until('the server wants a token', async () => (await outcome(direct({ user: 'robot' }))) !== 'accepted')
      await pool.configure({ loginServer: { port, cluster: 'prx' }, writer: { ...writer, token: 'token of the pool' } })
      const robot = { user: 'robot', password: 'token of robot' }
      await logIn({ user: 'postgres', password: server.masterPassword })
      for (const others of ['database', 'token'] as const) {
        await useSecrets([], others)
        await logIn(robot)
        for (const password of ['one', 'token of app', 'token of the pool'])
          await assert.rejects(pooled({ ...robot, password }), WRONG_PASSWORD)
        await assert.rejects(pooled({ ...robot, ssl: false }), { code: '28000' })
      }
      const session = await pooled(robot)
      await terminate('robot')
      await session.query('SELECT')
      revoked = robot.password
      await terminate('robot')
      await assert.rejects(session.query('SELECT'), /IAM access of this session was revoked/)
      revoked = ''
      await assert.rejects(pooled({ password: 'token of app' }), /grant rds_iam/)
      await useSecrets([secret('app', ['one'], { needsToken: true })])
      await logIn({ password: 'token of app' })
      await assert.rejects(pooled(), WRONG_PASSWORD)
      await assert.rejects(pooled(robot), WRONG_PASSWORD)
      const survivor = await pooled({ password: 'token of app' })
      await logins.stop()
      await terminate('app')
      assert.equal(await ask(Promise.resolve(survivor)), 'app')
      await assert.rejects(pooled({ password: 'token of app' }), { code: '57P03' })
    })
  })
