// e2e: 100 s, if-time
/** An imported MySQL server gives the results of its source, and the comparison names whatever differs. */
import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { MYSQL_IMPORTER as importer } from '../../../src/engine/mysql/migration/copy/importer.ts'
import { MYSQL_FOLLOWER as follower } from '../../../src/engine/mysql/migration/follow/follower.ts'
import { literal } from '../../../src/engine/mysql/sql/session.ts'
import { DEFINITIONS, MYSQL_8_DEFINITIONS } from '../../support/engines/mysql-definitions.ts'
import { MysqlInstance } from '../../support/engines/mysql-instance.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { MysqlSource } from '../../support/engines/mysql-source.ts'
import { differencesOf, INSPECTION, stepContext, textOf } from '../../support/engines/mysql-steps.ts'
import fc from '../../support/harness/properties.ts'

const CLERK = { name: 'clerk', password: 'secret' }
const PATTERN = '`my\\_shop`.*'
const SETTINGS = {
  innodb_strict_mode: '0',
  wait_timeout: '600',
  innodb_lock_wait_timeout: '5',
  max_connect_errors: '7',
}

const DOCUMENTS = fc
  .sample(
    fc.tuple(fc.double({ noNaN: true, noDefaultInfinity: true }), fc.integer(), fc.string({ unit: 'grapheme' })),
    100,
  )
  .flatMap(([double, n, text]) => [
    `(JSON_OBJECT(${literal(text)}, JSON_ARRAY(${double.toExponential()}, TRUE, NULL, '"\\\\'), 'empty', JSON_OBJECT()))`,
    `(CAST(${n} / 7e0 AS JSON)), (JSON_ARRAY(${n}.50)), (JSON_ARRAY(${n}.0123456789012345678901)), (JSON_ARRAY(${n} / 1e3))`,
  ])

const definitions = (series: string) => (series === '5.7' ? DEFINITIONS : `${DEFINITIONS}; ${MYSQL_8_DEFINITIONS}`)

const setup = (series: string) => `
  CREATE DATABASE my_shop CHARSET utf8mb4; USE my_shop; ${definitions(series)};
  CREATE TABLE sales (id INT AUTO_INCREMENT PRIMARY KEY, at TIMESTAMP NULL, day DATE AS (DATE(at)) STORED, hour INT AS (HOUR(at)),
    kind ENUM('2', '1') DEFAULT '1', slot VARCHAR(9) AS (CONCAT(kind, 'ä', hour)) STORED, KEY (day));
  CREATE TABLE visits (at TIMESTAMP NULL, hour INT AS (HOUR(at)), KEY (hour));
  INSERT INTO sales (at) VALUES ('2024-03-02 00:30:00'), ('2024-07-02 00:30:00'), (NULL);
  INSERT INTO visits (at) VALUES ('2024-03-02 03:00:00');
  SET time_zone = '+01:00'; INSERT INTO sales (at) VALUES ('2021-10-31 02:30:00');
  SET time_zone = IF(@@system_time_zone LIKE 'CE%', '+01:00', '+08:00'); INSERT INTO visits (at) VALUES ('2021-10-31 02:30:00');
  SET time_zone = '-03:30'; INSERT INTO sales (at) VALUES ('2024-03-02 23:59:00');
  CREATE TABLE documents (id INT AUTO_INCREMENT PRIMARY KEY, doc JSON); INSERT INTO documents (doc) VALUES ${DOCUMENTS};
  CREATE TABLE stopwords (value VARCHAR(30)); INSERT INTO stopwords VALUES ('other');
  SET GLOBAL innodb_ft_server_stopword_table = 'my_shop/stopwords';
  CREATE TABLE posts (body TEXT, FULLTEXT (body)); INSERT INTO posts VALUES ('the who'), ('other');
  CREATE TABLE cache (n INT, KEY USING HASH (n)) ENGINE=MEMORY;
  CREATE TABLE legacy (n INT, KEY (n) KEY_BLOCK_SIZE=1024) ENGINE=MyISAM CHECKSUM=1 PACK_KEYS=1 DELAY_KEY_WRITE=1;
  CREATE TABLE mysql.misplaced (n INT);
  CREATE DEFINER = departed VIEW orphan AS SELECT id FROM sales;
  CREATE USER clerk IDENTIFIED BY 'secret', web@'web1.example.com' IDENTIFIED BY 'secret', admin IDENTIFIED BY 'secret';
  GRANT SELECT, DELETE ON ${PATTERN} TO clerk, web@'web1.example.com';
  CREATE USER former IDENTIFIED BY 'secret' REQUIRE SSL PASSWORD EXPIRE INTERVAL 9 DAY; ALTER USER former PASSWORD EXPIRE;
  CREATE TABLE gone (n INT); GRANT SELECT ON gone TO former; DROP TABLE gone; GRANT ALL ON mysql.* TO former;
  GRANT SELECT ON *.* TO former; GRANT SELECT, UPDATE ON \`%\`.* TO former WITH GRANT OPTION; GRANT UPDATE (ID) ON sales TO former
  ${
    series === '5.7'
      ? ''
      : `; GRANT INSERT, CONNECTION_ADMIN ON *.* TO former; GRANT SHOW_ROUTINE ON *.* TO former WITH GRANT OPTION;
  ALTER USER former PASSWORD REQUIRE CURRENT OPTIONAL FAILED_LOGIN_ATTEMPTS 3 COMMENT 'left'`
  }`

