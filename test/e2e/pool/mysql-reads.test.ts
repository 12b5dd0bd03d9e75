// e2e: always
/** Which statements count as reads, with the catalog of a real server. `--version 8.0` selects another one than the default. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { parseArgs } from 'node:util'
import { type Connection, createConnection } from 'mysql2/promise'
import { type CatalogQuery, ReadClassifier } from '../../../src/engine/mysql/pool/reads/read-classifier.ts'
import { PlainMysql } from '../../support/engines/plain-mysql.ts'

const { values } = parseArgs({ options: { version: { type: 'string' } } })

const lines = (text: string): string[] => text.trim().split(/\n\s*/)
const WRITING = 'RETURNS int DETERMINISTIC NO SQL BEGIN INSERT INTO t () VALUES (); RETURN 1; END'

const SCHEMA = lines(`
  CREATE DATABASE app
  CREATE DATABASE hidden
  USE app
  CREATE TABLE t (id serial, n int, at datetime, share text, \`update\` int, FULLTEXT (share))
  CREATE TABLE Größe (i int)
  CREATE TABLE heap (i int) ENGINE = MEMORY
  CREATE TABLE hidden.plain (i int)
  CREATE FUNCTION writes() ${WRITING}
  CREATE FUNCTION json_mine() ${WRITING}
  CREATE FUNCTION 2fa() ${WRITING}
  CREATE FUNCTION \`substr\`() ${WRITING}
  CREATE VIEW plain_view AS SELECT a.id, concat(a.share, 'it''s') AS c, count(*) FROM t a JOIN hidden.plain GROUP BY 1, 2
  CREATE VIEW writing_view AS SELECT writes() AS w
  CREATE VIEW outer_view AS SELECT * FROM writing_view
  CREATE VIEW locking_view AS SELECT get_lock('a', 0) AS l
  CREATE VIEW hidden.t AS SELECT app.writes() AS w
  CREATE VIEW over_hidden AS SELECT * FROM hidden.t
  CREATE DATABASE unseen
  CREATE VIEW unseen.v AS SELECT app.writes() AS w
  CREATE VIEW over_unseen AS SELECT 1 AS one FROM t JOIN unseen.v
  CREATE USER app
  GRANT ALL ON app.* TO app
  GRANT SELECT ON hidden.* TO app`)

const READS = lines(`
  SELECT 1;
  /* update */ (select 'into \\' writes()' FROM dual) UNION (SELECT "a") # for share
  TABLE app.t
  VALUES ROW(1, 0x1f, 1.5e3)
  SELECT /*!40001 SQL_NO_CACHE */ share, t.update, \`update\` FROM \`t\` WHERE id IN (1, 2) AND share = "x" ORDER BY n, id
  SELECT * FROM Größe, t USE INDEX (id) JOIN (hidden.plain, plain_view) USING (id), LATERAL (SELECT 1) x (y)
  SELECT '😀' AS a, "😀" AS b FROM t
  WITH RECURSIVE a (i) AS (SELECT 1 UNION SELECT i FROM a), b AS (TABLE a) SELECT * FROM a, b
  SELECT EXTRACT(YEAR FROM at), REPLACE(share, 'a', 'b'), INSERT(share, 1, 1, ''), CAST(n AS DECIMAL(5, 2)) FROM t
  SELECT COUNT(*) OVER (PARTITION BY n), IF(n, 1, 2), MATCH (share) AGAINST ('a') FROM t
  SELECT * FROM JSON_TABLE('[]', '$[*]' COLUMNS (a VARCHAR(5) PATH '$')) j
  SELECT RAND(), NOW(6), UUID(), SLEEP(0), @@server_id, @@GLOBAL.read_only, ST_AsText(POINT(1, 2))
  SELECT COUNT(*) FROM INFORMATION_SCHEMA.TABLES
  EXPLAIN SELECT * FROM t
  DESCRIBE t
  SHOW CREATE TABLE t
  SHOW TABLES FROM app`)

