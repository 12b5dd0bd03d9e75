import assert from 'node:assert/strict'
import { connect } from 'node:net'
import { it } from 'node:test'
import type { ConnectionOptions } from 'mysql2/promise'
import { readOffer } from '../../../../src/engine/mysql/wire/handshake.ts'
import { errorIn, packet, readPacket } from '../../../../src/engine/mysql/wire/messages.ts'
import { until } from '../../../support/harness/waiting.ts'
import { secretLogins } from '../../../support/pool/pool-process.ts'
import { type Servers, scalar } from './servers.ts'

export function loginTests(servers: Servers): void {
  const tls = (): ConnectionOptions => ({ ssl: { ca: servers.pool.ca } })
  /** Returns the account, or the number of the error. */
  const logIn = (options: ConnectionOptions): Promise<unknown> =>
    servers
      .connect({ database: '', ...options })
      .then((client) => scalar(client, 'SELECT CURRENT_USER()'))
      .catch(({ errno }) => errno)

  it('keeps a read-only endpoint away from a reader that has become the writer, before the pool is told', async () => {
    const promoted = { ...servers.pool.settings.writer!, name: 'promoted' }
    await servers.pool.configure({ readers: [promoted], limits: { borrowMsMax: 1000 } })
    const insert = async () => (await servers.connect({}, 'read-only')).query('INSERT INTO items () VALUES ()')
    await assert.rejects(insert, /promoted is not a reader/)
  })

  it("greets with the server's version, and refuses a malformed login", async () => {
    const socket = connect(servers.pool.at())
    assert.deepEqual(
      [{ v: readOffer((await readPacket(socket)).payload).version }],
      await servers.admin('SELECT VERSION() AS v'),
    )
    socket.write(packet(1, Buffer.of(0, 2, 0, 0, 1)))
    assert.equal(errorIn((await readPacket(socket)).payload)?.number, 1043)
    socket.destroy()
  })

  it('learns passwords with TLS or RSA, and follows changes of the account', async () => {
    await servers.admin("CREATE USER ann IDENTIFIED BY 'größe', bob IDENTIFIED BY 'secret', nopass")
    const ann = { user: 'ann', password: 'größe' }
    for (let i = 0; i < 2; i++) {
      assert.equal(await logIn(ann), 'ann@%')
      assert.equal(await logIn({ user: 'bob', ...tls() }), 'bob@%')
    }
    assert.equal(await logIn({ user: 'nopass', password: '' }), 'nopass@%')
    for (const password of ['wrong', '']) assert.equal(await logIn({ user: 'ann', password }), 1045)
    assert.equal(await logIn({ ...ann, database: 'shop' }), 1044)
    await servers.admin("ALTER USER ann IDENTIFIED BY 'secret'", 'ALTER USER bob ACCOUNT LOCK')
    assert.equal(await logIn({ user: 'ann' }), 'ann@%')
    await until('the old password fails', async () => (await logIn(ann)) === 1045)
    await until('the lock applies', async () => (await logIn({ user: 'bob', ...tls() })) === 3118)
  })

  it('gives new clients no connection with revoked privileges', async () => {
    await servers.admin("CREATE USER eve IDENTIFIED BY 'secret'", 'GRANT SELECT ON *.* TO eve')
    const read = async () =>
      scalar(await servers.connect({ user: 'eve', database: '' }), 'SELECT 1 FROM mysql.user').catch(
        ({ errno }) => errno,
      )
    assert.equal(await read(), 1)
    await servers.admin('REVOKE SELECT ON *.* FROM eve')
    await until('the privilege is gone', async () => (await read()) === 1142)
  })

  it("admits clients while the pool's connections fill the user's limit", async () => {
    await servers.admin("CREATE USER few IDENTIFIED BY 'secret' WITH MAX_USER_CONNECTIONS 1")
    const few = { user: 'few', database: '' }
    const first = await servers.connect(few)
    await first.query('BEGIN')
    // Longer than a verification is shared.
    await first.query('DO SLEEP(1.1)')
    const second = await servers.connect(few)
    assert.equal(await logIn({ ...few, password: 'wrong' }), 1045)
    await first.query('COMMIT')
    assert.equal(await scalar(second, 'SELECT 1'), 1)
  })

  it("applies the account's host and TLS requirements to the client", async () => {
    await servers.admin(
      "CREATE USER near@'127.0.0.1' IDENTIFIED BY 'secret', near@'127.0.0.7' IDENTIFIED BY 'secret'",
      "CREATE USER safe IDENTIFIED BY 'secret' REQUIRE SSL COMMENT ' REQUIRE NONE '",
      "CREATE USER certified IDENTIFIED BY 'secret' REQUIRE X509",
    )
    const from = (localAddress: string) =>
      logIn({ user: 'near', stream: connect({ ...servers.pool.at(), localAddress }) })
    assert.deepEqual(
      [await from('127.0.0.1'), await from('127.0.0.7'), await from('127.0.0.8')],
      ['near@127.0.0.1', 'near@127.0.0.7', 1045],
    )
    assert.equal(await logIn({ user: 'safe', ...tls() }), 'safe@%')
    assert.equal(await logIn({ user: 'safe' }), 1045)
    assert.equal(await logIn({ user: 'certified', ...tls() }), 1045)
    await servers.admin('SET GLOBAL require_secure_transport = ON')
    await until('TLS is required', async () => (await logIn({})) === 3159)
    await servers.admin('SET GLOBAL require_secure_transport = OFF')
    await until('TLS is optional', async () => (await logIn({})) === 'app@%')
  })

  it('logs in by secret with both plugins, also during a rotation', async () => {
    for (const passwordAuthType of ['MYSQL_NATIVE_PASSWORD', 'MYSQL_CACHING_SHA2_PASSWORD']) {
      const secrets = [{ user: 'app', passwords: ['next', 'secret', 'old'], needsToken: false, passwordAuthType }]
      await servers.pool.configure({ logins: { secrets, others: 'refused' } })
      for (const password of ['next', 'secret']) assert.equal(await logIn({ password }), 'app@%')
      for (const password of ['old', 'wrong', '']) assert.equal(await logIn({ password }), 1045)
      assert.equal(await logIn({ user: 'replica' }), 1045)
    }
    await servers.pool.configure({ logins: secretLogins({ app: 'secret' }), requiresTls: true })
    assert.deepEqual([await logIn({}), await logIn(tls())], [3159, 'app@%'])
  })

  it('logs in to accounts of the other plugins that the server has', async () => {
    const plugins = await servers.admin(
      "SELECT plugin_name AS name FROM information_schema.plugins WHERE plugin_name LIKE '%password' AND plugin_status = 'ACTIVE'",
    )
    for (const { name } of plugins) {
      await servers.admin(`CREATE USER ${name} IDENTIFIED WITH ${name} BY 'secret'`)
      assert.equal(await logIn({ user: name! }), `${name}@%`)
    }
  })

  it('starts sessions with init_connect and InitQuery', async () => {
    await servers.admin("SET GLOBAL init_connect = 'SET div_precision_increment = 7'")
    await servers.pool.configure({ initQuery: "/*!40101 SET time_zone = '+03:00' */; SET @tenant = 'a;b'" })
    const [a, b] = [await servers.connect(), await servers.connect()]
    await servers.admin("SET GLOBAL init_connect = ''")
    await a.query("SET time_zone = '+04:00', @tenant = 1")
    assert.equal(await scalar(b, 'SELECT CONCAT(@@time_zone, @tenant, @@div_precision_increment)'), '+03:00a;b7')
    await servers.pool.configure({ initQuery: 'SET nonsense = 1' })
    await assert.rejects(servers.connect(), /InitQuery failed: Unknown system variable/)
  })

  it('changes the user, and drops the state', async () => {
    await servers.admin("CREATE USER other IDENTIFIED BY 'another'", 'GRANT SELECT ON shop.* TO other')
    await servers.replicate()
    for (const route of ['read-write', 'forward'] as const) {
      const client = await servers.connect(tls(), route)
      await client.query("SET @a = GET_LOCK('changed', 0)")
      await client.changeUser({ user: 'other', password: 'another' })
      assert.equal(
        await scalar(client, "SELECT CONCAT_WS(' ', CURRENT_USER(), @a, IS_FREE_LOCK('changed'))"),
        'other@% 1',
      )
      await assert.rejects(client.changeUser({ user: 'app', password: 'wrong' }), { errno: 1045 })
    }
  })

  it('changes to a collation whatever init_connect sets', async (t) => {
    await servers.admin("SET GLOBAL init_connect = 'SET NAMES latin1'")
    t.after(() => servers.admin("SET GLOBAL init_connect = ''"))
    const client = await servers.connect({ ...tls(), charset: 'utf8mb4_bin' })
    assert.equal(await scalar(client, 'SELECT @@collation_connection'), 'latin1_swedish_ci')
    await client.changeUser({ charset: 'utf8mb4_bin' })
    assert.equal(await scalar(client, 'SELECT @@collation_connection'), 'utf8mb4_bin')
    assert.equal(await scalar(client, "SELECT CHAR_LENGTH('é😀')"), 2)
  })

  it('changes to a collation whose id does not fit into a login', async () => {
    const facts = "SELECT CONCAT_WS(' ', @@collation_connection, 'a' = 'A')"
    for (const route of ['read-write', 'forward'] as const) {
      const [changed, other] = [await servers.connect(tls(), route), await servers.connect(tls(), route)]
      const before = await scalar(other, facts)
      await changed.changeUser({ charset: 'utf8mb4_0900_as_cs' })
      for (let i = 0; i < 2; i++)
        assert.deepEqual([await scalar(changed, facts), await scalar(other, facts)], ['utf8mb4_0900_as_cs 0', before])
    }
  })
}
