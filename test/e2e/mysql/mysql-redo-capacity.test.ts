// e2e: always
/** A writer's short redo log, with more sessions than it has room for. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { changedSettings } from '../../../src/engine/mysql/parameters/changed-settings.ts'
import { REDO_CAPACITY, redoBytesFor } from '../../../src/engine/mysql/parameters/redo-capacity.ts'
import { serverSettings } from '../../../src/engine/mysql/parameters/settings.ts'
import { RedoWatch } from '../../../src/engine/mysql/supervision/redo-watch.ts'
import { CpuSpeed } from '../../../src/system/time/cpu-speed.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { PlainMysql } from '../../support/engines/plain-mysql.ts'
import { until } from '../../support/harness/waiting.ts'

const MIB = 1 << 20
const WRITER = { memoryBytes: 1024 * MIB, isReader: false }
const [SESSIONS, ROUNDS_MAX] = [400, 10]

describe("the redo log of MySQL's writer", { skip: (await mysqlProblem()) ?? false }, () => {
  const folder = mkdtempSync(join(tmpdir(), 'borealis-redo-'))
  let server: PlainMysql
  const watched = { runFolder: join(folder, 'run'), hasClients: () => true, configuredBytes: () => redoBytesFor(0) }
  const value = async (text: string) => Number((await server.query((query) => query(`SELECT ${text} AS n`)))[0]?.n)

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

  it('is enlarged for a while when hundreds of sessions fill it with large values', async (t) => {
    const logged: string[] = []
    const watch = new RedoWatch({ ...watched, mayGrow: () => false, enlargedMs: 3000 }, (what) => logged.push(what))
    t.after(() => watch.stop())
    const columns = Array.from({ length: 8 }, (_, i) => `part${i} longblob`)
    await server.query((query) => query(`CREATE TABLE shop.photos (id serial, ${columns})`))
    const insert = `INSERT INTO shop.photos VALUES (NULL, ${columns.map(() => 'REPEAT(RANDOM_BYTES(1000), 40)')})`
    const upload = async () => {
      const all = Promise.withResolvers<void>()
      let connected = 0
      const session = () =>
        server.query(async (query) => {
          if (++connected === SESSIONS) all.resolve()
          await all.promise
          await query(insert)
        })
      await Promise.all(Array.from({ length: SESSIONS }, session))
    }
    // The deadlock depends on the order of the threads.
    let rounds = 0
    for (; logged.length === 0 && rounds < ROUNDS_MAX; rounds++) await upload()
    assert.deepEqual(new Set(logged), new Set(['its redo log is full']))
    assert.equal(await value('(SELECT COUNT(*) FROM shop.photos)'), SESSIONS * rounds)
    await until('the log has its size again', async () => (await value(`@@${REDO_CAPACITY}`)) === redoBytesFor(0))
  })

  it('grows under load, and has its size again when the load ends or a parameter sets it', async (t) => {
    let parameter: number | undefined
    const settings = { mayGrow: () => parameter === undefined, configuredBytes: () => parameter ?? redoBytesFor(0) }
    const watch = new RedoWatch({ ...watched, ...settings, windowMs: 1000, speed: new CpuSpeed(() => 0) }, assert.fail)
    t.after(() => watch.stop())
    await server.query((query) => query('CREATE TABLE shop.scans (id serial, image longblob)'))
    const capacity = () => value(`@@${REDO_CAPACITY}`)
    const capacityAfterWrite = async () => {
      await server.query((query) => query("INSERT INTO shop.scans VALUES (NULL, REPEAT('x', 1000000))"))
      return capacity()
    }
    await until('the log grows', async () => (await capacityAfterWrite()) > redoBytesFor(0))
    await until('an idle log shrinks', async () => (await capacity()) === redoBytesFor(0))
    await until('the log grows again', async () => (await capacityAfterWrite()) > redoBytesFor(0))
    parameter = redoBytesFor(0)
    await until('the parameter applies', async () => (await capacityAfterWrite()) === parameter)
  })

  it('keeps a size from SET GLOBAL', async (t) => {
    const resize = (bytes: number) => server.query((query) => query(`SET GLOBAL ${REDO_CAPACITY} = ${bytes}`))
    await resize(8 * redoBytesFor(0))
    t.after(() => resize(redoBytesFor(0)))
    let checks = 0
    const watch = new RedoWatch({ ...watched, mayGrow: () => ++checks > 0, windowMs: 0 }, assert.fail)
    t.after(() => watch.stop())
    await until('the watch has checked the log twice', () => checks > 2)
    assert.equal(await value(`@@${REDO_CAPACITY}`), 8 * redoBytesFor(0))
  })

  it('grows for the threads that a parameter admits', () =>
    server.query(async (query) => {
      let before = {}
      for (const threads of [0, 8, 192, 193, 256, 512, 1000]) {
        const after = { innodb_thread_concurrency: `${threads}` }
        for (const statement of changedSettings(before, after, WRITER)) await query(statement)
        assert.deepEqual(await query('SHOW WARNINGS'), [], `${threads} threads`)
        before = after
      }
    }))
})
