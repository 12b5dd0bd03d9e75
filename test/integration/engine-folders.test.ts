/** Supervisor and region must leave other files alone, whatever they find in the folders of an engine. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import * as fs from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { copyDatabase } from '../../src/engine/files/database-copy.ts'
import type { SqlRequest } from '../../src/engine/interface/sql-request.ts'
import { discardSlowLog } from '../../src/engine/mysql/logs/log-table.ts'
import { RegionCalls } from '../../src/engine/mysql/proxy/region-calls.ts'
import { withSession as withMysqlSession } from '../../src/engine/mysql/sql/session.ts'
import { removeSlots } from '../../src/engine/postgres/files/data-directory.ts'
import { prepareTemporaryFiles } from '../../src/engine/postgres/files/temporary-files-folder.ts'
import { lastLogMessage } from '../../src/engine/postgres/logs/log-folder.ts'
import { maskOldLogs } from '../../src/engine/postgres/logs/unmasked-logs.ts'
import { withSession as withPostgresSession } from '../../src/engine/postgres/sql/session.ts'
import { RequestMailbox } from '../../src/engine/postgres/surface/aurora-requests.ts'
import { TransferFile } from '../../src/host/transfers/transfer-file.ts'
import { OwnedLogFolder } from '../../src/instance/file-server/owned-log-folder.ts'
import { until } from '../support/harness/waiting.ts'

const PRIVATE = 'FATAL:  private text\n'

let root = ''
const at = (path: string): string => join(root, path)
const paths = () => ({ instance: root, run: at('run'), logs: at('logs'), data: at('data'), temporary: at('temporary') })
const contentOf = (folder: string): string[][] =>
  fs.readdirSync(folder).map((name) => [name, fs.readFileSync(join(folder, name), 'utf8')])

let outside: string[][] = []
beforeEach(() => {
  root = fs.mkdtempSync(join(tmpdir(), 'borealis-folders-'))
  for (const folder of ['run', 'logs', 'data', 'outside']) fs.mkdirSync(at(folder))
  for (const name of ['file', 'pgsql_tmp']) fs.writeFileSync(at(`outside/${name}`), PRIVATE)
  outside = contentOf(at('outside'))
})
afterEach(() => fs.rmSync(root, { recursive: true }))

function link(path: string, target: string): void {
  fs.rmSync(at(path), { recursive: true, force: true })
  fs.mkdirSync(dirname(at(path)), { recursive: true })
  fs.symlinkSync(at(target), at(path))
}

const ignore = (): void => {}

describe('a folder of an engine that is a link', () => {
  const cases: readonly (readonly [string, () => Promise<unknown>])[] = [
    ['data/pg_replslot', () => removeSlots(at('data'))],
    ['data/base', () => prepareTemporaryFiles(paths(), undefined)],
    ['data/mysql', () => discardSlowLog(paths())],
    [
      'run/transfers',
      () =>
        new RegionCalls(at('run/transfers'), { callRegion: () => assert.fail(), cancelCall: ignore }).removeLeftFiles(
          -60_000,
        ),
    ],
    ['run/transfers', async () => (await (await TransferFile.of(at('run/transfers'), randomUUID())).beginWork())()],
    ['run/copies', () => new OwnedLogFolder(at('run/copies'), undefined).remove('file')],
  ]
  for (const [i, [path, work]] of cases.entries())
    it(`is not changed: ${i + 1}, ${path}`, async () => {
      link(path, 'outside')
      await assert.rejects(work(), /must be a directory/)
      assert.deepEqual(contentOf(at('outside')), outside)
    })

  it('is replaced for a new database, and its target keeps its mode', async () => {
    link('data', 'run')
    fs.chmodSync(at('run'), 0o755)
    await copyDatabase({ template: at('outside'), directory: at('data'), account: undefined })
    assert.deepEqual([fs.readdirSync(at('run')), fs.statSync(at('run')).mode & 0o777], [[], 0o755])
  })
})

describe('a log file that is a link', () => {
  it('does not become the reason of a failure', async () => {
    link('logs/startup.log', 'outside/file')
    assert.equal(await lastLogMessage(at('logs'), 0, process.pid), undefined)
  })

  it('is not copied for the engine', async () => {
    link('logs/postgresql.log.1', 'outside/file')
    await maskOldLogs({ ...paths(), account: undefined }, Date.now())
    assert(fs.lstatSync(at('logs/postgresql.log.1')).isSymbolicLink())
  })
})

describe('a socket of an engine that is a link', () => {
  for (const [name, connect] of [
    ['.s.PGSQL.5432', () => withPostgresSession({ folder: at('run'), port: 5432 }, 60_000, async () => {})],
    ['mysql.sock', () => withMysqlSession(at('run'), 60_000, async () => {})],
  ] as const)
    it(`does not lead to another server: ${name}`, async () => {
      await using _ = createServer((client) => client.destroy()).listen(at('other.sock'))
      link(`run/${name}`, 'other.sock')
      await assert.rejects(connect(), /must be a socket/)
    })
})

describe('the mailbox of PostgreSQL', () => {
  const requestOf = (id: string) => ({ id, untilMs: Date.now() + 600_000, fault: { kind: 'crash', what: 'instance' } })
  const line = (request: object): string => `${JSON.stringify(request)}\n`
  const linkToRequest = (path: string, id: string): void => {
    fs.writeFileSync(at('request'), line(requestOf(id)))
    fs.symlinkSync(at('request'), path)
  }
  const cases: readonly (readonly [string, RegExp, (path: string, id: string) => void])[] = [
    ['a path as its id', /must be a UUID/, (path) => fs.writeFileSync(path, line(requestOf('../../outside/file')))],
    ['the id of another one', /name of its file/, (path) => fs.writeFileSync(path, line(requestOf(randomUUID())))],
    ['invalid JSON', /not valid JSON/, (path) => fs.writeFileSync(path, '{\n')],
    ['too many bytes', /has more than/, (path) => fs.writeFileSync(path, Buffer.alloc(1 << 20))],
    ['a link as its file', /ELOOP/, linkToRequest],
  ]
  for (const [name, problem, write] of cases)
    it(`refuses a request with ${name}, and handles the next one`, async (t) => {
      const received: SqlRequest[] = []
      const mailbox = await RequestMailbox.open(at('run'), undefined, (each) => received.push(each), ignore)
      t.after(() => mailbox.close())
      const [id, next] = [randomUUID(), requestOf(randomUUID())]
      const answer = at(`run/requests/${id}.answer`)
      write(at(`run/requests/${id}.request`), id)
      await until('it is handled', async () => received.length > 0 || fs.existsSync(answer))
      assert.match(fs.readFileSync(answer, 'utf8'), problem)
      fs.writeFileSync(at(`run/requests/${next.id}.request`), line(next))
      await until('the next one arrives', async () => received.length > 0)
      assert.deepEqual(received, [next])
    })
})
