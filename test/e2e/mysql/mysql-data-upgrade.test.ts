// e2e: if-time
/** The check and the conversion of MySQL's upgrades, on one server that is killed before each of them, as for a snapshot. */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import type { Query } from '../../../src/engine/mysql/sql/session.ts'
import { findObstacles } from '../../../src/engine/mysql/upgrade/upgrade-check.ts'
import { findCondaClient } from '../../../src/engine/packages/conda-forge.ts'
import { MysqlInstance } from '../../support/engines/mysql-instance.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'

const COMPATIBLE = [
  'CREATE DATABASE shop',
  'CREATE TABLE shop.Items (id int PRIMARY KEY, `manual` text, kind int, KEY (kind), FULLTEXT (`manual`))',
  "INSERT INTO shop.items VALUES (1, 'teapot', 1)",
  'CREATE TABLE shop.loose (kind int, FOREIGN KEY (kind) REFERENCES shop.items (kind))',
  "CREATE TABLE shop.labels (a int, b text AS (CONCAT('md5(', a)))",
  'CREATE TABLE shop.split (a varchar(20), b int, PRIMARY KEY (a(5), b)) PARTITION BY KEY (b) PARTITIONS 2',
  'CREATE VIEW shop.hashes AS SELECT MD5(manual) AS qualify FROM shop.items',
  "CREATE FUNCTION shop.quoted() RETURNS text RETURN (SELECT CONCAT('it''s manual ', MD5(items.manual)) AS `qualify` FROM items)",
  'CREATE DATABASE maps',
  "CREATE TABLE maps.places (at point NOT NULL SRID 0, SPATIAL KEY `by place` (at) COMMENT 'a,\\nb')",
  'INSERT INTO maps.places VALUES (POINT(1, 1))',
  'ALTER SCHEMA maps READ ONLY = 1',
]

/** What creates an obstacle, how it is reported, and what removes it. */
type Obstacle = readonly [create: string, reported: RegExp, remove: string]

const hashed = (name: string, definition: string): Obstacle => [
  `CREATE TABLE shop.${name} (a varchar(9), ${definition})`,
  new RegExp(`remove MD5.*shop.${name}`),
  `DROP TABLE shop.${name}`,
]

const UPGRADES: readonly { from: string; to: string; obstacles: readonly Obstacle[] }[] = [
  {
    from: '8.0',
    to: '8.4',
    obstacles: [
      ['CREATE TABLE shop.f (id double AUTO_INCREMENT KEY)', /shop.f.id an integer type/, 'DROP TABLE shop.f'],
      [
        'CREATE TABLE shop.p (a varchar(20), b int, PRIMARY KEY (a(5), b)) PARTITION BY KEY () PARTITIONS 2',
        /partitioning key of shop.p/,
        'DROP TABLE shop.p',
      ],
      [
        'CREATE TABLE shop.q (a varchar(20), b int, KEY (a(5))) PARTITION BY KEY (a, b) PARTITIONS 2',
        /partitioning key of .*shop.q/,
        'DROP TABLE shop.q',
      ],
      ['CREATE PROCEDURE shop.r() SELECT 1 AS qualify', /shop.r \(QUALIFY\)/, 'DROP PROCEDURE shop.r'],
      ['CREATE PROCEDURE shop.s() SHOW MASTER STATUS', /shop.s \(SHOW MASTER\)/, 'DROP PROCEDURE shop.s'],
      [
        'CREATE TRIGGER shop.t BEFORE INSERT ON shop.loose FOR EACH ROW DELETE FROM tablesample',
        /shop.t \(TABLESAMPLE\)/,
        'DROP TRIGGER shop.t',
      ],
    ],
  },
  {
    from: '8.4',
    to: '9.7',
    obstacles: [
      ["CREATE USER old IDENTIFIED WITH mysql_native_password BY 'x'", /accounts 'old'@'%' off/, 'DROP USER old'],
      [
        'CREATE EVENT shop.e ON SCHEDULE EVERY 1 DAY DISABLE DO SELECT 1 AS library',
        /shop.e \(LIBRARY\)/,
        'DROP EVENT shop.e',
      ],
      hashed('g', 'b char(32) AS (MD5(a))'),
      hashed('d', 'b char(40) DEFAULT (SHA1(a))'),
      hashed('i', 'KEY ((MD5(a)))'),
      hashed('c', "CHECK (MD5(a) <> '')"),
    ],
  },
]

