import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { suiteApi } from '../../../test/support/api/api-server.ts'
import { send } from '../../../test/support/api/signed-request.ts'

describe('EC2', () => {
  const api = suiteApi()

  /** @param parameters without `Action` */
  async function call(action: string, parameters: Readonly<Record<string, string>> = {}) {
    const form = new URLSearchParams({ Action: action, Version: '2016-11-15', ...parameters })
    const { status, text } = await send(api, form.toString(), { service: 'ec2' })
    return { status, text, code: /<Code>(\w[\w.]*)<\/Code>/.exec(text)?.[1] }
  }
  const elementOf = (text: string, name: string): string =>
    new RegExp(`<${name}>([^<]*)</${name}>`).exec(text)?.[1] ?? ''

  it('has security groups whose rules can be added, described and removed', async () => {
    const created = await call('CreateSecurityGroup', {
      ...{ GroupName: 'shop', GroupDescription: 'for <shop>', VpcId: 'vpc-default' },
      ...{ 'TagSpecification.1.ResourceType': 'security-group', 'TagSpecification.1.Tag.1.Key': 'Name' },
      'TagSpecification.1.Tag.1.Value': 'a & b',
    })
    assert.equal(created.code, 'InvalidParameterValue')
    const { text } = await call('CreateSecurityGroup', {
      ...{ GroupName: 'shop', GroupDescription: 'for the shop', VpcId: 'vpc-default' },
      ...{ 'TagSpecification.1.Tag.1.Key': 'Name', 'TagSpecification.1.Tag.1.Value': 'a & b' },
    })
    const GroupId = elementOf(text, 'groupId')
    assert.match(GroupId, /^sg-[0-9a-f]{17}$/)
    const rule = {
      GroupId,
      ...{ 'IpPermissions.1.IpProtocol': 'tcp', 'IpPermissions.1.FromPort': '5432' },
      ...{ 'IpPermissions.1.ToPort': '5432', 'IpPermissions.1.IpRanges.1.CidrIp': '10.0.0.0/8' },
      'IpPermissions.1.IpRanges.1.Description': 'office',
    }
    assert.match((await call('AuthorizeSecurityGroupIngress', rule)).text, /<securityGroupRuleId>sgr-[0-9a-f]{17}</)
    assert.equal((await call('AuthorizeSecurityGroupIngress', rule)).code, 'InvalidPermission.Duplicate')
    const described = await call('DescribeSecurityGroups', { 'Filter.1.Name': 'tag:Name', 'Filter.1.Value.1': 'a*' })
    assert.match(described.text, /<ipRanges><item><cidrIp>10\.0\.0\.0\/8<\/cidrIp><description>office</)
    assert.match(described.text, /<key>Name<\/key><value>a &amp; b<\/value>/)
    assert.equal((await call('RevokeSecurityGroupIngress', rule)).status, 200)
    assert.equal((await call('RevokeSecurityGroupIngress', rule)).code, 'InvalidPermission.NotFound')
    assert.equal((await call('DeleteSecurityGroup', { GroupId })).status, 200)
    assert.equal((await call('DescribeSecurityGroups', { 'GroupId.1': GroupId })).code, 'InvalidGroup.NotFound')
  })

  it('refuses wrong rules', async () => {
    const { text } = await call('CreateSecurityGroup', { GroupName: 'wrong', GroupDescription: 'x' })
    const GroupId = elementOf(text, 'groupId')
    const permission = (values: Readonly<Record<string, string>>) =>
      Object.fromEntries(Object.entries(values).map(([name, value]) => [`IpPermissions.1.${name}`, value]))
    const tcp = { IpProtocol: 'tcp', FromPort: '1', ToPort: '2' }
    for (const values of [
      {},
      tcp,
      { ...tcp, 'IpRanges.1.CidrIp': '10.0.0.0/64' },
      { ...tcp, FromPort: '3', 'IpRanges.1.CidrIp': '10.0.0.0/8' },
      { ...tcp, ToPort: '70000', 'IpRanges.1.CidrIp': '10.0.0.0/8' },
      { ...tcp, 'Groups.1.GroupId': 'sg-0' },
    ])
      assert.equal((await call('AuthorizeSecurityGroupIngress', { GroupId, ...permission(values) })).status, 400)
  })

  it('accepts a rule for ping, whose type is greater than its code', async () => {
    const ping = { GroupName: 'default', IpProtocol: 'icmp', FromPort: '8', ToPort: '0', CidrIp: '10.0.0.0/8' }
    assert.equal((await call('AuthorizeSecurityGroupIngress', ping)).status, 200)
  })

  it('describes the network', async () => {
    assert.match((await call('DescribeVpcs')).text, /<vpcId>vpc-default<\/vpcId>/)
    assert.match(
      (await call('DescribeSubnets', { 'Filter.1.Name': 'vpc-id', 'Filter.1.Value.1': 'vpc-1' })).text,
      /<subnetSet><\/subnetSet>/,
    )
    assert.match((await call('DescribeAvailabilityZones')).text, /<zoneState>available</)
    assert.equal((await call('RunInstances')).code, 'InvalidAction')
  })
})
