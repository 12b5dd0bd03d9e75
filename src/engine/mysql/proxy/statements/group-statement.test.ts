import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { effectOf, effectOfBody, translateConsistency } from './group-statement.ts'

describe('a statement of a multi-master cluster', () => {
  for (const text of [
    'create table t (id int primary key)',
    ' /* note */ -- note\n TRUNCATE`t`',
    '/*!40000 ALTER TABLE t DISABLE KEYS */',
    '/*!50003CREATE*/ /*!50003 TRIGGER x BEFORE INSERT ON t FOR EACH ROW SET @a = 1 */',
    "INSERT INTO t VALUES (';'); DROP TABLE t",
    "SELECT 'a\\'; DROP TABLE t",
    "SET PASSWORD = 'x'",
    'GRANT ALL ON *.* TO jane',
    'EXECUTE s USING @a',
    'CREATE TABLE t (id int PRIMARY KEY, at timestamp ON UPDATE CURRENT_TIMESTAMP, FOREIGN KEY (id) REFERENCES p (id) ON DELETE RESTRICT)',
    "CREATE TABLE t (name char(9) PRIMARY KEY) SELECT name FROM x WHERE engine = 'MyISAM'",
  ])
    it(`needs a turn: ${text}`, () => assert.deepEqual(effectOf(text), { changesSchema: true, calls: [] }))

  for (const text of [
    "INSERT INTO t VALUES ('x; DROP TABLE t')",
    '/* DROP TABLE t */ SELECT TRUNCATE(1.5, 0)',
    'SHOW CREATE TABLE t',
    'CREATE TEMPORARY TABLE t (id int PRIMARY KEY) ENGINE = MEMORY; DROP TEMPORARY TABLE t',
    "SET ROLE ALL; SET @level = 'SERIALIZABLE'",
  ])
    it(`needs no turn: ${text}`, () => assert.deepEqual(effectOf(text), { changesSchema: false, calls: [] }))

  for (const [text, reason] of [
    ['ALTER TABLE c ADD FOREIGN KEY (p) REFERENCES p (id) ON UPDATE CASCADE', /CASCADE/],
    ['CREATE TABLE c (id int PRIMARY KEY, p int REFERENCES p (id) on delete set null)', /CASCADE/],
    ['CREATE TABLE t (id int PRIMARY KEY) ENGINE=MyISAM', /InnoDB/],
    ['SET SESSION TRANSACTION ISOLATION LEVEL SERIALIZABLE', /SERIALIZABLE/],
    ["SET @@session.transaction_isolation = 'serializable'", /SERIALIZABLE/],
    ['CREATE EVENT e ON SCHEDULE EVERY 1 DAY DO SELECT 1', /events/],
    ["XA START 'a'", /XA/],
    ['CALL mysql.rds_start_replication', /external source/],
  ] as const)
    it(`is refused: ${text}`, () => assert.match(effectOf(text).unsupported ?? '', reason))

  it('names the procedures that it calls', () => {
    assert.deepEqual(effectOf('CALL a(1); call shop.B; CALL `shop`.`c d`(); CALL `shop` . e').calls, [
      'a',
      'b',
      'c d',
      'e',
    ])
  })

  it('finds changes of the schema and calls anywhere in the body of a procedure', () => {
    assert.equal(effectOfBody('BEGIN IF a THEN ALTER TABLE t ADD b int; END IF; END').changesSchema, true)
    const body = "BEGIN CREATE TEMPORARY TABLE t SELECT TRUNCATE(a, 1), 'DROP'; CALL other(); END"
    assert.deepEqual(effectOfBody(body), { changesSchema: false, calls: ['other'] })
    assert.ok(effectOfBody("BEGIN DO 'it's'; CALL `do`(); END").calls.includes('do'))
    // The catalog shows `'it''s'` and `'C:\\'` like this.
    for (const before of [
      "DO 'it's';",
      "DO 'C:\\';",
      "IF a = 'it's' THEN",
      "DO 'it's'; -- don't do what isn't\n",
      "DO 'it's'; /* it's; it's */",
    ])
      assert.ok(effectOfBody(`BEGIN ${before} DROP TABLE t; END`).changesSchema, before)
  })

  it("translates Aurora's consistency level", () => {
    const name = 'aurora_mm_session_consistency_level'
    assert.equal(
      translateConsistency(`SET SESSION ${name} = 'regional_raw'`),
      "SET SESSION group_replication_consistency = 'BEFORE'",
    )
    assert.equal(translateConsistency(`SET @@${name}=INSTANCE_RAW`), "SET @@group_replication_consistency='EVENTUAL'")
    assert.match(
      translateConsistency(`SELECT @@${name}`) ?? '',
      /^SELECT IF\(.*\) AS `@@aurora_mm_session_consistency_level`$/,
    )
    assert.equal(translateConsistency(`SELECT '${name}'`), undefined)
  })
})
