// e2e: 80 s, if-time
/** Loads real dumps into single instances. */
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { mkdtempDisposable, readFile, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { gzipSync } from 'node:zlib'
import { MYSQL_IMPORTER } from '../../../src/engine/mysql/migration/copy/importer.ts'
import { MysqlInstance } from '../../support/engines/mysql-instance.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { MysqlSource } from '../../support/engines/mysql-source.ts'
import { checkTraps, INSPECTION, loadDump } from '../../support/engines/mysql-steps.ts'
import { MYSQL_8_TRAPS, MYSQL_TRAPS } from '../../support/engines/mysql-traps.ts'

/** The output of Debian's `mariadb-dump --routines notes`. */
const MARIADB = await readFile(join(import.meta.dirname, '../../fixtures/mariadb-10.11-dump.sql'), 'utf8')

const VARIANTS = {
  plain: MARIADB,
  windows: `\ufeff${MARIADB.replaceAll('\n', '\r\n')}`,
  mac: MARIADB.replaceAll('\n', '\r'),
  utf16: Buffer.from(`\ufeff${MARIADB}`, 'utf16le'),
  earlier: gzipSync(MARIADB.replace('/*M!999999', '/*!999999')),
}

describe('dumps of MySQL and MariaDB', { skip: await mysqlProblem() }, () => {
  for (const series of ['5.7', '8.0', '9.7'])
    it(`loads all databases of ${series}, with their accounts`, async () => {
      await using source = await MysqlSource.start({ series })
      await source.query(series === '5.7' ? MYSQL_TRAPS : `${MYSQL_TRAPS}; ${MYSQL_8_TRAPS}`)
      const position = series === '5.7' ? '--master-data' : '--source-data'
      const path = await source.dump(
        '--all-databases',
        '--routines',
        '--events',
        '--default-character-set=utf8mb4',
        position,
      )
      await source.kill()
      const inspection = await MYSQL_IMPORTER.inspectDump({ path, database: 'unused' }, INSPECTION)
      assert.ok(inspection?.description.startsWith(`MySQL ${series}`))
      await using target = await MysqlInstance.running({}, inspection?.version)
      assert.match(await loadDump(target, path, 'unused'), /SET SESSION SQL_LOG_BIN, .*SET GLOBAL GTID_PURGED/)
      await checkTraps(target, series !== '5.7')
      assert.equal(await target.run("SHOW DATABASES LIKE 'unused'; SELECT @@max_allowed_packet"), `${64 << 20}`)
    })

  it('loads what a script says, or refuses it', async (t) => {
    await using folder = await mkdtempDisposable(join(tmpdir(), 'borealis-dump-'))
    await using target = await MysqlInstance.running()
    const path = join(folder.path, 'dump.sql')
    const table = (type: string) => `CREATE TABLE \`t\` (\`v\` ${type});\n`
    const latin1 = `/*!40101 SET NAMES latin1 */;\n${table('text')}INSERT INTO t VALUES ('Grüße');`
    const utf16 = (text: string) => Buffer.from(`\ufeff${text}`, 'utf16le')
    const cases = {
      latin1: [Buffer.from(latin1, 'latin1'), 'Grüße'],
      latin1_as_utf16: [utf16(latin1), 'Grüße'],
      latin1_as_utf8: [`\ufeff${latin1}`, 'Grüße'],
      garbled_default: [utf16(latin1.replace('text', "char(9) DEFAULT 'Ã¼'")), /garbled a definition/],
      binary_as_utf16: [utf16(`${table('blob')}INSERT INTO t VALUES (_binary 'ÿ');`), /changed binary values/],
      lost_labels: [`SET sql_mode = '';\n${table("enum('?','?')")}INSERT INTO t VALUES ('👍');`, /emoji in labels/],
      cut: [`-- phpMyAdmin SQL Dump\nSTART TRANSACTION;\n${table('int')}`, /truncated/],
      rollbacks: [
        `${table('longtext')}INSERT INTO t VALUES ('kept'); ROLLBACK; BEGIN; INSERT INTO t VALUES ('${'x'.repeat(1 << 20)}'); ROLLBACK;`,
        'kept',
      ],
      qualified: [
        `${table('text')}USE mysql; CREATE USER jo; INSERT INTO qualified.t SELECT user FROM mysql.user WHERE user = 'jo';`,
        'jo',
      ],
      mysql: [table('int'), /mysql is a system schema: .*--database/],
    } as const
    for (const [name, [content, expected]] of Object.entries(cases))
      await t.test(name, async () => {
        await writeFile(path, content)
        if (expected instanceof RegExp) return assert.rejects(loadDump(target, path, name), expected)
        await loadDump(target, path, name)
        assert.equal(await target.run(`SET NAMES utf8mb4; SELECT LEFT(v, 9) FROM ${name}.t`), expected)
      })
    const check = async () =>
      (await MYSQL_IMPORTER.inspectDump({ path, database: 'mysql' }, INSPECTION))?.findings[0]?.is
    assert.equal(await check(), 'problem')
    await writeFile(
      path,
      `USE named;\n${table("timestamp, `d` date GENERATED ALWAYS AS (date(`v`)) STORED, `f` float, `c` char(1) DEFAULT '?'")}`,
    )
    assert.equal(await check(), undefined)
    assert.match(await loadDump(target, path, 'mysql'), /emoji .*named.t.c\n.*time zone.*\n.*FLOAT.*\n.*truncation/)
  })

  it("translates MariaDB's dump however it was saved, and refuses bad ones", async () => {
    await using folder = await mkdtempDisposable(join(tmpdir(), 'borealis-dump-'))
    await using target = await MysqlInstance.running()
    const path = join(folder.path, 'dump.sql')
    for (const [name, content] of Object.entries(VARIANTS)) {
      await writeFile(path, content)
      assert.match(await loadDump(target, path, name), /utf8mb4_uca1400_ai_ci by utf8mb4_0900_ai_ci/)
      const sql = `INSERT INTO pages (body) VALUES ('Hi'); SELECT total FROM sizes; SELECT shout(slug) FROM pages WHERE size = 2;
        SELECT body FROM pages WHERE address = '::1';
        SELECT routine_definition FROM information_schema.routines WHERE routine_schema = DATABASE()`
      assert.equal(
        await target.run(sql, target.master, ['--default-character-set=utf8mb4', '--raw', name]),
        '50\nHI\nENGINE=Aria, COLLATE utf8mb4_uca1400_ai_ci);\r\nä😀\nRETURN\nupper(t)',
      )
      await target.run("DROP USER root@localhost, editor@'10.%'")
    }

    const marker = join(folder.path, 'marker')
    const refusals = [
      [MARIADB.slice(0, MARIADB.indexOf('UNLOCK TABLES')), /truncated/],
      [Buffer.from(MARIADB.replace('😀', ''), 'latin1'), /another encoding/],
      [`USE plain;\n\\! touch ${marker}\n`, /line 2 .* not run/],
      [`USE plain;\nLOAD DATA LOCAL INFILE '${path}' INTO TABLE pages;`, /disabled/],
      [`USE plain;\nSELECT 1 INTO OUTFILE '${marker}';`, /denied/],
      ["USE plain;\nUPDATE mysql.user SET super_priv = 'Y';", /denied/],
      ['USE plain;\nSET @a = 1, sql_log_bin = 0;', /denied/],
    ] as const
    for (const [content, message] of refusals) {
      await writeFile(path, content)
      await assert.rejects(loadDump(target, path, 'refused'), message)
    }
    assert.ok(!existsSync(marker))
    for (const other of [folder.path, join(import.meta.dirname, '../../../LICENSE')])
      assert.equal(await MYSQL_IMPORTER.inspectDump({ path: other, database: 'x' }, INSPECTION), undefined)
  })
})
