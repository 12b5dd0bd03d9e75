import assert from 'node:assert/strict'
import { before, describe, it } from 'node:test'
import {
  CreateDBClusterCommand,
  DeleteDBClusterAutomatedBackupCommand,
  DeleteDBClusterCommand,
  DescribeDBClusterAutomatedBackupsCommand,
  DescribeDBClustersCommand,
  RestoreDBClusterToPointInTimeCommand,
} from '@aws-sdk/client-rds'
import { suiteApi } from '../../../../test/support/api/api-server.ts'
import { archiveRecords, deleteArchiveRecord, putArchiveRecord } from '../../../jobs/snapshots/archive-records.ts'
import type { VolumeId } from '../../../protocol/lsn.ts'

describe('a restored or cloned cluster', () => {
  const api = suiteApi()
  const source = { DBClusterIdentifier: 'demo' }
  const wanted = { DBClusterIdentifier: 'again', SourceDBClusterIdentifier: 'demo' }
  before(async () => {
    const user = { MasterUsername: 'boss', MasterUserPassword: 'correct-horse', DatabaseName: 'goods' }
    await api.client.send(
      new CreateDBClusterCommand({
        ...source,
        ...user,
        Engine: 'aurora-postgresql',
        Port: 6000,
        BackupRetentionPeriod: 7,
      }),
    )
    api.fake.createInstance('demo')
    await api.fake.settled()
    await api.fake.backUp()
  })

  for (const [what, change, name, message] of [
    ['neither a time nor the latest', {}, 'InvalidParameterCombination', /^Either RestoreToTime or/],
    [
      'a time, and the latest',
      { RestoreToTime: new Date(), UseLatestRestorableTime: true },
      'InvalidParameterCombination',
      /cannot both be specified/,
    ],
    [
      'a clone of another time than now',
      { RestoreToTime: new Date(), RestoreType: 'copy-on-write' },
      'InvalidParameterCombination',
      /when RestoreType is copy-on-write/,
    ],
    [
      'an unknown restore type',
      { UseLatestRestorableTime: true, RestoreType: 'fast' },
      'InvalidParameterValue',
      /fast/,
    ],
    [
      'a time before the restore window',
      { RestoreToTime: new Date(0) },
      'InvalidParameterValue',
      /^The specified RestoreToTime 1970/,
    ],
    [
      'a time in the future',
      { RestoreToTime: new Date(Date.now() + 3_600_000) },
      'InvalidParameterValue',
      /can be restored\.$/,
    ],
    [
      'an unknown source',
      { SourceDBClusterIdentifier: 'nobody', UseLatestRestorableTime: true },
      'DBClusterNotFoundFault',
      /nobody/,
    ],
    [
      'an existing name',
      { DBClusterIdentifier: 'demo', UseLatestRestorableTime: true },
      'DBClusterAlreadyExistsFault',
      /already exists/,
    ],
    [
      'an unsupported parameter',
      { UseLatestRestorableTime: true, Domain: 'd-1' },
      'InvalidParameterCombination',
      /^Domain is not supported/,
    ],
  ] as const)
    it(`is refused for ${what}`, () =>
      assert.rejects(api.client.send(new RestoreDBClusterToPointInTimeCommand({ ...wanted, ...change })), {
        name,
        message,
      }))

  it('can be restored to any time in the restore window of the automated backup', async () => {
    const { DBClusters: [cluster] = [] } = await api.client.send(new DescribeDBClustersCommand(source))
    const { DBClusterAutomatedBackups: [backup, ...others] = [] } = await api.client.send(
      new DescribeDBClusterAutomatedBackupsCommand({ Filters: [{ Name: 'db-cluster-id', Values: ['demo'] }] }),
    )
    assert.deepEqual([backup?.Status, backup?.BackupRetentionPeriod, others], ['active', 7, []])
    assert.deepEqual(backup?.RestoreWindow?.EarliestTime, cluster?.EarliestRestorableTime)
    const nobody = new DescribeDBClusterAutomatedBackupsCommand({ DbClusterResourceId: 'cluster-NOBODY' })
    await assert.rejects(api.client.send(nobody), { name: 'DBClusterAutomatedBackupNotFoundFault' })
  })

  it('inherits what is stored in the data; other settings are defaults, or come from the request', async () => {
    const { DBClusters: [{ DbClusterResourceId } = {}] = [] } = await api.client.send(
      new DescribeDBClustersCommand(source),
    )
    const { DBCluster } = await api.client.send(
      new RestoreDBClusterToPointInTimeCommand({
        DBClusterIdentifier: 'again',
        SourceDbClusterResourceId: DbClusterResourceId,
        UseLatestRestorableTime: true,
        RestoreType: 'copy-on-write',
        DeletionProtection: true,
        Tags: [{ Key: 'a', Value: 'b' }],
      }),
    )
    assert.deepEqual(
      [DBCluster?.Status, DBCluster?.MasterUsername, DBCluster?.DatabaseName, DBCluster?.Port],
      ['creating', 'boss', 'goods', 6000],
    )
    assert.deepEqual([DBCluster?.BackupRetentionPeriod, DBCluster?.DeletionProtection], [7, true])
    assert.deepEqual(DBCluster?.TagList, [{ Key: 'a', Value: 'b' }])
    assert.notEqual(DBCluster?.DbClusterResourceId, DbClusterResourceId)
  })

  it('can have been deleted, if its backups were kept', async () => {
    const described = await api.client.send(new DescribeDBClustersCommand(source))
    const id = described.DBClusters?.[0]?.DbClusterResourceId
    const active = new DeleteDBClusterAutomatedBackupCommand({ DbClusterResourceId: id })
    await assert.rejects(api.client.send(active), { name: 'InvalidDBClusterAutomatedBackupStateFault' })
    api.plane.deleteInstance('demo-1')
    await api.client.send(
      new DeleteDBClusterCommand({ ...source, SkipFinalSnapshot: true, DeleteAutomatedBackups: false }),
    )
    await api.fake.settled()
    const describeBackups = new DescribeDBClusterAutomatedBackupsCommand({ DbClusterResourceId: id })
    const { DBClusterAutomatedBackups: [backup] = [] } = await api.client.send(describeBackups)
    assert.deepEqual([backup?.Status, backup?.DBClusterIdentifier, backup?.Port], ['retained', 'demo', 6000])
    const restore = { DBClusterIdentifier: 'later', SourceDbClusterResourceId: id, UseLatestRestorableTime: true }
    const early = { ...restore, UseLatestRestorableTime: false, RestoreToTime: new Date(0) }
    await assert.rejects(api.client.send(new RestoreDBClusterToPointInTimeCommand(early)), {
      name: 'InvalidParameterValue',
    })
    const { DBCluster } = await api.client.send(new RestoreDBClusterToPointInTimeCommand(restore))
    assert.deepEqual([DBCluster?.Status, DBCluster?.MasterUsername, DBCluster?.Port], ['creating', 'boss', 6000])
    await api.fake.settled()
    // Without an instance, its data stays in the backup.
    await assert.rejects(api.client.send(active), {
      name: 'InvalidDBClusterAutomatedBackupStateFault',
      message: /is the source of a restore that has not finished/,
    })
    // The cluster was upgraded.
    const [last = assert.fail()] = archiveRecords(api.plane.database)
    const old = { volume: (last.volume + 100) as VolumeId, earliestMs: 1000, latestMs: 5000 }
    const state = { is: 'ended', atMs: 5000, isDeleted: false } as const
    putArchiveRecord(api.plane.database, {
      ...last,
      ...old,
      state,
      cluster: { ...last.cluster, engineVersion: '14.19' },
    })
    const { DBClusterAutomatedBackups: [longer] = [] } = await api.client.send(describeBackups)
    assert.deepEqual(longer?.RestoreWindow, { ...backup?.RestoreWindow, EarliestTime: new Date(1000) })
    const at = (ms: number) =>
      api.client.send(
        new RestoreDBClusterToPointInTimeCommand({
          ...early,
          DBClusterIdentifier: 'older',
          RestoreToTime: new Date(ms),
        }),
      )
    await assert.rejects(at(6000), { name: 'InvalidRestoreFault', message: /can be restored from .*, and from / })
    assert.equal((await at(3000)).DBCluster?.DBClusterParameterGroup, 'default.aurora-postgresql14')
    for (const name of ['later', 'older']) api.plane.deleteCluster(name)
    await api.fake.settled()
    // The earlier part has no data in the store, which its restore reports.
    api.fake.errors.length = 0
    deleteArchiveRecord(api.plane.database, { ...last, ...old })
    const deleted = await api.client.send(new DeleteDBClusterAutomatedBackupCommand({ DbClusterResourceId: id }))
    assert.equal(deleted.DBClusterAutomatedBackup?.Status, 'deleting')
    await assert.rejects(api.client.send(describeBackups), { name: 'DBClusterAutomatedBackupNotFoundFault' })
  })
})