const OTHERS = lines(`
  INSERT t () VALUES ()
  CALL anything()
  DO 1
  SELECT 1; TRUNCATE t
  SELECT * FROM t FOR UPDATE
  SELECT * FROM t FOR /**/ SHARE
  SELECT * FROM t LOCK IN SHARE MODE
  SELECT * FROM t /*!50000 FOR UPDATE */
  SELECT 1 /*!99999 ' */, writes() -- '
  SELECT 1 --writes()
  SELECT 1e1INTO OUTFILE 'f'
  SELECT 1 INTO @a
  SELECT @a := 1
  SELECT @a
  SELECT @@session.last_insert_id
  SELECT LAST_INSERT_ID()
  SELECT SQL_CALC_FOUND_ROWS * FROM t
  SELECT GET_LOCK('a', 0)
  WITH get_lock AS (SELECT 1) SELECT get_lock('a', 0)
  WITH a AS (SELECT 1) DELETE FROM t
  EXPLAIN REPLACE t () VALUES ()
  SHOW WARNINGS
  SHOW TABLES WHERE writes()
  SELECT WRITES /**/ ()
  SELECT 1 = "writes"()
  SELECT 1 = \`app\`.abs(1)
  SELECT JSON_MINE()
  SELECT substr ()
  SELECT 2fa()
  SELECT app.2fa()
  SELECT * FROM "writing_view"
  SELECT * FROM t USE INDEX FOR ORDER BY (id), writing_view
  SELECT * FROM t, not_replicated_yet
  TABLE outer_view
  TABLE locking_view
  TABLE hidden . t
  TABLE over_hidden
  TABLE over_unseen
  TABLE heap`)

describe('reads of MySQL', () => {
  const folder = mkdtempSync(join(tmpdir(), 'borealis-reads-'))
  let server: PlainMysql
  let client: Connection
  const query: CatalogQuery = async (sql) => {
    assert.match(sql, /^[\n -~]*$/)
    const [rows] = await client.query({ sql, rowsAsArray: true, typeCast: (field) => field.string('latin1') })
    return rows as unknown as (string | null)[][]
  }

  async function expectAll(statements: readonly string[], expected: boolean): Promise<void> {
    const classifier = new ReadClassifier()
    const wrong: string[] = []
    for (const sql of statements)
      if ((await classifier.classify('', Buffer.from(sql).toString('latin1'), query)) !== expected) wrong.push(sql)
    assert.deepEqual(wrong, [])
  }

  before(async () => {
    const socketOnly = { address: '127.0.0.1', port: 0, settings: { skip_networking: 'ON' } }
    server = await PlainMysql.start({ folder, memoryMib: 192, serverId: 1, ...socketOnly, ...values })
    await server.query(async (run) => {
      for (const sql of SCHEMA) await run(sql)
    })
    client = await createConnection({ socketPath: server.socket, user: 'app', database: 'app' })
  })
  after(async () => {
    client?.destroy()
    await server?.stop()
    rmSync(folder, { recursive: true, force: true })
  })

  it('knows reads', async () => {
    for (const sql of READS) await client.query(sql)
    await expectAll([...READS, 'SELECT * FROM t WHERE id = ?'], true)
  })

  it('leaves all else to the writer', () => expectAll(OTHERS, false))

  it('follows NO_BACKSLASH_ESCAPES', () => {
    const classifier = new ReadClassifier()
    const known = (hasBackslashEscapes: boolean) =>
      classifier.known('', "SELECT '\\', writes() -- '", { hasBackslashEscapes })
    assert.deepEqual([known(true), known(false)], [true, false])
  })

  it('copes with huge and deeply nested texts', async () => {
    await expectAll([`SELECT ${'('.repeat(30_000)}1${')'.repeat(30_000)}`], true)
    await expectAll([`SELECT ${'1,'.repeat(1_000_000)}1`], false)
  })

  it("does not depend on the session's settings", async () => {
    await client.query(
      "SET NAMES latin1, sql_mode = 'ANSI,NO_BACKSLASH_ESCAPES', sql_select_limit = 0, max_join_size = 1, character_set_results = utf16",
    )
    await expectAll(READS, true)
    await expectAll(OTHERS, false)
  })
})
