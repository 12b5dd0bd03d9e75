/** The SQL suite for PostgreSQL. `suite.ts` explains the marks. */
import { MessageWriter } from '../../../../src/engine/postgres/wire/fields.ts'
import { wire } from '../../../support/engines/postgres-wire.ts'
import { PostgresClient } from './postgres-client.ts'
import { type Cases, READ_YOUR_WRITES, type Step, type Suite } from './suite.ts'

const { parse, bind, describe, execute, close, run, query, sync, flush, copyData, copyDone, copyFail } = wire

const upTo =
  (last: string, count = 1) =>
  (...messages: readonly Buffer[]): Step<PostgresClient> =>
  (client) =>
    client.exchange(messages, last, count)
const send = upTo('readyForQuery')
const call = (name: string, ...values: string[]): Buffer => new MessageWriter().bind(name, values).execute().finish()

const SCHEMA = [
  'CREATE TABLE t (id int PRIMARY KEY, n int UNIQUE DEFERRABLE INITIALLY DEFERRED)',
  'CREATE UNLOGGED TABLE unlogged AS SELECT 1 AS i',
  'CREATE SEQUENCE numbers',
  "CREATE SCHEMA second; CREATE TABLE second.t AS SELECT 'second' AS id",
  `CREATE FUNCTION try_add() RETURNS bool LANGUAGE plpgsql AS
    'BEGIN INSERT INTO t SELECT max(id) + 1 FROM t; RETURN true; EXCEPTION WHEN OTHERS THEN RETURN false; END'`,
  "CREATE FUNCTION stable_add() RETURNS bool STABLE LANGUAGE sql AS 'SELECT try_add()'",
  'CREATE VIEW adding AS SELECT stable_add()',
  `CREATE FUNCTION late(i int) RETURNS int LANGUAGE plpgsql AS
    'BEGIN IF i = 5000 THEN INSERT INTO t VALUES (i); END IF; RETURN i; END'`,
  "CREATE FUNCTION take() RETURNS bool LANGUAGE sql AS 'SELECT pg_try_advisory_lock(7)'",
  `CREATE FUNCTION enter(int) RETURNS text LANGUAGE sql AS $$ SELECT set_config('app.tenant', $1::text, false) $$`,
  `CREATE PROCEDURE commits() LANGUAGE plpgsql AS
    $$ BEGIN INSERT INTO t VALUES (8); COMMIT; RAISE NOTICE 'half'; INSERT INTO t VALUES (9); ROLLBACK; END $$`,
  `CREATE ROLE tenant; GRANT tenant TO CURRENT_USER; GRANT ALL ON t TO tenant; ALTER TABLE t ENABLE ROW LEVEL SECURITY;
    CREATE POLICY own ON t USING (id = current_setting('app.tenant')::int)`,
]