/** Omits the two privileges that MySQL's upgrade derives from the master user's others. */
async function privilegesOf(query: Query): Promise<Set<string>> {
  const rows =
    await query(`SELECT CONCAT_WS(' ', grantee, privilege_type, is_grantable) AS line FROM information_schema.user_privileges
    WHERE grantee NOT LIKE '_mysql.%' AND privilege_type NOT IN ('FLUSH_PRIVILEGES', 'MANAGE_DATA_MASKING_POLICY')
    UNION SELECT CONCAT(user, ' PROXY') FROM mysql.proxies_priv`)
  return new Set(rows.map(({ line }) => `${line}`))
}

const skip = findCondaClient() === undefined ? 'micromamba is not installed' : await mysqlProblem()

describe("an upgrade of MySQL's data", { skip: skip ?? false }, () => {
  let server: MysqlInstance
  const run = (...statements: readonly string[]) =>
    server.asAdministrator(async (query) => {
      for (const each of statements) await query(each)
    })
  const firstRow = async (statement: string) =>
    Object.values((await server.asAdministrator((query) => query(statement)))[0] ?? {}).join(' ')
  const SPATIAL_ID = "SELECT index_id FROM information_schema.innodb_indexes WHERE name = 'by place'"

  before(async () => {
    const parameters = { lower_case_table_names: '1', default_authentication_plugin: 'mysql_native_password' }
    server = await MysqlInstance.running(parameters, '8.0')
    await run(...COMPATIBLE, `ALTER USER admin IDENTIFIED WITH caching_sha2_password BY '${server.master.password}'`)
    await server.run(
      `CALL mysql.rds_set_external_source_with_auto_position('${server.address.host}', 13307, 'copier', 'secret', 0)`,
    )
  })
  after(() => server.remove())

  for (const [index, { from, to, obstacles }] of UPGRADES.entries()) {
    const check = () => server.asAdministrator((query) => findObstacles(query, { from, to }))
    const branch = { version: to, volume: `vol-0000010${index}`, parameters: {} }

    it(`names all that ${to} refuses, and nothing else`, async () => {
      await run(...obstacles.map(([create]) => create))
      await run("XA START 'x'", 'INSERT INTO shop.labels (a) VALUES (1)', "XA END 'x'", "XA PREPARE 'x'")
      const found = (await check()).join('\n')
      await run("XA ROLLBACK 'x'", ...obstacles.map(([, , remove]) => remove))
      for (const [, reported] of obstacles) assert.match(found, reported)
      assert.match(found, /XA transactions 0x78/)
      assert.deepEqual(await check(), [])
    })

    it(`converts ${from} to ${to} without clients, and keeps objects and the external source`, async () => {
      const [places, spatialId] = [await firstRow('SHOW CREATE TABLE maps.places'), await firstRow(SPATIAL_ID)]
      await server.restartAs({ ...branch, upgradesFrom: from })
      await assert.rejects(server.run('SELECT 1'), /Can't connect/)
      assert.equal(await firstRow('SELECT @@event_scheduler'), 'OFF')
      await server.restartAs(branch)
      assert.equal(await server.run('SELECT LEFT(@@version, 3)'), to)
      assert.equal(await server.run("SELECT id FROM shop.ITEMS WHERE MATCH (`manual`) AGAINST ('teapot')"), '1')
      assert.match(await server.run('SELECT h.*, shop.quoted() FROM shop.hashes h'), /^(\w{32})\tit's manual \1$/)
      assert.equal(await firstRow('SHOW CREATE TABLE maps.places'), places)
      assert.notEqual(await firstRow(SPATIAL_ID), spatialId)
      await assert.rejects(server.run('DELETE FROM maps.places'), /read only/)
      assert.equal(await firstRow('SELECT user_name FROM mysql.slave_master_info'), 'copier')
      await server.run('CREATE USER root@localhost; DROP USER root@localhost; CALL mysql.rds_show_configuration')
      await server.run('SELECT * FROM sys.version')
      const plugin = await firstRow("SELECT plugin FROM mysql.user WHERE user = 'rdsrepladmin'")
      assert.equal(plugin, to === '8.4' ? 'mysql_native_password' : 'caching_sha2_password')
    })

    it(`leaves the privileges of a new ${to} cluster`, async () => {
      const upgraded = await server.asAdministrator(privilegesOf)
      await server.engine.kill()
      const fresh = await MysqlInstance.running({}, to)
      const expected = await fresh.asAdministrator(privilegesOf).finally(() => fresh.remove())
      await server.restartAs(branch)
      const differences = { more: [...upgraded.difference(expected)], less: [...expected.difference(upgraded)] }
      assert.deepEqual(differences, { more: [], less: [] })
    })
  }
})
