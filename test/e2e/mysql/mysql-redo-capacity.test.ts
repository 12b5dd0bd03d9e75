// e2e: always
/** A writer's short redo log, with more sessions than it has room for. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { changedSettings } from '../../../src/engine/mysql/parameters/changed-settings.ts'
import { REDO_CAPACITY } from '../../../src/engine/mysql/parameters/redo-capacity.ts'
import { serverSettings } from '../../../src/engine/mysql/parameters/settings.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { PlainMysql } from '../../support/engines/plain-mysql.ts'
import { until } from '../../support/harness/waiting.ts'

const MIB = 1 << 20
const WRITER = { memoryBytes: 1024 * MIB, isReader: false }
const [SESSIONS, ROWS] = [400, 2]

describe("the redo log of MySQL's writer", { skip: (await mysqlProblem()) ?? false }, () => {
  const folder = mkdtempSync(join(tmpdir(), 'borealis-redo-'))
  let server: PlainMysql

  before(async () => {
    const address = `127.${192 + (process.pid % 32)}.${(process.pid >> 5) % 256}.1`
    const ofInnodb = serverSettings(WRITER).filter(({ name }) => name.startsWith('innodb_'))
    const settings = { ...Object.fromEntries(ofInnodb.map(({ name, value }) => [name, value])), max_connections: '500' }
    server = await PlainMysql.start({ folder, memoryMib: 1024, address, port: 13_309, serverId: 1, settings })
    await server.query((query) => query('CREATE DATABASE shop'))
  })
  after(async () => {
    await server?.stop()
    rmSync(folder, { recursive: true, force: true, maxRetries: 3 })
  })

  it('does not deadlock when hundreds of sessions write large values', async () => {
    await server.query((query) =>
      query('CREATE TABLE shop.photos (id serial, hash varbinary(700), content longblob, KEY (hash))'),
    )
    const insert = 'INSERT INTO shop.photos (hash, content) VALUES (RANDOM_BYTES(700), REPEAT(RANDOM_BYTES(1000), 300))'
    const all = Promise.withResolvers<void>()
    let connected = 0
    const upload = () =>
      server.query(async (query) => {
        if (++connected === SESSIONS) all.resolve()
        await all.promise
        for (let row = 0; row < ROWS; row++) await query(insert)
      })
    await Promise.all(Array.from({ length: SESSIONS }, upload))
    const [row] = await server.query((query) => query('SELECT COUNT(*) AS count FROM shop.photos'))
    assert.equal(Number(row?.count), SESSIONS * ROWS)
  })

  it('admits the holder of a row lock, however many sessions wait for it', () =>
    server.query(async (query) => {
      const count = 'UPDATE shop.visits SET count = count + 1'
      for (const each of ['CREATE TABLE shop.visits SELECT 0 AS count', 'BEGIN', count]) await query(each)
      const others = Promise.all(Array.from({ length: SESSIONS }, () => server.query((own) => own(count))))
      const waiting = async () => (await query("SHOW GLOBAL STATUS LIKE 'Innodb_row_lock_current_waits'"))[0]?.Value
      await until('all sessions wait', async () => Number(await waiting()) > 0.9 * SESSIONS)
      for (const each of [count, 'COMMIT']) await query(each)
      await others
      assert.equal(Number((await query('SELECT count FROM shop.visits'))[0]?.count), SESSIONS + 2)
    }))

  it('has room for its threads at each size that a parameter sets', () =>
    server.query(async (query) => {
      let before = {}
      for (const mib of [8, 9, 16, 31, 32, 100, 156, 157, 256]) {
        const after = { [REDO_CAPACITY]: `${mib * MIB}` }
        for (const statement of changedSettings(before, after, WRITER)) await query(statement)
        assert.deepEqual(await query('SHOW WARNINGS'), [], `${mib} MiB`)
        before = after
      }
    }))

  it('grows for the threads that a parameter admits', () =>
    server.query(async (query) => {
      let before: Record<string, string> = { [REDO_CAPACITY]: `${256 * MIB}` }
      for (const threads of [0, 8, 192, 193, 256, 512, 1000]) {
        const after = { innodb_thread_concurrency: `${threads}` }
        for (const statement of changedSettings(before, after, WRITER)) await query(statement)
        assert.deepEqual(await query('SHOW WARNINGS'), [], `${threads} threads`)
        before = after
      }
    }))
})
