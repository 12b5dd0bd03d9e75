import assert from 'node:assert/strict'
import { describe, it } from 'node:test'

import { earlierColumnName, translateRemovedSyntax } from './removed-syntax.ts'

const translate = (text: string, series = 9.7) => translateRemovedSyntax(text, series)?.statement

describe('SQL that servers after MySQL 8.0 have removed', () => {
  it('is translated', () => {
    for (const [text, translated] of [
      ['/* a */ show  master\nstatus;', '/* a */ SHOW BINARY LOG STATUS;'],
      ['DO 1; SHOW MASTER LOGS', 'DO 1; SHOW BINARY LOGS'],
      ["SHOW SLAVE STATUS FOR CHANNEL ''", "SHOW REPLICA STATUS FOR CHANNEL ''"],
      ['LOCK TABLES a READ, b LOW_PRIORITY WRITE', 'LOCK TABLES a READ, b  WRITE'],
      ['SELECT 1, @@GLOBAL.have_ssl LIMIT 1', "SELECT 1, COALESCE('YES') AS `@@GLOBAL.have_ssl` LIMIT 1"],
      ['SELECT DISTINCT md5(`a`) FROM t', 'SELECT DISTINCT md5(CONCAT(`a`)) AS `md5(``a``)` FROM t'],
      ['UPDATE t SET h = SHA1(MD5(a + (1)))', 'UPDATE t SET h = SHA1(CONCAT(MD5(CONCAT(a + (1)))))'],
    ] as const)
      assert.equal(translate(text), translated)
  })

  it('leaves texts, names and ambiguous statements as they are', () => {
    for (const text of [
      "SELECT 'SHOW MASTER STATUS', '@@have_ssl', 'a, md5(a)', md5('a'), shop.md5(a) -- md5(a)",
      'INSERT INTO md5 (a) VALUES (1)',
      'CREATE TABLE t (sha1 char(40), KEY sha1 (sha1))',
      'INSERT INTO t WITH a AS (SELECT 1), md5 (x) AS (SELECT 1) SELECT * FROM md5',
      'UPDATE LOW_PRIORITY t SET master = 1',
      // With NO_BACKSLASH_ESCAPES, the second value is a text.
      "INSERT INTO t VALUES ('a\\', ', md5(a)')",
      'DO 1; SHOW SLAVE STATUS',
    ])
      assert.equal(translate(text), undefined, text)
  })

  it('is only translated for servers that need it', () => {
    assert.equal(translate('SHOW MASTER STATUS', 8.0), undefined)
    assert.equal(translate('SHOW MASTER STATUS', 8.4), 'SHOW BINARY LOG STATUS')
    assert.equal(translate('SELECT MD5(1)', 8.4), undefined)
  })

  it('has the earlier names of columns', () => {
    const names = ['Replica_IO_State', 'Replicate_Do_DB', 'Seconds_Behind_Source']
    assert.deepEqual(names.map(earlierColumnName), ['Slave_IO_State', 'Replicate_Do_DB', 'Seconds_Behind_Master'])
  })
})
