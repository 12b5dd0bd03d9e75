/**
 * The calls of Terraform's AWS provider for the module `terraform-aws-modules/rds-aurora` with its defaults: apply, a second plan that
 * must find no differences, a change, and destroy.
 */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import * as rds from '@aws-sdk/client-rds'
import { suiteApi } from '../../test/support/api/api-server.ts'
import { Ec2Client } from '../../test/support/api/ec2-client.ts'

const NAME = 'shop'
const TAGS = [{ Key: 'Terraform', Value: 'true' }]
const WAIT = { maxWaitTime: 20, minDelay: 1, maxDelay: 1 }

/** The values that the configuration sets for the cluster. Names that answers spell differently are mapped below. */
const CLUSTER = {
  BackupRetentionPeriod: 7,
  CopyTagsToSnapshot: false,
  DBClusterIdentifier: NAME,
  DeletionProtection: false,
  Engine: 'aurora-postgresql',
  EngineMode: 'provisioned',
  MasterUsername: 'root',
  Port: 5432,
  PreferredBackupWindow: '02:00-03:00',
  PreferredMaintenanceWindow: 'sun:05:00-sun:06:00',
  StorageEncrypted: true,
}

const INSTANCE = {
  AutoMinorVersionUpgrade: true,
  CopyTagsToSnapshot: false,
  DBClusterIdentifier: NAME,
  DBInstanceClass: 'db.r6g.large',
  Engine: 'aurora-postgresql',
  PromotionTier: 0,
  PubliclyAccessible: false,
}

describe('Terraform with the module for Aurora and its defaults', () => {
  const api = suiteApi()

  async function readCluster(): Promise<rds.DBCluster> {
    const found = await api.client.send(new rds.DescribeDBClustersCommand({ DBClusterIdentifier: NAME }))
    const cluster = found.DBClusters?.[0] ?? {}
    const Filters = [{ Name: 'db-cluster-id', Values: [cluster.DBClusterArn ?? ''] }]
    await api.client.send(new rds.DescribeGlobalClustersCommand({ Filters }))
    await api.client.send(new rds.ListTagsForResourceCommand({ ResourceName: cluster.DBClusterArn }))
    return cluster
  }

  it('creates everything, finds no differences afterwards, changes and destroys it', async () => {
    const ec2 = new Ec2Client(api)
    const { VpcId, subnets: SubnetIds } = await ec2.createVpc()
    const group = { GroupName: 'shop-20261220', GroupDescription: 'Control traffic to/from RDS Aurora shop' }
    const GroupId = await ec2.value('groupId', 'CreateSecurityGroup', { ...group, VpcId })
    const everything = { 'IpPermissions.1.IpProtocol': '-1', 'IpPermissions.1.IpRanges.1.CidrIp': '0.0.0.0/0' }
    await ec2.call('RevokeSecurityGroupEgress', { GroupId, ...everything })
    const ingress = {
      ...{ GroupId, 'IpPermissions.1.IpProtocol': 'tcp', 'IpPermissions.1.FromPort': '5432' },
      ...{ 'IpPermissions.1.ToPort': '5432', 'IpPermissions.1.IpRanges.1.CidrIp': '10.0.0.0/16' },
    }
    await ec2.call('AuthorizeSecurityGroupIngress', ingress)

    const subnets = { DBSubnetGroupName: NAME, DBSubnetGroupDescription: 'For Aurora cluster shop' }
    await api.client.send(new rds.CreateDBSubnetGroupCommand({ ...subnets, SubnetIds, Tags: TAGS }))
    await api.client.send(
      new rds.CreateDBClusterCommand({
        ...CLUSTER,
        DBSubnetGroupName: NAME,
        EnableCloudwatchLogsExports: ['postgresql'],
        ManageMasterUserPassword: true,
        Tags: TAGS,
        VpcSecurityGroupIds: [GroupId],
      }),
    )
    const { client } = api
    await rds.waitUntilDBClusterAvailable({ client, ...WAIT }, { DBClusterIdentifier: NAME })
    for (const DBInstanceIdentifier of ['shop-one', 'shop-two'])
      await client.send(new rds.CreateDBInstanceCommand({ ...INSTANCE, DBInstanceIdentifier, Tags: TAGS }))
    await rds.waitUntilDBInstanceAvailable({ client, ...WAIT }, { DBInstanceIdentifier: 'shop-two' })

    const cluster = await readCluster()
    for (const [member, value] of Object.entries(CLUSTER))
      assert.deepEqual(cluster[member as keyof rds.DBCluster], value, member)
    assert.equal(cluster.DBSubnetGroup, NAME)
    assert.deepEqual(cluster.EnabledCloudwatchLogsExports, ['postgresql'])
    assert.deepEqual(cluster.TagList, TAGS)
    assert.deepEqual(
      cluster.VpcSecurityGroups?.map(({ VpcSecurityGroupId }) => VpcSecurityGroupId),
      [GroupId],
    )
    assert.match(cluster.KmsKeyId ?? '', /^arn:aws:kms:/)
    assert.match(cluster.MasterUserSecret?.SecretArn ?? '', /^arn:aws:secretsmanager:/)
    assert.equal(cluster.AvailabilityZones?.length, 3)
    assert.equal(cluster.PendingModifiedValues, undefined)
    const { DBInstances = [] } = await client.send(new rds.DescribeDBInstancesCommand({}))
    assert.equal(DBInstances.length, 2)
    for (const instance of DBInstances)
      for (const [member, value] of Object.entries(INSTANCE))
        assert.deepEqual(instance[member as keyof rds.DBInstance], value, member)

    const change = { BackupRetentionPeriod: 14, ApplyImmediately: true }
    await client.send(new rds.ModifyDBClusterCommand({ DBClusterIdentifier: NAME, ...change }))
    await rds.waitUntilDBClusterAvailable({ client, ...WAIT }, { DBClusterIdentifier: NAME })
    assert.equal((await readCluster()).BackupRetentionPeriod, 14)

    for (const DBInstanceIdentifier of ['shop-one', 'shop-two']) {
      await client.send(new rds.DeleteDBInstanceCommand({ DBInstanceIdentifier, SkipFinalSnapshot: false }))
      await rds.waitUntilDBInstanceDeleted({ client, ...WAIT }, { DBInstanceIdentifier })
    }
    const last = { SkipFinalSnapshot: false, FinalDBSnapshotIdentifier: 'final-shop-0a1b2c3d' }
    await client.send(new rds.DeleteDBClusterCommand({ DBClusterIdentifier: NAME, ...last }))
    await rds.waitUntilDBClusterDeleted({ client, ...WAIT }, { DBClusterIdentifier: NAME })
    await ec2.call('DescribeNetworkInterfaces', { 'Filter.1.Name': 'group-id', 'Filter.1.Value.1': GroupId })
    await ec2.call('DeleteSecurityGroup', { GroupId })
    await client.send(new rds.DeleteDBSubnetGroupCommand({ DBSubnetGroupName: NAME }))
    const snapshots = await client.send(new rds.DescribeDBClusterSnapshotsCommand({ DBClusterIdentifier: NAME }))
    assert.deepEqual(
      snapshots.DBClusterSnapshots?.map(({ DBClusterSnapshotIdentifier: id, StorageEncrypted }) => [
        id,
        StorageEncrypted,
      ]),
      [['final-shop-0a1b2c3d', true]],
    )
  })
})
