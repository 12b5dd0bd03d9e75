import assert from 'node:assert/strict'
import { appendFileSync, mkdirSync, mkdtempSync, renameSync, rmSync, utimesSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { clusterRecord, instanceRecord } from '../../../test/support/fakes/cluster-records.ts'
import { listLogFiles, readLogFile } from '../../host/engine-logs.ts'
import { accountDatabase, createAccount } from '../../records/accounts/account.ts'
import { ControlStore } from '../../records/clusters/control-store.ts'
import { createEventTable, recordEvent } from '../../records/events/event-log.ts'
import { deleteExpiredEvents } from './log-expiry.ts'
import { exportRefusedLogin, LogExports } from './log-exports.ts'
import { readEvents } from './log-reading.ts'
import { LogStore } from './log-store.ts'

const GROUP = '/aws/rds/cluster/demo/error'
const at = (seconds: number): string => `2026-12-20T10:00:0${seconds}.123456Z`
const ALL = { fromMs: 0, toMs: Number.MAX_SAFE_INTEGER }

describe('log exports', () => {
  let folder: string
  let store: ControlStore
  let logs: LogStore
  let errors: string[]
  let exports: LogExports

  const open = (): void => {
    logs = new LogStore(join(folder, 'logs.sqlite'))
    const hosts = {
      logFiles: () => listLogFiles(join(folder, 'logs')),
      readLogFile: (_: string, file: string, offset: number, length: number, id?: string) =>
        readLogFile(join(folder, 'logs'), file, offset, length, id),
    }
    exports = new LogExports({ store, hosts, logsOf: () => logs, logError: (what) => errors.push(what) })
  }
  const enable = (...logExports: readonly string[]) => {
    const cluster = clusterRecord({ engine: 'aurora-mysql' })
    store.putCluster({ ...cluster, settings: { ...cluster.settings, logExports } })
  }
  const file = (name: string): string => join(folder, 'logs', name)
  const run = () => exports.run(() => false)
  const messages = (name = GROUP): readonly string[] => {
    const group = logs.group(name)
    return group === undefined ? [] : [...readEvents(logs, { of: { group }, ...ALL })].map(({ message }) => message)
  }

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'borealis-log-exports-'))
    mkdirSync(join(folder, 'logs'))
    errors = []
    store = ControlStore.open(':memory:')
    createAccount(store.database, 0)
    createEventTable(store.database)
    enable('error', 'instance')
    store.putInstance(instanceRecord('demo-1'))
    open()
  })
  afterEach(() => {
    assert.deepEqual(errors, [])
    logs.close()
    store.close()
    rmSync(folder, { recursive: true })
  })

  const write = (name: string, text: string): void => appendFileSync(file(name), text)

  it('add each entry once, with its lines, across renamed files and restarts', async () => {
    write('mysql-error.log', `${at(1)} one\n  continued\n${at(2)} two\n${at(3)} thr`)
    await run()
    // The last complete entry may continue.
    assert.deepEqual(messages(), [`${at(1)} one\n  continued`])
    renameSync(file('mysql-error.log'), file('mysql-error.log.2026-12-20.10'))
    write('mysql-error.log.2026-12-20.10', 'ee\n')
    write('mysql-error.log', `${at(4)} four\n${at(5)} five\n`)
    logs.close()
    open()
    await run()
    await exports.finish('demo-1')
    await exports.finish('demo-1')
    assert.deepEqual(messages(), [
      `${at(1)} one\n  continued`,
      ...[`${at(2)} two`, `${at(3)} three`, `${at(4)} four`, `${at(5)} five`],
    ])
    const [first] = readEvents(logs, { of: { group: logs.group(GROUP)! }, ...ALL })
    assert.equal(first?.timeMs, Date.parse('2026-12-20T10:00:01.123Z'))
  })

  it('complete an entry when nothing follows, and split long ones', async () => {
    write('mysql-error.log', `${at(1)} ${'x'.repeat(600_000)}\n`)
    utimesSync(file('mysql-error.log'), 1, 1)
    await run()
    assert.equal(messages().join('').length, 600_000 + at(1).length + 1)
    assert.ok(messages().every(({ length }) => length <= 2 ** 18))
  })

  it('leave out what is not enabled', async () => {
    write('mysql-general.log', `${at(1)} secret\n${at(2)} secret\n`)
    write('startup.log', `${at(1)} x\n${at(2)} x\n`)
    await exports.finish('demo-1')
    assert.deepEqual(logs.groups(), [])
    enable('general')
    await exports.finish('demo-1')
    assert.deepEqual(messages('/aws/rds/cluster/demo/general').length, 2)
  })

  for (const type of ['general', 'slowquery'])
    it(`begin with the heading of the ${type} log, which has no time`, async () => {
      const heading = 'mysqld, Version: 9.7.4 (Debian). started with:\nTime                 Id Command    Argument'
      const entry = type === 'general' ? `${at(1)}\t    9 Query\tSELECT 1` : `# Time: ${at(1)}\nSELECT 1;`
      enable(type)
      write(`mysql-${type}.log`, `${heading}\n${entry}\n`)
      const writtenSeconds = Date.parse(at(5)) / 1000 + 0.0005
      utimesSync(file(`mysql-${type}.log`), writtenSeconds, writtenSeconds)
      await exports.finish('demo-1')
      assert.deepEqual(messages(`/aws/rds/cluster/demo/${type}`), [heading, entry])
    })

  it('continue an entry on a line that begins with an impossible time', async () => {
    const entry = `${at(1)} SELECT '\n2026-13-45T10:00:00.000000Z'`
    write('mysql-error.log', `${entry}\n${at(2)} two\n`)
    await exports.finish('demo-1')
    assert.deepEqual(messages(), [entry, `${at(2)} two`])
  })

  it('continue with other logs while one fails, and report that once', async () => {
    enable('general', 'error', 'instance')
    write('mysql-general.log', `${at(1)} general\n`)
    write('mysql-error.log', `${at(2)} error\n`)
    utimesSync(file('mysql-general.log'), 1, 1)
    recordEvent(accountDatabase(store.database, undefined), Date.now(), 'instanceShutDown', {
      name: 'demo-1',
      arn: 'arn',
    })
    logs.database.exec(`CREATE TRIGGER refusal BEFORE INSERT ON log_event WHEN NEW.message LIKE '% general'
      BEGIN SELECT RAISE(ABORT, 'refused'); END`)
    await exports.finish('demo-1')
    await exports.finish('demo-1')
    assert.deepEqual(messages(), [`${at(2)} error`])
    assert.equal(messages('/aws/rds/cluster/demo/instance').length, 1)
    assert.deepEqual(errors.splice(0), ['exporting mysql-general.log of demo-1'])
    logs.database.exec('DROP TRIGGER refusal')
    await exports.finish('demo-1')
    assert.deepEqual(messages('/aws/rds/cluster/demo/general'), [`${at(1)} general`])
  })

  it('contain the events of the instance', async () => {
    const event = (atMs: number) =>
      recordEvent(accountDatabase(store.database, undefined), atMs, 'instanceShutDown', { name: 'demo-1', arn: 'arn' })
    event(Date.now())
    await run()
    event(Date.now())
    await run()
    await run()
    const lines = messages('/aws/rds/cluster/demo/instance')
    assert.equal(lines.length, 2)
    assert.match(lines[0] ?? '', /^\d{4}-.* \[RDS-EVENT-\d+\] .*shut ?down/i)
  })

  it('continue in the database of an earlier version', async () => {
    await logs.append(GROUP, 'demo-1', [{ timeMs: 1, message: 'old' }], 1)
    logs.database.exec('DROP VIEW change')
    logs.database.exec('ALTER TABLE log_event DROP sealed; ALTER TABLE log_event DROP log_key; DROP TABLE log_key')
    logs.close()
    await logs.append(GROUP, 'demo-1', [{ timeMs: 2, message: 'new' }], 2)
    assert.deepEqual(messages(), ['old', 'new'])
  })

  it('contain refused logins with IAM', async () => {
    const login = { user: 'a\nb', reason: 'the token is for another user' }
    await exportRefusedLogin(logs, store.cluster('demo')!, login, 0)
    assert.equal(logs.group('/aws/rds/cluster/demo/iam-db-auth-error'), undefined)
    enable('iam-db-auth-error')
    await exportRefusedLogin(logs, store.cluster('demo')!, login, 0)
    const expected = '1970-01-01T00:00:00.000Z login of "a\\nb" refused: the token is for another user'
    assert.deepEqual(messages('/aws/rds/cluster/demo/iam-db-auth-error'), [expected])
  })

  it('are deleted after their retention, with their group, and when the limit is reached', async () => {
    const add = (group: string, ...times: readonly number[]) =>
      logs.transaction(() => {
        const events = times.map((timeMs) => ({ timeMs, message: `${timeMs}`.padEnd(1000) }))
        logs.addEvents(group, 'demo-1', events, 0)
      })
    const day = 86_400_000
    add('a', 0, day, 2 * day)
    add('b', 0, ...Array.from({ length: 5000 }, (_, i) => i))
    logs.setRetention(logs.group('a')!, 1)
    await deleteExpiredEvents(logs, 2 * day)
    assert.deepEqual(messages('a').map(Number), [day, 2 * day])
    assert.equal(logs.group('a')?.storedBytes, 2 * 1026)
    await deleteExpiredEvents(logs, 2 * day, () => false, 2_000_000)
    // The oldest were deleted first.
    assert.ok(messages('b').length > 500 && messages('b').length < 2000)
    assert.deepEqual(messages('b').map(Number).at(-1), 4999)
    logs.deleteGroup(logs.group('b')!)
    add('b', 7)
    await deleteExpiredEvents(logs, 2 * day)
    assert.deepEqual(messages('b').map(Number), [7])
    assert.equal(Number(logs.database.prepare('SELECT count(*) AS n FROM log_event').get()?.n) <= 3, true)
    const { page_count: pages } = logs.database.prepare('PRAGMA page_count').get() as { page_count: number }
    assert.ok(pages < 1100, `${pages} pages`)
  })
})
