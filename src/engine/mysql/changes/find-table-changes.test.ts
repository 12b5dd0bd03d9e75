import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { zstdCompressSync } from 'node:zlib'
import type { DataFiles } from '../../interface/file-rules.ts'
import type { FileChange } from '../../interface/table-changes.ts'
import { findTableChanges } from './find-table-changes.ts'
import { tableOf } from './table-names.ts'

const event = (type: number, body: Buffer): Buffer => {
  const header = Buffer.alloc(19)
  header[4] = type
  header.writeUInt32LE(header.length + body.length, 9)
  return Buffer.concat([header, body])
}

const text = (value: string): Buffer => Buffer.concat([Buffer.of(Buffer.byteLength(value)), Buffer.from(`${value}\0`)])

/** The events of a statement that changes rows. */
const change = (id: number, database: string, table: string, rowBytes: number): Buffer => {
  const head = Buffer.of(id, 0, 0, 0, 0, 0, 0, 0)
  const map = event(19, Buffer.concat([head, text(database), text(table)]))
  return Buffer.concat([map, event(30, Buffer.concat([head, Buffer.alloc(rowBytes - head.length)]))])
}

const compressed = (events: Buffer): Buffer => {
  const payload = zstdCompressSync(events)
  const length = Buffer.of(252, payload.length & 0xff, payload.length >> 8)
  return event(40, Buffer.concat([Buffer.of(2, 1, 0, 1, 3), length, Buffer.of(0), payload]))
}

const START = Buffer.from('fe62696e', 'hex')

const state = (content: Readonly<Record<string, Buffer>>): DataFiles => ({
  file: (path) => {
    const bytes = content[path]
    return bytes && { bytes: bytes.length, read: (offset, into) => bytes.copy(into, 0, offset) }
  },
  names: (folder) => {
    const below = Object.keys(content).filter((path) => folder === '' || path.startsWith(`${folder}/`))
    return [...new Set(below.map((path) => path.split('/')[folder === '' ? 0 : 1] ?? ''))]
  },
})

async function changesOf(
  before: Readonly<Record<string, Buffer>>,
  after: Readonly<Record<string, Buffer>>,
  files: Readonly<Record<string, FileChange>>,
): Promise<string[]> {
  const server = () => Promise.reject(new Error('no server is needed'))
  const [from, to] = [before, after].map((each) => ({ files: state(each), server }))
  const changes = await findTableChanges({
    from: from!,
    to: to!,
    files: new Map(Object.entries(files)),
    blockBytes: 8192,
  })
  return changes.map((each) => `${each.change} ${each.database}.${each.table} ${each.writtenBytes}`).sort()
}

describe('the tables of MySQL that changed', () => {
  const empty = Buffer.alloc(0)

  it('are those with written files, and those that are only in the binary log of that time', async () => {
    const tables = { 'shop/a.ibd': empty, 'shop/b.ibd': empty, 'shop/c.ibd': empty, 'my@002ddb/d@0020e.ibd': empty }
    const old = Buffer.concat([START, change(1, 'shop', 'c', 50)])
    const before = { ...tables, 'binlog.000001': old }
    const after = {
      ...tables,
      'binlog.000001': Buffer.concat([old, change(2, 'shop', 'b', 100), change(2, 'shop', 'b', 20)]),
      'binlog.000002': Buffer.concat([START, compressed(change(3, 'my-db', 'd e', 70)), change(4, 'shop', 'gone', 9)]),
    }
    const files = {
      'shop/a.ibd': { bytesBefore: 1, bytes: 1, blocks: [0, 1, 4] },
      'mysql/x.ibd': { bytesBefore: 1, bytes: 1, blocks: [1] },
    }
    assert.deepEqual(await changesOf(before, after, files), [
      'changed my-db.d e 70',
      'changed shop.a 32768',
      'changed shop.b 120',
    ])
  })

  it('include those that were created and dropped, and partitioned ones once', async () => {
    const before = { 'shop/old.ibd': empty, 'shop/p#p#p0.ibd': empty }
    const after = { 'shop/new.ibd': empty, 'shop/p#p#p0.ibd': empty, 'shop/p#p#p1.ibd': empty }
    const created = { bytesBefore: null, bytes: 1, blocks: [0] }
    const files = {
      'shop/new.ibd': created,
      'shop/p#p#p1.ibd': created,
      'shop/old.ibd': { bytesBefore: 1, bytes: null, blocks: [] },
    }
    assert.deepEqual(await changesOf(before, after, files), [
      'changed shop.p 16384',
      'created shop.new 16384',
      'dropped shop.old 0',
    ])
  })

  it('have files of several engines, and names in any alphabet', () => {
    assert.equal(tableOf('shop/t.MYD'), 'shop/t')
    assert.equal(tableOf('caf@0p/@0P@1j@6l@002d1.ibd'), 'café/Éßα-1')
    for (const path of ['ibdata1', 'mysql/user.MYD', 'shop/#sql-ib1.ibd', 'shop/t.MYI', 'shop/t_1.sdi'])
      assert.equal(tableOf(path), undefined, path)
  })
})
