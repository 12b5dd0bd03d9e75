import assert from 'node:assert/strict'
import { before, describe, it } from 'node:test'
import { suiteApi } from '../../../test/support/api/api-server.ts'
import { Ec2Client, type Ec2Parameters, elementsOf, filter } from '../../../test/support/api/ec2-client.ts'

const EVERYWHERE = { DestinationCidrBlock: '0.0.0.0/0' }

describe('a VPC', () => {
  const api = suiteApi()
  let ec2: Ec2Client
  before(() => {
    ec2 = new Ec2Client(api)
  })
  const rowCount = (): number =>
    ['network_resource', 'security_group', 'tag'].flatMap((table) =>
      api.plane.database.prepare(`SELECT * FROM ${table}`).all(),
    ).length

  it('has a main route table, a default network ACL and a default security group, which are deleted with it', async () => {
    const rows = rowCount()
    const tags = { 'TagSpecification.1.Tag.1.Key': 'Name', 'TagSpecification.1.Tag.1.Value': 'shop' }
    const VpcId = await ec2.value('vpcId', 'CreateVpc', { CidrBlock: '10.7.3.9/16', ...tags })
    assert.deepEqual(await ec2.values('cidrBlock', 'DescribeVpcs', filter('tag:Name', 's?o*')), [
      '10.7.0.0/16',
      '10.7.0.0/16',
    ])
    const own = filter('vpc-id', VpcId)
    const RouteTableId = await ec2.value('routeTableId', 'DescribeRouteTables', {
      ...own,
      ...filter('association.main', 'true', 2),
    })
    const NetworkAclId = await ec2.value('networkAclId', 'DescribeNetworkAcls', {
      ...own,
      ...filter('default', 'true', 2),
    })
    const GroupId = await ec2.defaultGroup(VpcId)
    assert.deepEqual(await ec2.values('ruleNumber', 'DescribeNetworkAcls', own), ['100', '32767', '100', '32767'])
    // Only the rule for outgoing connections has a range.
    assert.deepEqual(await ec2.values('cidrIp', 'DescribeSecurityGroups', own), ['0.0.0.0/0'])
    const rule = await ec2.value('securityGroupRuleId', 'DescribeSecurityGroupRules', filter('group-id', GroupId))
    await ec2.call('CreateTags', { 'ResourceId.1': RouteTableId, 'ResourceId.2': rule, 'Tag.1.Key': 'a' })
    assert.equal(await ec2.error('DeleteSecurityGroup', { GroupId }), 'CannotDelete')
    assert.equal(await ec2.error('DeleteRouteTable', { RouteTableId }), 'DependencyViolation')
    assert.equal(await ec2.error('DeleteNetworkAcl', { NetworkAclId }), 'InvalidParameterValue')
    await ec2.call('DeleteVpc', { VpcId })
    assert.equal(await ec2.error('DescribeVpcs', { 'VpcId.1': VpcId }), 'InvalidVpcID.NotFound')
    assert.equal(rowCount(), rows)
  })

  it('keeps its attributes, and those of its subnets', async () => {
    const { VpcId, subnets } = await ec2.createVpc()
    const attribute = () => ec2.value('value', 'DescribeVpcAttribute', { VpcId, Attribute: 'enableDnsHostnames' })
    assert.equal(await attribute(), 'false')
    await ec2.call('ModifyVpcAttribute', { VpcId, 'EnableDnsHostnames.Value': 'true' })
    assert.equal(await attribute(), 'true')
    await ec2.call('ModifySubnetAttribute', { SubnetId: subnets[1], 'MapPublicIpOnLaunch.Value': 'true' })
    const found = await ec2.call('DescribeSubnets', {
      ...filter('vpc-id', VpcId),
      ...filter('mapPublicIpOnLaunch', 'true', 2),
    })
    assert.deepEqual(
      [elementsOf(found, 'subnetId'), elementsOf(found, 'availabilityZone')],
      [[subnets[1]], ['local-1b']],
    )
  })

  it('has subnets in further ranges', async () => {
    const { VpcId } = await ec2.createVpc()
    const range = { VpcId, CidrBlock: '10.1.0.0/16' }
    const AssociationId = await ec2.value('associationId', 'AssociateVpcCidrBlock', range)
    const SubnetId = await ec2.value('subnetId', 'CreateSubnet', range)
    assert.equal(await ec2.error('DisassociateVpcCidrBlock', { AssociationId }), 'InvalidCidrBlock.InUse')
    await ec2.call('DeleteSubnet', { SubnetId })
    await ec2.call('DisassociateVpcCidrBlock', { AssociationId })
    assert.equal(await ec2.error('CreateSubnet', range), 'InvalidSubnet.Range')
  })

  it('has routes to gateways, and is deleted after everything that is in it', async () => {
    const rows = rowCount()
    const { VpcId, subnets } = await ec2.createVpc()
    const [SubnetId] = subnets
    const InternetGatewayId = await ec2.value('internetGatewayId', 'CreateInternetGateway')
    const RouteTableId = await ec2.value('routeTableId', 'CreateRouteTable', { VpcId })
    const route = { RouteTableId, ...EVERYWHERE, GatewayId: InternetGatewayId }
    assert.equal(await ec2.error('CreateRoute', route), 'InvalidParameterValue')
    await ec2.call('AttachInternetGateway', { InternetGatewayId, VpcId })
    await ec2.call('CreateRoute', route)
    const AssociationId = await ec2.value('associationId', 'AssociateRouteTable', { RouteTableId, SubnetId })
    const ofSubnet = filter('association.subnet-id', SubnetId)
    assert.deepEqual(await ec2.values('gatewayId', 'DescribeRouteTables', ofSubnet), ['local', InternetGatewayId])
    const AllocationId = await ec2.value('allocationId', 'AllocateAddress')
    const nat = { SubnetId, AllocationId, ClientToken: 'once' }
    const NatGatewayId = await ec2.value('natGatewayId', 'CreateNatGateway', nat)
    assert.equal(await ec2.value('natGatewayId', 'CreateNatGateway', nat), NatGatewayId)
    assert.equal(await ec2.error('CreateRoute', { RouteTableId, ...EVERYWHERE, NatGatewayId }), 'RouteAlreadyExists')
    await ec2.call('ReplaceRoute', { RouteTableId, ...EVERYWHERE, NatGatewayId })
    const kms = {
      VpcId,
      ServiceName: 'com.amazonaws.local-1.kms',
      VpcEndpointType: 'Interface',
      'SubnetId.1': subnets[1],
    }
    const endpoint = await ec2.value('vpcEndpointId', 'CreateVpcEndpoint', kms)

    for (const [action, parameters, code] of [
      ['DeleteVpc', { VpcId }, 'DependencyViolation'],
      ['DeleteSubnet', { SubnetId }, 'DependencyViolation'],
      ['DeleteSubnet', { SubnetId: subnets[1] }, 'DependencyViolation'],
      ['DeleteRouteTable', { RouteTableId }, 'DependencyViolation'],
      ['DeleteInternetGateway', { InternetGatewayId }, 'DependencyViolation'],
      ['ReleaseAddress', { AllocationId }, 'InvalidIPAddress.InUse'],
    ] as const)
      assert.equal(await ec2.error(action, parameters), code, action)
    await ec2.call('DeleteNatGateway', { NatGatewayId })
    assert.deepEqual(await ec2.values('state', 'DescribeRouteTables', ofSubnet), ['active', 'blackhole', 'associated'])
    await ec2.call('DeleteRoute', { RouteTableId, ...EVERYWHERE })
    await ec2.call('ReleaseAddress', { AllocationId })
    await ec2.call('DeleteVpcEndpoints', { 'VpcEndpointId.1': endpoint })
    await ec2.call('DisassociateRouteTable', { AssociationId })
    await ec2.call('DeleteRouteTable', { RouteTableId })
    for (const id of subnets) await ec2.call('DeleteSubnet', { SubnetId: id })
    await ec2.call('DetachInternetGateway', { InternetGatewayId, VpcId })
    await ec2.call('DeleteInternetGateway', { InternetGatewayId })
    await ec2.call('DeleteVpc', { VpcId })
    assert.equal(rowCount(), rows)
  })

  it('has network ACLs with entries, one for each subnet', async () => {
    const { VpcId, subnets } = await ec2.createVpc()
    const NetworkAclId = await ec2.value('networkAclId', 'CreateNetworkAcl', { VpcId })
    const key = { NetworkAclId, RuleNumber: '10', Egress: 'false' }
    const entry = {
      ...key,
      Protocol: 'tcp',
      RuleAction: 'allow',
      CidrBlock: '10.0.0.0/8',
      'PortRange.From': '5432',
      'PortRange.To': '5432',
    }
    await ec2.call('CreateNetworkAclEntry', entry)
    assert.equal(await ec2.error('CreateNetworkAclEntry', entry), 'NetworkAclEntryAlreadyExists')
    await ec2.call('ReplaceNetworkAclEntry', { ...entry, 'PortRange.To': '5440' })
    const associations = await ec2.call('DescribeNetworkAcls', filter('association.subnet-id', subnets[0]))
    const AssociationId =
      elementsOf(associations, 'networkAclAssociationId')[elementsOf(associations, 'subnetId').indexOf(subnets[0])] ??
      ''
    await ec2.call('ReplaceNetworkAclAssociation', { AssociationId, NetworkAclId })
    assert.deepEqual(await ec2.values('to', 'DescribeNetworkAcls', filter('association.subnet-id', subnets[0])), [
      '5440',
    ])
    assert.equal(await ec2.error('DeleteNetworkAcl', { NetworkAclId }), 'DependencyViolation')
    await ec2.call('DeleteNetworkAclEntry', key)
    assert.equal(await ec2.error('DeleteNetworkAclEntry', key), 'InvalidNetworkAclEntry.NotFound')
  })

  it('is not changed by wrong requests and dry runs', async () => {
    const { VpcId, subnets } = await ec2.createVpc()
    const RouteTableId = await ec2.value('routeTableId', 'CreateRouteTable', { VpcId })
    const [inner, outer] = [await ec2.createGroup('same', VpcId), await ec2.createGroup('same')]
    const fromGroup = (GroupId: string, source: string) => ({
      GroupId,
      'IpPermissions.1.IpProtocol': '-1',
      'IpPermissions.1.Groups.1.GroupId': source,
    })
    await ec2.call('AuthorizeSecurityGroupIngress', fromGroup(await ec2.defaultGroup(VpcId), inner))
    const rows = rowCount()
    const cases: readonly [string, Ec2Parameters, string][] = [
      ['CreateVpc', { CidrBlock: '10.0.0.0/8' }, 'InvalidVpc.Range'],
      ['CreateVpc', { CidrBlock: '10.0.0.256/24' }, 'InvalidParameterValue'],
      ['CreateVpc', {}, 'MissingParameter'],
      ['CreateVpc', { CidrBlock: '10.0.0.0/16', AmazonProvidedIpv6CidrBlock: 'true' }, 'UnsupportedOperation'],
      ['CreateVpc', { CidrBlock: '10.0.0.0/16', DryRun: 'true' }, 'DryRunOperation'],
      ['DeleteSecurityGroup', { GroupId: outer, DryRun: 'true' }, 'DryRunOperation'],
      ['CreateSubnet', { VpcId, CidrBlock: '10.0.0.0/23' }, 'InvalidSubnet.Conflict'],
      ['CreateSubnet', { VpcId, CidrBlock: '10.0.9.0/29' }, 'InvalidSubnet.Range'],
      ['CreateSubnet', { VpcId, CidrBlock: '10.0.9.0/24', AvailabilityZone: 'eu-west-1a' }, 'InvalidParameterValue'],
      ['CreateSubnet', { VpcId: subnets[0], CidrBlock: '10.0.9.0/24' }, 'InvalidVpcID.NotFound'],
      ['AssociateVpcCidrBlock', { VpcId, CidrBlock: '10.0.128.0/17' }, 'CidrConflict'],
      ['AssociateRouteTable', { RouteTableId, SubnetId: 'subnet-local-1a' }, 'InvalidParameterValue'],
      ['CreateRoute', { RouteTableId, ...EVERYWHERE, TransitGatewayId: 'tgw-1' }, 'UnsupportedOperation'],
      ['CreateSecurityGroup', { VpcId, GroupName: 'default', GroupDescription: 'd' }, 'InvalidGroup.Duplicate'],
      ['AuthorizeSecurityGroupIngress', fromGroup(inner, outer), 'InvalidGroup.NotFound'],
      ['DeleteSecurityGroup', { GroupId: inner }, 'DependencyViolation'],
      ['CreateVpcEndpoint', { VpcId, ServiceName: 'com.amazonaws.local-1.sqs' }, 'InvalidServiceName'],
      [
        'CreateVpcEndpoint',
        { VpcId, ServiceName: 'com.amazonaws.local-1.s3', PolicyDocument: '{}' },
        'UnsupportedOperation',
      ],
      ['DeleteVpc', { VpcId: 'vpc-default' }, 'OperationNotPermitted'],
      ['DeleteSubnet', { SubnetId: 'subnet-local-1a' }, 'OperationNotPermitted'],
      ['DescribeVpcs', filter('constructor', 'x'), 'InvalidParameterValue'],
    ]
    for (const [action, parameters, code] of cases)
      assert.equal(await ec2.error(action, parameters), code, `${action} ${JSON.stringify(parameters)}`)
    assert.equal(rowCount(), rows)
  })

  it('has tags, which are deleted by key, by key and value, or all at once', async () => {
    const { VpcId } = await ec2.createVpc()
    const own = { 'ResourceId.1': VpcId }
    const keys = () => ec2.values('key', 'DescribeTags', filter('resource-id', VpcId))
    const tags = (count: number, prefix: string) =>
      Object.fromEntries(Array.from({ length: count }, (_, i) => [`Tag.${i + 1}.Key`, `${prefix}${i}`]))
    await ec2.call('CreateTags', { ...own, ...tags(3, 'a') })
    assert.equal(await ec2.error('CreateTags', { ...own, ...tags(48, 'b') }), 'TagLimitExceeded')
    await ec2.call('DeleteTags', { ...own, ...tags(2, 'a'), 'Tag.2.Value': 'other' })
    assert.deepEqual(await keys(), ['a1', 'a2'])
    await ec2.call('DeleteTags', own)
    assert.deepEqual(await keys(), [])
  })

  it('lists its subnets in pages', async () => {
    const request = { ...filter('vpc-id', 'vpc-default'), MaxResults: '2' }
    const NextToken = await ec2.value('nextToken', 'DescribeSubnets', request)
    assert.deepEqual(await ec2.values('subnetId', 'DescribeSubnets', { ...request, NextToken }), ['subnet-local-1c'])
  })
})
