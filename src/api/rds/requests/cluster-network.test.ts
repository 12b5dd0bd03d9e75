import assert from 'node:assert/strict'
import { before, describe, it } from 'node:test'
import * as rds from '@aws-sdk/client-rds'
import { suiteApi } from '../../../../test/support/api/api-server.ts'
import { Ec2Client, filter } from '../../../../test/support/api/ec2-client.ts'

const DEFAULT_SUBNETS = ['subnet-local-1a', 'subnet-local-1b']
const Engine = 'aurora-postgresql'
const UNKNOWN = 'sg-0123456789abcdef0'

describe('the network of a cluster', () => {
  const api = suiteApi()
  let ec2: Ec2Client
  before(() => {
    ec2 = new Ec2Client(api)
  })

  const createSubnetGroup = (DBSubnetGroupName: string, SubnetIds = DEFAULT_SUBNETS) =>
    api.client.send(new rds.CreateDBSubnetGroupCommand({ DBSubnetGroupName, DBSubnetGroupDescription: 'd', SubnetIds }))
  const modifySubnetGroup = (DBSubnetGroupName: string, SubnetIds: string[]) =>
    api.client.send(new rds.ModifyDBSubnetGroupCommand({ DBSubnetGroupName, SubnetIds }))
  async function create(DBClusterIdentifier: string, more: Partial<rds.CreateDBClusterMessage> = {}) {
    const user = { Engine, MasterUsername: 'root', MasterUserPassword: 'correct-horse' }
    const { DBCluster } = await api.client.send(
      new rds.CreateDBClusterCommand({ DBClusterIdentifier, ...user, ...more }),
    )
    await api.fake.settled()
    return DBCluster
  }
  const assign = async (DBClusterIdentifier: string, ...VpcSecurityGroupIds: string[]) =>
    (await api.client.send(new rds.ModifyDBClusterCommand({ DBClusterIdentifier, VpcSecurityGroupIds }))).DBCluster
  const groupsOf = (of: Pick<rds.DBCluster, 'VpcSecurityGroups'> | undefined) =>
    of?.VpcSecurityGroups?.map(({ VpcSecurityGroupId }) => VpcSecurityGroupId)

  it('has a subnet group whose name may contain underscores, periods and spaces', async () => {
    const { DBSubnetGroup } = await createSubnetGroup('Shop_db v1.2--')
    assert.equal(DBSubnetGroup?.DBSubnetGroupName, 'shop_db v1.2--')
    const Tags = [{ Key: 'a', Value: 'b' }]
    const ResourceName = DBSubnetGroup.DBSubnetGroupArn
    await api.client.send(new rds.AddTagsToResourceCommand({ ResourceName, Tags }))
    assert.deepEqual((await api.client.send(new rds.ListTagsForResourceCommand({ ResourceName }))).TagList, Tags)
    assert.equal((await create('named', { DBSubnetGroupName: 'SHOP_db v1.2--' }))?.DBSubnetGroup, 'shop_db v1.2--')
    for (const name of ['Default', '_a', 'a/b', 'a\nb', 'ä', 'a'.repeat(256)])
      await assert.rejects(createSubnetGroup(name), { name: 'InvalidParameterValue' }, name)
  })

  it('has subnets that exist, all in one VPC', async () => {
    const { VpcId, subnets } = await ec2.createVpc()
    await assert.rejects(createSubnetGroup('own', ['subnet-1', 'subnet-2']), { name: 'InvalidSubnet' })
    await assert.rejects(createSubnetGroup('own', [subnets[0], 'subnet-local-1b']), /must be in one VPC/)
    const sameZone = await ec2.value('subnetId', 'CreateSubnet', {
      VpcId,
      CidrBlock: '10.0.3.0/24',
      AvailabilityZone: 'local-1a',
    })
    await assert.rejects(createSubnetGroup('own', [subnets[0], sameZone]), {
      name: 'DBSubnetGroupDoesNotCoverEnoughAZs',
    })
    assert.equal((await createSubnetGroup('own', subnets)).DBSubnetGroup?.VpcId, VpcId)
    await assert.rejects(modifySubnetGroup('own', DEFAULT_SUBNETS), /must be in one VPC/)
    assert.equal(await ec2.error('DeleteSubnet', { SubnetId: subnets[0] }), 'DependencyViolation')
  })

  it('has the default security group of its VPC, unless others are chosen', async () => {
    const expected = [await ec2.defaultGroup('vpc-default')]
    assert.deepEqual(groupsOf(await create('plain')), expected)
    const instance = {
      DBClusterIdentifier: 'plain',
      DBInstanceIdentifier: 'plain-1',
      DBInstanceClass: 'db.r6g.large',
      Engine,
    }
    assert.deepEqual(groupsOf((await api.client.send(new rds.CreateDBInstanceCommand(instance))).DBInstance), expected)
    const office = await ec2.createGroup('office')
    assert.deepEqual(groupsOf(await assign('plain', office, office)), [office])
  })

  it('is that of its snapshots, also when it no longer exists', async () => {
    const { VpcId, subnets } = await ec2.createVpc()
    const subnetGroup = { DBSubnetGroupName: 'inner' }
    await createSubnetGroup('inner', subnets)
    assert.deepEqual(groupsOf(await create('inner', subnetGroup)), [await ec2.defaultGroup(VpcId)])
    api.fake.createInstance('inner')
    await api.fake.settled()
    const backups = await api.client.send(
      new rds.DescribeDBClusterAutomatedBackupsCommand({ DBClusterIdentifier: 'inner' }),
    )
    assert.equal(backups.DBClusterAutomatedBackups?.[0]?.VpcId, VpcId)
    api.plane.deleteInstance('inner-1')
    await api.client.send(
      new rds.DeleteDBClusterCommand({ DBClusterIdentifier: 'inner', FinalDBSnapshotIdentifier: 'last' }),
    )
    await api.fake.settled()
    await api.client.send(new rds.DeleteDBSubnetGroupCommand(subnetGroup))
    const { DBClusterSnapshots } = await api.client.send(
      new rds.DescribeDBClusterSnapshotsCommand({ DBClusterIdentifier: 'inner' }),
    )
    assert.deepEqual(
      DBClusterSnapshots?.map((each) => each.VpcId),
      [VpcId],
    )
    await api.fake.settled()
    const restore = new rds.RestoreDBClusterFromSnapshotCommand({
      DBClusterIdentifier: 'again',
      SnapshotIdentifier: 'last',
      Engine,
    })
    assert.deepEqual(groupsOf((await api.client.send(restore)).DBCluster), [await ec2.defaultGroup('vpc-default')])
  })

  it('has no security groups that are unknown or in another VPC', async () => {
    const foreign = await ec2.createGroup('foreign', (await ec2.createVpc()).VpcId)
    await create('source')
    api.fake.createInstance('source')
    await api.fake.settled()
    await api.client.send(
      new rds.CreateDBClusterSnapshotCommand({ DBClusterIdentifier: 'source', DBClusterSnapshotIdentifier: 'one' }),
    )
    await api.fake.settled()
    for (const [id, name] of [
      [UNKNOWN, 'InvalidParameterValue'],
      [foreign, 'InvalidParameterCombination'],
    ] as const) {
      const target = { DBClusterIdentifier: 'refused', VpcSecurityGroupIds: [id] }
      await assert.rejects(create('refused', target), { name })
      await assert.rejects(assign('source', id), { name })
      const clone = { ...target, SourceDBClusterIdentifier: 'source', UseLatestRestorableTime: true }
      await assert.rejects(api.client.send(new rds.RestoreDBClusterToPointInTimeCommand(clone)), { name })
      const restore = new rds.RestoreDBClusterFromSnapshotCommand({ ...target, SnapshotIdentifier: 'one', Engine })
      await assert.rejects(api.client.send(restore), { name })
    }
    assert.equal(api.plane.cluster('refused'), undefined)
  })

  it('keeps the unknown groups and subnets that earlier versions accepted', async () => {
    const { database } = api.plane
    database.exec(`INSERT INTO subnet_group SELECT id, 'old', 'd', '["subnet-1","subnet-2"]' FROM account`)
    database.exec(
      `INSERT INTO security_group SELECT id, 'sg-1', '{"id":"sg-1","name":"old","description":"d","rules":[]}' FROM account`,
    )
    await create('old', { DBSubnetGroupName: 'old' })
    api.plane.modifyCluster('old', { securityGroups: [UNKNOWN] }, true)
    await api.fake.settled()
    assert.deepEqual(groupsOf(await assign('old', UNKNOWN, 'sg-1')), [UNKNOWN, 'sg-1'])
    assert.deepEqual(await ec2.values('vpcId', 'DescribeSecurityGroups', filter('group-name', 'old')), ['vpc-default'])
    const { DBSubnetGroup } = await modifySubnetGroup('old', ['subnet-1', 'subnet-2', 'subnet-local-1c'])
    assert.equal(DBSubnetGroup?.VpcId, 'vpc-default')
    assert.deepEqual(
      DBSubnetGroup.Subnets?.map((each) => each.SubnetAvailabilityZone?.Name),
      api.plane.zones,
    )
    await assert.rejects(modifySubnetGroup('old', ['subnet-1', 'subnet-3']), { name: 'InvalidSubnet' })
  })
})
