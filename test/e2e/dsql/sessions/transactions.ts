/** Transactions: snapshots, conflicts, DDL, limits, and that no commit passes the adjudicator by. */

import assert from 'node:assert/strict'
import { it } from 'node:test'
import type pg from 'pg'
import { DsqlError } from '../../../../src/dsql/interface/dsql-error.ts'
import type { Transaction } from '../../../../src/dsql/interface/transaction.ts'
import type { EndpointOptions } from '../../../../src/dsql/session/endpoint-options.ts'
import { int32, message } from '../../../../src/engine/postgres/wire/messages.ts'
import type { DsqlEndpoints } from '../../../support/dsql/dsql-endpoints.ts'
import { wire } from '../../../support/engines/postgres-wire.ts'
import { until } from '../../../support/harness/waiting.ts'

const CONFLICT = { code: '40001', message: /\(OC000\)$/ }

const firstValue = async (client: pg.Client, text: string): Promise<unknown> =>
  (await client.query({ text, rowMode: 'array' })).rows[0]?.[0]

export function testTransactions(dsql: () => DsqlEndpoints): void {
  /** Creates a table with the row (1, 0), and returns a session on each processor. */
  async function withTable(name: string): Promise<[pg.Client, pg.Client]> {
    const [a, b] = await Promise.all([dsql().connect(0), dsql().connect(1)])
    await a.query(`CREATE TABLE ${name} (id int PRIMARY KEY, n int)`)
    await b.query(`INSERT INTO ${name} VALUES (1, 0)`)
    return [a, b]
  }

  /** Starts an endpoint whose transactions commit through a function. */
  function addWithCommit(commit: (transaction: Transaction) => Promise<void>): Promise<number> {
    const real = dsql().cluster.processor(0).processor
    const processor: EndpointOptions['processor'] = {
      catchUp: () => real.catchUp(),
      begin: async (connection, options) => {
        const transaction = await real.begin(connection, options)
        const { snapshot } = transaction
        return { snapshot, commit: () => commit(transaction), rollback: () => transaction.rollback() }
      },
    }
    return dsql().add(0, { processor })
  }

  it('takes the snapshot at BEGIN, and at each link of a chain', async () => {
    const [a, b] = await withTable('snapshots')
    await a.query('BEGIN READ ONLY')
    await b.query('UPDATE snapshots SET n = 1')
    assert.equal(await firstValue(a, 'SELECT n FROM snapshots'), 0)
    await a.query('COMMIT AND CHAIN')
    await b.query('UPDATE snapshots SET n = 2')
    assert.equal(await firstValue(a, 'SELECT n FROM snapshots'), 1)
    await assert.rejects(a.query('DELETE FROM snapshots'), { code: '25006' })
    await a.query('ROLLBACK')
  })

  it('gives a statement a new snapshot, even if it was prepared without Sync', async () => {
    const [, b] = await withTable('prepared')
    using client = await dsql().wire(0)
    client.send(wire.parse('SELECT n FROM prepared'), wire.describe('S'), wire.flush)
    await client.readUntil('columns')
    await b.query('UPDATE prepared SET n = 1')
    assert.deepEqual(await client.exchange(wire.bind(), wire.execute(), wire.sync), [
      'bound',
      'row 1',
      'SELECT 1',
      'ready I',
    ])
  })

  it('reports a wait for a lock as a conflict', async () => {
    const [a] = await withTable('waits')
    await a.query('BEGIN; UPDATE waits SET n = 1')
    await assert.rejects((await dsql().connect(0)).query('UPDATE waits SET n = 2'), CONFLICT)
    await a.query('COMMIT')
  })

  it('ends a transaction that blocks the applier, and keeps the settings and statements of its session', async () => {
    const [a, b] = await withTable('blocked')
    const named = { name: 'named', text: 'SELECT n, current_setting($1) AS zone FROM blocked', values: ['timezone'] }
    await a.query("SET timezone = 'Asia/Tokyo'")
    await a.query(named)
    // The transaction is idle at first, and then in a statement, which costs the session its backend.
    for (const [n, statement] of [[1], [2, 'SELECT pg_sleep(600)']] as const) {
      await a.query("BEGIN; SET timezone = 'CET'; SAVEPOINT s; UPDATE blocked SET n = -1")
      const sleeping = statement && assert.rejects(a.query(statement), CONFLICT)
      await b.query(`UPDATE blocked SET n = ${n}`)
      await dsql().cluster.processor(0).processor.catchUp()
      await sleeping
      await assert.rejects(a.query('ROLLBACK TO s'), CONFLICT)
      assert.equal((await a.query('COMMIT')).command, 'ROLLBACK')
      assert.deepEqual((await a.query(named)).rows, [{ n, zone: 'Asia/Tokyo' }])
    }
  })

  it('answers `server unavailable` when the backend is lost, and goes on', async () => {
    const [a] = await withTable('lost')
    await a.query('BEGIN; UPDATE lost SET n = 1')
    const unavailable = { code: 'XX000', message: 'server unavailable' }
    await assert.rejects(a.query('SELECT pg_terminate_backend(pg_backend_pid())'), unavailable)
    assert.equal((await a.query('COMMIT')).command, 'ROLLBACK')
    assert.equal(await firstValue(a, 'SELECT n FROM lost'), 0)
  })

  it('confirms no statement of an implicit transaction before its commit', async () => {
    await withTable('unconfirmed')
    using client = await dsql().wire(await addWithCommit(() => Promise.reject(new DsqlError('Conflict', ''))))
    const update = 'UPDATE unconfirmed SET n = 1'
    assert.deepEqual(await client.query(update), ['ERROR 40001', 'ready I'])
    assert.deepEqual(await client.exchange(wire.run(update), wire.sync), ['parsed', 'bound', 'ERROR 40001', 'ready I'])
    assert.deepEqual(await client.query(`BEGIN; ${update}; COMMIT`), ['BEGIN', 'UPDATE 1', 'ERROR 40001', 'ready I'])
  })

  it('lets no statement or message commit without the adjudicator', async () => {
    const [a, b] = await withTable('bypass')
    const insert = 'INSERT INTO bypass VALUES (2, 0)'
    await a.query(`CREATE PROCEDURE commits() LANGUAGE plpgsql AS 'BEGIN ${insert}; COMMIT; END'`)
    await a.query(`CREATE FUNCTION writes() RETURNS int LANGUAGE sql AS '${insert} RETURNING 1'`)
    await a.query("CREATE FUNCTION early() RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN writes(); END'")
    // Whatever reaches a table although this endpoint commits nothing has passed the commit path by.
    using client = await dsql().wire(await addWithCommit((transaction) => transaction.rollback()))
    const errorOf = async (...messages: Buffer[]) => (await client.exchange(...messages)).find((a) => /^ERROR/.test(a))
    const set = (name: string, value: string): string => `DO $$BEGIN SET ${name} = '${value}'; END$$`

    assert.equal(await errorOf(wire.query('CALL commits()')), 'ERROR 2D000')
    assert.equal(await errorOf(wire.run(`DO 'BEGIN ${insert}; COMMIT; END'`), wire.sync), 'ERROR 2D000')
    assert.equal(await errorOf(wire.query(`${insert}; PREPARE TRANSACTION 'x'`)), 'ERROR 0A000')
    assert.equal(await errorOf(wire.run(`${insert}; COMMIT`), wire.sync), 'ERROR 42601')
    const oid = Number(await firstValue(a, "SELECT 'writes'::regproc::oid"))
    assert.equal(await errorOf(message('F', int32(oid), Buffer.alloc(6))), 'ERROR 0A000')
    // Planning runs the function.
    assert.equal(await errorOf(wire.parse('SELECT early()'), wire.bind(), wire.sync), undefined)
    assert.equal(await errorOf(wire.query(`ROLLBACK; ${insert}; COMMIT; ${insert}`)), undefined)
    // The endpoint reads one SELECT with two strings, and the server would read a COMMIT between them.
    const ambiguous = wire.run("SELECT '\\' --'; COMMIT; SELECT ''")
    const oldStrings = wire.run(set('standard_conforming_strings', 'off'))
    assert.equal(await errorOf(wire.run(insert), oldStrings, ambiguous, wire.sync), 'ERROR 42601')
    assert.equal(await errorOf(wire.query(set('client_encoding', 'SJIS'))), 'ERROR 0A000')
    assert.equal(await errorOf(wire.query(set('default_transaction_read_only', 'off'))), 'ERROR 0A000')
    for (const each of [a, b]) assert.equal(await firstValue(each, 'SELECT count(*)::int FROM bypass'), 1)
  })

  it('allows one DDL statement in a transaction, without DML, unless a savepoint has undone the other', async () => {
    const [a, b] = await withTable('mixed')
    const [create, update] = ['CREATE TABLE one ()', 'UPDATE mixed SET n = 1']
    await assert.rejects(a.query(`${create}; CREATE TABLE two ()`), { code: '0A000', message: /^multiple ddl/ })
    for (const text of [`${create}; ${update}`, `${update}; ${create}`])
      await assert.rejects(a.query(text), { code: '0A000', message: /^ddl and dml/ })
    await a.query(`BEGIN; SAVEPOINT s; ${create}; ROLLBACK TO s; ${update}; COMMIT`)
    assert.equal(await firstValue(b, "SELECT n FROM mixed WHERE to_regclass('one') IS NULL"), 1)
  })

  it('runs DDL with the settings of its transaction, and keeps them', async () => {
    const a = await dsql().connect(0)
    await a.query('CREATE SCHEMA shop')
    await a.query('SET search_path = shop; CREATE TABLE items (id int)')
    assert.equal(await firstValue(a, "SELECT to_regclass('shop.items')::text"), 'items')
  })

  it('reports a change of the schema to earlier transactions', async () => {
    const [a, b] = await withTable('altered')
    await a.query('BEGIN; UPDATE altered SET n = 1')
    await b.query('ALTER TABLE altered ADD COLUMN m int')
    await assert.rejects(a.query('COMMIT'), { code: '40001', message: /\(OC001\)$/ })
  })

  it('returns the job of CREATE INDEX ASYNC in both protocols', async () => {
    const [a] = await withTable('indexed')
    for (const name of ['', 'named']) {
      const { rows } = await a.query({ text: 'CREATE INDEX ASYNC ON indexed (n)', name })
      await a.query('CALL sys.wait_for_job($1)', [rows[0].job_id])
    }
    assert.equal(await firstValue(a, "SELECT count(*)::int FROM pg_indexes WHERE tablename = 'indexed'"), 3)
  })

  it('limits the rows of a transaction, and its age', async () => {
    const [a] = await withTable('limited')
    const insert = (first: number, last: number) => `INSERT INTO limited SELECT generate_series(${first}, ${last})`
    const tooMany = { code: '54000', message: 'transaction row limit exceeded', where: undefined }
    await a.query('BEGIN; SAVEPOINT s')
    await assert.rejects(a.query(insert(2, 3002)), tooMany)
    await a.query(`ROLLBACK TO s; ${insert(2, 3001)}`)
    await assert.rejects(a.query('UPDATE limited SET n = 1 WHERE id = 1'), tooMany)
    await a.query('ROLLBACK')
    const hurried = await dsql().connect(await dsql().add(0, { limits: { transactionAgeMs: 50 } }))
    await assert.rejects(hurried.query('SELECT pg_sleep(600)'), { code: '54000', message: /^transaction age limit/ })
  })

  it('ends the statement of a client that has gone', async () => {
    const [a] = await withTable('abandoned')
    const client = await dsql().wire(0)
    client.send(wire.query("DO 'BEGIN UPDATE abandoned SET n = 1; RAISE NOTICE ''x''; PERFORM pg_sleep(600); END'"))
    await client.readUntil('NOTICE')
    client.socket.destroy()
    await until('the release of the row', () => a.query('UPDATE abandoned SET n = n + 2').catch(() => false))
    assert.equal(await firstValue(a, 'SELECT n FROM abandoned'), 2)
  })
}
