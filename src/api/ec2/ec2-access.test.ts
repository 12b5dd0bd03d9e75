/** Each operation of EC2 needs its right, and reaches only the caller's account. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { signingOf, userWithPolicy } from '../../../test/support/api/account-fixture.ts'
import { suiteApi } from '../../../test/support/api/api-server.ts'
import { Ec2Client, type Ec2Parameters, filter } from '../../../test/support/api/ec2-client.ts'
import { EC2_OPERATIONS } from './ec2-operations.ts'

const RANDOM_ID = /(?<=-)[0-9a-f]{17}\b/g

/** Creates a resource of each kind. @returns parameters for an operation, which name them */
async function createNetwork(ec2: Ec2Client): Promise<(operation: string) => Ec2Parameters> {
  const { VpcId, subnets } = await ec2.createVpc()
  const [SubnetId] = subnets
  const RouteTableId = await ec2.value('routeTableId', 'CreateRouteTable', { VpcId })
  const GroupId = await ec2.createGroup('own', VpcId)
  const ids = {
    ...{ VpcId, SubnetId, RouteTableId, GroupId },
    NetworkAclId: await ec2.value('networkAclId', 'CreateNetworkAcl', { VpcId }),
    InternetGatewayId: await ec2.value('internetGatewayId', 'CreateInternetGateway'),
    AllocationId: await ec2.value('allocationId', 'AllocateAddress'),
    NatGatewayId: await ec2.value('natGatewayId', 'CreateNatGateway', { SubnetId, ConnectivityType: 'private' }),
    VpcEndpointId: await ec2.value('vpcEndpointId', 'CreateVpcEndpoint', {
      VpcId,
      ServiceName: 'com.amazonaws.local-1.s3',
    }),
    AssociationId: await ec2.value('associationId', 'AssociateRouteTable', { RouteTableId, SubnetId }),
    SecurityGroupRuleId: await ec2.value(
      'securityGroupRuleId',
      'DescribeSecurityGroupRules',
      filter('group-id', GroupId),
    ),
  }
  const range = await ec2.value('associationId', 'AssociateVpcCidrBlock', { VpcId, CidrBlock: '10.1.0.0/16' })
  await ec2.call('CreateTags', { 'ResourceId.1': VpcId, 'Tag.1.Key': VpcId })
  const lists = Object.fromEntries(Object.entries(ids).map(([name, id]) => [`${name}.1`, id]))
  return (operation) => {
    if (operation === 'DescribeTags') return filter('resource-id', VpcId)
    if (operation === 'DisassociateVpcCidrBlock') return { AssociationId: range }
    return /^Describe(?!VpcAttribute)|^DeleteVpcEndpoints/.test(operation) ? lists : { ...ids, 'ResourceId.1': VpcId }
  }
}

