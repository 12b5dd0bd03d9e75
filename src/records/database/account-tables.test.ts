import assert from 'node:assert/strict'
import { DatabaseSync } from 'node:sqlite'
import { describe, it } from 'node:test'
import { createAccountTables, createResourceTables } from '../../control/database/resource-tables.ts'
import { putTags, tagsOf } from '../resources/tags.ts'
import { accountTables, dropAccountTables, withTablesOf } from './account-tables.ts'

const MEMBER = '111122223333'
const OTHER = '444455556666'

describe('the tables of an account', () => {
  for (const [sql, expected] of [
    ['SELECT key FROM tag WHERE arn = ?', `SELECT key FROM tag_${MEMBER} WHERE arn = ?`],
    ['INSERT OR REPLACE INTO secret VALUES (?)', `INSERT OR REPLACE INTO secret_${MEMBER} VALUES (?)`],
    [
      'INSERT INTO kms_key VALUES (?1) ON CONFLICT (id) DO UPDATE SET record = ?2',
      `INSERT INTO kms_key_${MEMBER} VALUES (?1) ON CONFLICT (id) DO UPDATE SET record = ?2`,
    ],
    ['x REFERENCES secret ON DELETE CASCADE', `x REFERENCES secret_${MEMBER} ON DELETE CASCADE`],
    ['SELECT secret FROM kms_root', 'SELECT secret FROM kms_root'],
    ['PRAGMA secure_delete = ON', 'PRAGMA secure_delete = ON'],
  ] as const)
    it(`replace those of the region in ${sql}`, () => assert.equal(withTablesOf(MEMBER, sql), expected))

  it('are the only ones that its connection can use', () => {
    const database = new DatabaseSync(':memory:')
    createResourceTables(database)
    database.exec('CREATE TABLE cluster (record)')
    for (const member of [MEMBER, OTHER]) createAccountTables(accountTables(database, member))
    const tables = accountTables(database, MEMBER)
    tables.prepare('SELECT t.key FROM tag t, kms_root')
    for (const sql of [
      'SELECT record FROM cluster',
      'SELECT count(*) FROM cluster',
      'SELECT record FROM "cluster"',
      'SELECT record FROM tag t, cluster',
      'SELECT key FROM tag WHERE EXISTS (SELECT record FROM cluster)',
      'UPDATE cluster SET record = 1',
      'DELETE FROM cluster',
      'DROP TABLE cluster',
      'CREATE TABLE other (x)',
      'CREATE INDEX by_record ON cluster (record)',
      'ALTER TABLE cluster ADD COLUMN x',
      `SELECT key FROM tag_${OTHER}`,
      'SELECT name FROM sqlite_schema',
      "ATTACH ':memory:' AS other",
    ]) {
      assert.throws(() => tables.prepare(sql), /not authorized|prohibited/, sql)
      assert.throws(() => tables.exec(sql), /not authorized|prohibited/, sql)
    }
    database.prepare('SELECT record FROM cluster')
    database.close()
  })

  it('are all created, used and deleted without those of others', () => {
    const database = new DatabaseSync(':memory:')
    createResourceTables(database)
    const all = () => database.prepare('SELECT name, sql FROM sqlite_schema').all()
    const before = all()
    const tables = accountTables(database, MEMBER)
    assert.throws(() => tagsOf(tables, 'x'), /no such table: tag_/)
    createAccountTables(tables)
    putTags(tables, 'x', [{ key: 'a', value: 'b' }])
    assert.deepEqual([tagsOf(database, 'x'), tagsOf(tables, 'x')], [[], [{ key: 'a', value: 'b' }]])
    dropAccountTables(database, MEMBER)
    assert.deepEqual(all(), before)
    database.close()
  })
})
