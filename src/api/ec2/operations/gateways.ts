/** Operations on internet gateways, NAT gateways and their Elastic IP addresses. No traffic passes them. */

import type { ElasticIp, InternetGateway, NatGateway } from '../../../records/network/network-resources.ts'
import { invalidCombination, refuse } from '../../errors/api-error.ts'
import { dependencyViolation, type Ec2Call, type Ec2Operation } from '../requests/ec2-call.ts'
import { choiceOf, needValue, optionalValue, refuseParameters } from '../requests/ec2-input.ts'
import { describe } from '../requests/ec2-lists.ts'
import { type Output, textsOf } from '../requests/ec2-protocol.ts'

// -------------------------------------------------------------- internet gateways

const showInternetGateway = ({ id, vpc }: InternetGateway, call: Ec2Call): Output => ({
  internetGatewayId: id,
  ownerId: call.plane.account,
  attachmentSet: vpc === null ? [] : [{ vpcId: vpc, state: 'available' }],
  tagSet: call.showTags(id),
})

export const CreateInternetGateway: Ec2Operation = (_input, call) => {
  const gateway = { id: call.create('internet-gateway'), vpc: null }
  call.network.put(gateway)
  return { internetGateway: showInternetGateway(gateway, call) }
}

export const DescribeInternetGateways = describe('internet-gateway', {
  ids: 'InternetGatewayId',
  member: 'internetGatewaySet',
  show: showInternetGateway,
  filters: () => ({
    'internet-gateway-id': ({ id }) => id,
    'attachment.vpc-id': ({ vpc }) => vpc,
    'attachment.state': ({ vpc }) => (vpc === null ? null : 'available'),
  }),
})

export const AttachInternetGateway: Ec2Operation = (input, call) => {
  const gateway = call.resource('internet-gateway', needValue(input, 'InternetGatewayId'))
  const vpc = call.resource('vpc', needValue(input, 'VpcId'))
  const attached =
    gateway.vpc === null ? call.network.all('internet-gateway').find((each) => each.vpc === vpc.id) : gateway
  if (attached !== undefined)
    refuse('Resource.AlreadyAssociated', `${attached.id} is already attached to the network ${attached.vpc}`)
  call.network.put({ ...gateway, vpc: vpc.id })
  return { return: true }
}

export const DetachInternetGateway: Ec2Operation = (input, call) => {
  const gateway = call.resource('internet-gateway', needValue(input, 'InternetGatewayId'))
  const vpc = call.resource('vpc', needValue(input, 'VpcId'))
  if (gateway.vpc !== vpc.id) refuse('Gateway.NotAttached', `${gateway.id} is not attached to the network ${vpc.id}`)
  call.network.put({ ...gateway, vpc: null })
  return { return: true }
}

export const DeleteInternetGateway: Ec2Operation = (input, call) => {
  const { id, vpc } = call.resource('internet-gateway', needValue(input, 'InternetGatewayId'))
  if (vpc !== null) throw dependencyViolation(id, vpc)
  call.delete(id)
  return { return: true }
}

// -------------------------------------------------------------- Elastic IP addresses

/** Reserved for documentation (RFC 5737), so that an address that is copied into a firewall admits no one. */
const ADDRESS_PREFIX = '203.0.113.'

const gatewayWith = ({ id }: ElasticIp, call: Ec2Call): NatGateway | undefined =>
  call.network.all('natgateway').find(({ elasticIp }) => elasticIp === id)

const showAddress = ({ id, address }: ElasticIp, call: Ec2Call): Output => ({
  allocationId: id,
  publicIp: address,
  domain: 'vpc',
  publicIpv4Pool: 'amazon',
  networkBorderGroup: call.plane.region,
})

export const AllocateAddress: Ec2Operation = (input, call) => {
  const id = call.create('elastic-ip')
  refuseParameters(input, ['Address', 'CustomerOwnedIpv4Pool', 'IpamPoolId'], 'the region chooses the address')
  choiceOf(input, 'PublicIpv4Pool', ['amazon'])
  choiceOf(input, 'NetworkBorderGroup', [call.plane.region])
  const used = new Set(call.network.all('elastic-ip').map(({ address }) => address))
  let last = 1
  while (used.has(ADDRESS_PREFIX + last)) last++
  const allocation = { id, address: ADDRESS_PREFIX + last }
  call.network.put(allocation)
  return showAddress(allocation, call)
}

