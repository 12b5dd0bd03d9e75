import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { lex } from '../../../wire/lexer.ts'
import type { Action } from './actions.ts'
import { statementOf } from './statement.ts'
import { actionsFor } from './statement-rules.ts'

function actionsOf(sql: string): readonly Action[] {
  const tokens = [...lex(sql, 'standard')].filter(({ kind }) => kind !== 'space')
  return actionsFor(statementOf(sql, tokens), { master: 'boss' })
}

const outline = (sql: string): string[] => actionsOf(sql).map((action) => ('sql' in action ? action.sql : action.is))

describe('the rules for statements', () => {
  it('leave alone what only looks like a special case', () => {
    for (const sql of [
      'CREATE USER MAPPING FOR superuser SERVER s',
      'GRANT SELECT ON tablespace TO app',
      'GRANT SELECT ON database TO app',
      "COMMENT ON COLUMN t.tablespace IS 'ALTER ROLE'",
      "COMMENT ON FUNCTION tablespace() IS ''",
      'ALTER TABLE t RENAME COLUMN owner TO rdsadmin',
      'ALTER TABLE t ADD i int, OWNER TO rdsadmin',
      "ALTER ROLE replication PASSWORD 'superuser'",
      'CREATE ROLE app IN ROLE replication',
    ])
      assert.deepEqual(outline(sql), [sql])
  })

  it('allow for no error in tables, rows and constraints', () => {
    for (const sql of [
      'CREATE TABLE t ()',
      'INSERT INTO t VALUES (1)',
      'CREATE POLICY p ON t',
      'DROP TABLE missing, existing',
      'ALTER TABLE ONLY s.t ADD CONSTRAINT c FOREIGN KEY (i) REFERENCES u',
    ])
      assert.deepEqual(
        actionsOf(sql).map((action) => 'reported' in action || 'harmless' in action),
        [false],
        sql,
      )
  })

  it("drop what concerns a provider's own roles and databases", () => {
    for (const sql of [
      "ALTER ROLE rdsadmin WITH SUPERUSER PASSWORD 'x'",
      'ALTER SCHEMA public OWNER TO rdsadmin',
      'GRANT pg_monitor TO rds_superuser WITH ADMIN OPTION GRANTED BY rdsadmin',
      'DROP DATABASE IF EXISTS postgres',
      'REVOKE CONNECT,TEMPORARY ON DATABASE template1 FROM PUBLIC',
      'DROP ROLE boss',
    ])
      assert.deepEqual(outline(sql), [], sql)
  })

  it("drop a column's internal version, and keep its other options", () => {
    const set = (options: string) => `ALTER TABLE ONLY s.t ALTER COLUMN "pg_attver=1" SET (${options})`
    assert.deepEqual(outline(set('pg_attver=22557600')), [])
    for (const options of ['pg_attver=7, n_distinct=-0.5', 'n_distinct=-0.5, pg_attver=7'])
      assert.deepEqual(outline(set(options)), [set('n_distinct=-0.5')])
  })

  it('create no subscription and no tablespace', () => {
    assert.deepEqual(outline("CREATE SUBSCRIPTION s CONNECTION '' PUBLICATION p"), ['note'])
    assert.deepEqual(outline("CREATE TABLESPACE fast LOCATION '/fast'"), ['note'])
  })

  it('read the options of a database in any form', () => {
    const [created, ...rest] = actionsOf(
      `CREATE DATABASE "A" WITH CONNECTION LIMIT = -1 ENCODING 'UTF8' TEMPLATE DEFAULT`,
    )
    assert.deepEqual(
      [created, rest],
      [{ is: 'createDatabase', name: 'A', options: new Map([['encoding', 'UTF8']]) }, []],
    )
  })
})
