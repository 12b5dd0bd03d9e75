// e2e: if-time
/** Loads real dumps into single instances. */
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { mkdtempDisposable, readFile, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { gzipSync } from 'node:zlib'
import type { Dump } from '../../../src/engine/interface/migration.ts'
import { BUILT_IN_SRID_MAX } from '../../../src/engine/mysql/migration/catalog/spatial-systems.ts'
import {
  hasDuplicateCharacter,
  hasUnassignedCodes,
} from '../../../src/engine/mysql/migration/catalog/unicode-round-trip.ts'
import { MYSQL_IMPORTER } from '../../../src/engine/mysql/migration/copy/importer.ts'
import { MysqlInstance } from '../../support/engines/mysql-instance.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { MysqlSource } from '../../support/engines/mysql-source.ts'
import { checkTraps, INSPECTION, loadDump, textOf } from '../../support/engines/mysql-steps.ts'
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

interface Case {
  readonly setup: string
  /** The options of mysqldump. */
  readonly options?: readonly string[]
  /** The error unless `settings` are stated. */
  readonly refusal?: RegExp
  /** Whether only the load can refuse it. */
  readonly needsServer?: true
  readonly note?: RegExp
  readonly settings?: Readonly<Record<string, string>>
  /** Statements, of which the last returns one column that must be as in the source. */
  readonly probe?: string
  /** The only series to run it with. Default: 8.0. */
  readonly series?: string
}

const ZONED = `CREATE TABLE t (at TIMESTAMP NULL, day DATE AS (DATE(at)) STORED, hour INT AS (HOUR(at)), KEY (hour));
  SET time_zone = '+02:00'; INSERT INTO t (at) VALUES ('2024-07-02 00:30:00'), ('2021-10-31 02:30:00'), (NULL);
  SET time_zone = '+01:00'; INSERT INTO t (at) VALUES ('2024-03-02 00:30:00'), ('2021-10-31 02:30:00')`
const zoned = {
  setup: ZONED,
  refusal: /--source-setting time_zone=/,
  settings: { time_zone: 'Europe/Berlin' },
  probe: `SELECT CONCAT_WS(',', UNIX_TIMESTAMP(at), day, (SELECT COUNT(*) FROM t FORCE INDEX (hour) WHERE hour IN (0, 2)))
    FROM t ORDER BY at`,
}

const softDeletes = {
  setup: `CREATE TABLE t (id INT, deleted_at TIMESTAMP NULL, live INT AS (IF(deleted_at IS NULL, 1, NULL)),
      gone BOOL AS (deleted_at IS NOT NULL) STORED, UNIQUE (id, live));
    INSERT INTO t (id, deleted_at) VALUES (1, NULL), (1, NOW())`,
  probe: "SELECT CONCAT_WS(',', UNIX_TIMESTAMP(deleted_at), live, gone) FROM t ORDER BY gone",
}

const LAX = "SET sql_mode = '';"
const CP932 = `CREATE TABLE t (v TEXT CHARSET cp932, doc JSON, e ENUM('日', '本') CHARSET cp932);
  INSERT INTO t VALUES (0x8790955C, '["ä"]', 2), (0x81E0, JSON_ARRAY('ä', 1.50), 1)`
const spatialSystem = (id: number) => `CREATE SPATIAL REFERENCE SYSTEM ${id} NAME 'own ${id}' DEFINITION
  'GEOGCS["own",DATUM["own",SPHEROID["own",6378137,298]],PRIMEM["own",0],UNIT["degree",0.0174],AXIS["Lat",NORTH],AXIS["Lon",EAST]]'`
const pointIn = (id: number) => `CREATE TABLE t (g POINT); INSERT INTO t VALUES (ST_SRID(POINT(1, 2), ${id}))`

const CASES: Readonly<Record<string, Case>> = {
  zoned,
  zoned_compact: { ...zoned, options: ['--compact', '--skip-extended-insert'], series: '9.7' },
  zoned_unquoted: { ...zoned, options: ['--skip-quote-names'] },
  zoned_ansi: { ...zoned, options: ['--compatible=ansi'] },
  soft_deletes: softDeletes,
  soft_deletes_old: { ...softDeletes, series: '5.7' },
  local_default: {
    setup: "CREATE TABLE t (at TIMESTAMP DEFAULT '2020-01-01')",
    options: ['--skip-tz-utc'],
    refusal: /--source-setting time_zone=/,
  },
  local_times: {
    setup: "SET GLOBAL time_zone = '+08:00'; CREATE TABLE t (at TIMESTAMP); INSERT INTO t VALUES (NOW())",
    options: ['--skip-tz-utc'],
    refusal: /--source-setting time_zone=/,
    settings: { time_zone: '+08:00' },
    probe: 'SELECT UNIX_TIMESTAMP(at) FROM t',
  },
  other_settings: {
    setup: `SET div_precision_increment = 9, sql_mode = 'TIME_TRUNCATE_FRACTIONAL';
      CREATE TABLE t (n INT, at TIME(1), third TEXT AS (n / 3) STORED, whole TIME AS (at) STORED);
      INSERT INTO t (n, at) VALUES (1, '0:0:0.9')`,
    refusal: /div_precision_increment=VALUE --source-setting sql_mode=/,
    settings: { div_precision_increment: '9', sql_mode: 'TIME_TRUNCATE_FRACTIONAL' },
    probe: 'SELECT CONCAT(third, whole) FROM t',
  },
  odd_values: {
    setup: `SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES';
      CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, day DATE, e ENUM('a'), doc JSON);
      INSERT INTO t VALUES (0, '2021-02-31', 'invalid', JSON_OBJECT('it''s', 1.50, 'long', 0.12345678901234567890123))`,
    options: ['--compact'],
    probe: "SELECT CONCAT_WS(',', id, day, e + 0, doc) FROM t",
  },
  invalid_date: {
    setup: "SET sql_mode = 'ALLOW_INVALID_DATES'; CREATE TABLE t (day DATE); INSERT INTO t VALUES ('2021-02-31')",
    probe: 'SELECT day FROM t',
  },
  floats: { setup: 'CREATE TABLE t (f FLOAT); INSERT INTO t VALUES (16777215)', note: /6 digits .*floats.t/ },
  labels: { setup: "CREATE TABLE t (e ENUM('a', '👍'))", refusal: /emoji .*labels.t.e/ },
  json_dates: {
    setup: 'CREATE TABLE t (doc JSON); INSERT INTO t VALUES (JSON_ARRAY(NOW()))',
    note: /JSON of: json_dates.t/,
  },
  emoji: {
    setup: "CREATE TABLE t (v TEXT); INSERT INTO t VALUES ('👍')",
    refusal: /--default-character-set=utf8mb4/,
    series: '5.7',
  },
  emoji_json: {
    setup: `CREATE TABLE t (doc JSON) CHARSET utf8; INSERT INTO t VALUES ('"👍"')`,
    refusal: /--default-character-set=utf8mb4/,
    series: '5.7',
  },
  emoji_expression: {
    setup: "CREATE TABLE t (a TEXT, b TEXT AS (CONCAT(a, '👍')) STORED); INSERT INTO t (a) VALUES ('a')",
    options: ['--default-character-set=utf8mb4'],
    probe: 'SELECT HEX(b) FROM t',
    series: '5.7',
  },
  emoji_default: {
    setup: "CREATE TABLE t (a CHAR(4) DEFAULT 'Why?', b CHAR(1) DEFAULT '👍')",
    probe: 'INSERT INTO t () VALUES (); SELECT CONCAT(a, HEX(b)) FROM t',
  },
  emoji_compact: {
    setup: "CREATE TABLE t (v TEXT); INSERT INTO t VALUES ('👍')",
    options: ['--compact'],
    refusal: /--set-charset/,
    series: '5.7',
  },
  own_system: { setup: `${spatialSystem(900913)}; ${pointIn(900913)}`, refusal: /own_system.t.g \(SRID 900913\)/ },
  own_system_hex: { setup: pointIn(900913), options: ['--hex-blob'], refusal: /SRID 900913/ },
  own_system_column: { setup: 'CREATE TABLE t (g POINT SRID 900913)', refusal: /spatial reference system 900913/ },
  reserved_system: { setup: `${spatialSystem(39)}; ${pointIn(39)}`, refusal: /SRID 39/, needsServer: true },
  cp932: { setup: CP932, refusal: /which of its codes .*cp932.t.v.*=binary/ },
  cp932_binary: {
    setup: CP932,
    options: ['--default-character-set=binary'],
    probe: 'SELECT CONCAT(HEX(v), HEX(doc), e + 0, HEX(e)) FROM t',
  },
  cp932_default: { setup: 'CREATE TABLE t (v CHAR(1) DEFAULT 0x8790) CHARSET cp932', refusal: /which of its codes/ },
  unassigned: {
    setup: 'CREATE TABLE t (v TEXT) CHARSET cp1251; INSERT INTO t VALUES (0x98)',
    note: /without a Unicode/,
  },
  empty_label: { setup: `${LAX} CREATE TABLE t (e ENUM('a', '')); INSERT INTO t VALUES (0)`, refusal: /label ''/ },
  empty_member: { setup: "CREATE TABLE t (s SET('', 'a')); INSERT INTO t VALUES (3)", refusal: /label ''/ },
  equal_labels: {
    setup: `${LAX} CREATE TABLE t (e ENUM('a', 'Ä')); INSERT INTO t VALUES (2)`,
    refusal: /labels that are equal/,
    needsServer: true,
  },
  merged: {
    setup: 'CREATE TABLE part (n INT) ENGINE=MyISAM; CREATE TABLE t (n INT) ENGINE=MERGE UNION=(part)',
    refusal: /lack the rows .*merged.t/,
  },
  ordinary: {
    setup: `${LAX} CREATE TABLE t (g POINT, e ENUM('a', '', ''), v TEXT CHARSET cp932, other TEXT, day DATE,
        month CHAR(7) AS (DATE_FORMAT(day, '%Y-%m')));
      INSERT INTO t VALUES (ST_SRID(POINT(1, 2), 4326), 'a', '日本', '≒', NOW(), DEFAULT), (NULL, NULL, '', '', 0, DEFAULT)`,
    probe: "SELECT CONCAT_WS(',', HEX(g), e + 0, HEX(v), HEX(other), month) FROM t",
  },
}

/** Returns the problems that `--check` reports. */
async function problemsOf(dump: Dump): Promise<string> {
  const { findings = [] } = (await MYSQL_IMPORTER.inspectDump(dump, INSPECTION)) ?? {}
  return findings.flatMap(({ is, text, remedy }) => (is === 'problem' ? `${text}: ${remedy}` : [])).join('\n')
}

/** Converts all codes of one or two bytes, those of EUC with three, and the last of gb18030 to Unicode and back. */
async function checkRoundTrips(source: MysqlSource): Promise<void> {
  await source.query(`CREATE DATABASE codes; USE codes; CREATE TABLE codes (code VARBINARY(4)); INSERT INTO codes VALUES (0xFE39FE39);
    INSERT INTO codes WITH RECURSIVE bytes (n) AS (SELECT 0 UNION SELECT n + 1 FROM bytes WHERE n < 255)
      SELECT CHAR(a.n * 256 + b.n) FROM bytes a, bytes b WHERE a.n = 0 OR a.n > 0x80
      UNION ALL SELECT CHAR(0x8f, a.n, b.n) FROM bytes a, bytes b WHERE a.n > 0xa0 AND b.n > 0xa0`)
  for (const { Charset, Maxlen } of await source.query("SHOW CHARSET WHERE Charset NOT RLIKE '^(utf|ucs|binary)'")) {
    const results = await source.query(`${LAX} USE codes;
      CREATE TEMPORARY TABLE t (v VARCHAR(1) CHARSET ${Charset}) SELECT code, code AS v FROM codes WHERE LENGTH(code) <= ${Maxlen};
      SELECT LEFT(CONVERT(v USING utf8mb4), 1) AS text FROM t
      WHERE HEX(v) = HEX(code) AND HEX(CONVERT(CONVERT(v USING utf8mb4) USING ${Charset})) <> HEX(code)`)
    const changed = new Set((results.at(-1) as unknown as object[]).flatMap(Object.values))
    assert.equal(hasUnassignedCodes(`${Charset}`), changed.delete('?'), `${Charset}`)
    const all = Array.from({ length: 0x10000 }, (_, code) => String.fromCharCode(code))
    assert.deepEqual(new Set(all.filter((each) => hasDuplicateCharacter(each, `${Charset}`))), changed)
  }
}

/** A dump gives the results of its source, or is refused. */
async function checkCases(t: TestContext, source: MysqlSource, target: MysqlInstance): Promise<void> {
  for (const [
    name,
    { setup, options = [], refusal, needsServer, note, settings, probe, series = '8.0' },
  ] of Object.entries(CASES))
    if (series === source.options.series)
      await t.test(name, async () => {
        await source.query(`CREATE DATABASE ${name} CHARSET utf8mb4; USE ${name}; ${setup}`)
        const path = await source.dump('--set-gtid-purged=OFF', ...options, name)
        if (refusal) await assert.rejects(loadDump(target, path, name), refusal)
        assert.match(await problemsOf({ path, database: name }), refusal && !needsServer ? refusal : /^$/)
        if (note) assert.match(await loadDump(target, path, name), note)
        if (probe === undefined) return
        await target.run(`DROP DATABASE IF EXISTS ${name}`)
        await loadDump(target, path, name, settings && { settings })
        const rows = (await source.query(`USE ${name}; ${probe}`)).at(-1) as unknown as object[]
        assert.equal(await target.run(`USE ${name}; ${probe}`), rows.flatMap(Object.values).join('\n'))
      })
}

describe('dumps of MySQL and MariaDB', { skip: await mysqlProblem() }, () => {
  for (const series of ['5.7', '8.0', '9.7'])
    it(`loads all databases of ${series}, with their accounts`, async (t) => {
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
      const inspection = await MYSQL_IMPORTER.inspectDump({ path, database: 'unused' }, INSPECTION)
      assert.ok(inspection?.description.startsWith(`MySQL ${series}`))
      await using target = await MysqlInstance.running({}, inspection?.version)
      const notes = await loadDump(target, path, 'unused', { allowsInexact: true })
      assert.match(notes, /SET SESSION SQL_LOG_BIN, .*SET GLOBAL GTID_PURGED/)
      assert.match(notes, /FLOAT values in: shop_main.odd_values/)
      assert.doesNotMatch(notes, /invalid values|only as rows|character set/)
      await checkTraps(target, series !== '5.7')
      assert.equal(await target.run("SHOW DATABASES LIKE 'unused'; SELECT @@max_allowed_packet"), `${64 << 20}`)
      assert.equal(await problemsOf({ path, database: 'unused', allowsInexact: true }), '')
      const lastSrid = await target.run('SELECT MAX(srs_id) FROM information_schema.st_spatial_reference_systems')
      assert.ok(Number(lastSrid) <= BUILT_IN_SRID_MAX)
      await checkCases(t, source, target)
      if (series === '9.7') await t.test('knows the codes that Unicode loses', () => checkRoundTrips(source))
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
      latin1_without_mark: [latin1, /looks like UTF-8 .*--allow-inexact/],
      adjusted: [
        `SET sql_mode = '';\n${table('tinyint')}INSERT INTO t VALUES (300);`,
        /invalid values in: adjusted.t.v/,
      ],
      programs: ["USE mysql;\nINSERT INTO `proc` VALUES ('shop','greet','PROCEDURE');", /dump with --routines/],
      cut: [`-- phpMyAdmin SQL Dump\nSTART TRANSACTION;\n${table('int')}`, /truncated/],
      rollbacks: [
        `${table('longtext')}INSERT INTO t VALUES ('kept'); ROLLBACK; BEGIN; INSERT INTO t VALUES ('${'x'.repeat(1 << 20)}'); ROLLBACK;`,
        'kept',
      ],
      qualified: [
        `${table('text')}USE mysql; CREATE USER jo; INSERT INTO qualified.t SELECT user FROM mysql.user WHERE user = 'jo';`,
        'jo',
      ],
      modes: [
        `${table('text')}SET @old = @@SESSION.sql_mode, sql_mode := 'NO_BACKSLASH_ESCAPES'; DO '\\';
          SET @@sql_mode = @OLD; INSERT INTO t VALUES ('it\\'s');`,
        "it's",
      ],
      computed_mode: [
        `${table('text')}SET sql_mode = CONCAT(@@sql_mode, ',NO_BACKSLASH_ESCAPES'); INSERT INTO t VALUES (HEX('\\'));`,
        '5C',
      ],
      unknown_label: [
        `-- MySQL dump 10\n${LAX}${table("enum('a')")}INSERT INTO t VALUES (''), ('b');\n-- Dump completed`,
        /invalid values in: unknown_label.t.v/,
      ],
      sequence: [`${table('int')}CREATE SEQUENCE ids;`, /line 2 .*CREATE SEQUENCE is not supported/],
      mysql: [table('int'), /mysql is a system schema: .*--database/],
    } as const
    for (const [name, [content, expected]] of Object.entries(cases))
      await t.test(name, async () => {
        await writeFile(path, content)
        const isInFile = expected instanceof RegExp && !['lost_labels', 'adjusted', 'unknown_label'].includes(name)
        assert.match(await problemsOf({ path, database: name }), isInFile ? expected : /^$/)
        if (expected instanceof RegExp) return assert.rejects(loadDump(target, path, name), expected)
        await loadDump(target, path, name)
        assert.equal(await target.run(`SET NAMES utf8mb4; SELECT LEFT(v, 9) FROM ${name}.t`), expected)
      })
    const check = async () =>
      (await MYSQL_IMPORTER.inspectDump({ path, database: 'mysql' }, INSPECTION))?.findings[0]?.is
    assert.equal(await check(), 'problem')
    const settings = { time_zone: 'Europe', port: '1' }
    const inspection = await MYSQL_IMPORTER.inspectDump({ path, database: 'shop', settings }, INSPECTION)
    assert.match(textOf(inspection?.findings ?? []), /^problem: .*unknown: Europe\nproblem: .*: port$/)
    await writeFile(path, `USE named;\n${table("float, `c` char(1) DEFAULT '?'")}INSERT INTO t () VALUES ();`)
    assert.equal(await check(), 'note')
    assert.match(await loadDump(target, path, 'mysql'), /^note: .*truncation.*$/)
  })

  it("translates MariaDB's dump however it was saved, and refuses bad ones", async () => {
    await using folder = await mkdtempDisposable(join(tmpdir(), 'borealis-dump-'))
    await using target = await MysqlInstance.running()
    const path = join(folder.path, 'dump.sql')
    for (const [name, content] of Object.entries(VARIANTS)) {
      await writeFile(path, content)
      assert.match(
        await loadDump(target, path, name, { allowsInexact: true }),
        /utf8mb4_uca1400_ai_ci by utf8mb4_0900_ai_ci/,
      )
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
    await writeFile(path, MARIADB)
    await assert.rejects(loadDump(target, path, 'refused'), /sort differently: .*--allow-inexact/)
    const refusals = [
      [MARIADB.slice(0, MARIADB.indexOf('UNLOCK TABLES')), /truncated/],
      [Buffer.from(MARIADB.replace('😀', ''), 'latin1'), /another encoding/],
      [`USE plain;\n\\! touch ${marker}\n`, /line 2 .* not run/],
      [`USE plain;\nLOAD DATA LOCAL INFILE '${path}' INTO TABLE pages;`, /LOAD DATA is not supported/],
      [`USE plain;\nSELECT 1 INTO OUTFILE '${marker}';`, /INTO OUTFILE is not supported/],
      [`USE plain;\nSELECT 1 INTO DUMPFILE '${marker}';`, /denied/],
      ["USE plain;\nUPDATE mysql.user SET super_priv = 'Y';", /denied/],
      ['USE plain;\nSET @a = 1, sql_log_bin = 0;', /denied/],
    ] as const
    for (const [content, message] of refusals) {
      await writeFile(path, content)
      await assert.rejects(loadDump(target, path, 'refused', { allowsInexact: true }), message)
    }
    assert.ok(!existsSync(marker))
    for (const other of [folder.path, join(import.meta.dirname, '../../../LICENSE')])
      assert.equal(await MYSQL_IMPORTER.inspectDump({ path: other, database: 'x' }, INSPECTION), undefined)
  })
})