export const DescribeAddresses = describe('elastic-ip', {
  ids: 'AllocationId',
  member: 'addressesSet',
  show: (allocation, call) => ({ ...showAddress(allocation, call), tagSet: call.showTags(allocation.id) }),
  select(all, input) {
    const wanted = textsOf(input, 'PublicIp')
    const unknown = wanted.find((each) => !all.some(({ address }) => address === each))
    if (unknown !== undefined) refuse('InvalidAddress.NotFound', `Address '${unknown}' not found.`)
    return all.filter(({ address }) => wanted.length === 0 || wanted.includes(address))
  },
  filters: () => ({ 'allocation-id': ({ id }) => id, 'public-ip': ({ address }) => address, domain: () => 'vpc' }),
})

/** The only attribute is the reverse DNS record, which no address has. */
export const DescribeAddressesAttribute = describe('elastic-ip', {
  ids: 'AllocationId',
  member: 'addressSet',
  show: ({ id, address }) => ({ allocationId: id, publicIp: address }),
  filters: () => ({}),
})

export const ReleaseAddress: Ec2Operation = (input, call) => {
  const allocation = call.resource('elastic-ip', needValue(input, 'AllocationId'))
  const user = gatewayWith(allocation, call)
  if (user !== undefined) refuse('InvalidIPAddress.InUse', `${allocation.address} is in use by ${user.id}`)
  call.delete(allocation.id)
  return { return: true }
}

// -------------------------------------------------------------- NAT gateways

const showNatGateway = ({ id, vpc, subnet, elasticIp, createdMs }: NatGateway, call: Ec2Call): Output => ({
  natGatewayId: id,
  vpcId: vpc,
  subnetId: subnet,
  state: 'available',
  availabilityMode: 'zonal',
  connectivityType: elasticIp === null ? 'private' : 'public',
  createTime: new Date(createdMs).toISOString(),
  natGatewayAddressSet: [
    {
      allocationId: elasticIp,
      publicIp: elasticIp === null ? null : call.find('elastic-ip', elasticIp).address,
      isPrimary: true,
      status: 'succeeded',
    },
  ],
  tagSet: call.showTags(id),
})

const MORE_ADDRESSES = [
  ...['AvailabilityZoneAddress', 'PrivateIpAddress', 'SecondaryAllocationId'],
  ...['SecondaryPrivateIpAddress', 'SecondaryPrivateIpAddressCount'],
]

export const CreateNatGateway: Ec2Operation = (input, call) => {
  choiceOf(input, 'AvailabilityMode', ['zonal'])
  const subnet = call.resource('subnet', needValue(input, 'SubnetId'))
  refuseParameters(input, MORE_ADDRESSES, 'a NAT gateway has at most the address of its AllocationId')
  const isPrivate = choiceOf(input, 'ConnectivityType', ['public', 'private']) === 'private'
  if (isPrivate && optionalValue(input, 'AllocationId') !== undefined)
    throw invalidCombination('A private NAT gateway cannot have an AllocationId')
  const allocation = isPrivate ? undefined : call.resource('elastic-ip', needValue(input, 'AllocationId'))
  const gateway = call.createOnce('natgateway', (id) => {
    const user = allocation && gatewayWith(allocation, call)
    if (user !== undefined) refuse('Resource.AlreadyAssociated', `${user.elasticIp} is in use by ${user.id}`)
    return { id, vpc: subnet.vpc, subnet: subnet.id, elasticIp: allocation?.id ?? null, createdMs: call.nowMs }
  })
  return { natGateway: showNatGateway(gateway, call), clientToken: gateway.clientToken }
}

export const DescribeNatGateways = describe('natgateway', {
  ids: 'NatGatewayId',
  member: 'natGatewaySet',
  show: showNatGateway,
  filters: () => ({
    'nat-gateway-id': ({ id }) => id,
    'subnet-id': ({ subnet }) => subnet,
    'vpc-id': ({ vpc }) => vpc,
    state: () => 'available',
  }),
})

export const DeleteNatGateway: Ec2Operation = (input, call) => {
  const { id } = call.resource('natgateway', needValue(input, 'NatGatewayId'))
  call.delete(id)
  return { natGatewayId: id }
}
