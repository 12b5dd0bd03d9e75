import assert from 'node:assert/strict'
import { before, describe, it } from 'node:test'
import {
  AddTagsToResourceCommand,
  CopyDBClusterSnapshotCommand,
  CreateDBClusterCommand,
  CreateDBClusterSnapshotCommand,
  DeleteDBClusterCommand,
  DeleteDBClusterSnapshotCommand,
  DescribeDBClusterSnapshotAttributesCommand,
  DescribeDBClusterSnapshotsCommand,
  DescribeEventsCommand,
  ListTagsForResourceCommand,
  ModifyDBClusterSnapshotAttributeCommand,
  RestoreDBClusterFromSnapshotCommand,
  waitUntilDBClusterAvailable,
  waitUntilDBClusterDeleted,
  waitUntilDBClusterSnapshotAvailable,
  waitUntilDBClusterSnapshotDeleted,
} from '@aws-sdk/client-rds'
import { suiteApi } from '../../../../test/support/api/api-server.ts'

describe('snapshots of a cluster', () => {
  const api = suiteApi()
  const waiter = () => ({ client: api.client, maxWaitTime: 60, minDelay: 0.05, maxDelay: 0.1 })
  const source = { DBClusterIdentifier: 'demo' }
  const first = { DBClusterSnapshotIdentifier: 'first' }
  const Engine = 'aurora-postgresql'

  const createCluster = async (DBClusterIdentifier: string, more: object = {}): Promise<void> => {
    const user = { MasterUsername: 'boss', MasterUserPassword: 'correct-horse', DatabaseName: 'goods' }
    const settings = {
      Port: 6000,
      BackupRetentionPeriod: 7,
      CopyTagsToSnapshot: true,
      Tags: [{ Key: 'of', Value: 'cluster' }],
    }
    await api.client.send(new CreateDBClusterCommand({ DBClusterIdentifier, ...user, ...settings, ...more, Engine }))
    await waitUntilDBClusterAvailable(waiter(), { DBClusterIdentifier })
  }
  const named = async (name: string) =>
    (await api.client.send(new DescribeDBClusterSnapshotsCommand({ DBClusterSnapshotIdentifier: name })))
      .DBClusterSnapshots?.[0]

  before(async () => {
    await createCluster('demo')
    const Tags = [{ Key: 'a', Value: 'b' }]
    const { DBClusterSnapshot } = await api.client.send(
      new CreateDBClusterSnapshotCommand({ ...source, DBClusterSnapshotIdentifier: 'First', Tags }),
    )
    assert.deepEqual([DBClusterSnapshot?.DBClusterSnapshotIdentifier, DBClusterSnapshot?.Status], ['first', 'creating'])
    await waitUntilDBClusterSnapshotAvailable(waiter(), first)
  })

  it('describe what their cluster was', async () => {
    const snapshot = await named('first')
    assert.deepEqual(
      [snapshot?.Status, snapshot?.PercentProgress, snapshot?.SnapshotType, snapshot?.MasterUsername, snapshot?.Port],
      ['available', 100, 'manual', 'boss', 6000],
    )
    assert.equal(snapshot?.DBClusterSnapshotArn, `arn:aws:rds:local-1:${api.plane.account}:cluster-snapshot:first`)
    assert.deepEqual(snapshot?.TagList, [
      { Key: 'a', Value: 'b' },
      { Key: 'of', Value: 'cluster' },
    ])
    const { Events = [] } = await api.client.send(new DescribeEventsCommand({ SourceType: 'db-cluster-snapshot' }))
    assert.equal(Events[0]?.Message, 'Creating manual cluster snapshot.')
  })

  it('can be listed by cluster, type and filter', async () => {
    const list = async (input: object) =>
      (await api.client.send(new DescribeDBClusterSnapshotsCommand(input))).DBClusterSnapshots?.length
    const filter = (Name: string, value: string) => ({ Filters: [{ Name, Values: [value] }] })
    assert.equal(await list({}), 1)
    assert.equal(await list({ ...source, SnapshotType: 'manual' }), 1)
    assert.equal(await list({ SnapshotType: 'automated' }), 0)
    assert.equal(await list({ DBClusterIdentifier: 'other' }), 0)
    assert.equal(await list(filter('db-cluster-id', 'demo')), 1)
    assert.equal(await list(filter('snapshot-type', 'automated')), 0)
    await assert.rejects(list({ SnapshotType: 'odd' }), { name: 'InvalidParameterValue' })
    await assert.rejects(list({ ...source, ...first }), { name: 'InvalidParameterCombination' })
  })

  it('can be copied, tagged and deleted', async () => {
    const copy = { DBClusterSnapshotIdentifier: 'second' }
    const { DBClusterSnapshot } = await api.client.send(
      new CopyDBClusterSnapshotCommand({
        SourceDBClusterSnapshotIdentifier: `arn:aws:rds:local-1:${api.plane.account}:cluster-snapshot:first`,
        TargetDBClusterSnapshotIdentifier: 'second',
        CopyTags: true,
      }),
    )
    assert.match(DBClusterSnapshot?.SourceDBClusterSnapshotArn ?? '', /:first$/)
    await waitUntilDBClusterSnapshotAvailable(waiter(), copy)
    const ResourceName = DBClusterSnapshot?.DBClusterSnapshotArn
    await api.client.send(new AddTagsToResourceCommand({ ResourceName, Tags: [{ Key: 'c', Value: 'd' }] }))
    const { TagList } = await api.client.send(new ListTagsForResourceCommand({ ResourceName }))
    assert.deepEqual(
      TagList?.map(({ Key }) => Key),
      ['a', 'c', 'of'],
    )
    await api.client.send(new DeleteDBClusterSnapshotCommand(copy))
    await waitUntilDBClusterSnapshotDeleted(waiter(), copy)
  })

  it('can be restored, with some settings of the source', async () => {
    const restored = { DBClusterIdentifier: 'again', SnapshotIdentifier: 'first', Engine }
    const { DBCluster } = await api.client.send(new RestoreDBClusterFromSnapshotCommand(restored))
    assert.deepEqual(
      [
        DBCluster?.Status,
        DBCluster?.MasterUsername,
        DBCluster?.DatabaseName,
        DBCluster?.Port,
        DBCluster?.BackupRetentionPeriod,
      ],
      ['creating', 'boss', 'goods', 6000, 7],
    )
    await assert.rejects(api.client.send(new RestoreDBClusterFromSnapshotCommand(restored)), {
      name: 'DBClusterAlreadyExistsFault',
    })
    for (const [change, name] of [
      [{ Engine: 'aurora-mysql' }, 'InvalidParameterCombination'],
      [{ SnapshotIdentifier: 'nothing' }, 'DBClusterSnapshotNotFoundFault'],
      [{ KmsKeyId: 'mine' }, 'KMSKeyNotAccessibleFault'],
      [{ EngineVersion: '14' }, 'InvalidParameterCombination'],
    ] as const)
      await assert.rejects(
        api.client.send(
          new RestoreDBClusterFromSnapshotCommand({ ...restored, DBClusterIdentifier: 'other', ...change }),
        ),
        { name },
      )
  })

  it('can be restored into a later version, with the parameters of that', async () => {
    const later = { DBClusterIdentifier: 'later', SnapshotIdentifier: 'first', Engine, EngineVersion: '18' }
    const withGroup = { ...later, DBClusterParameterGroupName: 'default.aurora-postgresql17' }
    await assert.rejects(api.client.send(new RestoreDBClusterFromSnapshotCommand(withGroup)), /aurora-postgresql18/)
    const { DBCluster } = await api.client.send(new RestoreDBClusterFromSnapshotCommand(later))
    assert.match(DBCluster?.EngineVersion ?? '', /^18\./)
    assert.equal(DBCluster?.DBClusterParameterGroup, 'default.aurora-postgresql18')
  })

  it('are created before a cluster is deleted', async () => {
    await createCluster('short')
    const short = { DBClusterIdentifier: 'short' }
    const taken = new DeleteDBClusterCommand({ ...short, FinalDBSnapshotIdentifier: 'first' })
    await assert.rejects(api.client.send(taken), { name: 'DBClusterSnapshotAlreadyExistsFault' })
    await api.client.send(new DeleteDBClusterCommand({ ...short, FinalDBSnapshotIdentifier: 'last' }))
    await waitUntilDBClusterDeleted(waiter(), short)
    const snapshot = await named('last')
    assert.deepEqual([snapshot?.DBClusterIdentifier, snapshot?.TagList], ['short', [{ Key: 'of', Value: 'cluster' }]])
  })

  it('can be shared with accounts', async () => {
    await createCluster('open', { StorageEncrypted: false })
    const open = { DBClusterSnapshotIdentifier: 'open-snapshot' }
    await api.client.send(new CreateDBClusterSnapshotCommand({ ...open, DBClusterIdentifier: 'open' }))
    await waitUntilDBClusterSnapshotAvailable(waiter(), open)
    const attributes = async () => {
      const answer = await api.client.send(new DescribeDBClusterSnapshotAttributesCommand(open))
      return answer.DBClusterSnapshotAttributesResult?.DBClusterSnapshotAttributes
    }
    const change = (input: object) =>
      api.client.send(new ModifyDBClusterSnapshotAttributeCommand({ ...open, AttributeName: 'restore', ...input }))
    assert.deepEqual(await attributes(), [{ AttributeName: 'restore', AttributeValues: [] }])
    await change({ ValuesToAdd: ['222222222222', '111111111111', 'all'] })
    await change({ ValuesToRemove: ['222222222222'] })
    assert.deepEqual(await attributes(), [{ AttributeName: 'restore', AttributeValues: ['111111111111', 'all'] }])
    const others = Array.from({ length: 20 }, (_, i) => `${333_333_333_333 + i}`)
    await assert.rejects(change({ ValuesToAdd: others }), { name: 'SharedSnapshotQuotaExceededFault' })
    await assert.rejects(change({ ValuesToAdd: ['me'] }), { name: 'InvalidParameterValue' })
    await assert.rejects(change({ AttributeName: 'other' }), { name: 'InvalidParameterValue' })
  })

  it('of other regions must be in the backup store', async () => {
    const copy = {
      SourceDBClusterSnapshotIdentifier: 'arn:aws:rds:local-1:999999999999:cluster-snapshot:first',
      TargetDBClusterSnapshotIdentifier: 'third',
    }
    await assert.rejects(api.client.send(new CopyDBClusterSnapshotCommand(copy)), {
      name: 'DBClusterSnapshotNotFoundFault',
    })
  })

  it('are refused for names that are taken or invalid, and for unknown clusters', async () => {
    for (const [input, name] of [
      [first, 'DBClusterSnapshotAlreadyExistsFault'],
      [{ DBClusterSnapshotIdentifier: 'rds:mine' }, 'InvalidParameterValue'],
      [{ DBClusterIdentifier: 'nobody', DBClusterSnapshotIdentifier: 'x' }, 'DBClusterNotFoundFault'],
    ] as const)
      await assert.rejects(api.client.send(new CreateDBClusterSnapshotCommand({ ...source, ...input })), { name })
  })
})
