import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { Connection } from 'mysql2/promise'
import { until } from '../../../support/harness/waiting.ts'
import { READER_ID, type Servers, scalar, WRITER_ID } from './servers.ts'

const serverOf = (client: Connection): Promise<unknown> => scalar(client, 'SELECT @@server_id')
const setLevel = (client: Connection, level: string) => client.query(`SET aurora_replica_read_consistency = '${level}'`)

export function forwardingTests(servers: Servers): void {
  it('forwards once a level is set, and waits as the level says', async () => {
    await servers.replicate()
    await servers.pool.configure({ consistency: 'off' })
    const [a, b] = [await servers.connect({}, 'forward'), await servers.connect({}, 'forward')]
    const insert = "INSERT INTO items (note) VALUES ('level')"
    const count = (client: Connection) =>
      scalar(client, "SELECT CONCAT(COUNT(*), ' on ', @@server_id) FROM items WHERE note = 'level'")
    await assert.rejects(a.query(insert), { errno: 1290 })
    await assert.rejects(setLevel(a, 'strong'), { errno: 1231 })
    await a.query('BEGIN')
    await assert.rejects(setLevel(a, 'session'), { errno: 1235 })
    await a.query('COMMIT')
    await setLevel(a, 'EVENTUAL')
    assert.deepEqual((await a.query('SELECT @@aurora_replica_read_consistency'))[0], [
      { '@@aurora_replica_read_consistency': 'eventual' },
    ])
    await servers.onReader('STOP REPLICA SQL_THREAD')
    await a.query(insert)
    assert.equal(await count(a), `0 on ${READER_ID}`)
    for (const client of [a, b]) await setLevel(client, 'session')
    assert.deepEqual([await count(a), await count(b)], [`1 on ${WRITER_ID}`, `0 on ${READER_ID}`])
    await setLevel(b, 'global')
    assert.equal(await count(b), `1 on ${WRITER_ID}`)
    await servers.replicate()
    assert.deepEqual([await count(a), await count(b)], [`1 on ${READER_ID}`, `1 on ${READER_ID}`])
  })

  it('stands for the writer on a split endpoint only', async () => {
    await servers.replicate()
    await servers.pool.configure({ consistency: 'session' })
    for (const route of ['split', 'forward', 'read-only'] as const) {
      const client = await servers.connect({}, route)
      for (const sql of [
        "SELECT IF(@@read_only, 'ON', 'OFF') AS Value",
        "SELECT IF(@@GLOBAL.`super_read_only`, 'ON', 'OFF') AS Value",
        `SELECT IF(@@innodb_read_only OR @@server_id = ${READER_ID}, 'ON', 'OFF') AS Value`,
        "SHOW VARIABLES LIKE 'read\\_on%'",
        "SHOW GLOBAL VARIABLES WHERE Variable_name = 'read_only'",
        "SELECT variable_value AS Value FROM performance_schema.global_variables WHERE variable_name = 'read_only'",
      ])
        for (const [rows] of [await client.query(sql), await client.execute(sql)])
          assert.partialDeepStrictEqual(rows, [{ Value: route === 'split' ? 'OFF' : 'ON' }], `${route}: ${sql}`)
    }
    const client = await servers.connect({}, 'split')
    await client.query('START TRANSACTION READ ONLY')
    assert.equal(await scalar(client, 'SELECT @@read_only'), 0)
    await client.query('COMMIT')
    await client.query('START TRANSACTION READ ONLY')
    assert.equal(await scalar(client, "SELECT @@server_id, @@transaction_read_only, '@@read_only'"), READER_ID)
    await client.query("SHOW VARIABLES LIKE 'character_set%'")
    await assert.rejects(client.query('SELECT @@read_only'), { errno: 1235 })
  })

  it('accepts the level on the writer, in init_connect, and from an expression', async (t) => {
    const setInitConnect = async (sql: string) => {
      await servers.admin(`SET GLOBAL init_connect = '${sql}'`)
      await servers.onReader(`SET GLOBAL init_connect = '${sql}'`)
    }
    await servers.admin("CREATE USER leveled IDENTIFIED BY 'secret'", 'GRANT INSERT ON shop.* TO leveled')
    await servers.replicate()
    await servers.pool.configure({ consistency: 'off' })
    await setInitConnect('set @@aurora_replica_read_consistency=SESSION')
    t.after(() => setInitConnect(''))
    for (const route of ['direct', 'read-write', 'split', 'forward'] as const) {
      const client = await servers.connect({ user: 'leveled' }, route)
      const level = () => scalar(client, 'SELECT @@aurora_replica_read_consistency')
      assert.equal(await level(), 'session', route)
      await client.query('INSERT INTO items () VALUES ()')
      await client.execute('SET aurora_replica_read_consistency = ?', ['GLOBAL'])
      assert.equal(await level(), 'global', route)
      await assert.rejects(setLevel(client, 'strong'), { errno: 1231 })
      await setLevel(client, '')
      assert.equal(await level(), '', route)
    }
  })

  it('leaves to the writer what a lagging reader lacks', async (t) => {
    await servers.admin('CREATE TABLE shop.grown SELECT 1 AS a', 'GRANT ALL ON fresh.* TO app')
    await servers.replicate()
    await servers.onReader('STOP REPLICA SQL_THREAD')
    t.after(() => servers.replicate())
    await servers.admin(
      'ALTER TABLE shop.grown ADD b INT DEFAULT 2',
      'CREATE DATABASE fresh',
      'CREATE TABLE fresh.t SELECT 2 AS b',
      'CREATE ROLE newcomer',
      'GRANT newcomer TO app',
    )
    await servers.pool.configure({ consistency: 'eventual' })
    for (const route of ['split', 'forward'] as const) {
      for (const steps of [
        ['SELECT b FROM grown'],
        ['USE fresh', 'TABLE t'],
        ['SHOW CREATE TABLE fresh.t', 'SET ROLE newcomer', 'SELECT 2'],
        ['START TRANSACTION READ ONLY', 'TABLE fresh.t'],
        ['SET autocommit = 0, transaction_read_only = 1', 'SELECT b FROM grown'],
      ]) {
        const client = await servers.connect({}, route)
        for (const sql of steps.slice(0, -1)) await client.query(sql)
        assert.equal(await scalar(client, steps.at(-1)!), 2)
        await client.end()
      }
      assert.deepEqual((await (await servers.connect({}, route)).execute('SELECT b FROM grown'))[0], [{ b: 2 }])
      assert.equal(await scalar(await servers.connect({ database: 'fresh' }, route), 'TABLE t'), 2)
      await assert.rejects(servers.connect({ database: 'scratch' }, route), { errno: 1049 })
    }
  })

  it('makes DDL wait for a transaction that has read, unless it is declared read-only and takes no locks', async () => {
    for (const begin of [
      'BEGIN',
      'SET autocommit = 0',
      'SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; START TRANSACTION READ ONLY',
    ]) {
      const client = await servers.connect({}, 'split')
      for (const sql of [...begin.split(';'), 'SELECT COUNT(*) FROM items']) await client.query(sql)
      const altered = servers.admin("ALTER TABLE shop.items COMMENT 'waited'")
      await until('the DDL waits', async () =>
        (await servers.admin('SHOW PROCESSLIST')).some(({ State }) => State?.includes('metadata lock')),
      )
      await client.query('COMMIT')
      await altered
    }
  })

  it('runs DDL, routines and transactions on the writer, unless they are read-only', async () => {
    const client = await servers.connect({}, 'split')
    await client.query(`CREATE FUNCTION swallow() RETURNS INT BEGIN
      DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; INSERT INTO items (note) VALUES ('kept'); RETURN 1; END`)
    await client.query('SELECT swallow()')
    await client.execute('SELECT swallow()')
    assert.equal(await scalar(client, "SELECT COUNT(*) FROM items WHERE note = 'kept'"), 2)
    await servers.replicate()
    await client.query('START TRANSACTION READ ONLY')
    assert.equal(await serverOf(client), READER_ID)
    await assert.rejects(client.query("SELECT GET_LOCK('elsewhere', 0)"), /needs the writer/)
    await assert.rejects(client.query('DELETE FROM items'), { errno: 1792 })
    await client.query('COMMIT')
    await client.query('BEGIN')
    assert.equal(await serverOf(client), WRITER_ID)
    await client.query('COMMIT')
    assert.equal(await serverOf(client), READER_ID)
  })

  it('refuses what may write while a pin keeps the session on its reader', async () => {
    const client = await servers.connect({}, 'split')
    await servers.replicate()
    for (const sql of ['START TRANSACTION READ ONLY', 'TABLE items', 'HANDLER items OPEN', 'COMMIT'])
      await client.query(sql)
    for (const sql of ['SELECT swallow()', 'CALL anything()', 'BEGIN'])
      await assert.rejects(client.query(sql), { errno: 1235 })
    assert.equal(await scalar(client, 'SELECT @@server_id FROM items LIMIT 1'), READER_ID)
    for (const sql of ['HANDLER items READ FIRST', 'HANDLER items CLOSE', 'SELECT swallow()']) await client.query(sql)
  })

  it("keeps the reader's connection from idling while a client only writes", async () => {
    const client = await servers.connect({}, 'forward')
    const id = await scalar(client, 'SELECT CONNECTION_ID() /* as in the processlist */')
    const idleSeconds = async () =>
      Number((await servers.onReader(`SELECT time FROM information_schema.processlist WHERE id = ${id}`))[0]?.time)
    await until('it is idle', async () => (await idleSeconds()) > 0)
    await until(
      'the reader gets a command',
      async () => (await client.query('DELETE FROM items WHERE id = 0')) && (await idleSeconds()) === 0,
    )
    assert.equal(await serverOf(client), READER_ID)
  })

  it('can write after a read that was prepared in another schema', async () => {
    const client = await servers.connect({}, 'split')
    await client.execute('SELECT COUNT(*) FROM items')
    await client.query('USE `größe`')
    await client.execute('SELECT COUNT(*) FROM items')
    await client.query('COMMIT')
    await client.query('INSERT INTO shop.items () VALUES ()')
  })

  it('logs in, sets and reads without a writer', async () => {
    await servers.pool.configure({ writer: null })
    const client = await servers.connect({}, 'forward')
    await client.query("SET NAMES utf8mb4, sql_mode = CONCAT(@@sql_mode, ',ANSI')")
    assert.equal(await serverOf(client), READER_ID)
  })

  it('repeats a read whose reader has died, and ends the clients of its forward endpoint', async () => {
    const [split, forward] = [await servers.connect({}, 'split'), await servers.connect({}, 'forward')]
    await serverOf(forward)
    const read = scalar(split, `SELECT @@server_id + SLEEP(602 * (@@server_id = ${READER_ID}))`)
    await servers.running('SLEEP(602', servers.reader)
    await servers.reader.restart()
    assert.equal(await read, WRITER_ID)
    await until('the session has ended', () =>
      serverOf(forward).then(
        () => false,
        () => true,
      ),
    )
  })
}
