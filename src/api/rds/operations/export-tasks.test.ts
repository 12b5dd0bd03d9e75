import assert from 'node:assert/strict'
import { before, describe, it } from 'node:test'
import { CancelExportTaskCommand, DescribeExportTasksCommand, StartExportTaskCommand } from '@aws-sdk/client-rds'
import { suiteApi } from '../../../../test/support/api/api-server.ts'

describe('exports', () => {
  const api = suiteApi()
  const target = { IamRoleArn: 'arn:aws:iam::1:role/any', KmsKeyId: 'key', ExportOnly: ['db.a'] }
  const start = (ExportTaskIdentifier: string, SourceArn: string) => {
    const S3BucketName = api.fake.permitExport(ExportTaskIdentifier, SourceArn)
    return api.client.send(new StartExportTaskCommand({ ExportTaskIdentifier, SourceArn, S3BucketName, ...target }))
  }
  const list = async (input: object = {}) =>
    (await api.client.send(new DescribeExportTasksCommand(input))).ExportTasks ?? []
  let cluster = ''

  before(async () => {
    api.fake.createCluster('demo')
    await api.fake.settled()
    cluster = `arn:aws:rds:local-1:${api.plane.account}:cluster:demo`
  })

  it('are started, described and listed', async () => {
    using held = api.fake.hold()
    const task = await start('first', cluster)
    assert.deepEqual([task.Status, task.SourceType, task.ExportOnly], ['STARTING', 'CLUSTER', ['db.a']])
    assert.equal((await list())[0]?.Status, 'STARTING')
    held[Symbol.dispose]()
    await api.fake.settled()
    const [found] = await list({ ExportTaskIdentifier: 'first' })
    assert.deepEqual([found?.PercentProgress, found?.S3Bucket, found?.SourceArn], [100, api.fake.home.root, cluster])
    assert.equal((await list({ Filters: [{ Name: 'status', Values: ['complete'] }] })).length, 1)
    assert.equal((await list({ SourceType: 'SNAPSHOT' })).length, 0)
    await assert.rejects(start('first', cluster), { name: 'ExportTaskAlreadyExistsFault' })
  })

  it('can be cancelled until they have ended', async () => {
    using held = api.fake.hold()
    await start('second', cluster)
    const cancel = (ExportTaskIdentifier: string) =>
      api.client.send(new CancelExportTaskCommand({ ExportTaskIdentifier }))
    assert.equal((await cancel('second')).Status, 'CANCELING')
    held[Symbol.dispose]()
    await api.fake.settled()
    assert.equal((await list({ ExportTaskIdentifier: 'second' }))[0]?.Status, 'CANCELED')
    await assert.rejects(cancel('second'), { name: 'InvalidExportTaskStateFault' })
    await assert.rejects(cancel('other'), { name: 'ExportTaskNotFoundFault' })
    await assert.rejects(list({ ExportTaskIdentifier: 'other' }), { name: 'ExportTaskNotFoundFault' })
  })

  it('need an existing snapshot or cluster', async () => {
    await assert.rejects(start('x', 'demo'), { name: 'InvalidParameterValue' })
    await assert.rejects(start('x', `${cluster}-2`), { name: 'DBClusterNotFoundFault' })
    await assert.rejects(start('x', cluster.replace(':cluster:', ':cluster-snapshot:')), {
      name: 'DBClusterSnapshotNotFoundFault',
    })
  })
})
