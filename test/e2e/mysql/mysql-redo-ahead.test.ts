// e2e: always
/** The pages that are read ahead of InnoDB's recovery, compared with those that a killed server had changed. */
import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { MYSQL_FILES } from '../../../src/engine/mysql/files/file-rules.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { PlainMysql } from '../../support/engines/plain-mysql.ts'
import { until } from '../../support/harness/waiting.ts'

const PAGE_BYTES = 16_384
const MIB = 1 << 20
const DIRTY = `SELECT FILE_NAME AS path, PAGE_NUMBER AS page FROM information_schema.INNODB_BUFFER_PAGE
  JOIN information_schema.FILES ON FILE_ID = SPACE WHERE OLDEST_MODIFICATION > 0 AND FILE_NAME RLIKE 'shop|undo'`
const UNWRITTEN = `SHOW GLOBAL STATUS WHERE Variable_name IN ('Innodb_redo_log_checkpoint_lsn', 'Innodb_redo_log_current_lsn')`

describe('reading ahead of the recovery of MySQL', { skip: (await mysqlProblem()) ?? false }, () => {
  const folder = mkdtempSync(join(tmpdir(), 'borealis-redo-'))
  const data = join(folder, 'data')
  /** As `path page`. */
  let dirty: string[]

  before(async () => {
    const address = `127.${192 + (process.pid % 32)}.${(process.pid >> 5) % 256}.1`
    // The log spans several files.
    const settings = { innodb_redo_log_capacity: `${32 * MIB}`, innodb_adaptive_flushing: 'OFF' }
    const server = await PlainMysql.start({ folder, memoryMib: 512, address, port: 13_308, serverId: 1, settings })
    try {
      await server.query(async (query) => {
        await query('CREATE DATABASE shop')
        await query('SET cte_max_recursion_depth = 20000')
        for (const table of ['changed', 'unchanged']) {
          await query(`CREATE TABLE shop.${table} (id int PRIMARY KEY, note char(250)) WITH RECURSIVE numbers (id) AS
            (SELECT 1 UNION ALL SELECT id + 1 FROM numbers WHERE id < 12000) SELECT id, 'old' AS note FROM numbers`)
        }
        await query(`CREATE TABLE shop.scattered (id int PRIMARY KEY, n int, note char(250))
          SELECT id + 12000 * column_0 AS id, 0 AS n, note FROM shop.changed, (VALUES ROW(0), ROW(1), ROW(2), ROW(3)) AS copies ORDER BY 1`)
        await query('SET GLOBAL innodb_max_dirty_pages_pct_lwm = 0, GLOBAL innodb_max_dirty_pages_pct = 0')
        const isWritten = async () => new Set((await query(UNWRITTEN)).map((row) => row.Value)).size === 1
        await until('the checkpoint has reached the end of the log', isWritten, 60_000)
        await query('SET GLOBAL innodb_max_dirty_pages_pct = 99, GLOBAL innodb_idle_flush_pct = 0')
        await query(`UPDATE shop.changed SET note = REPEAT('new', 80) WHERE id > 4000`)
        await query('UPDATE shop.scattered SET n = 1 WHERE id % 300 = 0')
        dirty = (await query(DIRTY)).map(({ path, page }) => `${path?.slice('./'.length)} ${page}`)
      })
    } finally {
      await server.stop()
    }
  })
  after(() => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }))

  /** @param change is applied to the content of each file of the log */
  async function readAhead(bytesMax: number, change = (log: Buffer): Buffer => log) {
    const pages = new Set<string>()
    let bytes = 0
    const statOf = (path: string) => (existsSync(join(data, path)) ? statSync(join(data, path)) : undefined)
    const file = (path: string) => {
      if (!statOf(path)?.isFile()) return undefined
      const isLog = path.startsWith('#innodb_redo')
      const content = isLog ? change(readFileSync(join(data, path))) : readFileSync(join(data, path))
      const read = (offset: number, into: Uint8Array): number => {
        const part = content.subarray(offset, offset + into.length)
        into.set(part)
        bytes += part.length
        for (let at = 0; !isLog && at + PAGE_BYTES <= into.length; at += PAGE_BYTES)
          pages.add(`${path} ${(offset + at) / PAGE_BYTES}`)
        return part.length
      }
      return { bytes: content.length, read }
    }
    const names = (path: string) => (statOf(path)?.isDirectory() ? readdirSync(join(data, path)) : undefined)
    await MYSQL_FILES.readAheadOfRecovery({ file, names }, bytesMax)
    return { pages, bytes }
  }

  it('reads the changed pages of tables and undo logs, and few others', async () => {
    const { pages } = await readAhead(100 * MIB)
    for (const kind of ['shop/changed.ibd', 'shop/scattered.ibd', 'undo_']) {
      const changed = dirty.filter((page) => page.startsWith(kind))
      const read = changed.filter((page) => pages.has(page))
      assert(changed.length > 100 && read.length > 0.9 * changed.length, `${kind}: ${read.length} of ${changed.length}`)
    }
    assert(pages.size < 1.2 * dirty.length, `${pages.size} pages were read for ${dirty.length}`)
    assert(![...pages].some((page) => page.startsWith('shop/unchanged.ibd')))
  })

  it('keeps to its share of the cache', async () => {
    const { pages, bytes } = await readAhead(2 * MIB)
    assert(pages.size > 0 && bytes < 2.1 * MIB, `${pages.size} pages, ${bytes} bytes`)
  })

  it('ends at a log that is empty, cut off or damaged', async () => {
    for (const change of [
      (log: Buffer) => log.fill(0),
      (log: Buffer) => log.fill(0xff),
      (log: Buffer) => log.fill(0xff, 2048),
      (log: Buffer) => log.subarray(0, 100),
    ])
      assert.equal((await readAhead(100 * MIB, change)).pages.size, 0)
  })
})
