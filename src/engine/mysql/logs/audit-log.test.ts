import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { auditedLogSettings, serverParameters } from '../parameters/audit-parameters.ts'
import { AuditLog, type AuditSettings, statementKind } from './audit-log.ts'
import { GeneralLogEntries } from './general-log.ts'

const settings = (events: string, included = '', excluded = ''): AuditSettings => {
  const users = { server_audit_incl_users: included, server_audit_excl_users: excluded }
  const parameters = { server_audit_logging: 'ON', server_audit_events: events, ...users }
  return auditedLogSettings(parameters)?.audit as AuditSettings
}

const AT = '2026-12-20 10:00:00.123456'
const AT_MS = Date.parse('2026-12-20T10:00:00.123Z')
const TIME = `${Date.parse('2026-12-20T10:00:00.123Z')}456`

/** @param pieceChars the log arrives in pieces of this length */
function audited(log: string, audit: AuditSettings, pieceChars = log.length): string[] {
  const entries = new GeneralLogEntries()
  const lines = new AuditLog('demo-1', audit)
  let text = ''
  for (let at = 0; at < log.length; at += pieceChars)
    for (const entry of entries.push(log.slice(at, at + pieceChars), AT_MS, AT_MS + 1)) text += lines.push(entry)
  return (text + lines.flush(Number.POSITIVE_INFINITY)).split('\n').slice(0, -1)
}

/** Formats a row as the server writes the table `mysql.general_log`. */
const row = (connection: number, command: string, argument: string, time = AT): string => {
  const text = argument.replaceAll(/["\\\n]/g, (char) => (char === '\n' ? '\\n' : `\\${char}`))
  return `"${time}","app[app] @  [10.0.0.1]",${connection},1229175981,"${command}","${text}"\n`
}

const LOG = [
  row(0, 'Query', 'CREATE TABLE internal (a INT)'),
  row(7, 'Connect', 'rdsadmin@localhost on  using Socket'),
  row(7, 'Quit', ''),
  row(8, 'Connect', 'app@10.0.0.1 on shop using SSL/TLS'),
  row(9, 'Connect', 'admin@10.0.0.2 on  using SSL/TLS'),
  row(8, 'Query', "SELECT 'a\nb'"),
  row(9, 'Query', 'USE `my db`'),
  row(9, 'Query', 'DROP TABLE t'),
  row(10, 'Connect', 'x@10.0.0.3 on  using SSL/TLS'),
  row(10, 'Connect', 'Zugriff verweigert'),
  row(8, 'Quit', ''),
].join('')

describe('the audit log', () => {
  it('has the format of Aurora, whatever the pieces of the general log are', () => {
    const expected = [
      `${TIME},demo-1,app,10.0.0.1,8,0,CONNECT,shop,,0`,
      `${TIME},demo-1,app,10.0.0.1,8,1,QUERY,shop,'SELECT \\'a\\nb\\'',`,
      `${TIME},demo-1,admin,10.0.0.2,9,0,CONNECT,,,0`,
      `${TIME},demo-1,admin,10.0.0.2,9,2,QUERY,,'USE \`my db\`',`,
      `${TIME},demo-1,admin,10.0.0.2,9,3,QUERY,my db,'DROP TABLE t',`,
      `${TIME},demo-1,x,10.0.0.3,10,0,FAILED_CONNECT,,,1045`,
      `${TIME},demo-1,app,10.0.0.1,8,0,DISCONNECT,shop,,0`,
    ]
    for (const chars of [LOG.length, 1, 7, 100])
      assert.deepEqual(audited(LOG, settings('CONNECT,QUERY'), chars), expected)
  })

  it('contains the chosen events and users', () => {
    const users = (lines: readonly string[]) => [...new Set(lines.map((line) => line.split(',')[2]))].join()
    assert.equal(users(audited(LOG, settings('QUERY', 'app'))), 'app')
    assert.equal(users(audited(LOG, settings('QUERY', '', 'app'))), 'admin')
    // Included users win, and connections are always logged.
    assert.equal(users(audited(LOG, settings('QUERY', 'app', 'app'))), 'app')
    assert.equal(users(audited(LOG, settings('CONNECT', 'app'))), 'app,admin,x')
    assert.equal(audited(LOG, settings('QUERY_DDL')).length, 1)
  })

  it('recognises kinds of statements behind comments', () => {
    const kinds = {
      QUERY_DCL: ['GRANT SELECT ON a TO b', 'create user x', "/* a */ SET PASSWORD = 'x'", 'DROP ROLE r'],
      QUERY_DDL: ['CREATE TABLE a (b INT)', '-- a\n# b\nALTER TABLE a', '/*!50001 CREATE VIEW v AS SELECT 1 */'],
      QUERY_DML: ['(SELECT 1)', 'WITH a AS (SELECT 1) SELECT 1', 'LOAD DATA INFILE "x"', 'insert into t values (1)'],
    }
    for (const [kind, statements] of Object.entries(kinds))
      for (const statement of statements) assert.equal(statementKind(statement), kind, statement)
    assert.equal(statementKind('SET NAMES utf8mb4'), undefined)
  })

  it('limits long statements', () => {
    const log = row(8, 'Query', `SELECT '${'x'.repeat(200_000)}'`) + row(8, 'Query', 'SELECT 2')
    const [long = '', next = ''] = audited(log, settings('QUERY'), 50_000)
    assert.ok(long.length < 70_000)
    assert.match(next, /'SELECT 2',$/)
  })

  it('cannot be forged by statements that look like entries', () => {
    const forged = [row(9, 'Query', 'DROP TABLE t'), `${AT}\t    9 Query\tDROP TABLE t\n`, '\\', '\\"']
    for (const text of forged) {
      const lines = audited(row(8, 'Query', `SELECT '\n${text}'`) + row(8, 'Quit', ''), settings('CONNECT,QUERY'))
      assert.equal(lines.length, 2, text)
      assert.match(lines[0] ?? '', /,8,1,QUERY,,'SELECT/)
    }
  })

  it('has the true time, whatever the time zone of a session is', () => {
    const times = ['2026-12-20 15:30:00.123456', '2026-12-19 20:01:00.123456', AT]
    const lines = audited(times.map((time) => row(8, 'Query', 'SELECT 1', time)).join(''), settings('QUERY'))
    for (const line of lines) assert.ok(line.startsWith(`${TIME},`), line)
    assert.equal(lines.length, 3)
  })

  it('turns on the general log of the server, and its table', () => {
    const paths = { data: '/d', run: '/r', temporary: '/t', logs: '/l', instance: '/i' }
    const parameters = { server_audit_logging: '1', server_audit_events: 'QUERY', log_output: 'TABLE' }
    const audited = { general_log: 'ON', log_output: 'TABLE', general_log_file: '/./r/general.log' }
    assert.deepEqual(serverParameters(parameters, paths), audited)
    assert.deepEqual(serverParameters({ ...parameters, log_output: 'FILE', general_log: '1' }, paths), {
      ...audited,
      log_output: 'FILE,TABLE',
      general_log_file: '/./l/mysql-general.log',
    })
    assert.equal(auditedLogSettings(parameters)?.keepsTables, true)
    assert.equal(auditedLogSettings({ ...parameters, log_output: 'FILE' })?.keepsTables, false)
    const without = { ...parameters, server_audit_events: '' }
    assert.deepEqual(serverParameters(without, paths), {
      log_output: 'TABLE',
      general_log_file: '/l/mysql-general.log',
    })
  })
})
