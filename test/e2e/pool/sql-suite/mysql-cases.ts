/** The SQL suite for MySQL. `suite.ts` explains the marks. */
import { MysqlClient } from './mysql-client.ts'
import { type Cases, READ_YOUR_WRITES, type Step, type Suite } from './suite.ts'

const TRY_ADD = 'DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; INSERT INTO t (id) SELECT MAX(id) + 1 FROM t'

const SCHEMA = [
  'CREATE TABLE t (id int PRIMARY KEY, n int)',
  'CREATE TABLE numbered (id serial)',
  "CREATE DATABASE second; CREATE TABLE second.t (id char(6) PRIMARY KEY); INSERT INTO second.t VALUES ('second')",
  `CREATE FUNCTION try_add() RETURNS int DETERMINISTIC BEGIN ${TRY_ADD}; RETURN 1; END`,
  `CREATE PROCEDURE try_adding() BEGIN SELECT 1; BEGIN ${TRY_ADD}; END; SELECT COUNT(*) FROM t; END`,
  'CREATE VIEW adding AS SELECT try_add() AS ok',
  `CREATE FUNCTION late(i int) RETURNS int DETERMINISTIC
    BEGIN IF i = 5000 THEN INSERT INTO t VALUES (i, 0); END IF; RETURN i; END`,
  "CREATE FUNCTION take() RETURNS int DETERMINISTIC RETURN GET_LOCK('taken', 0)",
  "CREATE PROCEDURE sets(OUT result int) BEGIN SET result = 7, @inner = 8, time_zone = '+03:00'; END",
  'CREATE PROCEDURE makes_table() CREATE TEMPORARY TABLE scratch SELECT 1 AS i',
]

const execute =
  (sql: string, ...values: (string | number | null)[]): Step<MysqlClient> =>
  (client) =>
    client.run(sql, 'prepared', values)

const ROUTING: Cases<MysqlClient> = {
  'read-your-writes': `on reader
    ${READ_YOUR_WRITES}
    on reader`,
  'routines that swallow errors': `SELECT try_add()
    CALL try_adding()
    TABLE adding
    DO try_add()
    SELECT 1 /*!50000 + try_add() */
    SET group_concat_max_len = 100 + (SELECT ok FROM adding)
    SELECT COUNT(*) FROM t`,
  'a function that writes at row 5,000': [
    `SET cte_max_recursion_depth = 6000
    WITH RECURSIVE s (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i <= 5000) SELECT late(i) FROM s`,
  ],
  'a named lock in a function': `other: SELECT take()
    SELECT take()
    other: DO RELEASE_ALL_LOCKS()`,
  'a view that begins to write': `CREATE OR REPLACE VIEW changing AS SELECT 1 AS ok
    on reader
    text: TABLE changing
    CREATE OR REPLACE VIEW changing AS SELECT try_add() AS ok
    TABLE changing`,
  DDL: `CREATE TABLE made (i serial)
    INSERT INTO made VALUES ()
    TABLE made
    ALTER TABLE made ADD j char(1) DEFAULT 'ü'
    TABLE made
    SHOW CREATE TABLE made
    DROP TABLE made
    TABLE made !1146`,
  'several statements in a text': [
    `SELECT 1; INSERT INTO t VALUES (4, 40); SELECT COUNT(*) FROM t
    INSERT INTO t VALUES (5, 50); SELECT nothing; DELETE FROM t !1054
    SELECT COUNT(*) FROM t
    SELECT 1; BEGIN; DELETE FROM t
    ROLLBACK; SELECT COUNT(*) FROM t
    SET time_zone = '+02:00'; SELECT nothing !1054
    SELECT @@time_zone`,
  ],
  'errors and large statements': `SELEC 1 !1064
    SELECT (SELECT id FROM t) !1242
    INSERT INTO t VALUES (1, 1) !1062
    text: /* nothing */
    SELECT LENGTH('${'x'.repeat(300_000)}') AS length
    SELECT REPEAT('ü', 200000)
    on reader`,
  'LOAD DATA': [
    `LOAD DATA LOCAL INFILE 'rows' INTO TABLE t
    TABLE t
    on reader`,
  ],
  parameters: [
    execute('INSERT INTO t VALUES (?, ?)', 4, null),
    execute('SELECT * FROM t WHERE id = ?', 4),
    'BEGIN',
    execute('INSERT INTO t VALUES (?, ?)', '5', 50),
    execute('SELECT * FROM t WHERE id = ?', '5'),
    'COMMIT',
    'USE second',
    execute('SELECT * FROM t WHERE id = ?', 5),
    'on reader',
  ],
}

