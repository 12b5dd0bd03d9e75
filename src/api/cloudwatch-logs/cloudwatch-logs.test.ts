import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import * as logs from '@aws-sdk/client-cloudwatch-logs'
import * as iam from '@aws-sdk/client-iam'
import * as rds from '@aws-sdk/client-rds'
import { suiteApi } from '../../../test/support/api/api-server.ts'

const GROUP = '/aws/rds/cluster/demo/postgresql'
const START = Date.parse('2026-12-20T10:00:00Z')

describe('CloudWatch Logs, with AWS’s client', () => {
  const api = suiteApi()
  let client: logs.CloudWatchLogsClient
  before(() => {
    const { endpoint, region, credentials, plane } = api
    client = new logs.CloudWatchLogsClient({ endpoint, region, credentials, maxAttempts: 1 })
    const { logGroups } = plane
    logGroups.transaction(() => {
      for (const stream of ['demo-1', 'demo-2'])
        for (let i = 0; i < 10; i++)
          logGroups.addEvents(GROUP, stream, [{ timeMs: START + i, message: `LOG: ${stream} says ${i}` }], START + 60)
      logGroups.addEvents('other', 'x', [{ timeMs: START, message: 'LOG: other' }], START)
    })
  })
  after(() => client.destroy())

  const filter = (input: Partial<logs.FilterLogEventsRequest>) =>
    client.send(new logs.FilterLogEventsCommand({ logGroupName: GROUP, ...input }))
  const messages = async (input: Partial<logs.FilterLogEventsRequest>) =>
    (await filter(input)).events?.map(({ message }) => message)

  it('describes groups and streams', async () => {
    const { logGroups } = await client.send(new logs.DescribeLogGroupsCommand({ logGroupNamePrefix: '/aws/rds' }))
    assert.equal(logGroups?.length, 1)
    assert.equal(logGroups[0]?.logGroupArn, `arn:aws:logs:local-1:${api.plane.account}:log-group:${GROUP}`)
    assert.equal(logGroups[0]?.storedBytes, 20 * (18 + 26))
    const first = await client.send(new logs.DescribeLogGroupsCommand({ limit: 1 }))
    const second = await client.send(new logs.DescribeLogGroupsCommand({ limit: 1, nextToken: first.nextToken }))
    assert.deepEqual([second.logGroups?.[0]?.logGroupName, second.nextToken], ['other', undefined])
    const streams = new logs.DescribeLogStreamsCommand({
      ...{ logGroupIdentifier: logGroups[0]?.arn, orderBy: 'LastEventTime', descending: true },
    })
    const { logStreams } = await client.send(streams)
    assert.deepEqual(
      logStreams?.map(({ lastEventTimestamp }) => lastEventTimestamp),
      [START + 9, START + 9],
    )
  })

  it('pages through the events of a group in the order of their times', async () => {
    const seen: (string | undefined)[] = []
    let nextToken: string | undefined
    do {
      const page = await filter({ limit: 7, nextToken, startTime: START + 1, endTime: START + 8 })
      seen.push(
        ...(page.events ?? []).map(({ logStreamName, timestamp }) => `${logStreamName} ${Number(timestamp) - START}`),
      )
      nextToken = page.nextToken
    } while (nextToken !== undefined)
    assert.deepEqual(
      seen,
      [1, 2, 3, 4, 5, 6, 7, 8].flatMap((i) => [`demo-1 ${i}`, `demo-2 ${i}`]),
    )
    assert.deepEqual(await messages({ startFromHead: false, limit: 1 }), ['LOG: demo-2 says 9'])
    assert.equal((await messages({ logStreamNames: ['demo-2'] }))?.length, 10)
  })

  it('filters by terms, phrases and expressions', async () => {
    assert.deepEqual(await messages({ filterPattern: '"demo-1 says" 3' }), ['LOG: demo-1 says 3'])
    assert.deepEqual(await messages({ filterPattern: '?3 ?4 -"demo-1"' }), [
      // Optional terms next to others are ignored.
      ...Array.from({ length: 10 }, (_, i) => `LOG: demo-2 says ${i}`),
    ])
    assert.equal((await messages({ filterPattern: '?3 ?4' }))?.length, 4)
    assert.deepEqual(await messages({ filterPattern: '%demo-[2-9].* [78]$%' }), [
      'LOG: demo-2 says 7',
      'LOG: demo-2 says 8',
    ])
    for (const filterPattern of ['a:b', '%(a)%', '%[%', '"open', '{ $.a = 1 }'])
      await assert.rejects(filter({ filterPattern }), logs.InvalidParameterException, filterPattern)
  })

  it('stops expressions that take too long', async () => {
    const { logGroups } = api.plane
    const events = [{ timeMs: START, message: 'a'.repeat(50_000) }]
    logGroups.transaction(() => logGroups.addEvents('long', 'x', events, START))
    const filterPattern = '%a*a*a*a*a*b%'
    await assert.rejects(filter({ logGroupName: 'long', filterPattern }), { message: /takes too long/ })
  })

  it('reads a stream in both directions, and new events with the last token', async () => {
    const get = (input: Partial<logs.GetLogEventsRequest>) =>
      client.send(new logs.GetLogEventsCommand({ logGroupName: GROUP, logStreamName: 'demo-1', ...input }))
    const numbers = ({ events }: logs.GetLogEventsResponse) => events?.map(({ timestamp }) => Number(timestamp) - START)
    const latest = await get({ limit: 3 })
    assert.deepEqual(numbers(latest), [7, 8, 9])
    const earlier = await get({ limit: 3, nextToken: latest.nextBackwardToken })
    assert.deepEqual(numbers(earlier), [4, 5, 6])
    const end = await get({ nextToken: latest.nextForwardToken })
    assert.deepEqual([end.events, end.nextForwardToken], [[], latest.nextForwardToken])
    const { logGroups } = api.plane
    logGroups.transaction(() => logGroups.addEvents(GROUP, 'demo-1', [{ timeMs: START + 9, message: 'new' }], START))
    assert.deepEqual((await get({ nextToken: end.nextForwardToken })).events?.[0]?.message, 'new')
    assert.deepEqual(numbers(await get({ startFromHead: true, limit: 2 })), [0, 1])
    await assert.rejects(get({ logStreamName: 'none' }), logs.ResourceNotFoundException)
    await assert.rejects(get({ nextToken: 'x' }), logs.InvalidParameterException)
  })

  it('creates groups with tags and retention, as Terraform does, and deletes them', async () => {
    const logGroupName = 'app'
    const create = new logs.CreateLogGroupCommand({ logGroupName, tags: { team: 'a' } })
    await client.send(create)
    await assert.rejects(client.send(create), logs.ResourceAlreadyExistsException)
    await client.send(new logs.PutRetentionPolicyCommand({ logGroupName, retentionInDays: 7 }))
    const invalid = new logs.PutRetentionPolicyCommand({ logGroupName, retentionInDays: 8 })
    await assert.rejects(client.send(invalid), logs.InvalidParameterException)
    const read = async () =>
      (await client.send(new logs.DescribeLogGroupsCommand({ logGroupNamePrefix: logGroupName }))).logGroups?.[0]
    const group = await read()
    assert.equal(group?.retentionInDays, 7)
    const resourceArn = group?.logGroupArn
    await client.send(new logs.TagResourceCommand({ resourceArn, tags: { stage: 'test' } }))
    await client.send(new logs.UntagResourceCommand({ resourceArn, tagKeys: ['team'] }))
    const { tags } = await client.send(new logs.ListTagsForResourceCommand({ resourceArn }))
    assert.deepEqual(tags, { stage: 'test' })
    await client.send(new logs.DeleteRetentionPolicyCommand({ logGroupName }))
    assert.equal((await read())?.retentionInDays, undefined)
    await client.send(new logs.DeleteLogGroupCommand({ logGroupName }))
    assert.equal(await read(), undefined)
    const encrypted = new logs.CreateLogGroupCommand({ logGroupName, kmsKeyId: 'x' })
    await assert.rejects(client.send(encrypted), logs.InvalidParameterException)
  })

  it('refuses what policies do not allow, and unknown operations', async () => {
    const { endpoint, region, credentials, plane } = api
    const admin = new iam.IAMClient({ endpoint, region, credentials })
    await admin.send(new iam.CreateUserCommand({ UserName: 'reader' }))
    const Resource = `arn:aws:logs:*:*:log-group:${GROUP}:*`
    const Statement = [{ Effect: 'Allow', Action: 'logs:FilterLogEvents', Resource }]
    const PolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement })
    await admin.send(new iam.PutUserPolicyCommand({ UserName: 'reader', PolicyName: 'logs', PolicyDocument }))
    const { AccessKey } = await admin.send(new iam.CreateAccessKeyCommand({ UserName: 'reader' }))
    const own = { accessKeyId: AccessKey?.AccessKeyId ?? '', secretAccessKey: AccessKey?.SecretAccessKey ?? '' }
    const reader = new logs.CloudWatchLogsClient({ endpoint, region, credentials: own, maxAttempts: 1 })
    await reader.send(new logs.FilterLogEventsCommand({ logGroupName: GROUP }))
    await assert.rejects(reader.send(new logs.FilterLogEventsCommand({ logGroupName: 'other' })), {
      name: 'AccessDeniedException',
      message: `User: arn:aws:iam::${plane.account}:user/reader is not authorized to perform: logs:FilterLogEvents on resource: arn:aws:logs:local-1:${plane.account}:log-group:other:log-stream: because no identity-based policy allows the logs:FilterLogEvents action`,
    })
    await assert.rejects(client.send(new logs.StartQueryCommand({ startTime: 0, endTime: 1, queryString: 'x' })), {
      name: 'InvalidOperationException',
    })
    reader.destroy()
    admin.destroy()
  })

  it('follows the settings of clusters', async () => {
    const settings = { DBClusterIdentifier: 'demo', Engine: 'aurora-postgresql' }
    const login = { MasterUsername: 'postgres', MasterUserPassword: 'correct-horse' }
    const create = (EnableCloudwatchLogsExports: string[]) =>
      api.client.send(new rds.CreateDBClusterCommand({ ...settings, ...login, EnableCloudwatchLogsExports }))
    await assert.rejects(create(['audit']), { name: 'InvalidParameterCombination', message: /log types 'audit'/ })
    const { DBCluster } = await create(['postgresql'])
    assert.deepEqual(DBCluster?.EnabledCloudwatchLogsExports, ['postgresql'])
    await api.fake.settled()
    const change = { EnableLogTypes: ['instance'], DisableLogTypes: ['postgresql'] }
    const { DBCluster: changed } = await api.client.send(
      new rds.ModifyDBClusterCommand({ DBClusterIdentifier: 'demo', CloudwatchLogsExportConfiguration: change }),
    )
    assert.deepEqual(changed?.EnabledCloudwatchLogsExports, ['instance'])
  })
})