const USE_UP_IDS = "BEGIN; INSERT INTO my_shop.parents (name) VALUES ('x'), ('y'); ROLLBACK"
const LIKES = "CONCAT_WS(',', HEX(r), HEX(s), HEX(icon), HEX(wide), f * 1e0, HEX(bytes))"

/** Statements, of which the last returns one column. */
const PROBES = {
  'labels with emoji': `SELECT ${LIKES} FROM likes`,
  'defaults and unused labels': `INSERT INTO no_likes (r) VALUES (DEFAULT), (4); SELECT ${LIKES} FROM no_likes`,
  'stored columns': "SELECT CONCAT_WS(',', UNIX_TIMESTAMP(at), at, day, HEX(slot)) FROM sales ORDER BY id",
  'indexes of virtual columns': 'SELECT COUNT(*) FROM visits FORCE INDEX (hour) WHERE hour IN (2, 3)',
  'numbers in JSON': "SELECT HEX(REPLACE(REPLACE(doc, '.0,', ','), '.0]', ']')) FROM documents ORDER BY id",
  stopwords: "SELECT body FROM posts WHERE MATCH (body) AGAINST ('who other' IN BOOLEAN MODE)",
  'times of events': `SELECT CONCAT(CONVERT_TZ(starts, time_zone, '+00:00'), collation_connection) FROM information_schema.events
    WHERE event_name = 'weekly' ORDER BY event_schema`,
  comments:
    "SELECT HEX(routine_comment) FROM information_schema.routines WHERE routine_name = 'western' AND routine_schema = DATABASE()",
  'used ids': "INSERT INTO parents (name) VALUES ('z'); SELECT CONCAT(id, HEX(label)) FROM parents ORDER BY id",
  settings: "SELECT CONCAT_WS(',', @@innodb_strict_mode, @@GLOBAL.wait_timeout, @@innodb_lock_wait_timeout)",
}

async function checkProbes(t: TestContext, source: MysqlSource, target: MysqlInstance): Promise<void> {
  for (const [name, sql] of Object.entries(PROBES))
    await t.test(name, async () => {
      const rows = (await source.query(`USE my_shop; ${sql}`)).at(-1) as unknown as object[]
      assert.equal(await target.run(`USE my_shop; ${sql}`), rows.flatMap(Object.values).join('\n'))
    })
}

/** Changes that the cluster does not get, with the difference that each causes. */
const UNREPLICATED = {
  "ALTER TABLE likes ALTER icon SET DEFAULT '👎'": /table my_later.likes .*: column icon/,
  'ALTER TABLE by_key ADD PARTITION PARTITIONS 1': /table my_later.by_key .*: partitions$/,
  'ALTER TABLE children DROP FOREIGN KEY children_ibfk_2; ALTER TABLE children ADD CONSTRAINT children_ibfk_2 FOREIGN KEY (b) REFERENCES parents (id)':
    /table my_later.children .*foreign key children_ibfk_2/,
  "ALTER VIEW thumbs AS SELECT COUNT(*) AS n FROM likes WHERE icon = '👎'": /view my_later.thumbs .*: query$/,
  "ALTER EVENT weekly ON SCHEDULE EVERY '7 1' DAY_HOUR STARTS NOW() + INTERVAL 2 DAY": /event my_later.weekly/,
  "SET time_zone = '-08:00'; UPDATE my_shop.sales SET kind = 1 WHERE id = 1; UPDATE my_shop.sales SET kind = 2 WHERE id = 1":
    /table my_shop.sales has other values of generated columns/,
  "ALTER USER web@'web1.example.com' IDENTIFIED BY 'other' ACCOUNT LOCK":
    /account web@.* authentication_string, account_locked/,
  'REVOKE SELECT ON *.* FROM former': /account former@% has only in the target: SELECT ON \*\.\*$/,
  'CREATE USER unlogged': /account unlogged@% exists only in the source/,
}