const TRANSACTIONS: Cases<MysqlClient> = {
  'REPEATABLE READ': `text: BEGIN
    on writer
    other: UPDATE t SET n = 11 WHERE id = 1
    SELECT SUM(n) FROM t
    DELETE FROM t WHERE id = 2
    COMMIT AND CHAIN
    DELETE FROM t
    ROLLBACK
    SELECT SUM(n) FROM t
    on reader`,
  'savepoints in READ COMMITTED': `SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED
    text: BEGIN
    text: SAVEPOINT a
    SELECT COUNT(*) FROM t
    text: SAVEPOINT b
    INSERT INTO t VALUES (4, 40)
    on writer
    text: ROLLBACK TO a
    text: ROLLBACK TO b !1305
    INSERT INTO t VALUES (5, 50)
    COMMIT`,
  'the level of the next transaction': `SET TRANSACTION ISOLATION LEVEL SERIALIZABLE
    text: BEGIN
    SELECT * FROM t
    other: SELECT * FROM t FOR UPDATE NOWAIT !3572
    COMMIT
    on reader`,
  'read-only transactions': `on reader
    text: START TRANSACTION READ ONLY
    on reader
    other: DELETE FROM t WHERE id = 1
    SELECT COUNT(*) FROM t
    COMMIT`,
  'a transaction that ends a read-only one': [
    `START TRANSACTION READ ONLY
    SELECT COUNT(*) FROM t
    BEGIN
    CALL try_adding()
    COMMIT`,
  ],
  'without autocommit': `SET autocommit = 0
    SELECT SUM(n) FROM t
    other: UPDATE t SET n = 11 WHERE id = 1
    SELECT SUM(n) FROM t
    DELETE FROM t
    ROLLBACK
    INSERT INTO t VALUES (1, 1) !1062
    other: SELECT * FROM t FOR UPDATE NOWAIT !3572
    INSERT INTO t VALUES (4, 40)
    SET autocommit = 1
    SELECT SUM(n) FROM t
    on reader`,
  'an implicit commit by a statement that fails': `text: BEGIN
    INSERT INTO t VALUES (4, 40)
    DROP TABLE nothing !1051
    SELECT COUNT(*) FROM t`,
  XA: [
    `XA START 'x'
    INSERT INTO t VALUES (4, 40)
    XA END 'x'
    XA PREPARE 'x'
    XA COMMIT 'x'
    SELECT COUNT(*) FROM t`,
  ],
}

const SESSION_STATE: Cases<MysqlClient> = {
  settings: `SET time_zone = '+09:00', sql_mode = 'ANSI_QUOTES,NO_BACKSLASH_ESCAPES', sql_select_limit = 2
    SET time_zone = 'nowhere' !1298
    SELECT FROM_UNIXTIME(0), "n" FROM t
    SELECT '\\', try_add() AS a -- '
    UPDATE t SET "n" = HOUR(FROM_UNIXTIME(0))
    SET NAMES latin1 COLLATE latin1_bin
    SELECT 'a' = 'A', @@collation_connection
    SET sql_select_limit = DEFAULT
    TABLE t
    text: USE second
    SELECT DATABASE(), id FROM t
    on reader`,
  'the consistency level': `SET aurora_replica_read_consistency = 'GLOBAL'
    SELECT @@aurora_replica_read_consistency = 'global' AS is_set`,
  'user variables': `SET @a = 1
    SELECT @b := 2.50
    SELECT n FROM t WHERE id = 3 INTO @c
    INSERT INTO t VALUES (4, @a + @b + @c)
    SELECT @a, @b, @c`,
  'variables that a procedure sets': `CALL sets(@result)
    SELECT @result, @inner, @@time_zone`,
  'a temporary table of a procedure': `CALL makes_table()
    TABLE scratch`,
  'temporary tables': `CREATE TEMPORARY TABLE t (id char(9))
    INSERT INTO t VALUES ('temporary')
    TABLE t
    DROP TEMPORARY TABLE t
    SELECT COUNT(*) FROM t
    on reader`,
  LAST_INSERT_ID: `TRUNCATE numbered
    INSERT INTO numbered VALUES (), ()
    on reader
    SELECT LAST_INSERT_ID()
    INSERT INTO numbered VALUES (50)
    SELECT LAST_INSERT_ID()
    DO LAST_INSERT_ID(77)
    INSERT INTO t VALUES (LAST_INSERT_ID(), @@identity)`,
  'row counts': [
    `UPDATE t SET n = 0 WHERE id < 3
    SELECT ROW_COUNT()
    SELECT SQL_CALC_FOUND_ROWS * FROM t LIMIT 1
    SELECT FOUND_ROWS()
    SELECT * FROM t LIMIT 2
    SELECT FOUND_ROWS()`,
  ],
  warnings: `SELECT n / 0 FROM t
    text: SHOW WARNINGS
    INSERT IGNORE INTO t VALUES (1, 1)
    text: SHOW COUNT(*) WARNINGS
    SELECT nothing FROM t !1054
    text: SHOW ERRORS
    TABLE t
    text: SHOW WARNINGS`,
  'named locks': `SELECT GET_LOCK('a', 0)
    other: SELECT GET_LOCK('a', 0)
    SELECT RELEASE_LOCK('a')
    on reader`,
  'LOCK TABLES and HANDLER': [
    `LOCK TABLES t WRITE
    TABLE numbered !1100
    DELETE FROM t WHERE id = 1
    UNLOCK TABLES
    on reader
    HANDLER t OPEN
    HANDLER t READ FIRST
    HANDLER t READ NEXT
    HANDLER t CLOSE`,
  ],
  PREPARE: [
    `PREPARE writing FROM 'SELECT try_add()'
    EXECUTE writing
    SELECT COUNT(*) FROM t
    DEALLOCATE PREPARE writing
    EXECUTE writing !1243`,
  ],
  'a reset of the connection': [
    "SET @a = 1, time_zone = '+09:00'; INSERT INTO t VALUES (4, 40); BEGIN; DELETE FROM t",
    ({ connection }) => connection.reset().then(() => []),
    'SELECT COUNT(*), @@time_zone FROM t',
    'on reader',
    'SELECT @a',
  ],
}

export const MYSQL_SUITE: Suite<MysqlClient> = {
  connect: MysqlClient.connect,
  schema: SCHEMA,
  instanceName: '@@aurora_server_id',
  cases: { ...ROUTING, ...TRANSACTIONS, ...SESSION_STATE },
  refusals: {
    'a write in a read-only transaction, or in the text that ends it': `on reader
      START TRANSACTION READ ONLY
      on reader
      DELETE FROM t !1792
      COMMIT; CALL try_adding() !1235`,
  },
}
