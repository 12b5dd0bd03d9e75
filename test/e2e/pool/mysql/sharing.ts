/** The pool has one connection in these tests, so every change of client is a reset and a replay. */
import assert from 'node:assert/strict'
import { connect } from 'node:net'
import { it } from 'node:test'
import { until } from '../../../support/harness/waiting.ts'
import { type Servers, scalar } from './servers.ts'

/** The kinds of statements with which Connector/J, MariaDB's connector, Rails, Django, Prisma and the mysql client begin. */
const START_UP = [
  '/* mysql-connector-j */SELECT @@session.auto_increment_increment AS auto_increment_increment, @@init_connect AS init_connect',
  ...['SET character_set_results = NULL', 'SET autocommit=1', 'SET SQL_SELECT_LIMIT=DEFAULT', 'SHOW WARNINGS'],
  "set sql_mode=CONCAT(@@sql_mode,',STRICT_TRANS_TABLES'),session_track_system_variables=CONCAT(@@global.session_track_system_variables,',transaction_isolation'),NAMES utf8mb4",
  "SET NAMES utf8mb4, @@SESSION.sql_mode = CONCAT(CONCAT(@@sql_mode, ',STRICT_ALL_TABLES'), ',NO_AUTO_VALUE_ON_ZERO'), @@SESSION.wait_timeout = 2147483",
  'SET SQL_AUTO_IS_NULL = 0; SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED',
  ...[
    'SELECT @@socket, @@max_allowed_packet, @@wait_timeout',
    'select @@version_comment limit 1',
    'SELECT CONNECTION_ID()',
  ],
]

const PINS = [
  [
    'a temporary table',
    'CREATE TEMPORARY TABLE `a b` (a INT); CREATE TEMPORARY TABLE c (a INT); DROP TABLE c',
    'DROP TABLE shop.`a b`',
  ],
  ['GET_LOCK', "DO /*!50000 GET_LOCK('a', 0), */ GET_LOCK('a', 0), RELEASE_LOCK('a')", "DO RELEASE_LOCK('a')"],
  ['GET_LOCK with a computed name', "SELECT GET_LOCK(CONCAT('a', 1), 0)", 'DO RELEASE_ALL_LOCKS()'],
  ['LOCK TABLES', 'LOCK TABLES items READ', 'UNLOCK TABLES'],
  ['HANDLER', 'HANDLER items OPEN', 'HANDLER items CLOSE'],
  ['the setting profiling', 'SET profiling = 1', 'SET profiling = 0'],
  ['the setting insert_id', 'SET insert_id = 5000', 'INSERT INTO items () VALUES ()'],
  ['too many or too large user variables', "SET @big = REPEAT('x', 1e6)", 'SET @big = NULL'],
  ['PREPARE with a text that the proxy does not know', "SET @q = 'DO 1'; PREPARE q FROM @q", 'DROP PREPARE q'],
] as const

