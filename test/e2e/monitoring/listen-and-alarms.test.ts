// e2e: if-time
/** Security groups at the address of `up --listen`, and alarms, in a region that is restarted. */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import type { MetricAlarm } from '@aws-sdk/client-cloudwatch'
import pg from 'pg'
import { readAccessKey } from '../../../src/cli/client/credentials.ts'
import { homeAt } from '../../../src/host/home/home.ts'
import { AccountClients } from '../../support/api/account-fixture.ts'
import { Ec2Client, filter } from '../../support/api/ec2-client.ts'
import type { Signing } from '../../support/api/signed-request.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { TESTS_ALL } from '../../support/harness/cases.ts'
import { until } from '../../support/harness/waiting.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { freePort } from '../../support/storage/process-fleet.ts'

const HOST = '127.0.0.1'
const ALARM = {
  ...{ Namespace: 'AWS/RDS', Dimensions: [{ Name: 'DBClusterIdentifier', Value: 'demo' }], Statistic: 'Maximum' },
  ...{ Period: 60, EvaluationPeriods: 1, ComparisonOperator: 'GreaterThanThreshold', Threshold: 0 },
}

describe('a region with --listen', { skip: whyNoMount() ?? false }, () => {
  let home: RegionHome
  let port: number
  before(async () => {
    port = await freePort()
    home = await RegionHome.make(['--listen', `${HOST}:${port}`])
    await home.up()
  })
  after(() => home[Symbol.asyncDispose]())

  async function signing(): Promise<Signing> {
    const { id, secret, region } = await readAccessKey(homeAt(home.root))
    const { api } = await home.status()
    return { endpoint: `http://${api}`, region, credentials: { accessKeyId: id, secretAccessKey: secret } }
  }

  async function cloudWatch(operation: string, input: Readonly<Record<string, unknown>>) {
    using clients = new AccountClients(await signing())
    return await clients.call('monitoring', operation, input)
  }

  const stateOf = async (name: string) =>
    ((await cloudWatch('DescribeAlarms', { AlarmNames: [name] })).MetricAlarms as MetricAlarm[])[0]?.StateValue

  async function connect(): Promise<void> {
    const password = await home.passwordOf('demo')
    const client = new pg.Client({ host: HOST, port, user: 'postgres', password, ssl: { rejectUnauthorized: false } })
    await client.connect()
    await client.end()
  }

  it('admits clients by the rules of the default security group, and keeps rules and alarms over a restart', async () => {
    await connect()
    const ec2 = new Ec2Client(await signing())
    const GroupId = await ec2.defaultGroup('vpc-default')
    const { DBClusters } = await home.api((rds) => rds.describeDBClusters({}))
    assert.equal(DBClusters?.[0]?.VpcSecurityGroups?.[0]?.VpcSecurityGroupId, GroupId)
    await ec2.call('RevokeSecurityGroupIngress', {
      ...{ GroupId, 'IpPermissions.1.IpProtocol': '-1', 'IpPermissions.1.Groups.1.GroupId': GroupId },
      ...{ 'IpPermissions.1.IpRanges.1.CidrIp': '0.0.0.0/0', 'IpPermissions.1.Ipv6Ranges.1.CidrIpv6': '::/0' },
    })
    await assert.rejects(connect())
    const { VpcId } = await ec2.createVpc()
    await cloudWatch('PutMetricAlarm', { ...ALARM, AlarmName: 'kept', MetricName: 'None', TreatMissingData: 'ignore' })
    await cloudWatch('SetAlarmState', { AlarmName: 'kept', StateValue: 'ALARM', StateReason: 'a test' })

    await home.down()
    await home.up()
    assert.equal(await stateOf('kept'), 'ALARM')
    await assert.rejects(connect())
    const restarted = new Ec2Client(await signing())
    assert.equal((await restarted.values('subnetId', 'DescribeSubnets', filter('vpc-id', VpcId))).length, 2)
    const rule = { IpProtocol: 'tcp', FromPort: '1', ToPort: '65535', CidrIp: `${HOST}/32` }
    await restarted.call('AuthorizeSecurityGroupIngress', { GroupName: 'default', ...rule })
    await connect()
  })

  // It waits for the end of a minute.
  if (TESTS_ALL)
    it('raises an alarm on a metric of the engine', async () => {
      await cloudWatch('PutMetricAlarm', { ...ALARM, AlarmName: 'running', MetricName: 'EngineUptime' })
      await until('the alarm is raised', async () => (await stateOf('running')) === 'ALARM', 180_000)
    })
})
