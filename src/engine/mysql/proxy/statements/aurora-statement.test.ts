import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { mayBeAuroraStatement, parseAuroraStatement } from './aurora-statement.ts'

const parse = (statement: string) => (mayBeAuroraStatement(statement) ? parseAuroraStatement(statement) : undefined)

describe("Aurora's statements about the cluster", () => {
  it('inject faults', () => {
    for (const [statement, fault] of [
      ['ALTER SYSTEM CRASH', { kind: 'crash', what: 'instance' }],
      ['alter /* x */ system crash node;', { kind: 'crash', what: 'node' }],
      [
        'ALTER SYSTEM SIMULATE 25 PERCENT READ REPLICA FAILURE TO "shop-2" FOR INTERVAL 2 MINUTE',
        { kind: 'replica-failure', percent: 25, replica: 'shop-2', seconds: 120 },
      ],
      [
        'ALTER SYSTEM SIMULATE 25 PERCENT READ REPLICA FAILURE TO ALL FOR INTERVAL 9 SECOND',
        { kind: 'replica-failure', percent: 25, replica: null, seconds: 9 },
      ],
      [
        'ALTER SYSTEM SIMULATE 50 PERCENT DISK FAILURE IN DISK 3 FOR INTERVAL 1 HOUR',
        { kind: 'disk-failure', percent: 50, index: 3, seconds: 3600 },
      ],
      [
        'ALTER SYSTEM SIMULATE 80 PERCENT DISK CONGESTION BETWEEN 20 AND 40 MILLISECONDS NODE 1 FOR INTERVAL 1 DAY',
        { kind: 'disk-congestion', percent: 80, index: 1, msMin: 20, msMax: 40, seconds: 86_400 },
      ],
    ] as const)
      assert.deepEqual(parse(statement), { kind: 'fault', fault }, statement)
  })

  it('name what is wrong', () => {
    for (const statement of [
      'ALTER SYSTEM RESET',
      'ALTER SYSTEM CRASH EVERYTHING',
      'ALTER SYSTEM SIMULATE 101 PERCENT DISK FAILURE FOR INTERVAL 1 SECOND',
      'ALTER SYSTEM SIMULATE 10 PERCENT DISK FAILURE',
      'ALTER SYSTEM SIMULATE 10 PERCENT DISK CONGESTION BETWEEN 9 AND 1 MILLISECONDS FOR INTERVAL 1 SECOND',
    ])
      assert.equal(parse(statement)?.kind, 'invalid', statement)
  })

  it('read the instances from a view', () => {
    const query =
      'SELECT s.server_id FROM information_schema.replica_host_status s -- information_schema.replica_host_status'
    assert.deepEqual(parse(query), {
      kind: 'replaced',
      statement: query.replace('information_schema.replica_host_status', 'mysql.replica_host_status'),
    })
    assert.equal(parse("SELECT 'information_schema.replica_host_status', 'ALTER SYSTEM'"), undefined)
  })

  it('read the status of a global database from views', () => {
    for (const table of ['aurora_global_db_status', 'aurora_global_db_instance_status'])
      assert.deepEqual(parse(`SELECT * FROM INFORMATION_SCHEMA.${table.toUpperCase()}`), {
        kind: 'replaced',
        statement: `SELECT * FROM mysql.${table}`,
      })
  })

  it('have functions and variables with other names here', () => {
    for (const [statement, replaced] of [
      ['SELECT @@innodb_read_only', 'SELECT @@GLOBAL.super_read_only AS `@@innodb_read_only`'],
      ['select @@global.innodb_read_only;', 'select @@GLOBAL.super_read_only AS `@@global.innodb_read_only`;'],
      ['SELECT @@innodb_read_only AS reader', 'SELECT @@GLOBAL.super_read_only AS reader'],
      ['SELECT aurora_version()', 'SELECT @@aurora_version AS `aurora_version()`'],
      ['SELECT AURORA_VERSION ( ) AS v', 'SELECT @@aurora_version AS v'],
      ['SELECT 1 + @@innodb_read_only, 2', 'SELECT 1 + @@GLOBAL.super_read_only, 2'],
      [
        "show global variables like 'innodb_read_only'",
        "SELECT 'innodb_read_only' AS Variable_name, IF(@@GLOBAL.super_read_only, 'ON', 'OFF') AS Value",
      ],
      [
        "SHOW VARIABLES LIKE 'innodb_read_only'; DELETE FROM t",
        "SELECT 'innodb_read_only' AS Variable_name, IF(@@GLOBAL.super_read_only, 'ON', 'OFF') AS Value; DELETE FROM t",
      ],
      [
        'SHOW VOLUME STATUS; DELETE FROM t',
        "SELECT 'Disks' AS Variable_name, '6' AS Value UNION ALL SELECT 'Nodes', '6'; DELETE FROM t",
      ],
    ] as const)
      assert.deepEqual(parse(statement), { kind: 'replaced', statement: replaced })
    for (const statement of ["SELECT '@@innodb_read_only'", 'SELECT @@aurora_version', 'SELECT aurora_version FROM t'])
      assert.equal(parse(statement), undefined, statement)
  })
})

it('changes no string, even if the quoting that the server has reported is wrong', () => {
  for (const hasBackslashEscapes of [true, false])
    for (const text of [
      String.raw`SET sql_mode = 'NO_BACKSLASH_ESCAPES'; INSERT INTO t VALUES ('C:\', 'see aurora_version() here')`,
      String.raw`INSERT INTO t VALUES ('it\'s aurora_version(), isn\'t it')`,
    ])
      assert.equal(parseAuroraStatement(text, { hasBackslashEscapes }), undefined, text)
  assert.equal(parseAuroraStatement(String.raw`SELECT 'it\'s', aurora_version(), 'it\'s'`)?.kind, 'replaced')
})