describe('operations of EC2', () => {
  const api = suiteApi()
  const stored = (): unknown =>
    ['network_resource', 'security_group', 'tag'].map((table) =>
      api.plane.database.prepare(`SELECT * FROM ${table} WHERE account = ?`).all(api.plane.account),
    )
  const userWith = async (name: string, ...statements: object[]) =>
    new Ec2Client(await userWithPolicy(api, name, statements))

  it('are refused to a user who has all other rights', async () => {
    const requestFor = await createNetwork(new Ec2Client(api))
    const user = await userWith('other-rights', { Effect: 'Allow', NotAction: 'ec2:*', Resource: '*' })
    for (const operation of EC2_OPERATIONS.keys())
      assert.equal(await user.error(operation, requestFor(operation)), 'AccessDenied', operation)
  })

  it('answer the same for resources of another account as for none', async () => {
    const owner = new Ec2Client(api)
    const requestFor = await createNetwork(owner)
    const before = stored()
    const visitor = new Ec2Client(signingOf(api, api.plane.accounts.create('visitor', Date.now()).id))
    const answer = async (client: Ec2Client, operation: string, request: Ec2Parameters): Promise<string> =>
      (
        await client.send(operation, { ...request, DryRun: `${!operation.startsWith('Describe') && client === owner}` })
      ).text
        .replace(RANDOM_ID, '?')
        .replace(/<requestid>[^<]*|203\.0\.113\.\d+/gi, '')
    const unreached: string[] = []
    for (const operation of EC2_OPERATIONS.keys()) {
      const request = requestFor(operation)
      const absent = JSON.parse(JSON.stringify(request).replace(RANDOM_ID, '0'.repeat(17))) as Ec2Parameters
      assert.equal(await answer(visitor, operation, request), await answer(visitor, operation, absent), operation)
      if ((await answer(owner, operation, request)) === (await answer(owner, operation, absent)))
        unreached.push(operation)
    }
    assert.deepEqual(stored(), before)
    // They name no resource that exists.
    assert.deepEqual(unreached.sort(), [
      ...[
        'AllocateAddress',
        'CreateInternetGateway',
        'CreateVpc',
        'DescribeAccountAttributes',
        'DescribeAvailabilityZones',
      ],
      ...['DescribeNetworkInterfaces', 'DescribePrefixLists', 'DescribeVpcEndpointServices'],
    ])
    assert.deepEqual(await visitor.values('vpcId', 'DescribeVpcs'), ['vpc-default'])
  })

  it('need the right to the resource that they change, whatever else the request names', async () => {
    const owner = new Ec2Client(api)
    const [allowed, other] = [await owner.createGroup('allowed'), await owner.createGroup('other')]
    const Resource = `arn:aws:ec2:*:*:security-group/${allowed}`
    const user = await userWith('one-group', { Effect: 'Allow', Action: 'ec2:*', Resource })
    const tag = { GroupId: allowed, 'Tag.1.Key': 'a' }
    await user.call('CreateTags', { ...tag, 'ResourceId.1': allowed })
    assert.equal(await user.error('CreateTags', { ...tag, 'ResourceId.1': other }), 'AccessDenied')
    assert.equal(await user.error('DeleteSecurityGroup', { GroupName: 'other' }), 'AccessDenied')
    await user.call('DeleteSecurityGroup', { GroupId: allowed, GroupName: 'other' })
    await owner.call('DescribeSecurityGroups', { 'GroupId.1': other })
  })

  it('have conditions on tags', async () => {
    const when = (key: string) => ({ Effect: 'Allow', Resource: '*', Condition: { StringEquals: { [key]: 'shop' } } })
    const user = await userWith(
      'one-team',
      { ...when('aws:RequestTag/team'), Action: ['ec2:CreateVpc', 'ec2:CreateTags'] },
      { ...when('ec2:ResourceTag/team'), Action: 'ec2:DeleteVpc' },
    )
    const range = { CidrBlock: '10.0.0.0/16' }
    assert.equal(await user.error('CreateVpc', range), 'AccessDenied')
    const tags = { 'TagSpecification.1.Tag.1.Key': 'team', 'TagSpecification.1.Tag.1.Value': 'shop' }
    await user.call('DeleteVpc', { VpcId: await user.value('vpcId', 'CreateVpc', { ...range, ...tags }) })
    const VpcId = await new Ec2Client(api).value('vpcId', 'CreateVpc', range)
    assert.equal(await user.error('DeleteVpc', { VpcId }), 'AccessDenied')
  })

  it('create resources that keep an account from being deleted', async () => {
    const { accounts } = api.plane
    const { id } = accounts.create('leaving', Date.now())
    const ec2 = new Ec2Client(signingOf(api, id))
    const VpcId = await ec2.value('vpcId', 'CreateVpc', { CidrBlock: '10.0.0.0/16' })
    await assert.rejects(accounts.delete(id), /still has 1 VPC: /)
    await ec2.call('DeleteVpc', { VpcId })
    await accounts.delete(id)
  })
})
