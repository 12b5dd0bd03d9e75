import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { ExportTable } from '../engine/interface/table-reader.ts'
import { exportedTypeText } from './export-info.ts'
import { chooseTables, partPath, tableFolders } from './layout.ts'
import { copyStatement } from './parquet-file.ts'

const table = (database: string, schema: string | null, name: string): ExportTable => ({
  ...{ database, schema, name },
  ...{ columns: [], bytes: 0, queries: ['x'] },
})

const foldersOf = (...tables: readonly ExportTable[]): string[] => [...tableFolders(tables).values()]

describe('folders of exported tables', () => {
  it('are named as by AWS', () => {
    assert.deepEqual(foldersOf(table('shop', 'public', 'Orders'), table('shop', null, 'orders')), [
      'shop/public.Orders',
      'shop/shop.orders',
    ])
    assert.equal(partPath(0, 12, 'uuid'), '1/part-00012-uuid-c000.gz.parquet')
  })

  it('are not the one that is deleted at the end', () => {
    assert.deepEqual(foldersOf(table('.unfinished', 's', 't')), ['_unfinished/s.t'])
  })

  it('differ, although several characters are replaced by one', () => {
    assert.deepEqual(foldersOf(table('d', 's', 'a b'), table('d', 's', 'a_b'), table('d', 's', 'a/b')), [
      'd/s.a_b',
      'd/s.a_b-2',
      'd/s.a_b-3',
    ])
  })

  it('never leave the folder of the export, and fit into file systems', () => {
    const [dots = '', long = ''] = foldersOf(table('..', 's', 'a\0\n'), table('d', null, 'é'.repeat(500)))
    assert.equal(dots, '__/s.a__')
    assert.ok(long.split('/').every((part) => Buffer.byteLength(part) <= 200))
  })
})

describe('ExportOnly', () => {
  const tables = [table('a', 's', 't'), table('a', 's', 't2'), table('a', 's2', 't'), table('ab', 's', 't')]
  const chosen = (...only: string[]): number[] => chooseTables(tables, only).chosen.map((each) => tables.indexOf(each))

  it('names databases, schemas or tables', () => {
    assert.deepEqual(
      [chosen(), chosen('a'), chosen('a.s'), chosen('a.s.t', 'ab')],
      [
        [0, 1, 2, 3],
        [0, 1, 2],
        [0, 1],
        [0, 3],
      ],
    )
  })

  it('reports names that do not exist', () => {
    assert.deepEqual(chooseTables(tables, ['a', 'a.x', 'A']).unknown, ['a.x', 'A'])
  })
})

describe('types in Parquet', () => {
  it('are described as by AWS', () => {
    assert.deepEqual(
      ['SMALLINT', 'VARCHAR', 'DECIMAL(9,2)', 'DECIMAL(10,0)', 'DECIMAL(20,0)'].map((type) =>
        exportedTypeText(type as 'BLOB'),
      ),
      [
        'int32 (INT_16)',
        'binary (UTF8)',
        'int32 (DECIMAL(9,2))',
        'int64 (DECIMAL(10,0))',
        'fixed_len_byte_array(16) (DECIMAL(20,0))',
      ],
    )
  })

  it('are converted from texts that cannot be mistaken for a part of the statement', () => {
    const column = { originalType: '', charsMax: 0, precision: 0, timePrecision: 0 }
    const columns = [
      { ...column, name: `a"b'`, type: 'BLOB' },
      { ...column, name: 'ts', type: 'TIMESTAMP' },
    ] as const
    const statement = copyStatement(columns, "/x'y", '/z', 1)
    assert.match(
      statement,
      /SELECT unhex\(c0\) AS "a""b'", TRY_CAST\(c1 AS TIMESTAMP\) AS "ts" FROM read_csv\('\/x''y'/,
    )
    assert.match(statement, /'c0': 'VARCHAR', 'c1': 'VARCHAR'/)
  })
})
