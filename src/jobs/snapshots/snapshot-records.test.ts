import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { describe, it, type TestContext } from 'node:test'
import { inTransaction } from '../../system/files/sqlite-statements.ts'
import {
  createSnapshotTable,
  deleteSnapshotRecord,
  putSnapshotRecord,
  type SnapshotRecord,
  snapshotRecords,
} from './snapshot-records.ts'

const record = (id: string, createdMs: number) =>
  ({ id, createdMs, cluster: { masterPassword: 'secret' }, state: { is: 'available' } }) as SnapshotRecord

const ids = (database: DatabaseSync): string =>
  snapshotRecords(database)
    .map(({ id }) => id)
    .join('')

function connections(context: TestContext): [DatabaseSync, DatabaseSync] {
  const folder = mkdtempSync(join(tmpdir(), 'borealis-snapshots-'))
  const [one, other] = [new DatabaseSync(join(folder, 'db')), new DatabaseSync(join(folder, 'db'))]
  context.after(() => {
    one.close()
    other.close()
    rmSync(folder, { recursive: true })
  })
  createSnapshotTable(one)
  return [one, other]
}

describe('the records of snapshots', () => {
  it('are read again only if they have changed, also by another connection', (context) => {
    const [database, other] = connections(context)
    putSnapshotRecord(database, record('b', 2))
    const [before] = snapshotRecords(database)
    putSnapshotRecord(database, record('a', 1))
    assert.equal(snapshotRecords(database)[1], before)
    deleteSnapshotRecord(other, 'b')
    assert.equal(ids(database), 'a')
  })

  it('do not keep what a failed transaction has written and read', (context) => {
    const [database, other] = connections(context)
    putSnapshotRecord(other, record('a', 1))
    const fail = (): never => {
      deleteSnapshotRecord(database, 'a')
      putSnapshotRecord(database, record('b', 2))
      assert.equal(ids(database), 'b')
      throw new Error('refused')
    }
    // The first time, the connection has read nothing before.
    for (const _ of [1, 2]) {
      assert.throws(() => inTransaction(database, fail), /refused/)
      assert.equal(ids(database), 'a')
    }
  })
})
