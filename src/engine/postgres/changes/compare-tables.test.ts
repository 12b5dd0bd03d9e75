import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { FileChange } from '../../interface/table-changes.ts'
import { compareTables, type TableComparison } from './compare-tables.ts'
import type { Database } from './table-files.ts'

const PAGE_BYTES = 8192
const table = (id: number, name: string, ...files: readonly string[]) => ({
  ...{ id: `5/${id}`, database: 'app', name: `public.${name}` },
  files: files.length > 0 ? files : [`base/5/${id}`],
  definition: '',
})
const app = (...tables: readonly ReturnType<typeof table>[]): Database => ({ id: '5', name: 'app', tables })
const written = (...blocks: readonly number[]): FileChange => ({ bytesBefore: 10, bytes: 10, blocks })

const changesOf = (given: Partial<TableComparison>): string[] =>
  compareTables({ before: [], after: [], files: new Map(), logged: [], blockBytes: PAGE_BYTES, ...given }).map(
    (each) => `${each.change} ${each.database} ${each.table} ${each.writtenBytes / PAGE_BYTES}`,
  )

describe('the tables that changed', () => {
  it('are those with written pages in a file, an index or only in the log', () => {
    const tables = app(table(1, 'a', 'base/5/1', 'base/5/11'), table(2, 'b'), table(3, 'c'), table(4, 'd'))
    const files = new Map([
      ['base/5/1', written(0, 1)],
      ['base/5/1.1', written(0)],
      ['base/5/11', written(7)],
      // Free space and visible rows follow from the table.
      ['base/5/3_fsm', written(0)],
      ['base/5/3_vm', written(0)],
      ['pg_wal/000000010000000000000001', written(1, 2, 3)],
    ])
    const logged = [
      { file: 'base/5/1', page: 1 },
      { file: 'base/5/2.1', page: 4 },
    ]
    assert.deepEqual(changesOf({ before: [tables], after: [tables], files, logged }), [
      'changed app public.a 4',
      'changed app public.b 1',
    ])
  })

  it('include those that were created, dropped, renamed, truncated or rewritten', () => {
    const before = [
      app(table(1, 'dropped'), table(2, 'old'), table(3, 'truncated'), table(4, 'same'), table(5, 'shorter')),
    ]
    const after = [
      app(
        table(2, 'new'),
        table(3, 'truncated', 'base/5/33'),
        table(4, 'same'),
        table(5, 'shorter'),
        table(6, 'created'),
      ),
    ]
    const files = new Map([['base/5/5', { bytesBefore: 20, bytes: 10, blocks: [] }]])
    assert.deepEqual(changesOf({ before, after, files }), [
      'renamed app public.new 0',
      'changed app public.truncated 0',
      'changed app public.shorter 0',
      'created app public.created 0',
      'dropped app public.dropped 0',
    ])
  })

  it('include those whose definition alone is another one', () => {
    const before = [app(table(1, 'a'), table(2, 'b'), table(3, 'c'))]
    const altered = (each: ReturnType<typeof table>) => ({ ...each, definition: 'other' })
    const after = [app(altered(table(1, 'a')), altered(table(2, 'b')), table(3, 'c'))]
    assert.deepEqual(changesOf({ before, after, files: new Map([['base/5/2', written(0)]]) }), [
      'altered app public.a 0',
      'changed app public.b 1',
    ])
  })

  it('are not listed for databases that are new, gone or closed', () => {
    const before = [app(table(1, 'a')), { id: '6', name: 'closed', tables: undefined }]
    const after = [
      {
        id: '7',
        name: 'new',
        tables: [{ id: '7/1', database: 'new', name: 'public.x', files: ['base/7/1'], definition: '' }],
      },
      { id: '6', name: 'closed', tables: undefined },
    ]
    const files = new Map([
      ['base/6/9', written(1)],
      ['base/7/1', written(1, 2)],
    ])
    assert.deepEqual(changesOf({ before, after, files }), [
      'created new null 2',
      'changed closed null 1',
      'dropped app null 0',
    ])
  })
})