const ROUTING: Cases<PostgresClient> = {
  'read-your-writes': `on reader
    ${READ_YOUR_WRITES}
    on reader`,
  'read-your-writes with asynchronous commits': `SET synchronous_commit = off
    ${READ_YOUR_WRITES}`,
  'a read while another transaction has written': `other: BEGIN; INSERT INTO t VALUES (5)
    INSERT INTO t VALUES (4) RETURNING *
    other: INSERT INTO t VALUES (6)
    TABLE t ORDER BY id
    on reader
    other: ROLLBACK`,
  'functions that swallow errors': `SELECT try_add()
    SELECT stable_add()
    TABLE adding
    COPY (TABLE adding) TO STDOUT
    SELECT count(*) FROM t`,
  'a function that writes at row 5,000': ['SELECT late(i) FROM generate_series(1, 5001) i'],
  'an advisory lock in a function': `other: SELECT take()
    SELECT take()
    other: SELECT pg_advisory_unlock_all()`,
  'unlogged tables and sequences': `TABLE unlogged
    SELECT setval('numbers', 5)
    SELECT last_value FROM numbers
    BEGIN
    SELECT nextval('numbers')
    SELECT lastval(), currval('numbers'), txid_current() > 0
    COMMIT`,
  'queries that write': `WITH gone AS (DELETE FROM t WHERE id = 1 RETURNING *) TABLE gone
    SELECT * INTO copied FROM t
    SELECT count(*) FROM copied
    DROP TABLE copied
    CALL commits()
    DO 'BEGIN PERFORM try_add(); END'
    SELECT count(*) FROM t`,
  'a view that begins to write': `CREATE OR REPLACE VIEW changing AS SELECT true AS ok
    on reader
    TABLE changing
    CREATE OR REPLACE VIEW changing AS SELECT try_add() AS ok
    TABLE changing`,
  DDL: `CREATE TABLE made (i serial)
    INSERT INTO made DEFAULT VALUES
    ALTER TABLE made ADD j text DEFAULT 'ü'
    TABLE made
    CREATE INDEX CONCURRENTLY ON made (i)
    VACUUM made
    DROP TABLE made
    TABLE made !42P01`,
  'several statements in a text': [
    `SELECT 1; INSERT INTO t VALUES (4); SELECT count(*) FROM t
    INSERT INTO t VALUES (5); SELECT 1 / 0 !22012
    SELECT 1; SELECT nothing FROM t !42703
    SELECT 1; BEGIN; SELECT 2; SAVEPOINT a
    DELETE FROM t; ROLLBACK TO a; INSERT INTO t VALUES (6); COMMIT; BEGIN
    DELETE FROM t
    ROLLBACK; SELECT count(*) FROM t
    SET work_mem = '7MB'; SELECT 1 / 0 !22012
    SHOW work_mem`,
  ],
  'errors, empty and large statements': `SELEC 1 !42601
    SELECT 1 / (3 - i) FROM generate_series(1, 5) i !22012
    INSERT INTO t VALUES (1) !23505
    ; -- nothing
    COMMIT
    SAVEPOINT a !25P01
    SELECT length('${'x'.repeat(300_000)}')
    SELECT repeat('ü', 200000)
    on reader`,
}

const TRANSACTIONS: Cases<PostgresClient> = {
  'a transaction that reads first': `on reader
    BEGIN
    on writer
    UPDATE t SET n = 11 WHERE id = 1
    on writer
    SELECT sum(n) FROM t
    other: SELECT sum(n) FROM t
    COMMIT
    SELECT sum(n) FROM t
    on reader`,
  'a read-only transaction that needs the writer': `on reader
    BEGIN READ ONLY
    SAVEPOINT a
    on reader
    TABLE unlogged
    ROLLBACK TO a
    on writer
    COMMIT`,
  // Aurora refuses these: github.com/Arize-ai/phoenix/issues/11735
  savepoints: `BEGIN
    SAVEPOINT a
    SELECT count(*) FROM t
    SAVEPOINT "B"
    SAVEPOINT c
    RELEASE c
    INSERT INTO t VALUES (4)
    ROLLBACK TO "B"
    INSERT INTO t VALUES (1) !23505
    ROLLBACK TO c !3B001
    ROLLBACK TO a
    INSERT INTO t VALUES (5)
    COMMIT`,
  'a transaction that fails before its first write': `BEGIN
    SELECT 1 / 0 !22012
    DELETE FROM t !25P02
    COMMIT
    BEGIN
    SAVEPOINT a
    SELECT 1 / 0 !22012
    ROLLBACK TO a
    INSERT INTO t VALUES (4)
    END`,
  'a write in the text that ends a failed transaction': [
    `BEGIN
    SELECT 1 / 0 !22012
    ROLLBACK; SELECT try_add()
    BEGIN; SAVEPOINT a
    SELECT 1 / 0 !22012
    ROLLBACK TO a; SELECT try_add()
    COMMIT`,
  ],
  'a COMMIT that fails': `BEGIN
    SET work_mem = '7MB'
    INSERT INTO t VALUES (4, 10)
    COMMIT !23505
    SHOW work_mem`,
  'REPEATABLE READ': `BEGIN ISOLATION LEVEL REPEATABLE READ
    on writer
    other: UPDATE t SET n = 11 WHERE id = 1
    SELECT sum(n) FROM t
    UPDATE t SET n = 12 WHERE id = 1 !40001
    ROLLBACK AND CHAIN
    SHOW transaction_isolation
    on writer
    COMMIT`,
  'isolation levels that are set separately': `BEGIN
    SET TRANSACTION ISOLATION LEVEL REPEATABLE READ
    on writer
    COMMIT
    BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY
    SELECT count(*) FROM t
    COMMIT
    SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL SERIALIZABLE
    SELECT count(*) FROM t
    BEGIN
    on writer
    COMMIT`,
  'read-only transactions': `on reader
    START TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY
    on reader
    other: DELETE FROM t WHERE id = 1
    SELECT count(*) FROM t
    DELETE FROM t !25006
    ROLLBACK
    SET default_transaction_read_only = on
    DELETE FROM t !25006
    BEGIN READ WRITE
    DELETE FROM t WHERE id = 2
    COMMIT`,
  'chained transactions': `BEGIN
    SET LOCAL work_mem = '7MB'
    SET lock_timeout = '77s'
    COMMIT AND CHAIN
    INSERT INTO t VALUES (4) RETURNING current_setting('work_mem'), current_setting('lock_timeout')
    ROLLBACK
    SHOW lock_timeout`,
  'row and table locks': `BEGIN
    SELECT * FROM t WHERE id = 1 FOR UPDATE
    other: SELECT * FROM t FOR UPDATE NOWAIT !55P03
    LOCK t IN SHARE MODE
    COMMIT`,
}

