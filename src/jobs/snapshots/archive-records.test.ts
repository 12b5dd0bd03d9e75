import assert from 'node:assert/strict'
import { DatabaseSync } from 'node:sqlite'
import { describe, it } from 'node:test'
import { volumeId } from '../../protocol/lsn.ts'
import {
  archiveSummaries,
  createArchiveTable,
  deleteArchiveRecord,
  newArchiveRecord,
  putArchiveRecord,
} from './archive-records.ts'
import type { SnapshotCluster } from './snapshot.ts'

const cluster = { name: 'db', resourceId: 'cluster-1', masterPassword: 'secret' } as SnapshotCluster
const record = (volume: number, store: string) => newArchiveRecord({ volume: volumeId(volume), store, cluster })

describe('the summaries of archives', () => {
  it('are read again only if their records have changed', () => {
    using database = new DatabaseSync(':memory:')
    createArchiveTable(database)
    const [kept, changed, deleted] = [record(2, '/my backups'), record(10, '/my backups'), record(10, '/other')]
    for (const each of [deleted, changed, kept]) putArchiveRecord(database, each)
    const [before] = archiveSummaries(database)
    putArchiveRecord(database, { ...changed, state: { is: 'deleting' } })
    deleteArchiveRecord(database, deleted)
    const after = archiveSummaries(database)
    assert.equal(after[0], before)
    assert.deepEqual(
      after.map(({ volume, store, is }) => `${volume} ${store} ${is}`),
      ['2 /my backups active', '10 /my backups deleting'],
    )
  })
})
