import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { TableChange } from '../interface/table-changes.ts'
import { combineChanges } from './combined-changes.ts'

const changes = (list: Readonly<Record<string, TableChange['change']>>): TableChange[] =>
  Object.entries(list).map(([table, change]) => ({ database: 'd', table, change, writtenBytes: 1 }))

it('changes before and after a rewind are those between the two states', () => {
  const undone = changes({ a: 'changed', b: 'created', c: 'dropped', d: 'created', e: 'dropped', f: 'changed' })
  const done = changes({ a: 'changed', d: 'created', e: 'dropped', f: 'dropped', g: 'created', h: 'dropped' })
  const found = combineChanges(undone, done).map(({ table, change, writtenBytes }) => [table, change, writtenBytes])
  assert.deepEqual(found, [
    ['a', 'changed', 2],
    ['b', 'dropped', 0],
    ['c', 'created', 1],
    ['d', 'changed', 2],
    ['f', 'dropped', 0],
    ['g', 'created', 1],
    ['h', 'dropped', 0],
  ])
})