export function sharingTests(servers: Servers): void {
  it("does not pin for drivers' start-up statements", async () => {
    const [a, b] = [
      await servers.connect({ multipleStatements: true }),
      await servers.connect({ multipleStatements: true }),
    ]
    for (const statement of START_UP) {
      await a.query(statement)
      assert.equal(await scalar(b, 'SELECT @@wait_timeout'), 28_800)
    }
    assert.equal(await scalar(a, 'SELECT CONCAT(@@wait_timeout, @@transaction_isolation)'), '2147483READ-COMMITTED')
  })

  it('keeps the meaning of a text that the server converts for PREPARE', async () => {
    for (const statements of [
      [`PREPARE p FROM "SELECT HEX('😀')"`],
      ['SET NAMES latin1', `PREPARE p FROM "SELECT HEX('é')"`],
      [`SET @q = "SELECT HEX('é')"`, 'SET character_set_connection = latin1', 'PREPARE p FROM @q'],
    ]) {
      const [client, other] = [await servers.connect(), await servers.connect()]
      for (const statement of statements) await client.query(statement)
      const first = await scalar(client, 'EXECUTE p')
      if ((await servers.pinned()) === 0) await other.query('DO 1')
      assert.equal(await scalar(client, 'EXECUTE p'), first, `${statements}`)
      await client.end()
    }
  })

  it('logs each pin with its cause, and ends it with the cause', async () => {
    const client = await servers.connect({ multipleStatements: true })
    for (const [cause, begin, end] of PINS) {
      await client.query(begin)
      await client.ping()
      assert.equal(await servers.pinned(), 1, cause)
      assert.ok(
        servers.pool.log.some((line) => line.endsWith(`pinned to its connection by ${cause}`)),
        cause,
      )
      await client.query(end)
      await client.ping()
      assert.equal(await servers.pinned(), 0, cause)
    }
    for (const [sql, pinned] of [
      ['SELECT GET_LOCK(?, 0)', 1],
      ['SELECT RELEASE_LOCK(?)', 0],
    ] as const) {
      await client.execute(sql, ['migration'])
      await client.ping()
      assert.equal(await servers.pinned(), pinned)
    }
  })

  it("keeps a procedure's temporary table, and passes it on to no other client", async () => {
    const [a, b] = [await servers.connect(), await servers.connect()]
    await a.query("CREATE PROCEDURE build() BEGIN CREATE TEMPORARY TABLE built SELECT 7; SIGNAL SQLSTATE '45000'; END")
    assert.equal(await scalar(await servers.connect({ database: '' }), 'SELECT DATABASE()'), null)
    await assert.rejects(a.query('CALL build()'), { errno: 1644 })
    await servers.pool.configure({ limits: { borrowMsMax: 0 } })
    await assert.rejects(b.query('SELECT 1'), { errno: 9501 })
    await servers.pool.configure({ limits: { borrowMsMax: 120_000 } })
    assert.equal(await scalar(a, 'TABLE built'), 7)
    await a.end()
    await assert.rejects(b.query('TABLE built'), { errno: 1146 })
  })

  it('refuses the items of a condition that it has not kept', async () => {
    const client = await servers.connect()
    await client.query("SIGNAL SQLSTATE '01000' SET TABLE_NAME = 'items'")
    await assert.rejects(client.query('GET DIAGNOSTICS CONDITION 1 @name = TABLE_NAME'), { errno: 1235 })
  })

  it('runs no command after a failed replay', async () => {
    await servers.admin('CREATE DATABASE scratch', 'CREATE ROLE brief', 'GRANT brief TO app')
    const [a, b] = [await servers.connect(), await servers.connect()]
    const insert = "INSERT INTO items (note) VALUES ('misplaced')"
    await a.query('USE scratch')
    await b.query('DROP DATABASE scratch')
    await assert.rejects(a.query(insert), { errno: 1049 })
    await assert.rejects(a.query('USE nowhere'), { errno: 1044 })
    await assert.rejects(a.query(insert), { errno: 1049 })
    await a.query('USE shop')
    await a.query('SET ROLE brief')
    await b.query('SET ROLE NONE')
    await b.query('DO 0')
    await servers.admin('DROP ROLE brief')
    await assert.rejects(a.query(insert), /cannot restore the state of the session/)
    assert.equal(await scalar(b, "SELECT COUNT(*) FROM items WHERE note = 'misplaced'"), 0)
    await until('new clients work', async () => scalar(await servers.connect(), 'SELECT 1').catch(() => false))
  })

  it('kills the right client, even when all connections are busy', async () => {
    const [idle, busy, waiting, killer] = [
      await servers.connect(),
      await servers.connect(),
      await servers.connect(),
      await servers.connect(),
    ]
    assert.deepEqual((await idle.execute('SELECT connection_id()'))[0], [{ 'connection_id()': idle.threadId }])
    const sleep = scalar(busy, 'SELECT SLEEP(600)')
    await servers.running('SLEEP(600)')
    let outcome: unknown
    waiting.query('SELECT 1').catch(({ errno }) => {
      outcome = errno
    })
    await until(
      'the wait is interrupted',
      async () => (await killer.query(`KILL QUERY ${waiting.threadId}`)) && outcome === 1317,
    )
    await killer.query(`KILL QUERY ${idle.threadId}`)
    await killer.query(`KILL ${idle.threadId}`)
    await assert.rejects(idle.query('SELECT 1'))
    await assert.rejects(killer.query(`KILL ${idle.threadId}`), { errno: 1094 })
    const stranger = await servers.connect({ user: 'replica', database: '' })
    await assert.rejects(stranger.query(`KILL ${busy.threadId}`), { errno: 1095 })
    await servers.running('SLEEP(600)')
    await servers.admin("CREATE USER operator IDENTIFIED BY 'secret'", 'GRANT CONNECTION_ADMIN ON *.* TO operator')
    await (await servers.connect({ user: 'operator', database: '' })).query(`KILL QUERY ${busy.threadId}`)
    assert.equal(await sleep, 1)
    assert.equal(await scalar(waiting, 'SELECT SLEEP(0.01)'), 0)
  })

  it('fails only transactions, pinned clients and running statements in a crash, and repeats no write', async () => {
    await servers.pool.configure({ limits: { connectionsPercent: 4 } })
    const [idle, open, pinned, writing] = [
      await servers.connect(),
      await servers.connect(),
      await servers.connect(),
      await servers.connect(),
    ]
    await idle.execute('SET @kept = ?', ['yes'])
    await idle.execute('SELECT @kept AS kept')
    await open.query('BEGIN')
    await pinned.query("DO GET_LOCK('crash', 0)")
    const write = assert.rejects(
      writing.query('INSERT INTO items (note) VALUES (SLEEP(601))'),
      /may or may not have run/,
    )
    await servers.running('SLEEP(601)')
    await servers.writer.restart()
    await write
    for (const client of [open, pinned]) await assert.rejects(client.query('COMMIT'))
    assert.deepEqual((await idle.execute('SELECT @kept AS kept'))[0], [{ kept: 'yes' }])
    assert.equal(await scalar(writing, 'SELECT 1'), 1)
  })

  it("shows the client's address in USER() while others share the pool's", async () => {
    const addresses = Array.from({ length: 40 }, (_, i) => `127.0.9.${i + 1}`)
    const clients = await Promise.all(
      addresses.map((localAddress) =>
        servers.connect({ stream: connect({ ...servers.at('read-write'), localAddress }) }),
      ),
    )
    const hasFallenBack = () => servers.pool.log.some((line) => line.includes("sees the proxy's address"))
    const load = clients.map(async (client) => {
      while (!hasFallenBack()) await client.query('DO 0')
    })
    await until('the pool uses its own address', async () => (await servers.pool.report()) && hasFallenBack())
    await Promise.all(load)
    const userOf = async (i: number) =>
      scalar(
        await servers.connect({ stream: connect({ ...servers.at('direct'), localAddress: addresses[i]! }) }),
        'SELECT USER()',
      )
    assert.equal(await scalar(clients[0]!, 'SELECT USER()'), await userOf(0))
    await clients[1]!.query('BEGIN')
    await assert.rejects(clients[1]!.query('SELECT USER()'), { errno: 1235 })
    for (const sql of ['ROLLBACK', 'BEGIN']) await clients[1]!.query(sql)
    assert.equal(await scalar(clients[1]!, 'SELECT USER()'), await userOf(1))
  })
}