const SESSION_STATE: Cases<PostgresClient> = {
  settings: `SET TIME ZONE 'Asia/Tokyo'
    SET DateStyle = German
    SET work_mem = 'much' !22023
    SELECT timestamptz '2020-01-02 00:00Z'
    UPDATE t SET n = 0 WHERE id = 1 RETURNING timestamptz '2020-01-02 00:00Z'
    SELECT set_config('search_path', 'second', false)
    TABLE t
    on reader
    RESET ALL
    SELECT count(*), timestamptz '2020-01-02 00:00Z' FROM t`,
  'settings in transactions': `BEGIN
    SET LOCAL app.local = 'it''s'
    SET work_mem = '7MB'
    SAVEPOINT a
    SET work_mem = '9MB'
    INSERT INTO t VALUES (4) RETURNING current_setting('app.local'), current_setting('work_mem')
    ROLLBACK TO a
    COMMIT
    SHOW work_mem
    BEGIN
    SET TIME ZONE 'Asia/Tokyo'
    DELETE FROM t
    ROLLBACK
    SHOW TimeZone`,
  'roles and row-level security': `SET ROLE tenant
    SET app.tenant = 2
    SELECT current_user, * FROM t
    on reader
    UPDATE t SET n = 0
    TABLE second.t !42501
    RESET ROLE
    SELECT count(*) FROM t`,
  'a setting that a function makes': `SET ROLE tenant
    SET app.tenant = 1
    SELECT enter(2)
    TABLE t
    on reader
    SET app.tenant = 1
    UPDATE t SET n = 0`,
  'backslashes in strings': `SET standard_conforming_strings = off
    SELECT 'a\\'', try_add() -- '`,
  'temporary tables': `CREATE TEMP TABLE t AS SELECT 'temporary' AS id
    TABLE t
    DROP TABLE pg_temp.t
    SELECT count(*) FROM t
    on reader`,
  cursors: `BEGIN
    DECLARE c SCROLL CURSOR FOR TABLE t ORDER BY id
    DECLARE held CURSOR WITH HOLD FOR TABLE t ORDER BY id
    FETCH 2 c
    DELETE FROM t WHERE id = 1
    FETCH PRIOR c
    COMMIT
    FETCH c !34000
    FETCH ALL held
    CLOSE held
    on reader`,
  'advisory locks': `SELECT pg_advisory_lock(8)
    other: SELECT pg_try_advisory_lock(8)
    SELECT pg_advisory_unlock(8)
    on reader`,
  'LISTEN and NOTIFY': `LISTEN news
    NOTIFY news, 'one'
    SELECT pg_notify('news', 'two')
    UNLISTEN *
    on reader`,
  'PREPARE and DISCARD': `PREPARE reading (int) AS SELECT n FROM t WHERE id = $1
    PREPARE writing AS SELECT try_add()
    PREPARE writing AS SELECT 1 !42P05
    EXECUTE writing
    EXECUTE reading (try_add()::int)
    EXECUTE reading (5)
    DEALLOCATE reading
    EXECUTE reading (1) !26000
    SET work_mem = '7MB'
    DISCARD ALL
    EXECUTE writing !26000
    SHOW work_mem`,
  'large objects': `SELECT lo_from_bytea(4242, 'abc')
    SELECT lo_get(4242)
    SELECT lo_unlink(4242)`,
}

