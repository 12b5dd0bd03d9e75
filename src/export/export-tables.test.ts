/** Exports with a database and a DuckDB that are imitated: their files contain the rows as they are. */
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { readdir, readFile, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { describe, it } from 'node:test'
import { S3_CREDENTIALS, S3_SERVICES, S3Server, type S3Service } from '../../test/support/fakes/s3-server.ts'
import { parseS3Location } from '../backup/s3/s3-location.ts'
import type { CsvRows, ExportTable, TableReader } from '../engine/interface/table-reader.ts'
import type { DuckDbConnection } from './duckdb.ts'
import type { ExportedTable, ExportRequest, ExportResult } from './export-messages.ts'
import { exportTables } from './export-tables.ts'
import type { ExportTarget } from './export-target.ts'
import { FolderTarget } from './folder-target.ts'
import { S3Target } from './s3-target.ts'

const duckDb: DuckDbConnection = {
  async run(statement) {
    const [, from = '', to = ''] = /read_csv\('([^']+)'.* TO '([^']+)'/.exec(statement) ?? []
    await writeFile(to, await readFile(from))
  },
}

const table = (name: string, ...queries: [string, ...string[]]): ExportTable => ({
  ...{ database: 'db', schema: 'public', name, queries, bytes: 100 },
  columns: [{ name: 'a', originalType: 'text', charsMax: 0, precision: 0, timePrecision: 0, type: 'VARCHAR' }],
})

/** A query is the rows that it returns; an exclamation mark breaks the connection. */
const reader: TableReader = {
  list: async () => ({
    tables: [table('one', 'a b c d e'), table('parts', 'x', 'y'), table('empty', ''), table('last', 'z')],
    skipped: [{ target: 'db.public.odd', reason: 'it is odd' }],
  }),
  async *read(_, query): AsyncIterable<CsvRows> {
    for (const row of query.split(' ').filter((text) => text !== '')) {
      if (row === '!') throw new Error('the connection is broken')
      yield { bytes: Buffer.from(row), longestRowBytes: row.length }
    }
  },
}

class Export implements Disposable {
  readonly folder = mkdtempSync(join(tmpdir(), 'borealis-export-'))
  readonly exported: ExportedTable[] = []

  constructor() {
    mkdirSync(join(this.folder, 'work'))
  }

  async run(target: ExportTarget, source = reader, only: readonly string[] = []): Promise<ExportResult> {
    const shown = { sourceArn: 'arn', bucket: 'b', prefix: 'p', iamRoleArn: '', kmsKeyId: '' }
    const request: ExportRequest = {
      ...{ id: 'first', home: '', location: '', engine: '', runFolder: '', port: 0 },
      workFolder: join(this.folder, 'work'),
      exported: [...this.exported],
      details: { ...shown, exportOnly: only, snapshotMs: 0, startedMs: 0 },
    }
    const onTable = (each: ExportedTable): void => void this.exported.push(each)
    try {
      const parts = { fileCsvBytes: 2, onProgress: () => {}, onTable }
      return await exportTables({ request, reader: source, target, duckDb, ...parts })
    } finally {
      rmSync(join(this.folder, 'work'), { recursive: true })
      mkdirSync(join(this.folder, 'work'))
      await target.cleanUp()
    }
  }

  [Symbol.dispose](): void {
    rmSync(this.folder, { recursive: true })
  }
}

/** @returns paths without their random parts */
const shape = (paths: Iterable<string>): string[] =>
  [...paths].map((path) => path.replace(/-[\da-f-]{36}-c000.gz.parquet/, '')).sort()

const TABLE_ONE = ['_SUCCESS', 'part-00000', 'part-00001', 'part-00002'].map((name) => `db/public.one/1/${name}`)
const FILES = [
  ...['db/public.empty/1/_SUCCESS', 'db/public.empty/1/part-00000', 'db/public.last/1/_SUCCESS'],
  ...['db/public.last/1/part-00000', ...TABLE_ONE, 'db/public.parts/1/_SUCCESS', 'db/public.parts/1/part-00000'],
  ...['db/public.parts/2/_SUCCESS', 'db/public.parts/2/part-00000'],
  ...['export_info_first.json', 'export_tables_info_first_from_1_to_5.json'],
]

/** The reader, until the table `last`. */
const broken: TableReader = {
  ...reader,
  read: (each, query) => reader.read(each, each.name === 'last' ? 'z z z z ! z' : query),
}

describe('an export to a folder', () => {
  const filesIn = async (root: string): Promise<string[]> =>
    (await readdir(root, { recursive: true, withFileTypes: true }))
      .filter((entry) => entry.isFile())
      .map((entry) => join(entry.parentPath, entry.name).slice(root.length + 1))

  it('has a folder for each table, with files of limited size, and descriptions', async () => {
    using run = new Export()
    const root = join(run.folder, 'first')
    mkdirSync(root)
    const { tables, skipped } = await run.run(new FolderTarget(root, 0))
    assert.deepEqual([tables, skipped.length], [4, 1])
    const files = await filesIn(root)
    assert.deepEqual(shape(files), FILES)
    const parts = files.filter((path) => path.includes('public.one/1/part')).sort()
    assert.equal(parts.map((path) => readFileSync(join(root, path), 'utf8')).join(''), 'abcde')
    const info = JSON.parse(readFileSync(join(root, 'export_tables_info_first_from_1_to_5.json'), 'utf8'))
    assert.deepEqual(
      info.perTableStatus.map(({ target, status }: Record<string, string>) => `${target} ${status}`),
      ['one', 'parts', 'empty', 'last'].map((name) => `db.public.${name} COMPLETE`).concat('db.public.odd SKIPPED'),
    )
  })

  it('never has a part of a table, and continues with those that are missing', async () => {
    using run = new Export()
    const root = join(run.folder, 'first')
    mkdirSync(root)
    await assert.rejects(run.run(new FolderTarget(root, 0), broken), /db.public.last: the connection is broken/)
    const complete = FILES.filter((path) => !/last|json/.test(path))
    assert.deepEqual(shape(await filesIn(root)), complete)
    const before = (await filesIn(root)).filter((path) => path.includes('one'))
    await run.run(new FolderTarget(root, 0))
    const after = await filesIn(root)
    assert.deepEqual(shape(after), FILES)
    assert.ok(before.every((path) => after.includes(path)))
  })

  it('follows no link', async () => {
    for (const link of ['first', 'first/.unfinished', 'first/db', 'first/.unfinished/db']) {
      using run = new Export()
      const outside = join(run.folder, 'outside')
      mkdirSync(outside)
      mkdirSync(dirname(join(run.folder, link)), { recursive: true })
      symlinkSync(outside, join(run.folder, link))
      await assert.rejects(run.run(new FolderTarget(join(run.folder, 'first'), 0)), { code: 'Forbidden' }, link)
      assert.deepEqual(await readdir(outside), [])
    }
  })

  it('fails when nothing has the chosen name, or the disk has too little space', async () => {
    using run = new Export()
    const root = join(run.folder, 'first')
    mkdirSync(root)
    await assert.rejects(run.run(new FolderTarget(root, 0), reader, ['db.x']), /no database, schema or table db.x/)
    await assert.rejects(run.run(new FolderTarget(root, 2 ** 60)), { code: 'Full' })
  })
})

describe('an export to S3', () => {
  const open = (server: S3Server): S3Target => new S3Target(parseS3Location(server.location, {}), S3_CREDENTIALS)
  const keys = (server: S3Server): string[] =>
    shape([...server.objects.keys()].map((key) => key.slice('some/prefix/'.length)))

  it('has the same files, also when answers are lost', async () => {
    await using server = await S3Server.start()
    using run = new Export()
    let count = 0
    server.fault = () => (++count % 5 === 0 ? 'lost' : undefined)
    await run.run(open(server))
    assert.deepEqual(keys(server), FILES)
    assert.equal(server.uploads.size, 0)
  })

  for (const service of Object.keys(S3_SERVICES) as S3Service[])
    it(`continues after an interruption with ${service}`, { timeout: 60_000 }, async () => {
      await using server = await S3Server.start(service)
      using run = new Export()
      // An earlier process was killed.
      for (let i = 0; i < 5; i++)
        server.uploads.set(`old-${i}`, { key: `some/prefix/db/public.one/1/${i}`, parts: new Map() })
      await assert.rejects(run.run(open(server), broken), /the connection is broken/)
      await run.run(open(server))
      assert.deepEqual(keys(server), FILES)
      assert.equal(server.uploads.size > 0, /policy|aborted/.test(service))
    })

  it('never has a part of a table', async () => {
    await using server = await S3Server.start()
    using run = new Export()
    await assert.rejects(run.run(open(server), broken))
    assert.deepEqual(
      keys(server),
      FILES.filter((path) => !/last|json/.test(path)),
    )
    assert.equal(server.uploads.size, 0)
    await run.run(open(server))
    assert.deepEqual(keys(server), FILES)
  })
})