describe('the results of an imported MySQL server', { skip: await mysqlProblem() }, () => {
  for (const { series, timeZone, settings } of [
    { series: '5.7', timeZone: 'UTC', settings: { default_time_zone: '+08:00', innodb_ft_enable_stopword: '0' } },
    { series: '8.0', timeZone: 'Europe/Berlin', settings: {} },
  ])
    it(`follows ${series}`, async (t) => {
      await using source = await MysqlSource.start({ series, timeZone, settings: { ...SETTINGS, ...settings } })
      await source.query(setup(series))
      const channel = { id: 'abc', source: source.server, isManaged: false }
      const inspection = await importer.inspect(source.server, { ...INSPECTION, follows: true })
      await t.test('names what is left out', () => {
        for (const text of [
          /max_connect_errors=7/,
          /host names .*: web@web1.example.com$/m,
          /mysql are left out: misplaced$/m,
        ])
          assert.match(textOf(inspection.findings), text)
      })
      await using target = await MysqlInstance.running(inspection.parameters, inspection.version)
      const { local } = target
      await target.setAccess('closed')
      await importer.copy(local, channel, { follows: true, jobs: 2 }, stepContext())
      await target.setAccess('read-only')
      await source.query(`GRANT INSERT ON ${PATTERN} TO clerk; REVOKE DELETE, SELECT ON ${PATTERN} FROM clerk; ${USE_UP_IDS};
        CREATE DATABASE my_later CHARSET utf8mb4; USE my_later; ${definitions(series)}; SET GLOBAL div_precision_increment = 6
        ${series === '5.7' ? '' : '; REVOKE CONNECTION_ADMIN ON *.* FROM former'}`)
      await follower.catchUp(local, channel, stepContext())
      await t.test('revokes while it follows', async () => {
        assert.deepEqual(await follower.observe(local, channel), { is: 'following', lag: null })
        await assert.rejects(target.run('SELECT * FROM my_shop.sales', CLERK), /denied/)
        await source.query(
          `REVOKE DELETE ON ${PATTERN} FROM web@'web1.example.com'; ALTER USER admin IDENTIFIED BY 'other'`,
        )
      })
      const before = await follower.activity(local, channel)
      await follower.complete(local, channel, stepContext())
      await t.test('finds no difference but a setting', async () => {
        const { differences, notes = [] } = await follower.compare(local, channel, stepContext())
        assert.deepEqual(differences, [])
        assert.match(textOf(notes), /cluster's: div_precision_increment=6$/)
        assert.deepEqual(await follower.activity(local, channel), before)
        await follower.catchUp(local, channel, stepContext())
      })
      await follower.takeOver(local, channel.id)
      await target.setAccess('open')
      await checkProbes(t, source, target)
      await t.test('has only the remaining grants', async () =>
        assert.equal(
          await target.run('SHOW GRANTS', CLERK),
          'GRANT USAGE ON *.* TO `clerk`@`%`\nGRANT INSERT ON `my_shop`.* TO `clerk`@`%`',
        ),
      )
      await t.test('finds each change that was not replicated', async () => {
        await source.query(`USE my_later; ${Object.keys(UNREPLICATED).join('; ')}`)
        const differences = await differencesOf(target, channel)
        const missed = Object.values(UNREPLICATED).filter((pattern) => !differences.some((each) => pattern.test(each)))
        assert.deepEqual(missed, [], differences.join('\n'))
      })
    })

  for (const series of ['5.7', '9.7'])
    it(`copies ${series} once`, async (t) => {
      await using source = await MysqlSource.start({
        series,
        timeZone: 'Asia/Shanghai',
        settings: { ...SETTINGS, event_scheduler: 'OFF' },
      })
      await source.query(`${setup(series)}; ${USE_UP_IDS}; CREATE EVENT missed ON SCHEDULE AT NOW() DO DO 1`)
      const inspect = () => importer.inspect(source.server, { ...INSPECTION, version: '9.7', follows: false })
      await using target = await MysqlInstance.running((await inspect()).parameters, '9.7')
      const channel = { id: 'once', source: source.server, isManaged: false }
      const copy = () => importer.copy(target.local, channel, { follows: false, jobs: 2 }, stepContext())
      const notes = textOf(await copy())
      await checkProbes(t, source, target)
      assert.doesNotMatch(notes, /settings differ/)
      assert.match(notes, /time has passed .*: my_shop.missed$.*tables compared: \d\d, all equal$/ms)

      await source.query('REVOKE CREATE TEMPORARY TABLES ON *.* FROM migrator')
      await assert.rejects(inspect(), /my_shop.likes.r .*grant the user CREATE TEMPORARY TABLES/)
      await source.query(`DROP DATABASE my_shop; CREATE DATABASE later; SET div_precision_increment = 20;
        CREATE TABLE later.thirds (n INT, third TEXT AS (n / 3) STORED); INSERT INTO later.thirds (n) VALUES (1)`)
      await assert.rejects(copy(), /copy differs .* later.thirds has other values of generated columns/)
    })
})