const ROWS = 'TABLE t ORDER BY id'

const MESSAGES: Cases<PostgresClient> = {
  COPY: [
    upTo('copyInResponse')(query('COPY t FROM STDIN')),
    send(copyData('4\t40\n5'), copyData('\t50\n'), copyDone),
    `COPY (${ROWS}) TO STDOUT`,
    send(query('COPY t FROM STDIN'), copyData('6\t60\n'), copyFail),
    send(query('COPY t FROM STDIN'), copyData('bad\n'), copyData('7\t70\n'), copyDone),
    upTo('copyInResponse')(run('COPY t FROM STDIN'), sync),
    send(copyData('8\t80\n'), copyDone, sync),
    ROWS,
    'on reader',
  ],
  'named statements': [
    send(parse('SELECT n FROM t WHERE id = $1', 'get'), describe('S', 'get'), sync),
    send(parse('INSERT INTO t VALUES ($1, $2)', 'put'), describe('S', 'put'), sync),
    send(call('put', '4', '40'), sync),
    send(call('get', '4'), sync),
    send(call('get', '5'), call('put', '5', '50'), call('get', '5'), sync),
    send(parse('SELECT 1', 'get'), sync),
    send(close('S', 'get'), call('get', '4'), sync),
    send(parse('SELECT try_add()', 'get'), call('get'), sync),
    'on reader',
  ],
  'the unnamed statement outlives Sync': [
    send(parse('SELECT try_add()'), describe('S'), sync),
    send(call(''), sync),
    send(parse(ROWS), sync),
    send(call(''), sync),
  ],
  'an error skips later Parse messages': [
    send(parse('SELECT 1', 'a'), run('SELECT 1 / 0'), parse('SELECT 2', 'b'), run('DELETE FROM t'), sync),
    send(call('a'), call('b'), sync),
    send(parse('SELECT 2', 'b'), call('b'), sync),
  ],
  'a pipeline is one transaction': [
    send(run(ROWS), run('DELETE FROM t'), run(ROWS), run('SELECT 1 / 0'), sync),
    send(run('BEGIN'), run(ROWS), run('SAVEPOINT a'), run('DELETE FROM t'), run('ROLLBACK TO a'), sync),
    send(run('SELECT try_add()'), run('COMMIT'), run(ROWS), sync),
  ],
  'requests that do not wait for responses': [
    upTo('readyForQuery', 7)(
      ...[run(ROWS), sync, run('SELECT try_add()'), sync, run(ROWS), sync],
      ...['SET search_path = second', ROWS, 'RESET search_path', 'SELECT try_add()'].map(query),
    ),
  ],
  'a write behind Flush': [
    upTo('commandComplete')(run(ROWS), flush),
    upTo('commandComplete')(run('SELECT try_add()'), flush),
    send(run(ROWS), sync),
  ],
  'a portal that stays open across a write': [
    'BEGIN',
    send(parse(ROWS), bind('', 'p'), execute('p', 1), sync),
    'SELECT try_add()',
    send(execute('p', 1), sync),
    send(execute('p'), close('P', 'p'), sync),
    'COMMIT',
  ],
  'a statement that is prepared again after DDL': [
    'CREATE TABLE altered AS SELECT 1 AS a',
    send(parse('TABLE altered', 'old'), call('old'), sync),
    'ALTER TABLE altered ADD b int',
    send(close('S', 'old'), parse('TABLE altered', 'new'), describe('S', 'new'), call('new'), sync),
    'DROP TABLE altered',
  ],
}

export const POSTGRES_SUITE: Suite<PostgresClient> = {
  connect: PostgresClient.connect,
  schema: SCHEMA,
  instanceName: 'aurora_db_instance_identifier()',
  cases: { ...ROUTING, ...TRANSACTIONS, ...SESSION_STATE, ...MESSAGES },
  refusals: {
    'a write in the text that ends a read-only transaction': `on reader
      BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY
      on reader
      COMMIT; SELECT try_add() !25006`,
  },
}
